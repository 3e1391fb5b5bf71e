//! ISR candidates: partitions that this broker leads and whose ISR may need to change, because a
//! follower has caught up, the metadata has changed, or an idle partition has changed.

use std::sync::{Arc, Weak};
use std::task::{Wake, Waker};

use platform::SharedMutex;
use tokio::sync::Notify;

use crate::logs::hosted::HostedPartition;

/// A partition may be in the list more than once.
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    noted: SharedMutex<Vec<Arc<HostedPartition>>>,
    notify: Notify,
}

impl Candidates {
    pub(crate) fn note(&self, hosted: &Arc<HostedPartition>) {
        self.record_all([Arc::clone(hosted)]);
    }

    pub(crate) fn record_all(&self, these: impl IntoIterator<Item = Arc<HostedPartition>>) {
        self.noted.lock().extend(these);
        self.notify.notify_one();
    }

    /// Returns a waker that notes a partition.
    pub(super) fn alarm(self: &Arc<Self>, hosted: &Arc<HostedPartition>) -> Waker {
        let alarm = Alarm { candidates: Arc::downgrade(self), hosted: Arc::downgrade(hosted) };
        Waker::from(Arc::new(alarm))
    }

    /// Waits until there are candidates, and takes them.
    pub(crate) async fn next(&self) -> Vec<Arc<HostedPartition>> {
        loop {
            self.notify.notified().await;
            let noted = std::mem::take(&mut *self.noted.lock());
            if !noted.is_empty() {
                return noted;
            }
        }
    }
}

/// The partition owns its alarm, so the references are weak.
struct Alarm {
    candidates: Weak<Candidates>,
    hosted: Weak<HostedPartition>,
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        if let Some((candidates, hosted)) = self.candidates.upgrade().zip(self.hosted.upgrade()) {
            candidates.note(&hosted);
        }
    }
}
