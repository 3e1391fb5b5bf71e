//! The flushers: threads that make appended records durable, so that requests do not wait for a
//! disk on their own threads. Each log dir has its own, because a hung disk blocks all threads that
//! write to it.
//!
//! ```text
//! flush queue ─► journal writer ─► small appends: one write to the journal ─► later, the checkpointer syncs their segments
//!                               └► large appends, new segments, a full journal ─► segment flushers, each with one partition
//! ```
//!
//! A partition is queued only once, and a sync covers everything that was appended before it began
//! (group commit). If records are appended meanwhile, the partition is queued again when that sync
//! is done. An acknowledgement therefore takes two syncs at most.

use std::io;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use engine::partition::Following;
use platform::Tasks;
use storage::journal::Journaled;
use storage::log::SyncError;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

use super::flush_queue::{FlushQueue, SyncRequest};
use super::saturation::{Bottleneck, BottleneckMeter};
use crate::logs::Partitions;
use crate::logs::dirs::{Journal, LogDir, LogDirId};
use crate::logs::hosted::HostedPartition;

/// The number of segment flushers for each log dir. More would not help, since the file system can
/// only merge so many syncs.
const SEGMENT_FLUSHERS: usize = 4;

/// A disk whose write to the journal takes this long may have used up its budget of operations.
const STALL: Duration = Duration::from_millis(20);
/// The interval between writes to the journal of such a disk, which then gets fewer and larger
/// ones.
const THROTTLED_INTERVAL: Duration = Duration::from_millis(1);
/// The time for which that applies.
const THROTTLED_FOR: Duration = Duration::from_secs(30);

/// The pause between two checkpoints. It is short, so that none of them occupies the disk for long.
const CHECKPOINT_PAUSE: Duration = Duration::from_millis(100);

/// The number of segments that a checkpoint writes at once.
const WRITTEN_TOGETHER: usize = 16;

#[derive(Clone, Copy)]
enum Role {
    JournalWriter,
    Checkpointer,
    SegmentFlusher,
}

/// Starts the threads of all log dirs. They end after [`FlushQueue::close`]. Returns a receiver for
/// each, which fires when it ends.
pub(crate) fn start(
    partitions: &Arc<Partitions>,
    tasks: &Tasks,
) -> io::Result<Vec<oneshot::Receiver<()>>> {
    let mut receivers = Vec::new();
    for log_dir in partitions.dirs.ids() {
        let roles = [("journal", Role::JournalWriter), ("checkpointer", Role::Checkpointer)];
        for (name, role) in
            roles.into_iter().chain([("flusher", Role::SegmentFlusher); SEGMENT_FLUSHERS])
        {
            let (ended, has_ended) = oneshot::channel();
            let flusher = Flusher { partitions: Arc::clone(partitions), log_dir };
            let task = tasks.supervise_critical("a flusher", flusher.run(role));
            let name = format!("{name}-{}", log_dir.index());
            partitions.node.platform.workers.spawn_dedicated(
                &name,
                || task,
                |()| _ = ended.send(()),
            )?;
            receivers.push(has_ended);
        }
    }
    Ok(receivers)
}

struct Flusher {
    partitions: Arc<Partitions>,
    log_dir: LogDirId,
}

impl Flusher {
    async fn run(self, role: Role) {
        match role {
            Role::JournalWriter => self.run_journal().await,
            Role::Checkpointer => self.run_checkpoints().await,
            Role::SegmentFlusher => self.run_flushes().await,
        }
    }

    async fn run_flushes(&self) {
        let mut meter = BottleneckMeter::of_this_thread(&self.partitions.node.platform.workers);
        while let Some(request) = self.dir().syncs.next_flush().await {
            let began = Instant::now();
            request.hosted.begin_sync();
            self.flush(&request.hosted).await;
            self.queue().finish(request, meter.record(began));
        }
    }

    async fn run_journal(&self) {
        let mut meter = BottleneckMeter::of_this_thread(&self.partitions.node.platform.workers);
        let mut throttled_until = Instant::now();
        while let Some(requests) = self.dir().syncs.next_batch().await {
            let began = Instant::now();
            self.write_journal(requests, &mut meter).await;
            if began.elapsed() >= STALL {
                throttled_until = began + THROTTLED_FOR;
            }
            // A single producer that waits for each acknowledgement would gain nothing from a
            // pause.
            let is_throttled = began < throttled_until && self.dir().syncs.has_next_batch();
            if is_throttled && began.elapsed() < THROTTLED_INTERVAL {
                sleep_until(began + THROTTLED_INTERVAL).await;
            }
        }
    }

    /// Makes the small appends durable with one sync, and passes the other requests to the segment
    /// flushers.
    async fn write_journal(&self, requests: Vec<SyncRequest>, meter: &mut BottleneckMeter) {
        let began = Instant::now();
        // The two lists have the same order.
        let mut journaled_requests = Vec::new();
        let mut tasks = Vec::new();
        let is_online = !self.dir().has_failed();
        for request in requests {
            let hosted = &request.hosted;
            // This comes before the log is read, so that any later append queues the partition
            // again.
            hosted.begin_sync();
            // Waiting for one partition's lock would delay all others. The partition may also have
            // moved to another dir while it was queued.
            let task = match hosted.try_lock() {
                Some(partition) if is_online && hosted.log_dir() == self.log_dir => {
                    partition.log().journal_task(self.journal().limits())
                }
                _ => None,
            };
            match task {
                Some(task) => {
                    tasks.push((Arc::downgrade(hosted), task));
                    journaled_requests.push(request);
                }
                None => self.queue().request_flush(request, &self.partitions.image()),
            }
        }
        if tasks.is_empty() {
            return;
        }

        let results = match self.timed(|| self.journal().append(&self.dir().store, &tasks)).await {
            Ok(results) => results,
            Err(error) => {
                self.fail("write to the journal", &error);
                vec![None; tasks.len()]
            }
        };
        debug_assert_eq!(
            results.len(),
            journaled_requests.len(),
            "a request without a result would never be synced"
        );
        let bottleneck = meter.record(began);
        self.acknowledge(journaled_requests.into_iter().zip(results), bottleneck);
        self.dir().syncs.checkpoints_wanted.notify_one();
    }

    /// Tells the partitions which of their records the journal has made durable, and wakes the
    /// requests that wait for them. The other partitions are passed to the segment flushers.
    fn acknowledge(
        &self,
        results: impl Iterator<Item = (SyncRequest, Option<Journaled>)>,
        bottleneck: Bottleneck,
    ) {
        let mut released = Vec::new();
        let mut followers = Vec::new();
        for (request, result) in results {
            let Some((wakers, following)) = record_journaled(&request.hosted, result) else {
                self.partitions.node.metrics.totals.journal_misses.increment();
                self.queue().request_flush(request, &self.partitions.image());
                continue;
            };
            released.extend(wakers);
            if let Some(Following { leader, .. }) = following {
                followers.push((leader, Arc::clone(&request.hosted)));
            }
            self.queue().finish(request, bottleneck);
        }
        self.queue().wakes(self.log_dir).submit(released);
        for (leader, hosted) in followers {
            self.partitions.following.has_synced(leader, &hosted);
        }
    }

    async fn run_checkpoints(&self) {
        loop {
            self.dir().syncs.checkpoints_wanted.notified().await;
            if self.queue().is_closed() {
                return;
            }
            let mut last = Instant::now();
            while !self.journal().is_idle()
                && !self.dir().has_failed()
                && self.queue().stays_open_for(CHECKPOINT_PAUSE).await
            {
                let elapsed = std::mem::replace(&mut last, Instant::now()).elapsed();
                // On a full disk, retention needs flushed logs to free space.
                let due = if self.dir().space.has_space() { elapsed } else { Duration::MAX };
                if let Err(error) = self.checkpoint(due).await {
                    self.fail("sync", &error);
                }
            }
        }
    }

    /// Flushes the logs that are due, so that the journal can reuse or erase their space.
    async fn checkpoint(&self, elapsed: Duration) -> io::Result<()> {
        let workers = &self.partitions.node.platform.workers;
        let journal = self.journal();
        workers.run_inline(|| journal.grow_ahead(&self.dir().store)).await?;
        for logs in journal.begin_checkpoint(elapsed).chunks(WRITTEN_TOGETHER) {
            // Starting all writes first lets the disk work on them in parallel.
            for log in logs {
                log.start_writeback();
            }
            for log in logs {
                let is_flushed = match log.owner.upgrade() {
                    Some(hosted) if hosted.log_dir() == self.log_dir => self.flush(&hosted).await,
                    _ => false,
                };
                // The journal must not drop entries whose segment is unsynced, even if the
                // partition was deleted or has moved.
                if !is_flushed {
                    workers.run_inline(|| log.sync()).await?;
                }
            }
        }
        // After a failed sync, the journal may have the only durable copy of some records.
        if self.dir().has_failed() {
            return Ok(());
        }
        let finish = || {
            journal.finish_checkpoint(&self.dir().store)?;
            journal.erase(&self.dir().store, elapsed)
        };
        workers.run_inline(finish).await
    }

    /// Syncs the files of one log. Returns whether they are on disk.
    async fn flush(&self, hosted: &Arc<HostedPartition>) -> bool {
        let _guard = hosted.pause_syncs().await;
        let (task, has_failed) = match hosted.lock_blocking() {
            Ok(partition) => (partition.unflushed(), partition.log().is_failed()),
            Err(_) => return false,
        };
        let Some(task) = task else { return true };
        let result = if has_failed {
            // A second sync would report success for the pages that the first one has lost.
            Err(SyncError::Final {
                what: "an earlier write or sync",
                source: io::ErrorKind::Other.into(),
            })
        } else {
            // The partition is unlocked, so appends continue during the sync.
            self.timed(|| task.run()).await
        };
        let flushed = result.map_err(|failure| self.flush_failed(hosted, &failure));

        let Ok(mut partition) = hosted.lock_blocking() else { return false };
        let Ok(flushed) = flushed else { return false };
        let released = partition.flushed(flushed);
        let following = partition.following();
        drop(partition);
        self.queue().wakes(self.log_dir).submit(released);
        if let Some(Following { leader, .. }) = following {
            self.partitions.following.has_synced(leader, hosted);
        }
        true
    }

    fn flush_failed(&self, hosted: &Arc<HostedPartition>, failure: &SyncError) {
        self.partitions.node.metrics.totals.flush_failures.increment();
        if let SyncError::NoSpace { .. } = failure {
            // Nothing is lost, but acknowledgements may have to wait until there is space. The lazy
            // sync is the retry.
            warn!(partition = %hosted.id, %failure, "cannot sync a log until there is more disk space");
            self.queue().enqueue_lazy(hosted);
        } else {
            let reason = io::Error::other(failure.to_string());
            self.partitions.fail_log_dir(hosted.log_dir(), "sync", &reason);
        }
    }

    fn fail(&self, operation: &str, error: &io::Error) {
        self.partitions.node.metrics.totals.flush_failures.increment();
        self.partitions.fail_log_dir(self.log_dir, operation, error);
    }

    async fn timed<T>(&self, sync: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let result = self.partitions.node.platform.workers.run_inline(sync).await;
        self.partitions.node.metrics.totals.flush_seconds.record(began.elapsed());
        result
    }

    fn queue(&self) -> &FlushQueue {
        &self.partitions.flush_queue
    }

    fn dir(&self) -> &LogDir {
        &self.partitions.dirs[self.log_dir]
    }

    fn journal(&self) -> &Journal {
        &self.dir().journal
    }
}

/// Applies the result of a write to the journal to its partition. Returns the tasks to wake, and
/// the leader if this is a follower. Returns `None` if the log must be synced on its own.
fn record_journaled(
    hosted: &HostedPartition,
    journaled: Option<Journaled>,
) -> Option<(Vec<Waker>, Option<Following>)> {
    let journaled = journaled?;
    let mut partition = hosted.try_lock()?;
    let wakers = partition.journaled(journaled)?;
    Some((wakers, partition.following()))
}
