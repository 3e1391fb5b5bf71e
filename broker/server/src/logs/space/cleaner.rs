//! The cleaner: compacts the logs with `cleanup.policy=compact`, `__consumer_offsets` among them.
//!
//! ```text
//! find the log that needs it most ─► a compaction, on its own thread ─► look again at once
//!        no log needs it ─► pause for log.cleaner.backoff.ms
//! ```
//!
//! The compaction itself is in `storage::compact`. This module selects the logs, limits the number
//! of compactions and their speed, and handles errors. No compaction starts while the clock cannot
//! be trusted, because tombstones are deleted by their age. A log with a damaged batch is not
//! compacted until the [scrubber](crate::logs::damage::scrubber) has repaired it: rewriting it
//! would make the damage permanent.
//!
//! A log also stays as it is if a batch is too large to decompress in this broker's memory. A
//! compaction must not skip that batch: it may have a tombstone whose older values would stay, or a
//! value whose tombstone would be removed.

use std::cell::Cell;
use std::collections::HashSet;
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::TopicConfig;
use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::batch::{BatchError, CompressionError};
use protocol::ids::Offset;
use storage::compact::schedule::{self, DirtyRange, Policy};
use storage::compact::{CompactError, CompactionLimits, Swap, ThrottleFn};
use storage::disk::is_resource_exhausted;
use storage::log::{Compaction, Log};
use tokio::task::JoinSet;
use tracing::{error, info, warn};

use crate::logs::Partitions;
use crate::logs::dirty_set::{MaintenanceTask, WorkItem};
use crate::logs::hosted::{HostedPartition, Key, Partition};
use crate::scheduling::DecompressionLimits;

/// The longest time that a compaction sleeps before it checks again whether to stop.
const SLEEP_MAX: Duration = Duration::from_millis(50);

/// The shortest time that a compaction sleeps to stay within its rate limit.
const SLEEP_MIN: Duration = Duration::from_millis(1);

/// The logs that the cleaner must skip.
#[derive(Debug, Default)]
pub(crate) struct Compactions {
    stopping: AtomicBool,
    /// The logs that are being compacted, or whose compaction is paused.
    busy: Mutex<HashSet<Key>>,
    /// The logs in which a compaction has found damage.
    damaged: Mutex<HashSet<Key>>,
}

/// The mark of a log with a batch that is too large. It expires once that batch may be gone.
#[derive(Debug, Default)]
pub(in crate::logs) struct Oversized(Mutex<Option<Truncations>>);

/// The removals of records from both ends of a log so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Truncations {
    start_offset: Offset,
    truncations: u64,
}

impl Truncations {
    fn of(log: &Log) -> Self {
        Self { start_offset: log.start_offset(), truncations: log.truncations() }
    }
}

impl Oversized {
    fn mark(&self, truncations: Truncations) {
        *self.0.lock() = Some(truncations);
    }

    fn applies_to(&self, log: &Log) -> bool {
        *self.0.lock() == Some(Truncations::of(log))
    }
}

/// A guard that prevents the compaction of a log until it is dropped.
#[derive(Debug)]
pub(in crate::logs) struct CompactionPause<'a> {
    compactions: &'a Compactions,
    log: Key,
}

impl Drop for CompactionPause<'_> {
    fn drop(&mut self) {
        self.compactions.busy.lock().remove(&self.log);
        self.compactions.damaged.lock().remove(&self.log);
    }
}

/// The steps of the cleaner. They block.
struct Cleaner<'a> {
    partitions: &'a Partitions,
}

/// A log that is due for compaction.
struct Job {
    hosted: Arc<HostedPartition>,
    config: Arc<TopicConfig>,
    compaction: Compaction,
    /// The log's truncations when the job was planned.
    truncations: Truncations,
    /// The offset from which tombstones and markers had to be kept then.
    keeps_expired_from: Offset,
    dirty_range: DirtyRange,
}

/// The result of a compaction.
enum Outcome {
    /// The log was compacted.
    Compacted,
    /// The compaction was interrupted, and is retried later.
    Postponed,
    /// The log is damaged, and is skipped until it is repaired.
    Damaged,
}

impl Compactions {
    /// Prevents the compaction of a log while its segments are repaired or moved. Dropping the
    /// guard also clears the log's damaged mark. Returns `None` if the log is being compacted or is
    /// already paused.
    pub(in crate::logs) fn pause(&self, hosted: &HostedPartition) -> Option<CompactionPause<'_>> {
        let log = hosted.key();
        let is_free = self.busy.lock().insert(log);
        is_free.then(|| CompactionPause { compactions: self, log })
    }

    /// Asks all compactions to stop. Segments that they have already rewritten stay in place.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    /// Returns whether a log is being compacted, or its compaction is [paused](Self::pause).
    pub(in crate::logs) fn is_busy(&self, hosted: &HostedPartition) -> bool {
        self.busy.lock().contains(&hosted.key())
    }

    fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }
}

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>) {
    let config = || partitions.config();
    let mut running = JoinSet::new();
    loop {
        while running.len() < config().log.cleaner_threads
            && let Ok(Some(job)) =
                partitions.blocking(|partitions| Cleaner { partitions }.dirtiest()).await
        {
            let partitions = Arc::clone(&partitions);
            let compact = move |partitions: &Arc<Partitions>| Cleaner { partitions }.compact(&job);
            running.spawn(async move { partitions.blocking(compact).await });
        }
        let backoff = config().log.cleaner_backoff.max(Duration::from_millis(1));
        tokio::select! {
            biased;
            Some(ended) = running.join_next() => match ended.and_then(|ended| ended) {
                Ok(Outcome::Compacted) => {}
                Ok(Outcome::Postponed | Outcome::Damaged) => tokio::time::sleep(backoff).await,
                Err(failure) => {
                    error!(%failure, "a compaction failed; its log is not compacted until the broker is restarted");
                }
            },
            () = tokio::time::sleep(backoff) => {}
        }
    }
}

/// Warns once if this broker leads a log that cannot be compacted, because only the store has its
/// older records.
fn warn_of_remote_only_records(hosted: &HostedPartition) {
    let Ok(partition) = hosted.lock_briefly() else { return };
    let is_leader = partition.leader().is_ok();
    let offsets = partition.offsets();
    drop(partition);
    if is_leader
        && offsets.start < offsets.local_start
        && !hosted.has_remote_only_warning.swap(true, Ordering::Relaxed)
    {
        warn!(
            partition = %hosted.id,
            local_start = %offsets.local_start,
            "a log is not compacted while its older records are only in the object store. Save them with `sapwood topic dump`, and \
             delete those before local_start with `sapwood topic trim`; or copy the topic to a new compacted one"
        );
    }
}

impl Cleaner<'_> {
    /// Selects the log that most needs compaction, and marks it as busy.
    fn dirtiest(&self) -> Option<Job> {
        let node = &self.partitions.node;
        if !node.peers.clock_check.is_trusted(node.platform.clock.now()) {
            return None;
        }
        let image = self.partitions.image();
        let mut jobs = Vec::new();
        for work_item in self.partitions.take_all_work_items(MaintenanceTask::Compaction) {
            if !work_item.config.cleanup_policy.compact {
                work_item.exclude();
                continue;
            }
            // A link compares the batches of both clusters before it switches.
            if image.links().is_copy(work_item.hosted.topic_id) {
                continue;
            }
            // A tombstone must outlast the older values in remote segments that are not compacted.
            // The leader removes that remote log once all records are local.
            if image.remote().log(work_item.hosted.key()).is_none_or(|log| log.is_compacted) {
                if let Some(job) = self.job(&work_item) {
                    jobs.push(job);
                }
            } else {
                warn_of_remote_only_records(&work_item.hosted);
            }
        }
        let dirty_ranges: Vec<DirtyRange> = jobs.iter().map(|job| job.dirty_range).collect();
        let job = jobs.swap_remove(schedule::choose(&dirty_ranges)?);
        // The log may have been paused since it was examined.
        let is_free = self.partitions.compactions.busy.lock().insert(job.hosted.key());
        is_free.then_some(job)
    }

    /// Examines a log. It stays on the dirty set unless only a change or a known time can make it
    /// need a compaction.
    fn job(&self, work_item: &WorkItem) -> Option<Job> {
        let hosted = &work_item.hosted;
        let config = &work_item.config;
        if self.partitions.compactions.is_busy(hosted)
            || self.partitions.compactions.damaged.lock().contains(&hosted.key())
        {
            return None;
        }
        let (compaction, truncations, keeps_expired_from) = {
            let partition = hosted.lock_briefly().ok()?;
            let log = partition.log();
            if !partition.is_in_service() || hosted.oversized.applies_to(log) {
                work_item.end(None);
                return None;
            }
            let kept = self.keeps_expired_from(hosted, &partition, config);
            (log.compaction(partition.compactable()), Truncations::of(log), kept)
        };
        let policy = policy(config);
        let point = self.partitions.dirs[hosted.log_dir()].cleaner_point(&hosted.id);
        match compaction.dirty_range(point, self.partitions.node.platform.clock.wall(), &policy) {
            Ok(dirty_range) if dirty_range.needs_compaction(&policy) => Some(Job {
                hosted: Arc::clone(hosted),
                config: Arc::clone(config),
                compaction,
                truncations,
                keeps_expired_from,
                dirty_range,
            }),
            Ok(dirty_range) => {
                work_item.end(dirty_range.changes_at);
                None
            }
            // Retention has deleted the segment in the meantime.
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                warn!(partition = %hosted.id, %error, "cannot determine how dirty a log is");
                None
            }
        }
    }

    /// Compacts one log.
    fn compact(&self, job: &Job) -> Outcome {
        let began = self.partitions.node.platform.clock.instant();
        let bytes_before = Cell::new(0);
        let bytes_after = Cell::new(0);
        let throttle = Throttle::new(self.partitions);
        let throttle_step = |bytes| {
            throttle.acquire(bytes)?;
            if check_not_retired(&job.hosted).is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        let limits = self.limits(job);
        let swap_in = |swap: &Swap| {
            bytes_before.set(bytes_before.get() + swap.stats().bytes_before);
            bytes_after.set(bytes_after.get() + swap.stats().bytes_after);
            self.swap_in(job, swap)
        };
        let now = self.partitions.node.platform.clock.wall();
        let result = job.compaction.run(
            job.dirty_range,
            now,
            limits,
            ThrottleFn::new(&throttle_step),
            swap_in,
        );
        let outcome = self.handle_result(job, result);

        let compactions = &self.partitions.compactions;
        match outcome {
            Outcome::Compacted => {
                let elapsed = self.partitions.node.platform.clock.instant().since(began);
                info!(
                        partition = %job.hosted.id, bytes_before = bytes_before.get(), bytes_after = bytes_after.get(), ?elapsed,
                        "compacted a log"
                );
            }
            Outcome::Damaged => {
                compactions.damaged.lock().insert(job.hosted.key());
            }
            Outcome::Postponed => {}
        }
        compactions.busy.lock().remove(&job.hosted.key());
        // This comes last, because the scrubber cannot repair a busy log.
        if matches!(outcome, Outcome::Damaged) {
            self.partitions.read_checks.request_inspection(&job.hosted, None);
        }
        outcome
    }

    /// Replaces the original segments with the rewritten one.
    fn swap_in(&self, job: &Job, swap: &Swap) -> ControlFlow<()> {
        let hosted = &job.hosted;
        assert!(
            self.partitions.compactions.is_busy(hosted),
            "no repair or move may run beside a compaction"
        );
        let Ok(mut partition) = hosted.lock() else { return ControlFlow::Break(()) };
        // After a truncation, the rewritten segment could bring back the records that were removed.
        let was_truncated = partition.log().truncations() != job.truncations.truncations;
        if was_truncated || !partition.is_in_service() || self.partitions.compactions.is_stopping()
        {
            return ControlFlow::Break(());
        }
        // A replica may have left the ISR since the compaction began, or a full copy may have
        // begun.
        let kept = self.keeps_expired_from(hosted, &partition, &job.config);
        if kept < job.keeps_expired_from.min(swap.end()) {
            return ControlFlow::Break(());
        }
        match partition.log_mut().swap_in(swap) {
            Ok(Some(removal)) => {
                let now = self.partitions.node.platform.clock.instant();
                self.partitions.dirs[hosted.log_dir()].removals.schedule(
                    now,
                    &hosted.id.topic,
                    removal,
                );
                ControlFlow::Continue(())
            }
            Ok(None) => ControlFlow::Break(()),
            Err(failure) => {
                drop(partition);
                let error = io::Error::other(failure.to_string());
                self.partitions.fail_log_dir(hosted.log_dir(), "compaction", &error);
                ControlFlow::Break(())
            }
        }
    }

    /// Records how far the log is clean now, or handles the error.
    fn handle_result(&self, job: &Job, result: Result<Option<Offset>, CompactError>) -> Outcome {
        let hosted = &job.hosted;
        // If the topic was deleted, an error is no sign of a failing disk.
        match check_not_retired(hosted).and(result) {
            Ok(Some(point)) if point > job.dirty_range.from => {
                self.record_cleaner_point(job, point)
            }
            Ok(_) | Err(CompactError::Stopped) => Outcome::Postponed,
            // Retention has deleted the segment in the meantime.
            Err(CompactError::Io(error)) if error.kind() == ErrorKind::NotFound => {
                Outcome::Postponed
            }
            Err(CompactError::Io(error)) if is_resource_exhausted(&error) => {
                warn!(partition = %hosted.id, %error, "not enough disk space for a compaction; trying again later");
                Outcome::Postponed
            }
            Err(CompactError::Io(error)) if error.kind() == ErrorKind::InvalidData => {
                self.partitions.read_checks.force_inspection(hosted, Some(job.dirty_range.from));
                Outcome::Postponed
            }
            Err(CompactError::Io(error)) => {
                self.partitions.fail_log_dir(hosted.log_dir(), "compaction", &error);
                Outcome::Postponed
            }
            Err(CompactError::Batch(BatchError::Compression(CompressionError::TooLarge {
                limit,
                ..
            }))) => {
                warn!(
                    partition = %hosted.id, limit,
                    "a batch decompresses to more bytes than the limit, so its log is served but not compacted; delete the records up to that batch, or raise client.memory.max.bytes (the limit is half of it, and at most 256 MiB)"
                );
                hosted.oversized.mark(job.truncations);
                Outcome::Postponed
            }
            Err(CompactError::Batch(error)) => {
                error!(
                    partition = %hosted.id, %error,
                    "a batch is damaged; the log is served as it is, but not compacted until it is repaired"
                );
                Outcome::Damaged
            }
        }
    }

    fn record_cleaner_point(&self, Job { hosted, config, .. }: &Job, point: Offset) -> Outcome {
        match hosted.lock() {
            Ok(mut partition) if partition.is_in_service() => {
                // Once they are uploaded, the next compaction can remove the tombstones that this
                // one has seen.
                partition.await_upload(point, config.delete_retention_ms);
                self.partitions.dirs[hosted.log_dir()].record_cleaner_point(&hosted.id, point);
            }
            _ => return Outcome::Postponed,
        }
        if let Err(error) = self.partitions.dirs[hosted.log_dir()].write_cleaner_points() {
            // The only consequence is that a restart reads more than necessary.
            warn!(partition = %hosted.id, %error, "cannot write the cleaner checkpoint");
        }
        Outcome::Compacted
    }

    /// Returns the offset from which a locked partition keeps its tombstones and markers. A replica
    /// that missed one would bring the records back once it leads, and so would a restore.
    fn keeps_expired_from(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        config: &TopicConfig,
    ) -> Offset {
        let image = self.partitions.image();
        let known = image.partition(&hosted.id.topic, hosted.id.partition);
        if known.is_none_or(|known| known.isr.len() < known.replicas.len()) {
            return Offset::ZERO;
        }
        let remote = image.remote().log(hosted.key());
        let has_backup = remote.is_some()
            || partition.tier().is_some()
            || self.partitions.backs_up(hosted, config);
        if has_backup { partition.backed_up_to(remote) } else { Offset(i64::MAX) }
    }

    fn limits(&self, Job { config, keeps_expired_from, .. }: &Job) -> CompactionLimits {
        let log = &self.partitions.config().log;
        let memory_bytes = self.partitions.node.platform.memory_bytes;
        let budget = self.partitions.config().network.client_memory(memory_bytes);
        // A map is sized by the number of records, so a large log always gets all of it. Kafka's
        // default would be a quarter of a container with 512 MB.
        let all_maps_bytes = log.cleaner_dedupe_buffer_size.min(budget / 8);
        CompactionLimits {
            delete_retention_ms: config.delete_retention_ms,
            keeps_expired_from: *keeps_expired_from,
            segment_bytes: config.segment_bytes as u64,
            map_bytes_max: (all_maps_bytes / log.cleaner_threads.max(1)).max(4096),
            decompressed_bytes_max: DecompressionLimits::new(budget).held_len_max(),
        }
    }
}

/// Ends a compaction whose topic was deleted. By then, the files in the directory may belong to a
/// new topic with the same name.
fn check_not_retired(hosted: &HostedPartition) -> Result<(), CompactError> {
    hosted.lock().map(drop).map_err(|_| CompactError::Stopped)
}

fn policy(config: &TopicConfig) -> Policy {
    Policy {
        dirty_ratio_min: config.min_cleanable_dirty_ratio,
        lag_ms_min: config.min_compaction_lag_ms,
        lag_ms_max: config.max_compaction_lag_ms,
    }
}

/// Limits a compaction to its share of `log.cleaner.io.max.bytes.per.second`, and ends it when the
/// broker stops.
struct Throttle<'a> {
    partitions: &'a Partitions,
    bytes_per_second: f64,
    began: Instant,
    bytes: Cell<u64>,
}

impl<'a> Throttle<'a> {
    fn new(partitions: &'a Partitions) -> Self {
        let log = &partitions.config().log;
        let bytes_per_second =
            log.cleaner_io_max_bytes_per_second / log.cleaner_threads.max(1) as f64;
        Self {
            partitions,
            bytes_per_second,
            began: partitions.node.platform.clock.instant(),
            bytes: Cell::new(0),
        }
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "a compaction has its own thread, which may block"
    )]
    fn acquire(&self, bytes: u64) -> ControlFlow<()> {
        self.bytes.set(self.bytes.get() + bytes);
        let due = self.bytes.get() as f64 / self.bytes_per_second;
        loop {
            if self.partitions.compactions.is_stopping() {
                return ControlFlow::Break(());
            }
            let ahead =
                due - self.partitions.node.platform.clock.instant().since(self.began).as_secs_f64();
            if ahead < SLEEP_MIN.as_secs_f64() {
                return ControlFlow::Continue(());
            }
            std::thread::sleep(
                Duration::try_from_secs_f64(ahead).map_or(SLEEP_MAX, |ahead| ahead.min(SLEEP_MAX)),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{
        LeaderEpoch, NodeId, PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition,
    };
    use storage::disk::AnyDisk;
    use storage::files::{Budget, OpenFiles};
    use storage::log::{Log, LogConfig, OpenContext};
    use storage::producer::Origin;
    use tempfile::TempDir;

    use super::*;
    use crate::logs::hosted::tests::host;

    /// A partition whose log, in this directory, has a few full segments.
    fn written(partition_dir: &std::path::Path) -> Arc<HostedPartition> {
        let topic = TopicName::new("settings").expect("a legal name");
        let id = TopicPartition { topic, partition: PartitionIndex(0) };
        let open_context = OpenContext {
            topic_id: None,
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let files = OpenFiles::new(AnyDisk::OS, Budget::default());
        let config = LogConfig { segment_bytes: 1000, compact: true, ..LogConfig::default() };
        let (log, _) = Log::open(&files, partition_dir, config, open_context).expect("a new log");
        let mut partition = Partition::new(id.clone(), TopicId::ZERO, log);
        partition.become_leader(
            engine::partition::Leadership::alone(NodeId(1), LeaderEpoch(0)),
            engine::machine::Instant::default(),
        );
        for _ in 0..20 {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(0), Some(b"key"), Some(&[7; 200]), &[]);
            let batch = batch.build(Offset::ZERO).expect("a batch");
            let origin = Origin::Client { verified: false };
            partition.append(vec![batch], TimestampMs(0), origin).expect("it is written");
        }
        let flushed = partition.unflushed().expect("there is something to sync").run();
        drop(partition.flushed(flushed.expect("it is synced")));
        host(partition)
    }

    /// Regression: a replica was never compacted again, although a truncation had removed the
    /// batch.
    #[test]
    fn the_mark_of_an_oversized_batch_expires_with_a_truncation() {
        let dir = TempDir::new().expect("a directory");
        let hosted = written(&dir.path().join("settings-0"));
        let mut partition = hosted.lock().expect("the lock is not poisoned");
        hosted.oversized.mark(Truncations::of(partition.log()));
        assert!(hosted.oversized.applies_to(partition.log()));
        partition.go_offline(protocol::ErrorCode::NotLeaderOrFollower);
        partition.truncate(Offset(2), |_| Ok(())).expect("it is truncated");
        assert_eq!(partition.log().start_offset(), Offset::ZERO);
        assert!(!hosted.oversized.applies_to(partition.log()));
    }

    /// Regression test: the log dir went offline when a compacted topic was deleted and recreated
    /// during a compaction. The new log's file was shorter than the compaction expected, which
    /// looked like a failing disk.
    #[test]
    fn errors_after_the_topic_was_deleted_do_not_fail_the_log_dir() {
        let dir = TempDir::new().expect("a directory");
        let partition_dir = dir.path().join("settings-0");
        let hosted = written(&partition_dir);
        let partition = hosted.lock().expect("the lock is not poisoned");
        let compaction = partition.log().compaction(partition.log().end_offset());
        drop(partition);
        let policy = Policy { dirty_ratio_min: 0.0, lag_ms_min: 0, lag_ms_max: i64::MAX };
        let dirty_range =
            compaction.dirty_range(Offset::ZERO, TimestampMs(0), &policy).expect("it is there");

        hosted.retire();
        std::fs::rename(&partition_dir, dir.path().join("gone")).expect("it is deleted");
        std::fs::create_dir(&partition_dir).expect("it is created again");
        std::fs::File::create(partition_dir.join("00000000000000000000.log")).expect("a new log");
        let limits = CompactionLimits {
            delete_retention_ms: 0,
            keeps_expired_from: Offset(i64::MAX),
            segment_bytes: 1000,
            map_bytes_max: 4096,
            decompressed_bytes_max: 1 << 20,
        };
        let ended =
            compaction.run(dirty_range, TimestampMs(0), limits, ThrottleFn::unlimited(), |_| {
                ControlFlow::Break(())
            });
        assert!(ended.is_err(), "{ended:?}");
        assert!(matches!(check_not_retired(&hosted).and(ended), Err(CompactError::Stopped)));
    }
}
