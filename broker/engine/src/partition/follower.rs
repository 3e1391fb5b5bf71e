//! The follower's part of a partition: it copies the leader's log, batch by batch, and truncates
//! what the leader does not have (KIP-101, KIP-279, KIP-595).
//!
//! ```text
//!  next_fetch_request() ─► the leader responds ─┬─► records                   append_copied()
//!                                               ├─► a point of divergence     truncate_to_leader()
//!                                               └─► a start beyond our end    truncate_to_leader()
//! ```
//!
//! Responses from the leader of an earlier epoch are rejected, because the current leader's log may
//! differ.

use std::io;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::batch::BatchHeader;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs};
use storage::log::TruncateError;

use super::{AppendError, Partition, PartitionRequest, Role, Waiter};

/// The leader that this broker follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Following {
    /// The leader.
    pub leader: NodeId,
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
}

/// The part of its log that a follower truncates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truncation {
    /// Truncate to the end offset of this epoch: the leader's largest epoch that does not exceed
    /// our last epoch.
    Diverging(LeaderEpoch, Offset),
    /// Discard the whole log: the leader's log starts at this offset, beyond our end.
    StartAt(Offset),
}

/// The offsets that a leader reports in each fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderOffsets {
    /// The log start offset.
    pub start: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The offset up to which every replica that may be elected has synced.
    pub synced: Offset,
}

impl<W: Waiter> Partition<W> {
    /// Starts to follow this leader. An epoch that is not newer than the current one is ignored.
    pub fn follow(&mut self, leader: NodeId, epoch: LeaderEpoch) {
        let known = match &self.role {
            Role::Leader(leading) => Some(leading.epoch()),
            Role::Follower(following) => Some(following.epoch),
            Role::Offline(_) => None,
        };
        if known >= Some(epoch) || self.log.is_failed() {
            return;
        }
        self.change_role(Role::Follower(Following { leader, epoch }));
    }

    /// Returns the leader that this broker follows, if it is a follower.
    pub fn following(&self) -> Option<Following> {
        match &self.role {
            Role::Follower(following) => Some(*following),
            Role::Leader(_) | Role::Offline(_) => None,
        }
    }

    /// Returns the next fetch to send to the leader, or `None` if this broker is not a follower, or
    /// its log is suspect.
    pub fn next_fetch_request(&self, bytes_max: usize) -> Option<PartitionRequest> {
        if self.log.suspect_from().is_some() {
            return None;
        }
        Some(PartitionRequest {
            from: self.log.end_offset(),
            bytes_max,
            leader_epoch: self.following()?.epoch,
            last_fetched_epoch: self.log.latest_epoch(),
            // With write caching, records count as synced once they are in the page cache.
            synced: if self.log.config().write_caching {
                self.log.end_offset()
            } else {
                self.log.durable_offset()
            },
            start: Some(self.log.start_offset()),
            start_on_disk: Some(self.start_on_disk()),
        })
    }

    /// Returns whether this log cannot continue with the leader's, which starts at `start` with
    /// these records: it ends before that start, or has deleted batches that overlap the leader's
    /// first one.
    pub fn must_start_over(&self, start: Offset, records: &[u8]) -> bool {
        let end = self.log.end_offset();
        if start != end {
            return start > end;
        }
        let overlaps = BatchHeader::read(records).is_ok_and(|first| first.base_offset < end);
        overlaps && self.log.size_bytes() > 0
    }

    /// Appends records fetched from the leader of this epoch. Returns the new log end offset.
    pub fn append_copied(
        &mut self,
        epoch: LeaderEpoch,
        records: Bytes,
        leader: LeaderOffsets,
        now: TimestampMs,
    ) -> Result<Offset, AppendError> {
        self.check_following(epoch).map_err(AppendError::NotLeader)?;
        let end = self.log.append_follower(records, now)?.end_offset;
        self.follow_start(leader.start);
        // Responses may arrive out of order, but the high watermark never decreases.
        let high_watermark = leader.high_watermark.min(end).max(self.high_watermark);
        self.high_watermark = high_watermark.max(self.log.start_offset());
        self.synced_by_all = leader.synced.min(end);
        self.advance_and_wake();
        Ok(end)
    }

    /// Returns the end of the records that compaction may use. A later record may still be lost in
    /// a power failure and truncated here, so it must not replace an older one with the same key.
    pub fn compactable(&self) -> Offset {
        let offsets = self.offsets();
        let synced = if self.leader().is_ok() { offsets.synced } else { self.synced_by_all };
        offsets.last_stable.min(synced)
    }

    /// Truncates the records that the leader of this epoch does not have. Returns the new log end
    /// offset. Blocks. For `lower_checkpoints` see [`Partition::truncate`].
    pub fn truncate_to_leader(
        &mut self,
        epoch: LeaderEpoch,
        truncation: Truncation,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncationError> {
        self.check_following(epoch).map_err(TruncationError::NotFollowing)?;
        match truncation {
            Truncation::Diverging(leader_epoch, leader_end) => {
                // This may be below the high watermark, after an unclean election. If the logs
                // diverge earlier still, the response to the next fetch says so.
                let common_end = self.common_end(leader_epoch, leader_end);
                Ok(self.truncate(common_end, lower_checkpoints)?)
            }
            Truncation::StartAt(start) => self.start_over(start, lower_checkpoints),
        }
    }

    /// Lowers the offsets that a truncation has invalidated. A failed one may have done that too.
    pub(super) fn clamp_offsets_to_log(&mut self) {
        self.high_watermark = self.high_watermark.min(self.log.end_offset());
        self.synced_by_all = self.synced_by_all.min(self.log.end_offset());
        self.start_on_disk = self.start_on_disk();
        self.advance_and_wake();
    }

    /// Returns the offset up to which this log may match another one, in which `epoch` ends at
    /// `other_end`.
    pub(super) fn common_end(&self, epoch: LeaderEpoch, other_end: Offset) -> Offset {
        match self.log.epochs().end_offset_for(epoch, self.log.end_offset()) {
            // If the epoch ends earlier here, the records after it come from a leader whose
            // records the other log lacks (KIP-279).
            Some(own) => own.end_offset.min(other_end),
            None => other_end,
        }
    }

    fn check_following(&self, epoch: LeaderEpoch) -> Result<(), ErrorCode> {
        match self.following() {
            Some(following) if following.epoch == epoch => Ok(()),
            _ => Err(ErrorCode::NotLeaderOrFollower),
        }
    }
}

/// The reason why a log was not truncated.
#[derive(Debug, thiserror::Error)]
pub enum TruncationError {
    /// This broker no longer follows the leader from whose log it diverged.
    #[error("the partition returned {0}")]
    NotFollowing(ErrorCode),
    /// The log could not be truncated.
    #[error(transparent)]
    Log(#[from] TruncateError),
}

impl TruncationError {
    /// Returns the I/O error if the disk has failed.
    pub fn disk_failure(&self) -> Option<&io::Error> {
        match self {
            Self::Log(TruncateError::Io(error)) => Some(error),
            _ => None,
        }
    }
}
