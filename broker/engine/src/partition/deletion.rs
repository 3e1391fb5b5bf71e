//! Deletion: the only code that advances the start of a log, as far as [the rule](super::retention)
//! allows.
//!
//! A deletion is complete once no possible leader can bring the records back.
//!
//! The leader advances its log start at once. Its followers learn it from their next fetch
//! response, after `replica.fetch.wait.max.ms` at the latest, write it to their checkpoint, and
//! report it with a later fetch. The *low watermark* is the lowest log start offset that the
//! in-sync and eligible replicas have on disk. Once it reaches the new start, the deletion survives
//! any crash or election: no replica with a lower start can join the ISR.
//!
//! The start of an [uploaded](super::tier) log is in the metadata. Its leader first proposes the
//! new one, and deletes nothing before it is committed. A compacted log is the exception: the
//! metadata only follows its local start.

#![expect(clippy::disallowed_methods, reason = "each deletion here asks the rule first")]

use std::io;
use std::ops::Range;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs};
use storage::remote::RemoteLog;

use super::retention::{
    DeletionReason, LogOrigin, OffloadReason, RetentionContext, RetentionInputs, deletable,
    next_deletion, next_offload, wanted_local_start,
};
use super::{Partition, Role, TruncationError, Waiter, WaiterId, Watch};
use crate::machine::Instant;

/// The pause after which the reports of a replica no longer belong to one period of pressure. It
/// reports every second.
const REPORT_PAUSE_MAX: Duration = Duration::from_secs(4);

/// A period in which the disk of a replica has been under pressure.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pressure {
    replica: NodeId,
    first_report: Instant,
    last_report: Instant,
}

/// A deletion that may not be complete yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The leadership under which the records were deleted.
    epoch: LeaderEpoch,
    /// The first remaining offset.
    start: Offset,
}

/// The result of an [offload](Partition::offload).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offloaded {
    /// The offsets whose local copies are gone.
    pub removed: Range<Offset>,
    /// The offsets that only wait for the confirmation of their remote segments.
    pub unconfirmed: Range<Offset>,
}

impl<W: Waiter> Partition<W> {
    /// Returns the log start offset that a reason allows, or the error for a client. Blocks if it
    /// needs the ages of segments.
    pub fn deletable(
        &self,
        reason: DeletionReason,
        broker: &RetentionContext,
    ) -> Result<Offset, ErrorCode> {
        deletable(reason, &self.facts(broker), || self.segment_ages())
    }

    /// Returns a time before which retention has nothing to delete, unless the partition or its
    /// settings change. Blocks likewise.
    pub fn next_deletion(&self, broker: &RetentionContext) -> Option<TimestampMs> {
        next_deletion(&self.facts(broker), || self.segment_ages())
    }

    /// Returns a time before which local retention has nothing to remove, likewise.
    pub fn next_offload(&self, broker: &RetentionContext) -> Option<TimestampMs> {
        broker.policy.local_retention?;
        next_offload((&self.facts(broker), self.log.size_bytes()), || self.log.segment_ages())
    }

    /// Returns the highest local start that an [offload](Self::offload) could reach without another
    /// upload.
    pub fn offloadable(&self) -> Offset {
        let local_start = self.log.start_offset();
        self.tier().map_or(local_start, |tier| tier.covered_from(local_start))
    }

    fn facts(&self, broker: &RetentionContext) -> RetentionInputs {
        let offsets = self.offsets();
        let has_remote_only_records = offsets.start < offsets.local_start;
        RetentionInputs {
            broker: *broker,
            origin: match self.leader() {
                Ok(_) if self.is_linked() => LogOrigin::Linked,
                Ok(_) => LogOrigin::Original,
                Err(code) => LogOrigin::Follower(code),
            },
            is_damaged: self.log.suspect_from().is_some(),
            offsets,
            // Only a limit needs the sum over all remote segments.
            bytes: broker.policy.retention_bytes.map_or(0, |_| self.size_bytes()),
            is_unlisted: has_remote_only_records
                && self.tier().is_some_and(|tier| !tier.is_listed()),
        }
    }

    /// Deletes the records that a reason allows, and returns their offsets. Their files stay until
    /// the log is told to delete them.
    pub fn delete(
        &mut self,
        reason: DeletionReason,
        broker: &RetentionContext,
    ) -> Result<Range<Offset>, ErrorCode> {
        let allowed = self.deletable(reason, broker)?;
        let start = self.decided_start();
        if allowed > start {
            match self.used_tier() {
                Some(tier) => tier.wanted_start = allowed,
                None => self.advance_local_start(allowed),
            }
            if matches!(reason, DeletionReason::Pressure(_)) {
                // Each replica must report again that this was not enough.
                self.pressures.clear();
            }
        }
        Ok(start..allowed.max(start))
    }

    /// Returns the log start, including the deletions that wait for the metadata.
    pub fn decided_start(&self) -> Offset {
        self.offsets().start.max(self.tier().map(|tier| tier.wanted_start).unwrap_or_default())
    }

    /// Removes the local copies of the uploaded records that a reason asks for, as far as their
    /// remote segments are `confirmed`: the leader has just read them back. The upload of the other
    /// records becomes urgent. Blocks.
    pub fn offload(
        &mut self,
        reason: OffloadReason,
        broker: &RetentionContext,
        confirmed: Offset,
    ) -> Offloaded {
        let local_start = self.log.start_offset();
        let facts = (&self.facts(broker), self.log.size_bytes());
        let wanted = wanted_local_start(reason, facts, || self.log.segment_ages());
        if wanted > local_start
            && let Some(tier) = self.begin_tier()
        {
            tier.awaited = tier.awaited.max(wanted);
        }
        let covered = self.offloadable();
        let target = self.local_start_within(wanted, covered);
        let allowed = self.local_start_within(wanted, covered.min(confirmed));
        self.advance_local_start(allowed);
        Offloaded { removed: local_start..allowed, unconfirmed: allowed..target }
    }

    /// Returns `wanted`, or else the last local start up to `limit` that frees space: a part of a
    /// segment frees none.
    fn local_start_within(&self, wanted: Offset, limit: Offset) -> Offset {
        let bases = self.log.segments().map(|segment| segment.base_offset);
        let whole = bases.take_while(|base| *base <= limit).last().unwrap_or_default();
        let start = if wanted <= limit { wanted } else { whole };
        start.max(self.log.start_offset())
    }

    /// Moves the start of the local log forward. The caller has asked the rule, or follows a log
    /// start that the rule has allowed.
    pub(super) fn advance_local_start(&mut self, start: Offset) {
        let start = start.min(self.log.end_offset());
        if start > self.log.start_offset() {
            self.log.advance_start(start).expect("it is within the log");
            self.high_watermark = self.high_watermark.max(start);
            self.advance_and_wake();
        }
    }

    /// Discards the whole log of a replica that is about to lead, if it
    /// [conflicts](Self::conflicts_with) with the remote log. It then begins where that ends.
    /// Blocks.
    pub fn continue_remote(
        &mut self,
        remote: &RemoteLog,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<(), TruncationError> {
        if !self.conflicts_with(remote) {
            return Ok(());
        }
        if self.leader().is_ok() {
            // Another broker has led in an epoch that this one never saw.
            self.go_offline(ErrorCode::NotLeaderOrFollower);
        }
        let restarted = self.log.truncate_fully_and_start_at(remote.end(), lower_checkpoints);
        self.high_watermark = self.log.start_offset();
        self.clamp_offsets_to_log();
        Ok(restarted?)
    }

    /// Returns the handle with which a request waits until the records before `start` are deleted
    /// on all replicas.
    pub fn deletion(&self, start: Offset) -> Result<Deletion, ErrorCode> {
        Ok(Deletion { epoch: self.leader()?.epoch(), start })
    }

    /// Deletes the records that the original of this copy has deleted. Its log begins at `start`.
    pub(super) fn follow_start(&mut self, start: Offset) {
        if start > self.decided_start() {
            let deleted = self.delete(DeletionReason::Leader(start), &RetentionContext::default());
            deleted.expect("only requests fail");
        }
    }

    /// Discards the whole log of a copy, because the original's begins at `start`. Blocks.
    pub(super) fn start_over(
        &mut self,
        start: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncationError> {
        let allowed = self.deletable(DeletionReason::Leader(start), &RetentionContext::default());
        if allowed != Ok(self.log.end_offset()) {
            return Err(TruncationError::NotFollowing(ErrorCode::OffsetOutOfRange));
        }
        let restarted = self.log.truncate_fully_and_start_at(start, lower_checkpoints);
        self.high_watermark = self.log.start_offset();
        let local_start = self.log.start_offset();
        if let Some(tier) = self.used_tier() {
            tier.wanted_start = tier.wanted_start.max(local_start);
        }
        self.advance_and_wake();
        Ok(restarted.map(|()| start)?)
    }

    /// Notes that the disk of a replica is under pressure. Returns whether the partition [lacks
    /// room](RetentionContext::lacks_headroom).
    ///
    /// A replica on a full disk leaves the ISR, so records are deleted only if too few others would
    /// remain. A replica that is down counts as one with room, or a restart could cost records,
    /// unless no replica with room is in sync.
    pub fn record_pressure(&mut self, replica: NodeId, min_in_sync: i32, now: Instant) -> bool {
        self.pressures.retain(|pressure| now.since(pressure.last_report) < REPORT_PAUSE_MAX);
        let own = self.pressures.extract_if(.., |it| it.replica == replica).next();
        let first_report = own.map_or(now, |own| own.first_report);
        self.pressures.push(Pressure { replica, first_report, last_report: now });
        // A disk that has recovered before this one came under pressure has room.
        let pressed = || self.pressures.iter().filter(|it| it.last_report >= first_report);
        let is_pressed = |id: &NodeId| pressed().any(|it| it.replica == *id);
        self.leader().is_ok_and(|leader| {
            pressed().count() > leader.spare_replicas(min_in_sync)
                || leader.replicas().in_sync().iter().all(is_pressed)
        })
    }

    /// Returns the lowest log start that the possible leaders have on disk, or this broker's own if
    /// it is not the leader.
    pub fn low_watermark(&self) -> Offset {
        match &self.role {
            Role::Leader(leader) => {
                let start = self.tier().map_or(Offset(i64::MAX), |_| self.offsets().start);
                leader.lowest_start(self.start_on_disk()).min(start)
            }
            Role::Follower(_) | Role::Offline(_) => self.start_on_disk(),
        }
    }

    /// Returns the log start offset that would survive a crash.
    pub(super) fn start_on_disk(&self) -> Offset {
        self.start_on_disk.min(self.log.start_offset())
    }

    /// Returns the low watermark once the deletion is complete, or `None` while replicas are
    /// behind.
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

    /// Returns the offsets that the checkpoints store: the log start, the recovery point and the
    /// high watermark.
    pub fn checkpointed_offsets(&self) -> [Offset; 3] {
        [self.log.start_offset(), self.log.flushed_offset(), self.high_watermark]
    }

    /// Returns whether the current log start is not in a checkpoint yet.
    pub fn has_unwritten_start(&self) -> bool {
        self.log.start_offset() > self.start_on_disk
    }

    /// Notes that a checkpoint has this log start.
    pub fn start_written(&mut self, start: Offset) {
        self.start_on_disk = start.max(self.start_on_disk);
        self.advance_and_wake();
    }
}
