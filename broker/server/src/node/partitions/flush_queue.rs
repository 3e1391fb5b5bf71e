//! The flush queue: the partitions that have unsynced data, each queued only once. Every log dir
//! has its own queue and flushers, so that a hung disk does not delay the others.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::hosted::HostedPartition;
use super::wake_queue::WakeQueue;

/// The work that is queued for the flushers.
#[derive(Debug)]
pub(crate) struct FlushQueue {
    /// By log dir.
    queues: Vec<DirQueue>,
    wakes: Arc<WakeQueue>,
    /// The partitions with appends that no request waits for. They are still synced soon.
    noted: Mutex<Vec<Arc<HostedPartition>>>,
}

/// The partitions of one log dir that wait for a sync.
#[derive(Debug)]
struct DirQueue {
    waiting: Mutex<VecDeque<Arc<HostedPartition>>>,
    /// Has one permit for each waiting partition. Closed with the queue.
    count: Semaphore,
}

impl FlushQueue {
    /// Creates an empty queue for this many log dirs. Their flushers pass the tasks that they wake to `wakes`.
    pub(crate) fn new(log_dirs: usize, wakes: Arc<WakeQueue>) -> Self {
        let queue = || DirQueue { waiting: Mutex::default(), count: Semaphore::new(0) };
        let queues = std::iter::repeat_with(queue).take(log_dirs).collect();
        Self { queues, wakes, noted: Mutex::default() }
    }

    /// Requests a sync of everything that the partition contains now.
    pub(crate) fn enqueue(&self, hosted: &Arc<HostedPartition>) {
        if hosted.mark_for_sync() {
            self.push(Arc::clone(hosted));
        }
    }

    /// Schedules a lazy sync for an append that no request waits for.
    pub(crate) fn note(&self, hosted: &Arc<HostedPartition>) {
        if hosted.note_lazy_sync() {
            self.noted.lock().push(Arc::clone(hosted));
        }
    }

    /// Requests a sync of all partitions that are scheduled for a lazy sync.
    pub(crate) fn request_lazy_syncs(&self) {
        let noted = std::mem::take(&mut *self.noted.lock());
        for hosted in noted {
            hosted.clear_lazy_sync();
            self.enqueue(&hosted);
        }
    }

    /// Returns the queue through which flushers wake tasks.
    pub(crate) fn wakes(&self) -> &WakeQueue {
        &self.wakes
    }

    /// Lets the flushers finish what is queued, and end.
    pub(crate) fn close(&self) {
        self.queues.iter().for_each(|queue| queue.count.close());
    }

    /// Adds a partition that is already marked as queued.
    pub(crate) fn push(&self, hosted: Arc<HostedPartition>) {
        let queue = &self.queues[hosted.log_dir()];
        queue.waiting.lock().push_back(hosted);
        queue.count.add_permits(1);
    }

    /// Waits for the next partition to sync in a log dir. Returns `None` once the queue is closed and empty.
    pub(crate) async fn next(&self, log_dir: usize) -> Option<Arc<HostedPartition>> {
        let queue = &self.queues[log_dir];
        // A closed semaphore gives no more permits, but the remaining partitions are still synced.
        if let Ok(permit) = queue.count.acquire().await {
            permit.forget();
        }
        queue.waiting.lock().pop_front()
    }
}
