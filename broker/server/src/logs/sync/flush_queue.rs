//! The flush queue: the partitions that have unsynced data, each queued only once. Every log dir
//! has its own queue and flushers, so that a hung disk does not delay the others.

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{EntityName, Image, QuotaEntity};
use platform::{SharedMutex, watch};
use protocol::disk_saturation::DiskSaturation;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, timeout};

use super::saturation::{Bottleneck, Saturation};
use super::wake_queue::WakeQueue;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::HostedPartition;
use crate::scheduling::round_robin::{QueuePosition, RoundRobinQueue};

/// The maximum time that an append stays unsynced if no producer waits for it.
const LAZY_SYNC: Duration = Duration::from_millis(500);

/// The work that is queued for the flushers.
#[derive(Debug)]
pub(crate) struct FlushQueue {
    /// By log dir.
    queues: Vec<Arc<DirQueue>>,
    /// By log dir.
    wakes: Vec<Arc<WakeQueue>>,
    /// The partitions with appends that no request waits for. They are still synced soon.
    lazy: SharedMutex<Vec<Arc<HostedPartition>>>,
    /// Notified when the first of them is added.
    first_lazy: Notify,
    is_closed: watch::Sender<bool>,
}

/// The partitions of one log dir that wait for a sync.
#[derive(Debug, Default)]
pub(crate) struct DirQueue {
    /// For the journal writer, which sees every request first.
    new: RequestQueue,
    /// For the segment flushers.
    flushes: RequestQueue,
    /// Wakes the checkpointer, because the journal has new entries or the queue is closed.
    pub(super) checkpoints_wanted: Notify,
    saturation: SharedMutex<Saturation>,
}

/// A partition that waits for a sync.
#[derive(Debug)]
pub(crate) struct SyncRequest {
    pub(crate) hosted: Arc<HostedPartition>,
    since: Instant,
}

#[derive(Debug)]
struct RequestQueue {
    waiting: SharedMutex<RoundRobinQueue<SyncRequest>>,
    /// Has one permit for each request. Closed with the queue.
    count: Semaphore,
}

impl Default for RequestQueue {
    fn default() -> Self {
        Self { waiting: SharedMutex::default(), count: Semaphore::new(0) }
    }
}

impl RequestQueue {
    fn push(&self, position: QueuePosition, request: SyncRequest) {
        self.waiting.lock().push(position, request);
        self.count.add_permits(1);
    }

    /// Waits for a request, and takes up to `max`. Returns `None` once the queue is closed.
    async fn take(&self, max: usize) -> Option<Vec<SyncRequest>> {
        self.count.acquire().await.ok()?.forget();
        let mut count = 1;
        // If another flusher takes these permits first, this one continues with a single request.
        let available = self.count.available_permits().min(max - 1);
        if let Ok(permits) = self.count.try_acquire_many(available as u32) {
            count += permits.num_permits();
            permits.forget();
        }
        let mut waiting = self.waiting.lock();
        let requests: Vec<_> = std::iter::from_fn(|| waiting.pop()).take(count).collect();
        debug_assert_eq!(requests.len(), count, "a request is queued before its permit is added");
        Some(requests)
    }
}

impl FlushQueue {
    /// Combines the queues of all log dirs. Their flushers pass the tasks that they wake to
    /// `wakes`.
    pub(crate) fn new(queues: Vec<Arc<DirQueue>>, wakes: Vec<Arc<WakeQueue>>) -> Self {
        Self {
            queues,
            wakes,
            lazy: SharedMutex::default(),
            first_lazy: Notify::new(),
            is_closed: watch::Sender::new(false),
        }
    }

    /// Requests a sync of everything that the partition contains now. Call it after all appends of
    /// a request, so that they share one.
    pub(crate) fn enqueue(&self, hosted: &Arc<HostedPartition>) {
        if hosted.mark_for_sync() {
            self.push(Arc::clone(hosted));
        }
    }

    /// Schedules a lazy sync for an append that no request waits for.
    pub(crate) fn enqueue_lazy(&self, hosted: &Arc<HostedPartition>) {
        if hosted.record_lazy_sync() {
            let mut lazy = self.lazy.lock();
            if lazy.is_empty() {
                self.first_lazy.notify_one();
            }
            lazy.push(Arc::clone(hosted));
        }
    }

    /// Requests the lazy syncs at their interval while there are any, until it is aborted.
    pub(crate) async fn run_lazy_syncs(self: Arc<Self>) {
        let began = Instant::now();
        loop {
            let lazy = std::mem::take(&mut *self.lazy.lock());
            for hosted in lazy {
                // Clearing the mark first ensures that an append after this sync marks the log
                // again.
                hosted.clear_lazy_sync();
                self.enqueue(&hosted);
            }
            self.first_lazy.notified().await;
            let phase = began.elapsed().as_millis() % LAZY_SYNC.as_millis();
            sleep(LAZY_SYNC - Duration::from_millis(phase as u64)).await;
        }
    }

    /// Returns the queue through which the flushers of a log dir wake tasks.
    pub(crate) fn wakes(&self, log_dir: LogDirId) -> &WakeQueue {
        &self.wakes[log_dir.index()]
    }

    /// Lets the flushers end. The logs sync the rest when they are closed.
    pub(crate) fn close(&self) {
        self.is_closed.send_replace(true);
        for queue in &self.queues {
            queue.new.count.close();
            queue.flushes.count.close();
            queue.checkpoints_wanted.notify_one();
        }
    }

    /// Waits for this long. Returns `false` as soon as the queue is closed.
    pub(crate) async fn stays_open_for(&self, time: Duration) -> bool {
        timeout(time, self.is_closed.subscribe().wait_for(|is_closed| *is_closed)).await.is_err()
    }

    /// Adds a partition that is already marked as queued.
    fn push(&self, hosted: Arc<HostedPartition>) {
        self.of(&hosted)
            .new
            .push(QueuePosition::Priority, SyncRequest { hosted, since: Instant::now() });
    }

    /// Passes a request to the segment flushers. The coordinators' partitions come first. Other
    /// topics are served round-robin, and those that share the quotas of a prefix count as one.
    pub(crate) fn request_flush(&self, request: SyncRequest, image: &Image) {
        let topic = &request.hosted.id.topic;
        let position = if image.is_own_topic(topic) {
            QueuePosition::Priority
        } else if let Some(prefix) = image.quotas().prefixes_of(topic).next() {
            QueuePosition::Tenant(prefix.clone())
        } else {
            QueuePosition::Tenant(QuotaEntity::Topic(EntityName::Name(topic.as_str().into())))
        };
        self.of(&request.hosted).flushes.push(position, request);
    }

    /// Ends a request, and queues the partition again if more was appended during its sync.
    pub(super) fn finish(
        &self,
        SyncRequest { hosted, since }: SyncRequest,
        bottleneck: Bottleneck,
    ) {
        if bottleneck == Bottleneck::Disk {
            self.of(&hosted).saturation.lock().record(since, Instant::now());
        }
        if hosted.end_sync() {
            self.push(hosted);
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        *self.is_closed.borrow()
    }

    fn of(&self, hosted: &HostedPartition) -> &DirQueue {
        &self.queues[hosted.log_dir().index()]
    }
}

impl DirQueue {
    /// Waits for new requests, and takes all of them. Returns `None` once the queue is closed.
    pub(super) async fn next_batch(&self) -> Option<Vec<SyncRequest>> {
        self.new.take(usize::MAX).await
    }

    /// Returns whether there are such requests.
    pub(super) fn has_next_batch(&self) -> bool {
        self.new.count.available_permits() > 0
    }

    /// Waits for a request for the segment flushers. Returns `None` once the queue is closed.
    pub(super) async fn next_flush(&self) -> Option<SyncRequest> {
        self.flushes.take(1).await?.pop()
    }

    pub(crate) fn saturation(&self) -> DiskSaturation {
        let share = self.saturation.lock().share(Instant::now());
        DiskSaturation { percent: (share * 100.0).round() as u8 }
    }
}
