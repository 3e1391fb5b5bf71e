//! ISR candidates: partitions that this broker leads and whose ISR may need to expand, because a
//! follower has caught up or the metadata has changed.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::logs::hosted::HostedPartition;

/// A partition may be in the list more than once.
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    noted: Mutex<Vec<Arc<HostedPartition>>>,
    notify: Notify,
}

impl Candidates {
    pub(crate) fn note(&self, hosted: &Arc<HostedPartition>) {
        self.note_all([Arc::clone(hosted)]);
    }

    pub(crate) fn note_all(&self, these: impl IntoIterator<Item = Arc<HostedPartition>>) {
        self.noted.lock().extend(these);
        self.notify.notify_one();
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
