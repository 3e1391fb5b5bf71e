//! Writes the checkpoints with the offsets of every partition, so that a restart only reads later records.

use protocol::ids::Offset;
use tracing::warn;

use super::Broker;
use super::hosted::Hosted;
use super::points::Points;
use crate::partition::Following;

impl Broker {
    /// Closes every log. Returns whether all of them were closed cleanly.
    pub(crate) fn close_logs(&self) -> bool {
        let mut all_closed = true;
        for hosted in self.partitions.registry.partitions() {
            match hosted.lock().map(|mut partition| partition.close()) {
                Ok(Ok(_)) => {}
                Ok(Err(error)) => {
                    warn!(partition = %hosted.id, %error, "cannot close a log cleanly");
                    all_closed = false;
                }
                Err(_) => all_closed = false,
            }
        }
        all_closed &= self.write_checkpoints();
        self.partitions.logs.outdate_copies();
        all_closed
    }

    /// Writes the checkpoints of all log dirs. Returns whether all were written.
    pub(crate) fn write_checkpoints(&self) -> bool {
        let written: Vec<bool> = (0..self.partitions.disk_space.len())
            .map(|log_dir| self.write_checkpoints_in(log_dir))
            .collect();
        written.into_iter().all(|is_written| is_written)
    }

    /// Writes the checkpoints of one log dir.
    pub(crate) fn write_checkpoints_in(&self, log_dir: usize) -> bool {
        // One at a time, so that older offsets do not overwrite newer ones.
        let turn = self.partitions.logs.turn(log_dir);
        let mut points = Points::default();
        let mut moved = Vec::new();
        for hosted in self.partitions.registry.partitions_in(log_dir) {
            let Ok(partition) = hosted.lock() else { continue };
            let offsets = partition.offsets();
            points.note(&hosted.id, &offsets);
            if partition.has_unwritten_start() {
                drop(partition);
                moved.push((hosted, offsets.start));
            }
        }
        let stays_empty = points.recovery.is_empty() && !self.partitions.logs.lists_any(log_dir);
        if stays_empty || self.partitions.logs.dir(log_dir).health().failure().is_some() {
            return true;
        }
        if let Err(error) = self.partitions.logs.write_checkpoints(&turn, &points) {
            warn!(%error, "cannot write the checkpoints of a log dir");
            return false;
        }
        moved.iter().for_each(|(hosted, start)| self.start_written(hosted, *start));
        true
    }

    /// Records that a checkpoint has the new log start offset. The leader may wait for that, to answer a DeleteRecords request.
    fn start_written(&self, hosted: &Hosted, start: Offset) {
        let Ok(mut partition) = hosted.lock() else { return };
        partition.start_written(start);
        let following = partition.following();
        drop(partition);
        if let Some(Following { leader, .. }) = following {
            self.replication.following.has_synced(leader, hosted);
        }
    }
}
