//! A notifier, which wakes a task that waits at a share-partition, and the watch that lets a log
//! trigger it.

use std::sync::Arc;
use std::task::{Wake, Waker};

use engine::partition::{Offsets, Reader, WaiterId};
use protocol::Isolation;
use tokio::sync::Notify;

use crate::logs::hosted::HostedPartition;

/// Wakes a fetch or a backlog watcher.
#[derive(Debug, Default)]
pub(crate) struct Notifier(pub(crate) Notify);

impl Wake for Notifier {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// A notifier's registration with a log, until it is dropped.
pub(crate) struct LogWatch {
    pub(crate) notifier: Arc<Notifier>,
    hosted: Arc<HostedPartition>,
    parked: Option<WaiterId>,
}

impl LogWatch {
    pub(crate) fn new(hosted: &Arc<HostedPartition>, notifier: Arc<Notifier>) -> Self {
        Self { notifier, hosted: Arc::clone(hosted), parked: None }
    }

    /// Lets the log wake the notifier once it has advanced beyond `seen`, or stops that.
    pub(crate) fn park(&mut self, seen: Option<&Offsets>) {
        if (self.parked.is_some() || seen.is_some())
            && let Ok(mut partition) = self.hosted.lock_briefly()
        {
            if let Some(id) = self.parked.take() {
                partition.unpark(id);
            }
            let reader = Reader::Consumer(Isolation::ReadUncommitted);
            let waker = Waker::from(Arc::clone(&self.notifier));
            self.parked = seen.and_then(|seen| partition.park_reader(reader, seen, waker));
        }
    }
}

impl Drop for LogWatch {
    fn drop(&mut self) {
        self.park(None);
    }
}
