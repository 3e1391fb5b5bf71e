//! The linked role: a leader whose records come from the source of a link, not from producers.
//!
//! Toward followers and consumers it is an ordinary leader. Toward the source it acts like a
//! follower: it keeps the offsets and the leader epochs of the batches, follows the log start, and
//! truncates what the source has lost.
//!
//! # Invariants
//!
//! - The leader epoch is above every epoch in the log. A client that has read a later epoch would
//!   treat the metadata as stale.
//! - Within one leader epoch, nothing is appended after a truncation. The next epoch resets the
//!   progress of the followers, and makes consumers check their positions (KIP-320).
//! - Uploaded records are never truncated.

use std::io;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::batch::{RecordBatch, Stamp, batches};
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::{AppendError, Leader, Partition, TruncationError, Waiter};

/// The state of a leader that copies from a source.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Linked {
    /// The leader epoch in which the log was last truncated.
    truncated_in: Option<LeaderEpoch>,
}

/// The position of a copy. A response of the source applies only if the position is still the one
/// for which it was requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyPosition {
    /// The leader epoch here.
    pub leader_epoch: LeaderEpoch,
    /// The log end offset.
    pub end: Offset,
    /// The epoch of the last record; [`LeaderEpoch::NONE`] if the log is empty.
    pub last_epoch: LeaderEpoch,
    /// True if the log was truncated in this leader epoch, so that copying must wait for the next
    /// one.
    pub is_truncated: bool,
}

/// The source's response for one partition.
#[derive(Clone, Debug)]
pub struct SourceRecords {
    /// The batches, of which the last may be incomplete.
    pub records: Bytes,
    /// The log start offset at the source.
    pub start: Offset,
}

/// The reason why records from the source were not appended.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The position has changed since the request.
    #[error("the partition has changed")]
    Outdated,
    /// A batch has this epoch. The leader epoch must be raised above it first.
    #[error("a batch has leader epoch {0}, which is not below the partition's")]
    LaterEpoch(LeaderEpoch),
    /// The append failed.
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl<W: Waiter> Partition<W> {
    /// Sets whether this broker copies the partition from a source while it leads it.
    pub fn set_linked(&mut self, is_linked: bool) {
        self.linked = is_linked.then(|| self.linked.unwrap_or_default());
    }

    /// Returns whether this broker leads the partition and copies it from a source. If so, nothing
    /// else may change the log.
    pub fn is_linked(&self) -> bool {
        self.linked.is_some() && self.leader().is_ok()
    }

    /// Like [`Partition::leader`], for a change that a client of this cluster requests. A linked
    /// partition accepts none.
    pub(super) fn local_leader(&self) -> Result<&Leader, ErrorCode> {
        let leader = self.leader()?;
        if self.linked.is_some() { Err(ErrorCode::PolicyViolation) } else { Ok(leader) }
    }

    /// Returns the position of the copy, or `None` unless the partition [is
    /// linked](Self::is_linked).
    pub fn copy_position(&self) -> Option<CopyPosition> {
        let linked = self.linked?;
        let leader_epoch = self.leader().ok()?.epoch();
        Some(CopyPosition {
            leader_epoch,
            end: self.log.end_offset(),
            last_epoch: self.last_record_epoch(),
            is_truncated: linked.truncated_in == Some(leader_epoch),
        })
    }

    /// Returns the epoch of the last record, which may be only in the store; [`LeaderEpoch::NONE`]
    /// if there is none.
    fn last_record_epoch(&self) -> LeaderEpoch {
        let end = self.log.end_offset();
        if self.decided_start() >= end {
            return LeaderEpoch::NONE;
        }
        if let Some(tier) = self.tier()
            && self.log.start_offset() == end
        {
            return tier.log().last_epoch;
        }
        self.log.latest_epoch()
    }

    /// Appends the records that the source has returned for the position `at`, and follows its log
    /// start. Returns the bytes appended.
    pub fn append_from_source(
        &mut self,
        at: CopyPosition,
        source: SourceRecords,
        now: TimestampMs,
    ) -> Result<usize, CopyError> {
        if self.copy_position() != Some(at) || at.is_truncated {
            return Err(CopyError::Outdated);
        }
        let latest = self.log.latest_epoch().max(at.last_epoch);
        let records = with_epochs(source.records, latest);
        let epochs =
            batches(records.clone()).flatten().map(|batch| batch.header().partition_leader_epoch);
        if let Some(epoch) = epochs.max().filter(|epoch| *epoch >= at.leader_epoch) {
            return Err(CopyError::LaterEpoch(epoch));
        }
        let bytes = self.log.append_follower(records, now).map_err(AppendError::from)?.bytes;
        self.advance_and_wake();
        self.follow_start(source.start);
        Ok(bytes)
    }

    /// Returns the offset from which this log differs from a source's log in which `epoch` ends at
    /// `end`; `None` if it does not.
    pub fn diverges_at(&self, epoch: LeaderEpoch, end: Offset) -> Option<Offset> {
        let common_end = self.common_end(epoch, end);
        let own_end = self.log.end_offset();
        // Without local records, the ends of earlier epochs are unknown. The source lacks at least
        // the last record.
        if self.log.start_offset() == own_end && epoch < self.last_record_epoch() {
            return Some(common_end.min(Offset(own_end.get() - 1)));
        }
        (common_end < own_end).then_some(common_end)
    }

    /// Returns whether a truncation to `offset` keeps all uploaded records, and leaves a local one
    /// that shows where the logs agree.
    pub fn can_continue_from(&self, offset: Offset) -> bool {
        offset > self.log.start_offset().max(self.decided_start()) && !self.is_uploaded(offset)
    }

    fn is_uploaded(&self, offset: Offset) -> bool {
        self.tier().is_some_and(|tier| offset < tier.potential_end())
    }

    /// Makes the log end at `offset`. A lower offset removes records that the source has lost. A
    /// higher one discards the log, because the source's log starts there. Returns the new log end
    /// offset. Blocks. For `lower_checkpoints` see [`Partition::truncate`].
    pub fn align_with_source(
        &mut self,
        at: CopyPosition,
        offset: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncationError> {
        if self.copy_position() != Some(at) {
            return Err(TruncationError::NotFollowing(ErrorCode::NotLeaderOrFollower));
        }
        if offset > at.end {
            return self.start_over(offset, lower_checkpoints);
        }
        if self.is_uploaded(offset) {
            return Err(TruncationError::NotFollowing(ErrorCode::OffsetOutOfRange));
        }
        self.linked = Some(Linked { truncated_in: Some(at.leader_epoch) });
        let aligned = self.log.truncate_to(offset, lower_checkpoints);
        // Needed after a partial failure too: the high watermark must stay within the log.
        self.high_watermark = self.high_watermark.min(self.log.end_offset());
        self.advance_and_wake();
        Ok(aligned?)
    }
}

/// Gives each batch without a leader epoch one. The checksum does not cover that field.
///
/// A batch that was converted from format 0 or 1 has no epoch, but replicas need one to find where
/// their logs diverge. It gets the lowest epoch that it can have had: that of the record before it,
/// or else the source's first. `latest` is the last epoch in the log.
fn with_epochs(records: Bytes, mut latest: LeaderEpoch) -> Bytes {
    let has_epoch = |batch: &RecordBatch| batch.header().partition_leader_epoch.get() >= 0;
    if batches(records.clone()).flatten().all(|batch| has_epoch(&batch)) {
        return records;
    }
    let mut out = Vec::with_capacity(records.len());
    for batch in batches(records.clone()) {
        // The append reports the error.
        let Ok(batch) = batch else { return records };
        let header = batch.header();
        latest = if has_epoch(&batch) {
            header.partition_leader_epoch
        } else {
            latest.max(LeaderEpoch(0))
        };
        let stamp =
            Stamp { base_offset: header.base_offset, leader_epoch: latest, log_append_time: None };
        for part in batch.stamped(stamp).parts().iter() {
            out.extend_from_slice(part);
        }
    }
    out.into()
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::NodeId;

    use storage::producer::Origin;
    use storage::remote::{EpochRange, EpochRangeId, RemoteLog};

    use super::super::Leadership;
    use super::super::tests::trim;
    use super::super::tests::{Woken, led};
    use super::*;
    use crate::machine::Instant;

    type Replica = Partition<Woken>;

    fn linked(epoch: i32) -> Replica {
        let mut partition = led(0);
        partition.set_linked(true);
        raise(&mut partition, epoch);
        partition
    }

    fn raise(partition: &mut Replica, epoch: i32) {
        partition
            .become_leader(Leadership::alone(NodeId(1), LeaderEpoch(epoch)), Instant::default());
    }

    fn batch(offset: i64, epoch: i32) -> RecordBatch {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(TimestampMs(0), None, Some(b"x"), &[]);
        let base_offset = Offset(offset);
        let leader_epoch = LeaderEpoch(epoch);
        let stamp = Stamp { base_offset, leader_epoch, log_append_time: None };
        batch.build(Offset::ZERO).expect("a batch").stamped(stamp).to_batch()
    }

    fn copy(partition: &mut Replica, offset: i64, epoch: i32) -> Result<usize, CopyError> {
        let at = partition.copy_position().expect("the partition is linked");
        let records = batch(offset, epoch).into_bytes();
        let source = SourceRecords { records, start: Offset::ZERO };
        partition.append_from_source(at, source, TimestampMs(0))
    }

    #[test]
    fn batches_keep_their_offsets_epochs_and_gaps() {
        let mut partition = linked(5);
        copy(&mut partition, 0, 2).expect("copied");
        copy(&mut partition, 7, 4).expect("copied");
        assert_eq!(partition.offsets().high_watermark, Offset(8));
        assert_eq!(partition.end_of_epoch(LeaderEpoch(2)), Some((LeaderEpoch(2), Offset(7))));
    }

    #[test]
    fn a_batch_waits_until_the_leader_epoch_is_above_its_own() {
        let mut partition = linked(5);
        assert!(matches!(copy(&mut partition, 0, 5), Err(CopyError::LaterEpoch(LeaderEpoch(5)))));
        raise(&mut partition, 6);
        copy(&mut partition, 0, 5).expect("copied");
    }

    #[test]
    fn a_batch_without_an_epoch_gets_that_of_the_record_before_it() {
        let mut partition = linked(9);
        for (offset, epoch) in [(0, -1), (1, 4), (2, -1)] {
            copy(&mut partition, offset, epoch).expect("copied");
        }
        let epochs = [0, 1, 2].map(|offset| partition.log().epochs().epoch_at(Offset(offset)));
        assert_eq!(epochs, [0, 4, 4].map(|epoch| Some(LeaderEpoch(epoch))));
    }

    #[test]
    fn nothing_is_copied_between_a_truncation_and_the_next_leader_epoch() {
        let mut partition = linked(5);
        for offset in 0..3 {
            copy(&mut partition, offset, 2).expect("copied");
        }
        assert_eq!(partition.diverges_at(LeaderEpoch(2), Offset(3)), None);
        assert_eq!(partition.diverges_at(LeaderEpoch(2), Offset(1)), Some(Offset(1)));
        let at = partition.copy_position().expect("the partition is linked");
        partition.align_with_source(at, Offset(1), |_| Ok(())).expect("truncated");
        assert_eq!(partition.offsets().high_watermark, Offset(1));
        assert!(matches!(copy(&mut partition, 1, 3), Err(CopyError::Outdated)));
        raise(&mut partition, 6);
        copy(&mut partition, 1, 3).expect("copied");
    }

    #[test]
    fn the_offsets_stay_in_order_when_the_log_start_jumps() {
        let mut partition = linked(5);
        copy(&mut partition, 0, 2).expect("copied");
        let at = partition.copy_position().expect("the partition is linked");
        partition.align_with_source(at, Offset(100), |_| Ok(())).expect("restarted");
        let offsets = partition.offsets();
        assert_eq!([offsets.start, offsets.high_watermark, offsets.end], [Offset(100); 3]);
    }

    #[test]
    fn a_copy_accepts_no_local_changes_until_it_is_unlinked() {
        let mut partition = linked(5);
        let append = |partition: &mut Replica| {
            let origin = Origin::Client { verified: false };
            let appended = partition.append(vec![batch(0, 0)], TimestampMs(0), origin);
            appended.map(drop).map_err(|error| error.code())
        };
        assert_eq!(append(&mut partition), Err(ErrorCode::PolicyViolation));
        assert_eq!(trim(&mut partition, 0), Err(ErrorCode::PolicyViolation));
        partition.set_linked(false);
        assert_eq!(append(&mut partition), Ok(()));
    }

    /// Returns a copy with three records of epoch 2, of which the store has those before `end`.
    fn uploaded(end: i64) -> Replica {
        let mut partition = linked(5);
        for offset in 0..3 {
            copy(&mut partition, offset, 2).expect("copied");
        }
        let id = EpochRangeId { epoch: LeaderEpoch(4), number: 1 };
        let epoch_ranges = [EpochRange { id, first: Offset::ZERO, end: Offset(end) }].into();
        let remote = RemoteLog { last_epoch: LeaderEpoch(2), epoch_ranges, ..RemoteLog::default() };
        partition.take_over_remote(Some(&remote));
        partition
    }

    #[test]
    fn uploaded_records_are_never_truncated() {
        let mut partition = uploaded(2);
        assert_eq!([1, 2].map(|offset| partition.can_continue_from(Offset(offset))), [false, true]);
        let at = partition.copy_position().expect("the partition is linked");
        partition.align_with_source(at, Offset(1), |_| Ok(())).expect_err("it is uploaded");
        assert_eq!(partition.copy_position(), Some(at));
        partition.align_with_source(at, Offset(2), |_| Ok(())).expect("truncated");
    }

    #[test]
    fn a_copy_whose_records_are_all_in_the_store_is_still_compared_with_its_source() {
        let mut partition = uploaded(3);
        partition.advance_local_start(Offset(3));
        assert_eq!(partition.copy_position().map(|at| at.last_epoch), Some(LeaderEpoch(2)));
        assert_eq!(partition.diverges_at(LeaderEpoch(2), Offset(9)), None);
        assert_eq!(partition.diverges_at(LeaderEpoch(1), Offset(9)), Some(Offset(2)));
        assert!(!partition.can_continue_from(Offset(2)));
    }
}
