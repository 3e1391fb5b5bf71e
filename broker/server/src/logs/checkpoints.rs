//! Writes the checkpoints with the offsets of the partitions, so that a restart reads only the
//! records after them.
//!
//! The first and the last checkpoint of a process are full: they include every partition, and so
//! does a periodic one, hourly by default. The others include only [those that have
//! changed](super::by_dir).

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::partition::Following;
use protocol::ids::Offset;
use tracing::warn;

use super::Partitions;
use super::dirs::LogDirId;
use super::hosted::{CloseState, HostedPartition};

/// The number of logs that are closed in parallel, so that the file system merges their syncs.
const CLOSE_THREADS: usize = 16;

/// Closes a log. Returns whether the next start may trust it.
fn close(hosted: &Arc<HostedPartition>) -> bool {
    let is_trusted = hosted.unverified_reason().is_none();
    let Ok(mut partition) = hosted.lock_blocking() else { return false };
    let closed = partition.close();
    if let Err(error) = &closed {
        warn!(partition = %hosted.id, %error, "cannot close a log cleanly");
    }
    is_trusted && closed.is_ok()
}

impl Partitions {
    /// Closes every log. Returns whether all of them were closed cleanly.
    pub(crate) fn close_logs(&self) -> bool {
        let workers = &self.node.platform.workers;
        let mut all_closed = !workers
            .parallel_map(&self.registry.partitions(), CLOSE_THREADS, close)
            .contains(&false);
        // The next start keeps such a replica if it has been assigned to this broker again.
        for hosted in std::mem::take(&mut *self.retired.lock()).values() {
            all_closed &= hosted.unverified_reason().is_none()
                && hosted.close_retired().is_some_and(|(_, state)| state == CloseState::Clean);
        }
        for log_dir in self.dirs.ids() {
            all_closed &= self.checkpoint(log_dir, true);
        }
        self.dirs.outdate_copies();
        all_closed
    }

    /// Writes the changes to the checkpoints of one log dir. Returns `false` if the write failed.
    pub(crate) fn write_checkpoints_in(&self, log_dir: LogDirId) -> bool {
        self.checkpoint(log_dir, false)
    }

    fn checkpoint(&self, log_dir: LogDirId, is_last: bool) -> bool {
        // One at a time, so that older offsets do not overwrite newer ones.
        let guard = self.dirs[log_dir].lock_checkpoints();
        let mut due = self.by_dir.take_changed(log_dir);
        if is_last || guard.wants_full_checkpoint() {
            due.extend(self.registry.partitions_in(log_dir));
            // An unopened log keeps its offsets, which its recovery still needs.
            let mut kept = BTreeSet::new();
            for hosted in &due {
                if !hosted.is_retired() {
                    kept.insert(hosted.id.clone());
                }
            }
            kept.extend(self.dirs.unopened());
            guard.begin_full_checkpoint(&kept);
        }
        if is_last {
            guard.stop_appending();
        }
        let mut new_starts = Vec::new();
        for hosted in &due {
            // A partition that is out of service keeps its previous offsets.
            let Ok(partition) = hosted.lock_blocking() else { continue };
            let offsets = partition.take_checkpoint();
            guard.record(&hosted.id, &offsets);
            if partition.has_unwritten_start() {
                new_starts.push((hosted, offsets.local_start));
            }
        }
        if self.dirs[log_dir].has_failed() {
            return true;
        }
        let saved = guard.save();
        let was_failing = guard.set_failing(saved.is_err());
        if let Err(error) = saved {
            if !was_failing {
                let path = self.dirs[log_dir].store.path().display();
                warn!(log_dir = %path, %error, "cannot write the checkpoints of a log dir");
            }
            return false;
        }
        // Only now may a leader report that these starts are durable.
        if !new_starts.is_empty() {
            self.want_retention();
        }
        for (hosted, start) in new_starts.iter() {
            self.start_written(hosted, *start);
        }
        true
    }

    /// Records that the new log start offset is checkpointed. The leader may be waiting for this to
    /// answer a DeleteRecords request.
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
