//! The dirty set: tells each periodic task which partitions need it, so that idle ones cost
//! nothing.
//!
//! | a partition is due | for | because |
//! |---|---|---|
//! | after a change | every maintenance task | its [guard](super::hosted::PartitionGuard) was used mutably |
//! | after a read | idle eviction | its log is still warm when the guard is dropped |
//! | at a deadline | one maintenance task | the last [`WorkItem`] has named that time |
//! | when it is [forced](HostedPartition::force_dirty) | every maintenance task | it is new, has moved, or has new settings |
//!
//! The dirty set only selects partitions. Each task decides from the partition's own state, so a
//! needless work item does no harm. Deadlines are wall-clock times, and therefore follow a jump of
//! the clock. A slow [resync](run_resync) of all partitions limits the delay that a missed event
//! could cause.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::TopicConfig;
use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use tokio::time::sleep;

use super::Partitions;
use super::dirs::LogDirId;
use super::hosted::HostedPartition;

/// The pause between two resyncs.
const RESYNC_PAUSE: Duration = Duration::from_secs(600);

/// The number of partitions that a resync marks as dirty at once.
const RESYNC_BATCH_SIZE: usize = 128;

/// The pause after each of those batches.
const BATCH_PAUSE: Duration = Duration::from_secs(10);

/// The dirty sets of all log dirs.
#[derive(Debug)]
pub(crate) struct DirtySets {
    by_dir: Vec<DirtySet>,
    next_number: AtomicU64,
    /// The maintenance tasks that run on this broker, as a bit mask.
    tasks: u16,
}

/// The partitions of one log dir that each maintenance task must process. No other lock is taken
/// under these.
#[derive(Debug, Default)]
struct DirtySet {
    listed: Mutex<[Listed; TASKS]>,
    deadlines: Mutex<[Deadlines; TASKS]>,
    /// The maintenance tasks whose next pass must process every partition.
    outdated: AtomicU16,
}

/// Partitions, by their [numbers](Membership::number).
type Listed = BTreeMap<u64, Weak<HostedPartition>>;

/// A kind of periodic work on partitions.
#[derive(Clone, Copy, Debug)]
pub(super) enum MaintenanceTask {
    /// Deletes old segments, and rolls by time.
    Retention,
    /// Keeps the active segments of topics with `retention.min.ms` small.
    Rolling,
    /// Looks for the log that most needs compaction.
    Compaction,
    /// Measures the logs that count against a storage quota.
    Quota,
    /// Releases memory and files, and expires producers.
    IdleEviction,
    /// Syncs the records for which no request has asked for a sync.
    Sync,
    /// Looks for remote segments to upload, to list and to propose, if the broker has a store.
    Upload,
    /// Tells the backups whether a log has changed, if the broker has a store.
    Backup,
    /// Reports the replicas that are unverified or poisoned. Ordinary changes do not make it due.
    Condition,
}

const TASKS: usize = MaintenanceTask::Condition as usize + 1;
const ALL_TASKS: u16 = (1 << TASKS) - 1;

/// The maintenance tasks that depend on the records of a partition, or on the settings.
const LOG_TASKS: u16 = ALL_TASKS & !MaintenanceTask::Condition.bit();

/// The maintenance tasks that only a broker with a store has.
const STORE_TASKS: u16 = MaintenanceTask::Upload.bit() | MaintenanceTask::Backup.bit();

impl MaintenanceTask {
    const fn bit(self) -> u16 {
        1 << self as u16
    }
}

/// The earliest deadline of each partition.
#[derive(Debug, Default)]
struct Deadlines {
    by_time: BTreeMap<(TimestampMs, u64), Weak<HostedPartition>>,
    by_number: BTreeMap<u64, TimestampMs>,
}

/// The membership of a partition in the dirty sets. Dropping it removes all of its entries.
#[derive(Debug)]
pub(super) struct Membership {
    dirty_sets: Arc<DirtySets>,
    /// Orders the work items, and distinguishes the partition from an earlier one with the same id.
    number: u64,
    pub(super) hosted: Weak<HostedPartition>,
    /// The maintenance tasks for which changes are ignored: they have listed or excluded the
    /// partition.
    suppressed: AtomicU16,
}

/// A partition that a maintenance task has to process. Unless the item is ended, the partition
/// stays due.
#[derive(Debug)]
pub(super) struct WorkItem {
    pub(super) hosted: Arc<HostedPartition>,
    /// The configuration of its topic.
    pub(super) config: Arc<TopicConfig>,
    task: MaintenanceTask,
    has_ended: Cell<bool>,
}

impl DirtySets {
    pub(super) fn new(log_dirs: usize, has_store: bool) -> Arc<Self> {
        let by_dir = (0..log_dirs).map(|_| DirtySet::default()).collect();
        let tasks = if has_store { ALL_TASKS } else { ALL_TASKS & !STORE_TASKS };
        Arc::new(Self { by_dir, next_number: AtomicU64::new(0), tasks })
    }

    pub(super) fn register(self: &Arc<Self>, hosted: &Weak<HostedPartition>) -> Membership {
        Membership {
            dirty_sets: Arc::clone(self),
            number: self.next_number.fetch_add(1, Ordering::Relaxed),
            hosted: Weak::clone(hosted),
            suppressed: AtomicU16::new(0),
        }
    }

    /// Returns whether a maintenance task without deadlines has work in a log dir.
    pub(super) fn has_listed(&self, task: MaintenanceTask, log_dir: LogDirId) -> bool {
        let dirty_set = &self.by_dir[log_dir.index()];
        dirty_set.outdated.load(Ordering::SeqCst) & task.bit() != 0
            || !dirty_set.listed.lock()[task as usize].is_empty()
    }

    /// Returns whether a maintenance task must process all partitions of a log dir. The caller then
    /// does so.
    fn take_outdated(&self, task: MaintenanceTask, log_dir: LogDirId) -> bool {
        let outdated = &self.by_dir[log_dir.index()].outdated;
        outdated.fetch_and(!task.bit(), Ordering::SeqCst) & task.bit() != 0
    }

    /// Takes the partitions that are due. Any later change lists them again.
    fn take(
        &self,
        task: MaintenanceTask,
        log_dir: LogDirId,
        now: TimestampMs,
    ) -> Vec<Arc<HostedPartition>> {
        let dirty_set = &self.by_dir[log_dir.index()];
        let mut due = std::mem::take(&mut dirty_set.listed.lock()[task as usize]);
        dirty_set.deadlines.lock()[task as usize].take_until(now, &mut due);
        let mut due = Vec::from_iter(due.values().filter_map(Weak::upgrade));
        // A move lists the partition in its new dir.
        due.retain(|hosted| hosted.log_dir() == log_dir && !hosted.is_retired());
        for hosted in &due {
            hosted.membership.suppressed.fetch_and(!task.bit(), Ordering::SeqCst);
        }
        due
    }
}

impl Deadlines {
    /// Adds a deadline, unless the partition has an earlier one.
    fn add(&mut self, membership: &Membership, at: TimestampMs) {
        let number = membership.number;
        if self.by_number.get(&number).is_none_or(|known| at < *known) {
            self.remove(number);
            self.by_number.insert(number, at);
            self.by_time.insert((at, number), Weak::clone(&membership.hosted));
        }
    }

    fn remove(&mut self, number: u64) {
        if let Some(at) = self.by_number.remove(&number) {
            self.by_time.remove(&(at, number));
        }
    }

    fn take_until(&mut self, now: TimestampMs, due: &mut Listed) {
        while let Some(first) = self.by_time.first_entry().filter(|first| first.key().0 <= now) {
            let ((_, number), hosted) = first.remove_entry();
            self.by_number.remove(&number);
            due.insert(number, hosted);
        }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        for dirty_set in &self.dirty_sets.by_dir {
            for listed in dirty_set.listed.lock().iter_mut() {
                listed.remove(&self.number);
            }
            for deadlines in dirty_set.deadlines.lock().iter_mut() {
                deadlines.remove(self.number);
            }
        }
    }
}

impl HostedPartition {
    /// Makes the partition due after a change. This only reads a flag until a maintenance task has
    /// taken it.
    pub(crate) fn record_change(&self) {
        self.mark_dirty(LOG_TASKS);
    }

    /// Makes the partition due for one maintenance task.
    pub(super) fn mark_dirty_for(&self, task: MaintenanceTask) {
        self.mark_dirty(task.bit());
    }

    /// Makes the partition due for every maintenance task, even for those that have excluded it.
    pub(crate) fn force_dirty(&self) {
        self.list(ALL_TASKS);
    }

    /// Like [`Self::force_dirty`], for one maintenance task.
    pub(super) fn force_dirty_for(&self, task: MaintenanceTask) {
        self.list(task.bit());
    }

    fn mark_dirty(&self, tasks: u16) {
        let unsuppressed = tasks & !self.membership.suppressed.load(Ordering::SeqCst);
        if unsuppressed != 0 {
            self.list(unsuppressed);
        }
    }

    fn list(&self, tasks: u16) {
        let Membership { dirty_sets, number, hosted, suppressed } = &self.membership;
        suppressed.fetch_or(tasks, Ordering::SeqCst);
        for (index, listed) in self.dirty_set().listed.lock().iter_mut().enumerate() {
            if tasks & dirty_sets.tasks & (1 << index) != 0 {
                listed.insert(*number, Weak::clone(hosted));
            }
        }
    }

    fn dirty_set(&self) -> &DirtySet {
        &self.membership.dirty_sets.by_dir[self.log_dir().index()]
    }
}

impl WorkItem {
    fn new(task: MaintenanceTask, hosted: Arc<HostedPartition>, config: Arc<TopicConfig>) -> Self {
        Self { hosted, config, task, has_ended: Cell::new(false) }
    }

    /// Ends the work item. The maintenance task has no more work here before a change, or before
    /// the deadline.
    pub(super) fn end(&self, deadline: Option<TimestampMs>) {
        self.has_ended.set(true);
        if let Some(at) = deadline {
            let mut deadlines = self.hosted.dirty_set().deadlines.lock();
            deadlines[self.task as usize].add(&self.hosted.membership, at);
        }
    }

    /// Ends the work item, and ignores changes until the partition is
    /// [forced](HostedPartition::force_dirty) to be dirty, because the maintenance task does not
    /// apply.
    pub(super) fn exclude(&self) {
        self.has_ended.set(true);
        self.hosted.membership.suppressed.fetch_or(self.task.bit(), Ordering::SeqCst);
    }
}

impl Drop for WorkItem {
    fn drop(&mut self) {
        if !self.has_ended.get() {
            self.hosted.force_dirty_for(self.task);
        }
    }
}

impl Partitions {
    /// Takes the work items that are due in a log dir.
    pub(super) fn take_work_items(
        &self,
        task: MaintenanceTask,
        log_dir: LogDirId,
    ) -> Vec<WorkItem> {
        if self.dirty_sets.take_outdated(task, log_dir) {
            for hosted in self.registry.partitions_in(log_dir).iter() {
                hosted.force_dirty_for(task);
            }
        }
        let due = self.dirty_sets.take(task, log_dir, self.dirty_set_time());
        // Loaded afterwards, so that newer settings are always followed by another work item.
        let topics = self.registry.topics();
        let mut work_items = Vec::with_capacity(due.len());
        for hosted in due {
            match topics.by_id(hosted.topic_id).filter(|_| topics.contains(&hosted)) {
                Some(topic) => {
                    work_items.push(WorkItem::new(task, hosted, Arc::clone(&topic.config())))
                }
                // It is about to enter the registry.
                None => hosted.force_dirty_for(task),
            }
        }
        self.node.metrics.totals.maintenance_partition_checks.add(work_items.len() as u64);
        work_items
    }

    /// Returns the time that deadlines are compared with. Some tasks use this node's clock, and
    /// others the time of the majority.
    pub(super) fn dirty_set_time(&self) -> TimestampMs {
        self.node.platform.clock.wall().max(self.node.peers.wall_time())
    }

    /// Takes the work items that are due in any log dir.
    pub(super) fn take_all_work_items(&self, task: MaintenanceTask) -> Vec<WorkItem> {
        self.dirs.ids().flat_map(|log_dir| self.take_work_items(task, log_dir)).collect()
    }

    /// Makes each maintenance task process every partition in its next pass. Call it after the
    /// broker's settings have changed, once the registry has the new defaults.
    pub(crate) fn force_all_dirty(&self) {
        for dirty_set in &self.dirty_sets.by_dir {
            dirty_set.outdated.store(LOG_TASKS, Ordering::SeqCst);
        }
    }
}

/// Marks all partitions as dirty at a fixed rate, until it is aborted.
pub(super) async fn run_resync(partitions: Arc<Partitions>) {
    loop {
        sleep(RESYNC_PAUSE).await;
        let all: Vec<_> = partitions.registry.partitions().iter().map(Arc::downgrade).collect();
        for batch in all.chunks(RESYNC_BATCH_SIZE) {
            for hosted in batch.iter().filter_map(Weak::upgrade) {
                hosted.force_dirty();
            }
            sleep(BATCH_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests;
