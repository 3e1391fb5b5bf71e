//! Deletion of records by offset (KIP-107). A deletion is complete once no possible leader can bring the records back.
//!
//! The leader advances its log start at once. Its followers learn it from their next fetch response, after `replica.fetch.wait.max.ms` at
//! the latest, write it to their checkpoint, and report it with a later fetch. The *low watermark* is the lowest log
//! start offset that the in-sync and eligible replicas have on disk. Once it reaches the new start, the deletion
//! survives any crash or election: no replica with a lower start can join the ISR.

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset};
use storage::disk::Disk;

use super::{Partition, Role, Waiter, WaiterId, Watch};

/// A deletion that may not be complete yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The leadership under which the records were deleted.
    epoch: LeaderEpoch,
    /// The first remaining offset.
    start: Offset,
}

impl<D: Disk, W: Waiter> Partition<D, W> {
    /// Deletes the records before `before`; −1 stands for the high watermark.
    pub fn delete_records(&mut self, before: Offset) -> Result<Deletion, ErrorCode> {
        let epoch = self.local_leader()?.epoch();
        let before = if before == Offset(-1) { self.high_watermark } else { before };
        if before < Offset::ZERO || before > self.high_watermark {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        self.log.advance_start(before).map_err(|_| ErrorCode::KafkaStorageError)?;
        Ok(Deletion { epoch, start: before })
    }

    /// Returns the lowest log start that the possible leaders have on disk, or this broker's own if it is not the leader.
    pub fn low_watermark(&self) -> Offset {
        match &self.role {
            Role::Leader(leader) => leader.lowest_start(self.start_on_disk()),
            Role::Follower(_) | Role::Offline(_) => self.start_on_disk(),
        }
    }

    /// Returns the log start offset that would survive a crash.
    pub(super) fn start_on_disk(&self) -> Offset {
        self.start_on_disk.min(self.log.start_offset())
    }

    /// Returns the low watermark once the deletion is complete, or `None` while replicas are behind.
    pub fn deletion_outcome(&self, deletion: &Deletion) -> Option<Result<Offset, ErrorCode>> {
        match self.leader() {
            Ok(leader) if !leader.has_led_since(deletion.epoch) => {
                Some(Err(ErrorCode::NotLeaderOrFollower))
            }
            Ok(_) => Some(self.low_watermark()).filter(|low| *low >= deletion.start).map(Ok),
            Err(code) => Some(Err(code)),
        }
    }

    /// Parks `waiter` until the outcome may have changed.
    pub fn park_deletion(&mut self, deletion: &Deletion, waiter: W) -> WaiterId {
        self.park(Watch::Deleted, deletion.start, waiter)
    }

    /// Returns whether the current log start is not in a checkpoint yet.
    pub fn has_unwritten_start(&self) -> bool {
        self.log.start_offset() > self.start_on_disk
    }

    /// Notes that a checkpoint has this log start.
    pub fn start_written(&mut self, start: Offset) {
        self.start_on_disk = start.max(self.start_on_disk);
        self.settle();
    }
}
