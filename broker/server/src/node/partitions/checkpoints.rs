//! Writes the checkpoints with the offsets of every partition, so that a restart reads only the records after them.

use engine::partition::Following;
use protocol::ids::Offset;
use tracing::warn;

use super::checkpoint_offsets::CheckpointOffsets;
use super::hosted::HostedPartition;
use crate::node::Broker;

impl Broker {
    /// Closes every log. Returns whether all of them were closed cleanly.
    pub(crate) fn close_logs(&self) -> bool {
        let mut all_closed = true;
        for hosted in self.partitions.registry.partitions() {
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
        for hosted in std::mem::take(&mut *self.partitions.retired.lock()).values() {
            all_closed &= hosted.doubt().is_none()
                && hosted.close_retired().is_some_and(|(_, is_intact)| is_intact);
        }
        all_closed &= self.write_checkpoints();
        self.partitions.logs.outdate_copies();
        all_closed
    }

    /// Writes the checkpoints of all log dirs, even if one of them fails. Returns whether all were written.
    fn write_checkpoints(&self) -> bool {
        let log_dirs = 0..self.partitions.disk_space.len();
        log_dirs.filter(|log_dir| !self.write_checkpoints_in(*log_dir)).count() == 0
    }

    /// Writes the checkpoints of one log dir. Returns `false` if the write failed.
    pub(crate) fn write_checkpoints_in(&self, log_dir: usize) -> bool {
        self.checkpoint(log_dir, false)
    }

    /// Like [`Self::write_checkpoints_in`], but may skip the files whose offsets have not changed.
    pub(crate) fn checkpoint(&self, log_dir: usize, only_changes: bool) -> bool {
        // One at a time, so that older offsets do not overwrite newer ones.
        let guard = self.partitions.logs.lock_checkpoints(log_dir);
        let mut points = CheckpointOffsets::default();
        let (mut moved, mut kept) = (Vec::new(), self.partitions.logs.unopened());
        for hosted in self.partitions.registry.partitions_in(log_dir) {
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
        let stays_empty = points.recovery.is_empty() && !self.partitions.logs.lists_any(log_dir);
        if stays_empty || self.partitions.has_failed(log_dir) {
            return true;
        }
        if let Err(error) =
            self.partitions.logs.write_checkpoints(&guard, points, &kept, only_changes)
        {
            warn!(%error, "cannot write the checkpoints of a log dir");
            return false;
        }
        if !moved.is_empty() {
            self.partitions.want_retention();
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
            self.replication.following.has_synced(leader, hosted);
        }
    }
}
