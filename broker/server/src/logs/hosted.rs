//! A hosted partition: a `Partition` with its lock.

use std::ops::{Deref, DerefMut};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::Waker;
use std::thread::panicking;

use engine::coordinator::DiskWatch;
use engine::partition::{self, UnverifiedReason};
use parking_lot::{Mutex, MutexGuard};
use protocol::ErrorCode;
use protocol::ids::{Offset, PartitionIndex, TopicId, TopicPartition};

use super::by_dir::ByDir;
use super::damage::read_checks::ReadVerification;
use super::dirs::LogDirId;
use super::dirs::monitor::{DiskMonitor, LockTimeout, Monitors};
use super::dirty_set::{DirtySets, MaintenanceTask, Membership};
use super::producer_reservations::ProducerReservations;
pub use super::registry::{HostedTopic, Registry, Topics};
use super::remote::upload::UploadProgress;
use super::space::cleaner::Oversized;
use super::subscribers::Subscribers;
use super::traffic::TrafficMeter;
use crate::scheduling::throttle::Backlog;
use crate::telemetry::TopicMetrics;

/// A partition that is stored on the platform's disk. A request waits on it by registering the
/// waker of its task.
pub(crate) type Partition = partition::Partition<Waker>;

/// A partition, identified by its topic's id: a topic that is recreated has different keys.
pub(crate) type Key = (TopicId, PartitionIndex);

/// One partition of this broker, as shared by all tasks.
#[derive(Debug)]
pub struct HostedPartition {
    /// The topic's name and the partition's index.
    pub id: TopicPartition,
    /// The id of the topic, which differs if the topic is recreated.
    pub topic_id: TopicId,
    log_dir: AtomicUsize,
    /// The metrics of its topic.
    pub(crate) metrics: Arc<TopicMetrics>,
    pub(crate) traffic: TrafficMeter,
    /// The offsets that it still has to copy, while a reassignment is adding it.
    pub(crate) backlog: Backlog,
    partition: Mutex<Partition>,
    pub(crate) subscribers: Subscribers,
    flush: AtomicU8,
    /// True if it is scheduled for a sync that no request waits for.
    lazy_sync: AtomicBool,
    /// Held by the task that syncs it.
    syncing: Arc<tokio::sync::Mutex<()>>,
    /// True if its topic was deleted.
    retired: AtomicBool,
    /// True if a thread has panicked under its lock, and may have left it half changed.
    poisoned: AtomicBool,
    pub(super) unverified_reason: Mutex<Option<UnverifiedReason>>,
    pub(crate) verification: Mutex<ReadVerification>,
    pub(crate) producer_reservations: Mutex<ProducerReservations>,
    pub(super) oversized: Oversized,
    /// True if the cleaner has warned that its remote-only records prevent its compaction.
    pub(super) has_remote_only_warning: AtomicBool,
    pub(super) upload: UploadProgress,
    /// The start and the end of its log when the backups last asked for changes.
    pub(super) checked_bounds: Mutex<(Offset, Offset)>,
    pub(super) membership: Membership,
    monitors: Monitors,
    pub(super) by_dir: Arc<ByDir>,
    /// True if it is on the list for the next checkpoint of its log dir. It changes only under the
    /// partition's lock.
    awaits_checkpoint: AtomicBool,
}

/// A locked partition. Dropping it reports the changes: to the subscribers, the dirty set and the
/// checkpoints.
#[derive(Debug)]
pub struct PartitionGuard<'a> {
    partition: MutexGuard<'a, Partition>,
    /// The flag that a panic sets. `None` if the thread was already unwinding.
    poisoned: Option<&'a AtomicBool>,
    hosted: &'a HostedPartition,
    access: Access,
    /// The offsets for the checkpoints, when it was locked. They cannot change without a guard, so
    /// no change goes unnoticed.
    checkpointed: [Offset; 3],
}

/// The state in which a retired partition has left its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseState {
    /// They can be trusted without a recovery.
    Clean,
    /// The segments have all records, but there was no space for the other files.
    Recoverable,
    /// They may lack records.
    Incomplete,
}

/// The strongest use that a guard has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Read,
    /// A periodic task has borrowed the partition mutably.
    MaintenanceTask,
    /// Other code has borrowed it mutably.
    Write,
}

impl PartitionGuard<'_> {
    /// Returns the offsets for a checkpoint. Their next change puts the partition on the list
    /// again.
    pub(super) fn take_checkpoint(&self) -> partition::Offsets {
        self.hosted.awaits_checkpoint.store(false, Ordering::Relaxed);
        self.partition.offsets()
    }

    /// Returns the partition for a periodic task, whose own access must not make the partition
    /// dirty again. Only the dirty set misses its changes, so the task calls
    /// [`HostedPartition::record_change`] itself.
    pub(super) fn untracked_mut(&mut self) -> &mut Partition {
        self.access = self.access.max(Access::MaintenanceTask);
        &mut self.partition
    }
}

impl Deref for PartitionGuard<'_> {
    type Target = Partition;

    fn deref(&self) -> &Partition {
        &self.partition
    }
}

impl DerefMut for PartitionGuard<'_> {
    fn deref_mut(&mut self) -> &mut Partition {
        self.access = Access::Write;
        &mut self.partition
    }
}

impl Drop for PartitionGuard<'_> {
    fn drop(&mut self) {
        if let Some(poisoned) = self.poisoned
            && panicking()
        {
            poisoned.store(true, Ordering::Relaxed);
            self.hosted.subscribers.release_all();
            self.hosted.force_dirty();
            return;
        }
        if self.access != Access::Read {
            self.hosted.subscribers.publish(&self.partition);
        }
        if self.access == Access::Write {
            self.hosted.record_change();
        } else if self.partition.log().is_warm() {
            self.hosted.mark_dirty_for(MaintenanceTask::IdleEviction);
        }
        // A log start offset stays due until a checkpoint has succeeded.
        let is_due = self.partition.checkpointed_offsets() != self.checkpointed
            || self.partition.has_unwritten_start();
        if is_due && !self.hosted.awaits_checkpoint.load(Ordering::Relaxed) {
            self.hosted.await_checkpoint();
        }
    }
}

/// The state of a partition in the flush queue.
mod flush_state {
    /// No sync was requested.
    pub(crate) const IDLE: u8 = 0;
    /// It is waiting in the queue.
    pub(crate) const QUEUED: u8 = 1;
    /// It is being synced.
    pub(crate) const SYNCING: u8 = 2;
    /// It is being synced, and more was appended meanwhile.
    pub(crate) const SYNCING_AND_DIRTY: u8 = 3;
}

impl HostedPartition {
    pub(crate) fn new(
        partition: Partition,
        log_dir: LogDirId,
        metrics: Arc<TopicMetrics>,
        monitors: Monitors,
        by_dir: &Arc<ByDir>,
        dirty_sets: &Arc<DirtySets>,
    ) -> Arc<Self> {
        let hosted = Arc::new_cyclic(|hosted| Self {
            id: partition.id().clone(),
            topic_id: partition.topic_id(),
            log_dir: AtomicUsize::new(log_dir.index()),
            metrics,
            traffic: TrafficMeter::default(),
            backlog: Backlog::default(),
            partition: Mutex::new(partition),
            subscribers: Subscribers::default(),
            flush: AtomicU8::new(flush_state::IDLE),
            lazy_sync: AtomicBool::new(false),
            syncing: Arc::default(),
            retired: AtomicBool::new(false),
            poisoned: AtomicBool::new(false),
            unverified_reason: Mutex::default(),
            verification: Mutex::default(),
            producer_reservations: Mutex::default(),
            oversized: Oversized::default(),
            upload: UploadProgress::default(),
            checked_bounds: Mutex::default(),
            has_remote_only_warning: AtomicBool::new(false),
            membership: dirty_sets.register(hosted),
            monitors,
            by_dir: Arc::clone(by_dir),
            awaits_checkpoint: AtomicBool::new(false),
        });
        by_dir.counts()[log_dir.index()] += 1;
        hosted.await_checkpoint();
        hosted.force_dirty();
        hosted
    }

    /// Puts the partition on the list for the next checkpoint of its log dir.
    fn await_checkpoint(&self) {
        self.awaits_checkpoint.store(true, Ordering::Relaxed);
        self.by_dir.record_changed(self.log_dir(), Weak::clone(&self.membership.hosted));
    }

    pub(crate) fn key(&self) -> Key {
        (self.topic_id, self.id.partition)
    }

    /// Returns the monitor of its log dir.
    pub(crate) fn monitor(&self) -> &DiskMonitor {
        &self.monitors[self.log_dir().index()]
    }

    /// Returns the log dir that contains it. It cannot change while the partition or that dir's
    /// checkpoints are locked.
    pub fn log_dir(&self) -> LogDirId {
        LogDirId(self.log_dir.load(Ordering::Acquire))
    }

    /// Records that the log has moved. The caller holds the partition's lock, and the checkpoint
    /// locks of both dirs.
    pub(crate) fn set_log_dir(&self, log_dir: LogDirId) {
        let mut counts = self.by_dir.counts();
        let source = self.log_dir.swap(log_dir.index(), Ordering::AcqRel);
        if !self.is_retired() {
            counts[source] -= 1;
            counts[log_dir.index()] += 1;
        }
        drop(counts);
        self.await_checkpoint();
        self.force_dirty();
    }

    /// Waits for a sync of the log's own files, and prevents any other until the guard is dropped.
    /// The journal continues.
    pub(crate) async fn pause_syncs(&self) -> tokio::sync::OwnedMutexGuard<()> {
        Arc::clone(&self.syncing).lock_owned().await
    }

    /// Locks the partition. The lock is normally held only for a memory copy or an index lookup,
    /// and never across an await.
    ///
    /// Fails if the partition is retired, if a thread has panicked under the lock, or if a write to
    /// a hung disk holds it.
    pub fn lock(&self) -> Result<PartitionGuard<'_>, ErrorCode> {
        self.lock_with(LockTimeout::UntilHung)
    }

    /// Like [`Self::lock`], but waits for a stuck disk for at most a second. For work that concerns
    /// other log dirs too.
    pub fn lock_briefly(&self) -> Result<PartitionGuard<'_>, ErrorCode> {
        self.lock_with(LockTimeout::Brief)
    }

    /// Like [`Self::lock`], but waits even for a hung disk. For work that concerns only this log
    /// dir, and must not be skipped.
    pub(crate) fn lock_blocking(&self) -> Result<PartitionGuard<'_>, ErrorCode> {
        self.lock_with(LockTimeout::Endless)
    }

    /// Like [`Self::lock`], but waits only as long as an append may take. For work that would hold
    /// up all other partitions.
    pub(crate) fn try_lock(&self) -> Option<PartitionGuard<'_>> {
        self.lock_with(LockTimeout::None).ok()
    }

    fn lock_with(&self, max_wait: LockTimeout) -> Result<PartitionGuard<'_>, ErrorCode> {
        let locked = self.monitor().lock(&self.partition, max_wait);
        // This check follows the lock, so that no guard is created after `finish_retirement` has
        // returned.
        if self.is_retired() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        match locked {
            Some(partition) if !self.is_poisoned() => Ok(PartitionGuard {
                checkpointed: partition.checkpointed_offsets(),
                partition,
                poisoned: (!panicking()).then_some(&self.poisoned),
                hosted: self,
                access: Access::Read,
            }),
            _ => {
                // A hung disk also keeps the role from changing, so the subscribers would never
                // look for the next leader.
                self.subscribers.release_all();
                Err(ErrorCode::KafkaStorageError)
            }
        }
    }

    /// Runs an append on a network thread, so that a hung disk is noticed and cannot block all of
    /// these threads.
    pub(crate) fn write<T>(&self, write: impl FnOnce() -> T) -> T {
        self.monitor().write(write)
    }

    /// Returns the reason why this replica must not begin to lead yet.
    pub(crate) fn unverified_reason(&self) -> Option<UnverifiedReason> {
        *self.unverified_reason.lock()
    }

    pub(crate) fn is_poisoned(&self) -> bool {
        self.poisoned.load(Ordering::Relaxed)
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.retired.load(Ordering::Relaxed)
    }

    /// Takes the partition out of service permanently, because its directory is about to be
    /// renamed. Never waits for the disk.
    pub(crate) fn retire(&self) {
        let mut counts = self.by_dir.counts();
        if !self.retired.swap(true, Ordering::Relaxed) {
            counts[self.log_dir().index()] -= 1;
        }
        drop(counts);
        self.release_waiters(LockTimeout::Brief);
        *self.producer_reservations.lock() = ProducerReservations::default();
    }

    /// Waits until no thread holds the lock of the retired partition.
    pub(crate) fn finish_retirement(&self) {
        self.release_waiters(LockTimeout::Endless);
    }

    /// Closes the log of a retired partition, whose directory outlasts the process. Returns its
    /// offsets, and the state of its files.
    pub(crate) fn close_retired(&self) -> Option<(partition::Offsets, CloseState)> {
        let partition = self.monitor().lock(&self.partition, LockTimeout::Endless);
        let mut partition = partition.filter(|_| !self.is_poisoned())?;
        let closed = partition.close();
        let state = if partition.log().suspect_from().is_some() {
            CloseState::Incomplete
        } else if closed.is_ok() {
            CloseState::Clean
        } else if partition.log_mut().close_for_recovery().is_ok() {
            CloseState::Recoverable
        } else {
            CloseState::Incomplete
        };
        Some((partition.offsets(), state))
    }

    /// Returns the size of a retired partition's batches, or `None` if it stays locked. Blocks.
    pub(crate) fn retired_bytes(&self) -> Option<u64> {
        let partition = self.monitor().lock(&self.partition, LockTimeout::Brief)?;
        Some(partition.log().size_bytes())
    }

    fn release_waiters(&self, max_wait: LockTimeout) {
        let partition = self.monitor().lock(&self.partition, max_wait);
        if let Some(mut partition) = partition
            && !self.is_poisoned()
        {
            partition.go_offline(ErrorCode::UnknownTopicOrPartition);
        }
        self.subscribers.release_all();
    }

    /// Marks the partition for a sync. Returns whether the caller must add it to the flush queue.
    pub(crate) fn mark_for_sync(&self) -> bool {
        let step = |state| match state {
            flush_state::IDLE => Some(flush_state::QUEUED),
            flush_state::SYNCING => Some(flush_state::SYNCING_AND_DIRTY),
            _ => None,
        };
        self.flush.try_update(Ordering::AcqRel, Ordering::Acquire, step) == Ok(flush_state::IDLE)
    }

    /// Marks the partition for a lazy sync, which no request waits for. Returns `false` if it was
    /// already marked.
    pub(crate) fn record_lazy_sync(&self) -> bool {
        !self.lazy_sync.load(Ordering::Relaxed) && !self.lazy_sync.swap(true, Ordering::AcqRel)
    }

    /// Clears the lazy sync mark, because the append is about to be synced.
    pub(crate) fn clear_lazy_sync(&self) {
        self.lazy_sync.store(false, Ordering::Release);
    }

    /// Begins a sync, when a flusher has taken the partition out of the queue.
    pub(crate) fn begin_sync(&self) {
        self.flush.store(flush_state::SYNCING, Ordering::Release);
    }

    /// Ends a sync. Returns whether more was appended meanwhile, so that the partition goes back
    /// into the queue.
    pub(crate) fn end_sync(&self) -> bool {
        let step = |state| match state {
            flush_state::SYNCING_AND_DIRTY => Some(flush_state::QUEUED),
            _ => Some(flush_state::IDLE),
        };
        self.flush.try_update(Ordering::AcqRel, Ordering::Acquire, step)
            == Ok(flush_state::SYNCING_AND_DIRTY)
    }
}

impl DiskWatch for HostedPartition {
    fn watch(&self, append: &mut dyn FnMut()) {
        self.write(append);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::pin::pin;

    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicName};
    use storage::disk::AnyDisk;
    use storage::files::{Budget, OpenFiles};
    use storage::log::{Log, LogConfig, OpenContext};
    use storage::producer::Origin;
    use tempfile::TempDir;

    use super::*;
    use crate::telemetry::Metrics;

    /// Returns an empty partition without other replicas.
    pub(crate) fn hosted(dir: &TempDir) -> Arc<HostedPartition> {
        hosted_as(dir, "brief", (TopicId::ZERO, PartitionIndex(0)))
    }

    /// Like [`hosted`], for any partition.
    pub(crate) fn hosted_as(
        dir: &TempDir,
        name: &str,
        (topic_id, partition): Key,
    ) -> Arc<HostedPartition> {
        let id = TopicPartition { topic: TopicName::new(name).expect("a legal name"), partition };
        let opening = OpenContext {
            topic_id: Some(topic_id),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let files = OpenFiles::new(AnyDisk::OS, Budget::default());
        let partition_dir = dir.path().join(id.to_string());
        std::fs::create_dir(&partition_dir).expect("a directory");
        let opened = Log::open(&files, &partition_dir, LogConfig::default(), opening);
        let (log, _) = opened.expect("an empty log");
        let mut partition = Partition::new(id.clone(), topic_id, log);
        partition.become_leader(
            engine::partition::Leadership::alone(NodeId(1), LeaderEpoch(0)),
            engine::machine::Instant::default(),
        );
        host(partition)
    }

    /// Returns a partition in the only log dir.
    pub(crate) fn host(partition: Partition) -> Arc<HostedPartition> {
        let metrics = Metrics::default().topics.of(&partition.id().topic);
        let monitor = Arc::new(DiskMonitor::new(1, std::time::Duration::MAX, 8));
        let by_dir = ByDir::new(1);
        let dirty_sets = DirtySets::new(1, false);
        HostedPartition::new(
            partition,
            LogDirId(0),
            metrics,
            Arc::new([monitor]),
            &by_dir,
            &dirty_sets,
        )
    }

    /// A log dir went offline when a topic was deleted during the first sync of one of its logs:
    /// the sync did not find the directory, and that error was mistaken for a disk failure.
    #[tokio::test]
    async fn retiring_a_partition_waits_for_its_sync() {
        let dir = TempDir::new().expect("a directory");
        let hosted = hosted(&dir);
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(TimestampMs(0), None, Some(b"x"), &[]);
        let batch = batch.build(Offset::ZERO).expect("a batch");
        {
            let mut partition = hosted.lock().expect("the lock is not poisoned");
            let appended =
                partition.append(vec![batch], TimestampMs(0), Origin::Client { verified: false });
            appended.expect("it is written");
        }

        let guard = hosted.pause_syncs().await;
        let task = hosted.lock().ok().and_then(|partition| partition.unflushed());
        hosted.retire();
        let mut retired = pin!(hosted.pause_syncs());
        assert!(futures::poll!(&mut retired).is_pending(), "the sync is still running");
        let flushed = task.expect("there is something to sync").run();
        drop(flushed.expect("the directory still exists"));
        drop(guard);
        drop(retired.await);
        assert_eq!(hosted.lock().err(), Some(ErrorCode::UnknownTopicOrPartition));
    }
}
