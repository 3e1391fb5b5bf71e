//! The logs' part of a consistent snapshot. Commits wait for it, so it reads no file.

use std::sync::Arc;

use engine::metadata::backup::{Coverage, LogBackup};
use protocol::ids::{Offset, ProducerId, TopicName};
use storage::log::TailSnapshot;
use storage::remote::RemoteUpdate;

use crate::logs::Partitions;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Key};
use crate::logs::remote::proposals::current_epoch;
use crate::logs::remote::upload::is_uploaded;

/// A leader's log at one moment.
#[derive(Debug)]
pub(crate) struct LogSnapshot {
    /// Its entry in a backup, still without a slice sequence.
    pub(crate) log: LogBackup,
    /// Its records after the remote segments, if it has any.
    pub(crate) tail: Option<(Arc<HostedPartition>, TailSnapshot)>,
    /// No remote segment can pass this offset.
    pub(crate) last_stable: Offset,
    awaiting_markers: Vec<ProducerId>,
}

impl LogSnapshot {
    /// Returns the transactions that still lacked their markers from the history of an undeleted
    /// topic.
    pub(crate) fn awaiting_markers(&self) -> impl Iterator<Item = (Key, ProducerId)> {
        self.awaiting_markers.iter().map(|producer| (self.log.partition, *producer))
    }
}

impl Partitions {
    /// Returns whether the start or the end of any log has moved since the last call. It checks
    /// only the partitions on the dirty set. Blocks.
    pub(crate) fn take_changes(&self) -> bool {
        let mut has_moved = false;
        for work_item in self.take_all_work_items(MaintenanceTask::Backup) {
            let Ok(offsets) = work_item.hosted.lock_briefly().map(|partition| partition.offsets())
            else {
                continue;
            };
            let bounds = (offsets.start, offsets.end);
            let previous = std::mem::replace(&mut *work_item.hosted.checked_bounds.lock(), bounds);
            has_moved |= previous != bounds;
            work_item.end(None);
        }
        has_moved
    }

    /// Takes a snapshot of the logs that this broker leads in the selected topics, except the
    /// coordinators'. It omits those that cannot be read or trusted. Blocks.
    pub(crate) fn snapshot_logs(&self, select: impl Fn(&TopicName) -> bool) -> Vec<LogSnapshot> {
        let topics = self.registry.topics();
        let mut snapshots = Vec::new();
        for topic in topics.all() {
            if topic.name.is_internal() || !select(&topic.name) {
                continue;
            }
            let is_backed_up = is_uploaded(&topic.name, &topic.config());
            for hosted in topic.partitions.iter().flatten() {
                if let Some(snapshot) = self.snapshot_log(hosted, is_backed_up) {
                    snapshots.push(snapshot);
                }
            }
        }
        snapshots
    }

    fn snapshot_log(
        &self,
        hosted: &Arc<HostedPartition>,
        is_backed_up: bool,
    ) -> Option<LogSnapshot> {
        if !self.dirs[hosted.log_dir()].is_responsive() {
            return None;
        }
        let partition = hosted.lock_briefly().ok()?;
        // The image is read under the lock, so that it has the remote segments of all offloaded
        // records.
        let image = self.image();
        let key = hosted.key();
        let offsets = partition.offsets();
        let leader_epoch = current_epoch(&image, hosted, &partition)?;
        let remote = image.remote().log(key).filter(|log| !partition.diverges_from(log));
        let mut remote = remote.cloned().unwrap_or_default();
        if remote.start < offsets.start {
            remote.apply(&remote.admit(RemoteUpdate::start_at(offsets.start)));
        }
        // The backup extends to the log end, including records that are not replicated yet, because
        // the high watermark of a new leader may lie before committed records.
        let end = offsets.end;
        let last_stable = offsets.last_stable;
        if !is_backed_up {
            let log = LogBackup::of_remote_segments(
                (key, leader_epoch),
                Some(&remote),
                end,
                Coverage::Excluded,
            );
            return Some(LogSnapshot {
                log,
                tail: None,
                last_stable,
                awaiting_markers: Vec::new(),
            });
        }
        if partition.log().suspect_from().is_some() {
            return None;
        }
        let incremental_start = remote.end().max(offsets.local_start);
        let tail =
            (incremental_start < end).then(|| partition.log().tail_snapshot(incremental_start));
        let slice_sequence = None;
        let coverage = Coverage::Complete;
        Some(LogSnapshot {
            log: LogBackup {
                partition: key,
                leader_epoch,
                remote,
                incremental_start,
                end,
                slice_sequence,
                coverage,
            },
            tail: tail.map(|tail| (Arc::clone(hosted), tail)),
            last_stable,
            awaiting_markers: partition.blocked_producers().to_vec(),
        })
    }
}
