//! Retention: deletes old segments, and the local copies of uploaded ones. It runs at its interval,
//! after a trim or a change of configuration, and every second while a disk of the cluster is full,
//! because only a leader can let its followers delete records. It examines only the logs that have
//! changed, or whose deadline has come.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::TopicConfig;
use engine::partition::{DeletionReason, OffloadReason};
use protocol::ids::{TimestampMs, TopicName};
use storage::log::{AppendError, Removal};
use tracing::{info, warn};

use super::reclaim::ReclaimReason;
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};

/// A deadline that has always passed.
const NEXT_PASS: TimestampMs = TimestampMs(i64::MIN);

/// Checks the free space, and frees as much as possible if a disk is full. `is_wanted` requests
/// retention in any case.
pub(in crate::logs) async fn manage_space(
    partitions: &Arc<Partitions>,
    log_dir: LogDirId,
    is_wanted: bool,
) {
    let dir = &partitions.dirs[log_dir];
    let check = || dir.space.check_free_space(partitions.free_bytes_min());
    let mut has_changed = dir.monitor.write(check);
    let is_full = !dir.space.has_space();
    if has_changed && is_full {
        partitions.run_pass(move |partitions| partitions.release_preallocated_space(log_dir)).await;
    }
    // A full follower can delete records only after its leader has, so a full disk anywhere counts.
    // The metadata shows such a broker as `read_only`, like an unreachable one.
    let is_scarce = is_full || partitions.image().brokers().active().any(|other| other.read_only);
    if is_scarce || is_wanted {
        let free = move |partitions: &Partitions| {
            partitions.delete_old_segments(log_dir);
            if is_full {
                for hosted in partitions.registry.partitions_in(log_dir) {
                    partitions.reclaim(&hosted, ReclaimReason::FullDisk);
                }
            }
        };
        partitions.run_pass(free).await;
    }
    let over_quota = dir.over_quota.swap(Arc::default());
    if !over_quota.is_empty() {
        let topics = Arc::clone(&over_quota);
        partitions.run_pass(move |partitions| partitions.free_spare_space(log_dir, &topics)).await;
    }
    let now = partitions.node.platform.clock.instant();
    let due = dir.removals.due(now, |topic| is_scarce || over_quota.contains(topic));
    if !due.is_empty() {
        partitions.run_pass(|_| Partitions::remove_files(due)).await;
    }
    if is_full {
        // Producers need not wait for the next check if that has freed enough.
        has_changed |= dir.monitor.write(check);
    }
    if has_changed {
        partitions.events.conditions_changed.notify_one();
    }
}

impl Partitions {
    /// Releases preallocated space, because other logs need it when a disk runs low.
    pub(super) fn release_preallocated_space(&self, log_dir: LogDirId) {
        for hosted in &self.registry.partitions_in(log_dir) {
            release_preallocated(hosted);
        }
    }

    /// Frees the preallocated space and the deleted records of topics that exceed a storage quota.
    fn free_spare_space(&self, log_dir: LogDirId, names: &BTreeSet<TopicName>) {
        let topics = self.registry.topics();
        for name in names {
            let Some(topic) = topics.by_name(name) else { continue };
            for hosted in topic.partitions.iter().flatten() {
                if hosted.log_dir() == log_dir {
                    release_preallocated(hosted);
                    self.reclaim(hosted, ReclaimReason::Quota);
                }
            }
        }
    }

    /// Deletes the old segments of a log dir. Their files stay until [`Self::remove_files`].
    pub(in crate::logs) fn delete_old_segments(&self, log_dir: LogDirId) {
        let _pass = self.dirs[log_dir].retention.lock();
        let state = |partition: &Partition| {
            let log = partition.log();
            let start = partition.decided_start();
            (start, log.start_offset(), log.size_bytes(), log.active_bytes(), log.is_flushed())
        };
        for work_item in self.take_work_items(MaintenanceTask::Retention, log_dir) {
            let hosted = &work_item.hosted;
            let Ok(mut partition) = hosted.lock_blocking() else { continue };
            if self.dirs[hosted.log_dir()].has_failed() {
                continue;
            }
            let before = state(&partition);
            match self.apply_retention(hosted, partition.untracked_mut(), &work_item.config) {
                Ok(deadline) if state(&partition) == before => work_item.end(deadline),
                // The guard has not tracked the change. The other maintenance tasks must see it,
                // and the next pass may find more to delete.
                Ok(_) => hosted.record_change(),
                Err(error) => {
                    warn!(partition = %hosted.id, %error, "cannot delete old segments");
                    hosted.record_change();
                }
            }
        }
    }

    /// Removes the files of deleted segments.
    pub(super) fn remove_files(removals: Vec<Removal>) {
        for removal in removals {
            if let Err(error) = removal.run() {
                warn!(%error, "cannot remove the files of an old segment");
            }
        }
    }

    /// Applies the topic's retention if this replica is the leader and not the copy of a link, and
    /// deletes the segments before the log start.
    ///
    /// Returns the time at which there may be more to do, even if the partition does not change.
    fn apply_retention(
        &self,
        hosted: &HostedPartition,
        partition: &mut Partition,
        config: &TopicConfig,
    ) -> Result<Option<TimestampMs>, AppendError> {
        let context = self.retention_context(hosted, config);
        // Step 1: advance the log start.
        for reason in [DeletionReason::Age, DeletionReason::Size] {
            // This deletes nothing on a follower or in the copy of a link, which take their start
            // from their leader or their source.
            _ = self.delete_records((hosted, &mut *partition), reason, &context);
        }
        self.record_proposal(hosted, partition, config);
        if partition.log().suspect_from().is_some() {
            // Its files are the evidence of the damage.
            return Ok(Some(NEXT_PASS));
        }
        // Step 2: advance the local start of a tiered log.
        if let Some(lost) = partition.log().unavailable()
            && lost.up_to <= partition.offloadable()
        {
            // No replica can repair these records, so readers get the store's copy from now on.
            self.offload((hosted, &mut *partition), OffloadReason::Before(lost.up_to), &context);
        }
        self.offload((hosted, &mut *partition), OffloadReason::Retention, &context);

        // Step 3: detach the segments before the local start.
        partition.log_mut().roll_if_due(self.node.platform.clock.wall())?;
        let retained = partition.log_mut().delete_before_start()?;
        partition.advance_and_wake();
        if partition.has_unwritten_start() {
            self.dirs[hosted.log_dir()].want_checkpoints();
        }
        self.node.metrics.totals.segments_deleted.add(retained.segments as u64);
        if retained.segments > 0 {
            let segments = retained.segments;
            let bytes = retained.bytes;
            let start = partition.offsets().local_start.get();
            info!(partition = %hosted.id, segments, bytes, start, "deleted old segments");
        }
        // Readers may still use the files, so they are removed later.
        if let Some(removal) = retained.removal {
            let now = self.node.platform.clock.instant();
            self.dirs[hosted.log_dir()].removals.schedule(now, &hosted.id.topic, removal);
        }
        let log = partition.log();
        // A disk without space for a new segment keeps the active one.
        let awaits_roll = log.start_offset() == log.end_offset() && log.active_bytes() > 0;
        if awaits_roll || partition.has_unwritten_start() {
            return Ok(Some(NEXT_PASS));
        }
        let deadlines =
            [partition.next_deletion(&context), partition.next_offload(&context), log.next_roll()];
        Ok(deadlines.into_iter().flatten().min())
    }
}

fn release_preallocated(hosted: &HostedPartition) {
    let Ok(mut partition) = hosted.lock() else { return };
    if let Err(error) = partition.log_mut().release_preallocated() {
        warn!(partition = %hosted.id, %error, "cannot release preallocated space");
    }
}
