//! The maintenance of a log dir: its periodic work, each kind at its own interval.
//!
//! It deletes old segments, writes the checkpoints for the next start, and monitors free space. It
//! also syncs records that no producer waits for, so that a power failure loses at most a minute of
//! them with `write.caching`.
//!
//! Each log dir has its own loop, so that a hung disk does not delay the others. The [dirty
//! set](super::dirty_set) chooses the logs.

use std::sync::Arc;
use std::time::Duration;

use protocol::ids::TimestampMs;
use storage::producer::Limits as ProducerLimits;

use super::Partitions;
use super::dirs::LogDirId;
use super::dirty_set::MaintenanceTask;
use super::space::SPACE_CHECK;
use super::space::retention::manage_space;

/// The interval at which idle logs release the memory and files that they do not need.
const IDLE_EVICTION: Duration = Duration::from_secs(30);

/// The maximum number of producers that one partition tracks. It bounds the work under its lock;
/// memory pools bound the memory.
const PRODUCERS_MAX: usize = 100_000;

/// The interval at which a log dir's generation counter is incremented. After a crash, the broker
/// detects a restored backup if that backup is more than two generations old.
const GENERATION_INTERVAL: Duration = Duration::from_secs(5);

/// The number of checkpoint intervals after which the files are replaced, so that damage to them
/// does not last.
const INTERVALS_PER_FULL_CHECKPOINT: u32 = 60;

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>, log_dir: LogDirId) {
    let dir = &partitions.dirs[log_dir];
    let wanted = partitions.events.retention_wanted.subscribe();
    let mut seen = 0;
    let high_watermarks = partitions.config().replication.high_watermark_checkpoint_interval_ms;
    let high_watermarks = Duration::from_millis(high_watermarks.max(1).unsigned_abs());
    let mut high_watermarks = tokio::time::interval(high_watermarks);
    let retention = partitions.config().log.retention_check_interval;
    let mut space = tokio::time::interval(SPACE_CHECK);
    let mut retention =
        tokio::time::interval_at(tokio::time::Instant::now() + retention, retention);
    let checkpoint = partitions.config().log.flush_offset_checkpoint_interval;
    let mut checkpoint = tokio::time::interval(checkpoint.max(Duration::from_millis(1)));
    let full_checkpoint = checkpoint.period() * INTERVALS_PER_FULL_CHECKPOINT;
    let mut full_checkpoint =
        tokio::time::interval_at(tokio::time::Instant::now() + full_checkpoint, full_checkpoint);
    let mut idle_eviction = tokio::time::interval(IDLE_EVICTION);
    let mut generation = tokio::time::interval(GENERATION_INTERVAL);
    generation.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = space.tick() => {
                let count = *wanted.borrow();
                let is_wanted = std::mem::replace(&mut seen, count) != count;
                manage_space(&partitions, log_dir, is_wanted).await;
                if dir.journal.is_replaying() {
                    partitions.run_pass(move |partitions| partitions.dirs.finish_replay(log_dir)).await;
                }
                space.reset_at(partitions.ticks.after(tokio::time::Instant::now(), SPACE_CHECK));
            }
            // Everything that waits for the disk runs on threads that may block.
            _ = retention.tick() => {
                partitions.run_pass(move |partitions| {
                    partitions.delete_old_segments(log_dir);
                    partitions.measure_logs(log_dir);
                }).await;
            }
            _ = idle_eviction.tick() => partitions.run_pass(move |partitions| partitions.evict_idle_logs(log_dir)).await,
            () = dir.checkpoints_wanted() => partitions.run_pass(move |partitions| {
                partitions.write_checkpoints_in(log_dir);
            }).await,
            _ = full_checkpoint.tick() => dir.request_full_checkpoint(),
            _ = checkpoint.tick() => partitions.run_pass(move |partitions| {
                partitions.sync_remaining(log_dir);
                partitions.write_checkpoints_in(log_dir);
            }).await,
            _ = high_watermarks.tick(), if partitions.image().brokers().len() > 1 => {
                partitions.run_pass(move |partitions| {
                    partitions.write_checkpoints_in(log_dir);
                }).await;
                high_watermarks.reset();
            }
            _ = generation.tick(), if partitions.dirs.len() > 1 => {
                partitions.run_pass(move |partitions| partitions.dirs.next_generation(log_dir)).await;
            }
        }
    }
}

impl Partitions {
    /// Releases the memory and files that idle logs do not need, and forgets expired producers and
    /// old traffic.
    fn evict_idle_logs(&self, log_dir: LogDirId) {
        let now = self.node.platform.clock.now();
        let expiration_ms = i64::from(self.config().log.producer_id_expiration_ms);
        let is_trusted = self.node.peers.clock_check.is_trusted(now);
        let limits = ProducerLimits {
            expiration_ms: if is_trusted { expiration_ms } else { i64::MAX },
            producers_max: PRODUCERS_MAX,
        };
        let after = |wait: Duration| TimestampMs(now.wall.get() + wait.as_millis() as i64);
        for work_item in self.take_work_items(MaintenanceTask::IdleEviction, log_dir) {
            let hosted = &work_item.hosted;
            let traffic_expiry = hosted.traffic.expire(now.instant).map(after);
            let Ok(mut partition) = hosted.lock() else { continue };
            let mut log = partition.untracked_mut().log_mut();
            let forgotten = log.producers_mut().forget(now.wall, &limits);
            // A log that is still warm returns to the dirty set when it is unlocked.
            log.evict_idle();
            // Idle eviction may have found indexes to save.
            if !log.is_flushed() {
                hosted.record_change();
            }
            self.reconcile_producers(hosted, partition.untracked_mut(), forgotten);
            if !hosted.producer_reservations.lock().has_refusal() {
                let expiry = partition.log().producers().next_expiry(expiration_ms);
                work_item.end(expiry.into_iter().chain(traffic_expiry).min());
            }
        }
    }

    /// Requests a sync of everything that is still unsynced: with `write.caching`, this includes
    /// acknowledged records. Otherwise a restart would read all of it again, and the files of full
    /// segments would stay open.
    fn sync_remaining(&self, log_dir: LogDirId) {
        for work_item in self.take_work_items(MaintenanceTask::Sync, log_dir) {
            let hosted = &work_item.hosted;
            let Ok(partition) = hosted.lock() else { continue };
            // A closed log rejects appends like a failed log, but that is not a failure.
            let has_failed = partition.is_in_service() && partition.log().is_failed();
            let is_unsynced = !partition.log().is_flushed();
            drop(partition);
            if has_failed {
                // Some writers, such as a group coordinator, cannot report the failure themselves.
                let reason = std::io::Error::other("a write to one of its logs failed");
                self.fail_log_dir(hosted.log_dir(), "append", &reason);
            } else if is_unsynced {
                self.flush_queue.enqueue(hosted);
            } else {
                work_item.end(None);
            }
        }
    }

    /// Records the size of the logs in a log dir, from which their growth is estimated.
    fn measure_logs(&self, log_dir: LogDirId) {
        let space = &self.dirs[log_dir].space;
        let now = self.node.platform.clock.wall();
        if !space.wants_size(now) {
            return;
        }
        let hosted = self.registry.partitions_in(log_dir);
        let sizes =
            hosted.into_iter().filter_map(|hosted| Some(hosted.lock().ok()?.log().size_bytes()));
        space.record_size(now, sizes.sum());
    }
}
