//! The takeover: a new leader compares its log with the remote one, and continues that. It needs no
//! store.

use engine::metadata::Image;
use protocol::ErrorCode;
use storage::remote::RemoteLog;
use tracing::warn;

use crate::logs::Partitions;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};

impl Partitions {
    /// Discards the log of a replica that is about to lead in a new epoch, and conflicts with the
    /// remote log. Blocks.
    pub(crate) fn continue_remote(
        &self,
        hosted: &HostedPartition,
        remote: &RemoteLog,
    ) -> Result<(), String> {
        if !self.dirs[hosted.log_dir()].is_responsive() {
            return Err(format!("the disk of {} is not responding", hosted.id));
        }
        // Must be taken before the partition's lock, in the same order as when checkpoints are
        // written.
        let guard = self.dirs.lock_checkpoints_of(hosted);
        let mut partition = hosted.lock_briefly().map_err(|code| code.to_string())?;
        warn!(
            partition = %hosted.id, local_end = %partition.offsets().end, remote_end = %remote.end(),
            "this replica lacks records that the store has; it discards its log, and leads from the end of the uploaded records"
        );
        // The replica may still lead in an old epoch, if it has missed the epochs of other leaders.
        partition.go_offline(ErrorCode::LeaderNotAvailable);
        let continued = partition.continue_remote(remote, |end| guard.lower(&hosted.id, end));
        // `fail_log_dir` locks the partitions of the dir.
        drop(partition);
        drop(guard);
        if let Err(error) = &continued
            && let Some(failure) = error.disk_failure()
        {
            self.fail_log_dir(hosted.log_dir(), "truncate", failure);
        }
        continued.map_err(|error| error.to_string())
    }

    /// Gives a locked leader the remote log in an image that shows its leader epoch.
    pub(crate) fn take_over_remote(
        &self,
        image: &Image,
        hosted: &HostedPartition,
        partition: &mut Partition,
    ) {
        let had_tier = partition.tier().is_some();
        partition.take_over_remote(image.remote().log(hosted.key()));
        hosted.force_dirty_for(MaintenanceTask::Upload);
        self.propose_update(hosted, partition);
        if (had_tier || partition.tier().is_some()) && partition.has_unwritten_start() {
            self.dirs[hosted.log_dir()].want_checkpoints();
        }
    }
}
