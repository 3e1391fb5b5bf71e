//! Truncates a log while the broker is running: that of a follower, or the copy that a link keeps.

use std::io;
use std::sync::Arc;

use engine::partition::TruncationError;
use protocol::ids::Offset;

use super::Partitions;
use super::hosted::{HostedPartition, Partition};

/// Lowers the checkpoints of a log to its new end.
type LowerCheckpoints<'a> = &'a dyn Fn(Offset) -> io::Result<()>;

impl Partitions {
    /// Runs `truncate` on a thread that may block, and returns the new log end offset. If the disk
    /// fails, its log dir goes offline.
    pub(crate) async fn truncate_log<F>(
        self: &Arc<Self>,
        hosted: &Arc<HostedPartition>,
        truncate: F,
    ) -> Result<Offset, String>
    where
        F: FnOnce(&mut Partition, LowerCheckpoints<'_>) -> Result<Offset, TruncationError>
            + Send
            + 'static,
    {
        let replica = Arc::clone(hosted);
        let work = move |partitions: &Arc<Self>| -> Result<Offset, TruncationError> {
            // Must be taken before the partition's lock, in the same order as when checkpoints are
            // written.
            let guard = partitions.dirs.lock_checkpoints_of(&replica);
            let lower = |end| guard.lower(&replica.id, end);
            let mut partition = replica.lock().map_err(TruncationError::NotFollowing)?;
            let truncated = truncate(&mut partition, &lower);
            // A linked leader that starts over has a new log start.
            partitions.propose_update(&replica, &partition);
            truncated
        };
        let truncated = self.blocking(work).await.map_err(|error| error.to_string())?;
        if let Err(error) = &truncated
            && let Some(failure) = error.disk_failure()
        {
            self.fail_log_dir(hosted.log_dir(), "truncate", failure);
        }
        if let Err(TruncationError::Log(storage::log::TruncateError::Damaged(_))) = truncated {
            self.read_checks.request_inspection(hosted, None);
        }
        truncated.map_err(|error| error.to_string())
    }
}
