//! Deletion: the only code that advances the start of a log. [`super::retention`] decides how far.
//!
//! # A local log (KIP-107)
//!
//! 1. The leader advances its log start at once ([`Partition::delete`]).
//! 2. Its followers learn the new start from their next fetch response, after
//!    `replica.fetch.wait.max.ms` at the latest. They write it to their checkpoints
//!    ([`Partition::start_written`]), and report it with a later fetch.
//! 3. The *low watermark* is the lowest log start that the in-sync and eligible replicas have on
//!    disk. Once it reaches the new start, the deletion is complete: it survives any crash or
//!    election, because no replica with a lower start can join the ISR.
//!
//! # A log with remote segments (KIP-405)
//!
//! The start of such a log is in the metadata, and no code here deletes an object.
//!
//! 1. [`Partition::delete`] only records the new start in the [`Tier`](super::Tier).
//! 2. The leader proposes it to the controller ([`Partition::remote_update`]), which commits it
//!    unless the leader epoch has changed.
//! 3. The leader sees it in the metadata ([`Partition::follow_remote`]), and only then advances its
//!    local start. The followers continue as above.
//! 4. The remote segments that end at or before the new start no longer belong to the remote log
//!    ([`Image::needs_remote_segment`](crate::metadata::Image::needs_remote_segment)). The broker's
//!    garbage collection deletes them from the store once no backup needs them either.
//!
//! A compacted log is deleted like a local one, and the metadata follows its local start.
//!
//! An *offload* ([`Partition::offload`]) deletes no records. It removes the local copies of records
//! that committed remote segments have, and leaves the log start alone.

#![expect(clippy::disallowed_methods, reason = "this module checks each deletion first")]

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

/// A replica repeats its report of disk pressure every second. A gap of this length ends the period
/// of pressure.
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
    /// The leader epoch in which the records were deleted.
    epoch: LeaderEpoch,
    /// The first remaining offset.
    start: Offset,
}

/// The result of an [offload](Partition::offload).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offloaded {
    /// The offsets whose local copies were removed.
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
        context: &RetentionContext,
    ) -> Result<Offset, ErrorCode> {
        deletable(reason, &self.retention_inputs(context), || self.segment_ages())
    }

    /// Returns a time before which retention has nothing to delete, unless the partition or its
    /// settings change. `None` stands for never. Blocks if it needs the ages of segments.
    pub fn next_deletion(&self, context: &RetentionContext) -> Option<TimestampMs> {
        next_deletion(&self.retention_inputs(context), || self.segment_ages())
    }

    /// Like [`Self::next_deletion`], for the local retention of a tiered topic.
    pub fn next_offload(&self, context: &RetentionContext) -> Option<TimestampMs> {
        context.policy.local_retention?;
        let inputs = self.retention_inputs(context);
        next_offload(&inputs, self.log.size_bytes(), || self.log.segment_ages())
    }

    /// Returns the highest local start that an [offload](Self::offload) could reach without another
    /// upload.
    pub fn offloadable(&self) -> Offset {
        let local_start = self.log.start_offset();
        self.tier().map_or(local_start, |tier| tier.covered_from(local_start))
    }

    fn retention_inputs(&self, context: &RetentionContext) -> RetentionInputs {
        let offsets = self.offsets();
        let origin = match self.leader() {
            Ok(_) if self.is_linked() => LogOrigin::Linked,
            Ok(_) => LogOrigin::Original,
            Err(code) => LogOrigin::Follower(code),
        };
        let is_damaged = self.log.suspect_from().is_some();
        // The size is a sum over all remote segments, so compute it only if a limit needs it.
        let bytes = if context.policy.retention_bytes.is_some() { self.size_bytes() } else { 0 };
        let has_remote_only_records = offsets.start < offsets.local_start;
        let is_unlisted =
            has_remote_only_records && self.tier().is_some_and(|tier| !tier.is_listed());
        RetentionInputs { context: *context, origin, is_damaged, offsets, bytes, is_unlisted }
    }

    /// Advances the log start as far as `reason` allows, and returns the deleted offsets. Their
    /// files stay until [`Log::delete_before_start`](storage::log::Log::delete_before_start).
    ///
    /// # Errors
    ///
    /// The code for a client, if the reason cannot apply to this log or names an offset outside it.
    pub fn delete(
        &mut self,
        reason: DeletionReason,
        context: &RetentionContext,
    ) -> Result<Range<Offset>, ErrorCode> {
        let new_start = self.deletable(reason, context)?;
        let old_start = self.decided_start();
        if new_start <= old_start {
            return Ok(old_start..old_start);
        }

        assert!(new_start <= self.log.end_offset(), "a deletion must end within the log");
        if !matches!(reason, DeletionReason::Leader(_)) {
            assert!(self.leader().is_ok(), "only a leader decides on a deletion");
            assert!(new_start <= self.high_watermark, "only committed records may be deleted");
        }
        match self.tier_owning_log_start() {
            // The next leader takes the log start from the metadata, so that must have it first.
            Some(tier) => tier.wanted_start = new_start,
            None => self.advance_local_start(new_start),
        }
        if matches!(reason, DeletionReason::Pressure(_)) {
            // This may have freed enough space, so another deletion needs new reports.
            self.pressures.clear();
        }
        Ok(old_start..new_start)
    }

    /// Returns the log start, including a deletion that the metadata does not have yet.
    pub fn decided_start(&self) -> Offset {
        let proposed_start = self.tier().map_or(Offset::ZERO, |tier| tier.wanted_start);
        self.offsets().start.max(proposed_start)
    }

    /// Removes the local copies of the records that `reason` selects, as far as the store is known
    /// to have them, and makes the upload of the others urgent. `confirmed` is the offset up to
    /// which the leader has just read the remote segments back from the store. Blocks.
    pub fn offload(
        &mut self,
        reason: OffloadReason,
        context: &RetentionContext,
        confirmed: Offset,
    ) -> Offloaded {
        let old_start = self.log.start_offset();
        let inputs = self.retention_inputs(context);
        let local_bytes = self.log.size_bytes();
        let wanted = wanted_local_start(reason, &inputs, local_bytes, || self.log.segment_ages());
        if wanted > old_start
            && let Some(tier) = self.tier_or_create()
        {
            tier.awaited = tier.awaited.max(wanted);
        }

        // Afterwards the store has the only copy. So the remote segments must be committed, or the
        // garbage collection may delete them, and they must be known to be readable.
        let covered = self.offloadable();
        let new_start = self.local_start_within(wanted, covered.min(confirmed));
        let start_once_confirmed = self.local_start_within(wanted, covered);
        if covered > old_start {
            let is_committed = self.tier().is_some_and(|tier| covered <= tier.log().end());
            assert!(is_committed, "only committed remote segments may replace local records");
        }
        assert!(new_start <= self.high_watermark, "only committed records may be offloaded");
        self.advance_local_start(new_start);
        Offloaded { removed: old_start..new_start, unconfirmed: new_start..start_once_confirmed }
    }

    /// Returns `wanted` if that does not exceed `limit`. Otherwise returns the last segment
    /// boundary up to `limit`, because removing a part of a segment frees no space.
    fn local_start_within(&self, wanted: Offset, limit: Offset) -> Offset {
        let local_start = self.log.start_offset();
        if wanted <= limit {
            return wanted.max(local_start);
        }
        let mut last_boundary = Offset::ZERO;
        for segment in self.log.segments() {
            if segment.base_offset > limit {
                break;
            }
            last_boundary = segment.base_offset;
        }
        last_boundary.max(local_start)
    }

    /// Moves the start of the local log forward. `start` must come from [`super::retention`],
    /// either directly or by way of the metadata.
    pub(super) fn advance_local_start(&mut self, start: Offset) {
        let start = start.min(self.log.end_offset());
        if start <= self.log.start_offset() {
            return;
        }
        self.log.advance_start(start).expect("it is within the log");
        // A start that another replica has decided on may be ahead of this high watermark.
        self.high_watermark = self.high_watermark.max(start);
        self.advance_and_wake();
    }

    /// Prepares a replica that is about to lead. If its log [conflicts](Self::conflicts_with) with
    /// the remote log, the remote log wins: the whole local log is discarded, and begins again
    /// where the remote log ends. Blocks. For `lower_checkpoints` see [`Partition::truncate`].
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
        assert!(!remote.is_compacted, "the backup of a compacted log never replaces that log");
        let restarted = self.log.truncate_fully_and_start_at(remote.end(), lower_checkpoints);
        // A failed truncation may have changed the log too, so the error is returned last.
        self.high_watermark = self.log.start_offset();
        self.clamp_offsets_to_log();
        Ok(restarted?)
    }

    /// Returns the handle with which a request waits until the records before `start` are deleted
    /// on all replicas.
    pub fn deletion(&self, start: Offset) -> Result<Deletion, ErrorCode> {
        Ok(Deletion { epoch: self.leader()?.epoch(), start })
    }

    /// Deletes the records before `start`, which is the log start of the log that this one copies:
    /// the leader's, or that at the source of a link.
    pub(super) fn follow_start(&mut self, start: Offset) {
        if start > self.decided_start() {
            let deleted = self.delete(DeletionReason::Leader(start), &RetentionContext::default());
            deleted.expect("only requests fail");
        }
    }

    /// Discards the whole log, because the log that it copies begins at `start`, at or beyond its
    /// end. Returns the new log end offset. Blocks.
    pub(super) fn start_over(
        &mut self,
        start: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncationError> {
        // `start` comes from a peer, so check that it really makes every local record obsolete.
        let allowed = self.deletable(DeletionReason::Leader(start), &RetentionContext::default());
        if allowed != Ok(self.log.end_offset()) {
            return Err(TruncationError::NotFollowing(ErrorCode::OffsetOutOfRange));
        }
        let restarted = self.log.truncate_fully_and_start_at(start, lower_checkpoints);

        // A failed truncation may have changed the log too, so the error is returned last.
        let local_start = self.log.start_offset();
        self.high_watermark = local_start;
        if let Some(tier) = self.tier_owning_log_start() {
            tier.wanted_start = tier.wanted_start.max(local_start);
        }
        self.advance_and_wake();
        restarted?;
        Ok(start)
    }

    /// Records that the disk of a replica is under pressure. Returns whether the partition [would
    /// reject writes](RetentionContext::would_reject_writes), which allows a deletion.
    ///
    /// A replica on a full disk leaves the ISR, so records are deleted only if too few others would
    /// remain. A replica that is down counts as having free space, or else a restart could cost
    /// records. The exception is that every in-sync replica is under pressure.
    pub fn record_pressure(
        &mut self,
        replica: NodeId,
        min_in_sync: Option<i32>,
        now: Instant,
    ) -> bool {
        self.pressures.retain(|pressure| now.since(pressure.last_report) < REPORT_PAUSE_MAX);
        let mut first_report = now;
        if let Some(index) = self.pressures.iter().position(|pressure| pressure.replica == replica)
        {
            first_report = self.pressures.remove(index).first_report;
        }
        self.pressures.push(Pressure { replica, first_report, last_report: now });

        let Ok(leader) = self.leader() else { return false };
        // A disk whose last report precedes this period of pressure may have recovered since.
        let mut under_pressure = Vec::new();
        for pressure in &self.pressures {
            if pressure.last_report >= first_report {
                under_pressure.push(pressure.replica);
            }
        }
        if under_pressure.len() > leader.spare_replicas(min_in_sync) {
            return true;
        }
        leader.replicas().in_sync().iter().all(|id| under_pressure.contains(id))
    }

    /// Returns the lowest log start that the possible leaders have on disk, or this broker's own if
    /// it is not the leader.
    pub fn low_watermark(&self) -> Offset {
        let Role::Leader(leader) = &self.role else { return self.start_on_disk() };
        let lowest_on_disk = leader.lowest_start(self.start_on_disk());
        if self.tier.is_some() {
            // An offload advances the local starts, but the records before them are not deleted.
            return lowest_on_disk.min(self.offsets().start);
        }
        lowest_on_disk
    }

    /// Returns the log start offset that would survive a crash.
    pub(super) fn start_on_disk(&self) -> Offset {
        self.start_on_disk.min(self.log.start_offset())
    }

    /// Returns the low watermark once the deletion is complete, or `None` while replicas are
    /// behind.
    pub fn deletion_outcome(&self, deletion: &Deletion) -> Option<Result<Offset, ErrorCode>> {
        let leader = match self.leader() {
            Ok(leader) => leader,
            Err(code) => return Some(Err(code)),
        };
        if !leader.has_led_since(deletion.epoch) {
            return Some(Err(ErrorCode::NotLeaderOrFollower));
        }
        let low_watermark = self.low_watermark();
        if low_watermark < deletion.start {
            return None;
        }
        Some(Ok(low_watermark))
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

    /// Records that a checkpoint has this log start.
    pub fn start_written(&mut self, start: Offset) {
        self.start_on_disk = start.max(self.start_on_disk);
        self.advance_and_wake();
    }
}
