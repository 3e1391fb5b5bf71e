//! Writes the checkpoints with the offsets of every partition, so that a restart reads only the records after them.

use engine::partition::Following;
use protocol::ids::Offset;
use tracing::warn;

use super::Partitions;
use super::dirs::LogDirId;
use super::dirs::checkpoint_offsets::CheckpointOffsets;
use super::hosted::HostedPartition;

impl Partitions {
    /// Closes every log. Returns whether all of them were closed cleanly.
    pub(crate) fn close_logs(&self) -> bool {
        let mut all_closed = true;
        for hosted in self.registry.partitions() {
            // The next start must not trust this replica either.
            all_closed &= hosted.doubt().is_none();
            match hosted.lock_blocking().map(|mut partition| partition.close()) {
                Ok(Ok(_)) => {}
                Ok(Err(error)) => {
                    warn!(partition = %hosted.id, %error, "cannot close a log cleanly");
                    all_closed = false;
                }
                Err(_) => all_closed = false,
            }
        }
        // The next start keeps such a replica if it has been assigned to this broker again.
        for hosted in std::mem::take(&mut *self.retired.lock()).values() {
            all_closed &= hosted.doubt().is_none()
                && hosted.close_retired().is_some_and(|(_, is_intact)| is_intact);
        }
        all_closed &= self.write_checkpoints();
        self.dirs.outdate_copies();
        all_closed
    }

    /// Writes the checkpoints of all log dirs, even if one of them fails. Returns whether all were written.
    fn write_checkpoints(&self) -> bool {
        self.dirs.ids().filter(|log_dir| !self.write_checkpoints_in(*log_dir)).count() == 0
    }

    /// Writes the checkpoints of one log dir. Returns `false` if the write failed.
    pub(crate) fn write_checkpoints_in(&self, log_dir: LogDirId) -> bool {
        self.checkpoint(log_dir, false)
    }

    /// Like [`Self::write_checkpoints_in`], but may skip the files whose offsets have not changed.
    pub(crate) fn checkpoint(&self, log_dir: LogDirId, only_changes: bool) -> bool {
        // One at a time, so that older offsets do not overwrite newer ones.
        let guard = self.dirs[log_dir].lock_checkpoints();
        let mut points = CheckpointOffsets::default();
        let mut moved = Vec::new();
        let mut kept = self.dirs.unopened();
        for hosted in self.registry.partitions_in(log_dir) {
            let Ok(partition) = hosted.lock_blocking() else {
                kept.extend((!hosted.is_retired()).then(|| hosted.id.clone()));
                continue;
            };
            let offsets = partition.offsets();
            points.note(&hosted.id, &offsets);
            if partition.has_unwritten_start() {
                drop(partition);
                moved.push((hosted, offsets.start));
            }
        }
        let stays_empty = points.recovery.is_empty() && !self.dirs[log_dir].lists_any();
        if stays_empty || self.dirs[log_dir].has_failed() {
            return true;
        }
        if let Err(error) = guard.write(points, &kept, only_changes) {
            warn!(%error, "cannot write the checkpoints of a log dir");
            return false;
        }
        if !moved.is_empty() {
            self.want_retention();
        }
        moved.iter().for_each(|(hosted, start)| self.start_written(hosted, *start));
        true
    }

    /// Records that the new log start offset is checkpointed. The leader may be waiting for this to answer a DeleteRecords request.
    fn start_written(&self, hosted: &HostedPartition, start: Offset) {
        let Ok(mut partition) = hosted.lock_blocking() else { return };
        partition.start_written(start);
        let following = partition.following();
        drop(partition);
        if let Some(Following { leader, .. }) = following {
            self.following.has_synced(leader, hosted);
        }
    }
}
