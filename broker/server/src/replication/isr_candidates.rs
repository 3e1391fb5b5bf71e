//! ISR candidates: partitions that this broker leads and whose ISR may need to change, because a
//! follower has caught up, the metadata has changed, or an idle partition has changed.

use std::sync::{Arc, Weak};
use std::task::{Wake, Waker};

use platform::SharedMutex;
use tokio::sync::Notify;

use crate::logs::hosted::HostedPartition;

/// The partitions that the ISR task must check. One may be listed more than once.
#[derive(Debug, Default)]
pub(crate) struct IsrCandidates {
    pending: SharedMutex<Vec<Arc<HostedPartition>>>,
    notify: Notify,
}

impl IsrCandidates {
    pub(crate) fn add(&self, hosted: &Arc<HostedPartition>) {
        self.add_all([Arc::clone(hosted)]);
    }

    pub(crate) fn add_all(&self, partitions: impl IntoIterator<Item = Arc<HostedPartition>>) {
        self.pending.lock().extend(partitions);
        self.notify.notify_one();
    }

    /// Returns a waker that adds a partition to the candidates.
    pub(super) fn waker(self: &Arc<Self>, hosted: &Arc<HostedPartition>) -> Waker {
        let waker =
            CandidateWaker { candidates: Arc::downgrade(self), hosted: Arc::downgrade(hosted) };
        Waker::from(Arc::new(waker))
    }

    /// Waits until there are candidates, and takes them.
    pub(crate) async fn next(&self) -> Vec<Arc<HostedPartition>> {
        loop {
            self.notify.notified().await;
            let pending = std::mem::take(&mut *self.pending.lock());
            if !pending.is_empty() {
                return pending;
            }
        }
    }
}

/// The partition owns this waker, so the references are weak.
struct CandidateWaker {
    candidates: Weak<IsrCandidates>,
    hosted: Weak<HostedPartition>,
}

impl Wake for CandidateWaker {
    fn wake(self: Arc<Self>) {
        if let Some((candidates, hosted)) = self.candidates.upgrade().zip(self.hosted.upgrade()) {
            candidates.add(&hosted);
        }
    }
}
