//! The uploads of a compacted log. Its remote segments serve only the backup, so all its records
//! are local, and its leader never lists them.
//!
//! The remote segments are like a consumer that is behind: they have old values, and so the cleaner
//! must keep the tombstones and markers that they still lack. A *full copy* reads the log from its
//! start, in a new [generation](Generation). It comes first, and again when most of the remote
//! segments' records are obsolete, or when a new leader's log does not continue them. One update
//! then replaces all epoch ranges.

use protocol::ids::{LeaderEpoch, Offset};
use storage::remote::{Generation, RemoteLog, RemoteUpdate};

use super::Tier;
use crate::partition::{Partition, PendingRecords, Waiter};

/// The size below which remote segments are not worth replacing.
const REPLACED_BYTES_MIN: u64 = 64 << 10;

impl Tier {
    /// Returns the state of a leader that has no use for these remote segments. It skips a
    /// generation, so that the old ones in the metadata do not look newer than its own.
    pub(super) fn replacing(epoch: LeaderEpoch, old: &RemoteLog, log_end: Offset) -> Self {
        let generation = Generation { number: old.generation.number.saturating_add(1), bytes: 0 };
        let log = RemoteLog { is_compacted: true, generation, ..RemoteLog::default() };
        let mut tier = Self::new(epoch, log);
        tier.begin_copy(log_end);
        if old.epoch_ranges.is_empty() {
            // Incremental segments back up a small log for far fewer requests, so its first remote
            // segment waits like any other.
            tier.awaited = Offset::ZERO;
        }
        tier
    }

    /// Begins a full copy. It must reach the present end of the log: it may read a value whose
    /// tombstone precedes that end, and another replica may have removed both.
    fn begin_copy(&mut self, log_end: Offset) {
        self.abandon_epoch_range();
        self.copy_end = Some(log_end);
        self.awaited = log_end;
    }

    /// Returns whether a full copy has begun, and is not committed yet.
    pub fn is_copying(&self) -> bool {
        self.copy_end.is_some()
    }

    /// Returns the generation that the log has once the uploaded remote segments are committed.
    pub(super) fn uploaded_generation(&self) -> Generation {
        let Generation { number, bytes } = self.log.generation;
        let uploaded: u64 = self.uploaded.iter().map(|segment| segment.bytes).sum();
        match self.copy_end {
            Some(_) => Generation { number: number.saturating_add(1), bytes: uploaded },
            None => Generation { number, bytes: bytes + uploaded },
        }
    }

    /// Returns the change that the metadata lacks, given the local log start.
    pub(super) fn compacted_update(&self, start: Offset) -> Option<RemoteUpdate> {
        if let Some(range) = self.epoch_range
            && let Some(last_upload) = self.uploaded.last()
            && last_upload.end > start
            // A full copy replaces all committed remote segments, so it must be complete.
            && self.copy_end.is_none_or(|copy_end| last_upload.end >= copy_end)
        {
            let epoch_range = Some((range, last_upload.last_epoch));
            let generation = Some(self.uploaded_generation());
            return Some(RemoteUpdate { start, epoch_range, generation });
        }
        if !self.log.epoch_ranges.is_empty() && start > self.log.start {
            return Some(RemoteUpdate::start_at(start));
        }
        None
    }

    /// Adopts a newer version of the remote log. A new generation is the commit of the full copy.
    pub(super) fn follow_compacted(&mut self, log: &RemoteLog) {
        if log.generation.number > self.log.generation.number {
            self.copy_end = None;
        }
        self.log = log.clone();
        self.uploaded.retain(|segment| segment.end > log.start && !log.contains(segment));
    }
}

impl<W: Waiter> Partition<W> {
    /// Begins a full copy if the leader of a compacted topic needs one. Must precede the reads for
    /// each upload.
    pub fn plan_full_copy(&mut self) {
        let end = self.log.end_offset();
        let size = self.log.size_bytes();
        if let Some(tier) = &mut self.tier {
            let is_mostly_obsolete = tier.log.generation.bytes >= REPLACED_BYTES_MIN.max(2 * size);
            if is_mostly_obsolete && tier.copy_end.is_none() {
                tier.begin_copy(end);
            }
        } else if let Some(upload) = self.next_upload() {
            self.tier = Some(Box::new(Tier::replacing(upload.epoch, &RemoteLog::default(), end)));
        }
    }

    /// Begins a full copy of a compacted log, because its remote segments are damaged or have kept
    /// obsolete values for too long.
    pub fn replace_remote_segments(&mut self) {
        let end = self.log.end_offset();
        if let Some(tier) =
            self.tier.as_deref_mut().filter(|tier| tier.log.is_compacted && !tier.is_copying())
        {
            tier.begin_copy(end);
        }
    }

    /// Returns the offset from which the backup still needs the tombstones and markers of this
    /// replica. `remote` is from the metadata.
    pub fn backed_up_to(&self, remote: Option<&RemoteLog>) -> Offset {
        let committed_end = match remote {
            Some(log) if self.continues(log) => log.end(),
            _ => Offset::ZERO,
        };
        match self.tier() {
            // A full copy reads the log again, so it may be behind the committed remote segments.
            Some(tier) => committed_end.min(tier.upload_position(self.log.start_offset())),
            None => committed_end,
        }
    }

    /// Makes the upload of a compacted log urgent up to an offset, because the cleaner keeps its
    /// tombstones until then. Does nothing if a remote segment is due before they expire.
    pub fn await_upload(&mut self, up_to: Offset, delete_retention_ms: i64) {
        if delete_retention_ms >= PendingRecords::AGE_MAX.as_millis() as i64 {
            return;
        }
        if let Some(tier) = self.tier.as_deref_mut().filter(|tier| tier.log.is_compacted) {
            tier.awaited = tier.awaited.max(up_to);
        }
    }

    /// Returns whether the remote log is a compacted copy of this one.
    pub(super) fn continues(&self, remote: &RemoteLog) -> bool {
        remote.is_compacted && !self.diverges_from(remote)
    }
}
