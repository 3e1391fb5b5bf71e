//! Tiered storage (KIP-405): the leader's view of the part of its log that is in an object store.
//!
//! ```text
//!  log start            local start         remote end        upload position      log end
//!      │─ remote-only records ─│──────────────── local records ──────│────────────────│
//!      │────── committed remote segments ───────│── uncommitted ones ─│
//! ```
//!
//! The leader writes a remote segment in four steps:
//!
//! 1. [`Partition::next_upload`] selects records that no failure can take back.
//! 2. [`Partition::begin_upload`] reserves their offsets, and the broker writes the object.
//! 3. [`Partition::finish_upload`] extends this leader's epoch range, which
//!    [`Partition::remote_update`] then proposes to the controller.
//! 4. [`Partition::follow_remote`] sees the epoch range in the metadata. Only now is the remote
//!    segment *committed*: a part of the log, which may replace local records.
//!
//! A new log start is proposed and committed in the same way ([`super::deletion`]). The metadata
//! has only epoch ranges, so a new leader *lists* the store to learn the names of the remote
//! segments.
//!
//! Nothing here outlasts a leadership. A [compacted] log differs in a few rules.

mod compacted;
mod known_segments;

use std::collections::VecDeque;
use std::ops::Range;

use protocol::ids::{LeaderEpoch, Offset};
use storage::log::SegmentAge;
use storage::remote::{EpochRange, EpochRangeId, RemoteLog, RemoteSegment, RemoteUpdate};

pub(super) use self::known_segments::KnownSegment;
pub use self::known_segments::Seek;
use super::{Partition, Waiter};

/// The state of an uploaded partition.
#[derive(Debug)]
pub struct Tier {
    epoch: LeaderEpoch,
    /// The remote log in the metadata. It is empty before the first commit.
    log: RemoteLog,
    /// The log start that retention has allowed. It is proposed until the metadata has it.
    pub(super) wanted_start: Offset,
    /// The committed remote segments, as far as they are known, in ascending order. Those of a
    /// compacted log are never known.
    pub(super) remote_segments: VecDeque<KnownSegment>,
    /// True if `remote_segments` has every committed remote segment that is in the store.
    is_listed: bool,
    /// The epoch range that this leader extends. It ends with the last upload.
    epoch_range: Option<EpochRange>,
    /// The remote segments of that epoch range that are not committed yet.
    uploaded: Vec<RemoteSegment>,
    /// The end of the remote segment that is being written. A repeated attempt must not write a
    /// second one that overlaps it.
    next_end: Option<Offset>,
    /// The offset up to which local retention, a full disk or the cleaner waits for uploads.
    pub(super) awaited: Offset,
    /// Set from the beginning of a full copy until its commit: the offset that it must reach.
    copy_end: Option<Offset>,
}

/// The records that the next remote segment may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upload {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The first offset.
    pub from: Offset,
    /// The end of the records whose outcome no failure can change.
    pub up_to: Offset,
    /// True if an earlier attempt has ended at `up_to`, so that this one must too.
    pub is_repeated: bool,
    /// True if local records cannot be deleted before this upload, or a full copy waits for it.
    pub is_awaited: bool,
    /// True if the log is compacted, so that any of these offsets may lack a batch.
    pub is_compacted: bool,
    /// The number of truncations of the log so far. After another one, the records may differ.
    truncations: u64,
}

impl Tier {
    fn new(epoch: LeaderEpoch, log: RemoteLog) -> Self {
        Self {
            epoch,
            wanted_start: log.start,
            remote_segments: VecDeque::new(),
            is_listed: log.epoch_ranges.is_empty(),
            log,
            epoch_range: None,
            uploaded: Vec::new(),
            next_end: None,
            awaited: Offset::ZERO,
            copy_end: None,
        }
    }

    /// Returns the remote log, as the leader has last seen it in the metadata.
    pub fn log(&self) -> &RemoteLog {
        &self.log
    }

    /// Returns the size of the committed remote segments, if it is known.
    pub fn stored_bytes(&self) -> Option<u64> {
        if self.log.is_compacted && !self.log.epoch_ranges.is_empty() {
            return Some(self.log.generation.bytes);
        }
        if !self.is_listed {
            return None;
        }
        Some(self.remote_segments.iter().map(|segment| u64::from(segment.bytes)).sum())
    }

    /// Returns whether the remote segments of earlier leaders are known, so that a gap is a missing
    /// remote segment.
    pub fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Returns whether local retention or a full disk waits for records that are not in committed
    /// remote segments yet.
    pub fn is_awaited(&self) -> bool {
        self.awaited > self.log.end()
    }

    /// Returns the offset at which the remote log may end once all uploads and proposals have
    /// arrived. A log must never be truncated below it.
    pub fn potential_end(&self) -> Offset {
        let upload_end = self.next_end.unwrap_or(self.uploaded_end());
        let full_copy_end = self.copy_end.unwrap_or_default();
        self.log.end().max(upload_end).max(self.wanted_start).max(full_copy_end)
    }

    /// Returns the log start offset. A log without remote segments starts at its local start.
    pub(super) fn start(&self, local_start: Offset) -> Offset {
        if self.log.may_have_remote_only_records() {
            self.log.start.min(local_start)
        } else {
            local_start
        }
    }

    /// Returns the end of the known remote segments that cover the log from `from` on without a
    /// gap.
    pub(super) fn covered_from(&self, from: Offset) -> Offset {
        let first_index = self.remote_segments.partition_point(|segment| segment.end <= from);
        let mut end = from;
        for segment in self.remote_segments.range(first_index..) {
            if segment.first > end {
                break;
            }
            end = segment.end;
        }
        end
    }

    /// Returns the ages and sizes of the remote segments that begin before the local start.
    fn remote_only_ages(&self, local_start: Offset) -> impl Iterator<Item = SegmentAge> {
        let has_remote_only_records = self.start(local_start) < local_start;
        self.remote_segments
            .iter()
            .take_while(move |segment| has_remote_only_records && segment.first < local_start)
            .map(move |segment| self.age_of(segment, local_start))
    }

    fn age_of(&self, segment: &KnownSegment, local_start: Offset) -> SegmentAge {
        // The local log has some records of a segment that ends beyond the local start. They must
        // not count twice toward `retention.bytes` (KAFKA-20732).
        let bytes = u64::from(if segment.end <= local_start { segment.bytes } else { 0 });
        let all_offsets = segment.end.get() - segment.first.get();
        let live_offsets = segment.end.get() - self.log.start.max(segment.first).get();
        let live_bytes = (bytes as f64 * live_offsets as f64 / all_offsets as f64) as u64;
        let end = segment.end.min(local_start);
        SegmentAge { end, bytes, live_bytes, max_timestamp: Some(segment.max_timestamp) }
    }

    /// Returns the end of this leader's last upload, or 0.
    fn uploaded_end(&self) -> Offset {
        self.epoch_range.map_or(Offset::ZERO, |range| range.end)
    }

    /// Returns the offset at which the next upload begins.
    fn upload_position(&self, local_start: Offset) -> Offset {
        // A full copy replaces the committed remote segments, so it uploads their offsets again.
        let committed_end = if self.is_copying() { Offset::ZERO } else { self.log.end() };
        // Records that are deleted, or about to be, are skipped.
        let first_kept = self.wanted_start.max(local_start);
        self.uploaded_end().max(committed_end).max(first_kept)
    }

    /// Adopts a newer version of the remote log from the metadata.
    fn follow(&mut self, log: &RemoteLog) {
        let previous_end = self.log.end();
        self.log = log.clone();
        self.wanted_start = self.wanted_start.max(log.start);

        // Forget the remote segments before the log start. The garbage collection deletes them.
        while self.remote_segments.front().is_some_and(|segment| segment.end <= log.start) {
            self.remote_segments.pop_front();
        }

        let committed =
            Vec::from_iter(self.uploaded.extract_if(.., |segment| log.contains(segment)));
        self.add_remote_segments(committed);
        self.uploaded.retain(|segment| segment.end > log.start);

        let Some(last_range) = log.epoch_ranges.last() else {
            // There is nothing to list.
            self.is_listed = true;
            return;
        };
        // The proposal of an epoch range may be committed after this leader has abandoned it, and
        // has forgotten its remote segments. Only a listing finds them again.
        let knows_last =
            self.remote_segments.back().is_some_and(|segment| segment.end >= last_range.end);
        if last_range.end > previous_end && !knows_last {
            self.is_listed = false;
        }
        // The controller admits no epoch range that overlaps a committed one.
        if let Some(own_range) = self.epoch_range
            && own_range.id != last_range.id
            && own_range.first < last_range.end
        {
            self.abandon_epoch_range();
        }
    }

    /// Forgets the uncommitted uploads. The next upload begins a new epoch range.
    fn abandon_epoch_range(&mut self) {
        self.epoch_range = None;
        self.next_end = None;
        self.uploaded.clear();
    }

    /// Returns whether `remote` is a later version of the remote log than the known one.
    fn is_newer(&self, remote: &RemoteLog) -> bool {
        let known = &self.log;
        if remote.generation.number != known.generation.number {
            return remote.generation.number > known.generation.number;
        }
        *known != *remote && known.start <= remote.start && known.end() <= remote.end()
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns the state of the uploads, if this broker leads the partition and it has any.
    pub fn tier(&self) -> Option<&Tier> {
        self.tier.as_deref()
    }

    /// Returns whether this log must be discarded in favor of the remote one before this replica
    /// leads. A compacted log never does: it is copied again.
    pub fn conflicts_with(&self, remote: &RemoteLog) -> bool {
        !remote.is_compacted && self.diverges_from(remote)
    }

    /// Returns whether this log cannot continue the remote one: it ends earlier, or has other
    /// records just before that end. No log continues a compacted one without an epoch range, whose
    /// start may stem from other records.
    pub fn diverges_from(&self, remote: &RemoteLog) -> bool {
        if remote.is_compacted && remote.epoch_ranges.is_empty() {
            return true;
        }
        let remote_end = remote.end();
        if self.log.end_offset() < remote_end {
            return true;
        }
        let overlaps = !remote.epoch_ranges.is_empty() && self.log.start_offset() < remote_end;
        if !overlaps || remote.last_epoch == LeaderEpoch::NONE {
            return false;
        }
        // Two logs whose records at one offset have the same epoch agree up to there (KIP-101).
        let last_remote_offset = Offset(remote_end.get() - 1);
        match self.log.epochs().epoch_at(last_remote_offset) {
            Some(local_epoch) => local_epoch != remote.last_epoch,
            None => false,
        }
    }

    /// Returns the offset up to which this log is sure to have the same records as the remote one,
    /// of which `remote_segments` are known.
    ///
    /// Up to the end of an epoch, a log is a prefix of the log of that epoch's leader (KIP-101). So
    /// is the remote log, up to the end of an epoch range that this leader has uploaded, or of a
    /// remote segment whose last record it has written.
    pub fn common_end_with_store(
        &self,
        remote: &RemoteLog,
        remote_segments: &[RemoteSegment],
    ) -> Offset {
        let mut prefixes = vec![(remote.last_epoch, remote.end())];
        for range in remote.epoch_ranges.iter() {
            prefixes.push((range.id.epoch, range.end));
        }
        for segment in remote_segments {
            prefixes.push((segment.last_epoch, segment.end));
        }
        let mut common_end = Offset::ZERO;
        for (epoch, remote_end) in prefixes {
            let local = self.log.epochs().end_offset_for(epoch, self.log.end_offset());
            if let Some(local) = local.filter(|local| local.epoch == epoch) {
                common_end = common_end.max(local.end_offset.min(remote_end));
            }
        }
        common_end
    }

    /// Takes over the remote log that the metadata has at the start of this leader epoch. The log
    /// must not [conflict](Self::conflicts_with) with it. Further calls in that epoch do nothing.
    pub fn take_over_remote(&mut self, remote: Option<&RemoteLog>) {
        let Ok(epoch) = self.leader().map(super::Leader::epoch) else { return };
        if self.tier().is_some_and(|tier| tier.epoch == epoch) {
            return;
        }
        let previous_wanted_start = self.tier.take().map_or(Offset::ZERO, |tier| tier.wanted_start);
        if let Some(log) = remote {
            let tier = if log.is_compacted && !self.continues(log) {
                Tier::replacing(epoch, log, self.log.end_offset())
            } else {
                Tier::new(epoch, log.clone())
            };
            self.tier = Some(Box::new(tier));
        }

        // A deletion that this broker has allowed in its last epoch still stands.
        match self.uncompacted_tier() {
            Some(tier) => tier.wanted_start = tier.wanted_start.max(previous_wanted_start),
            None => self.advance_local_start(previous_wanted_start),
        }
        // An earlier leader may have committed a log start that this replica has not learned yet.
        let committed_start = self.tier().map_or(Offset::ZERO, |tier| tier.log.start);
        self.advance_local_start(committed_start);
    }

    /// Adopts the remote log from an image that shows this leader epoch, and deletes the local
    /// records before its start. Returns false, and does nothing, unless that remote log is newer.
    pub fn follow_remote(&mut self, epoch: LeaderEpoch, remote: &RemoteLog) -> bool {
        let Some(tier) = self.tier_in(epoch) else { return false };
        if !tier.is_newer(remote) {
            return false;
        }
        if remote.is_compacted {
            tier.follow_compacted(remote);
        } else {
            tier.follow(remote);
        }
        self.advance_local_start(remote.start);
        // The log start may have moved even if the local start has not.
        self.advance_and_wake();
        true
    }

    /// Records remote segments that the store has: a page of a listing, or a repair.
    pub fn record_remote_segments(
        &mut self,
        epoch: LeaderEpoch,
        remote_segments: Vec<RemoteSegment>,
    ) {
        if let Some(tier) = self.tier_in(epoch).filter(|tier| !tier.log.is_compacted) {
            tier.add_remote_segments(remote_segments);
        }
    }

    /// Records that the remote segments with these offsets are no longer damaged. Returns whether
    /// the leader must list its remote segments again.
    ///
    /// It knows the names of its own repairs, unless the response to the upload was lost. Offloaded
    /// remote segments were repaired by others.
    pub fn record_end_of_damage(&mut self, offsets: Range<Offset>) -> bool {
        let local_start = self.log.start_offset();
        let Some(tier) = self.uncompacted_tier() else { return false };
        let first = offsets.start.max(tier.log.start);
        let end = offsets.end.min(tier.log.end());
        if first >= end || (first >= local_start && tier.covered_from(first) >= end) {
            return false;
        }
        tier.remote_segments.retain(|segment| segment.end <= first || segment.first >= end);
        tier.is_listed = false;
        true
    }

    /// Records that all pages of a listing are [recorded](Self::record_remote_segments). It began
    /// when the remote log ended at `as_of`.
    pub fn finish_listing(&mut self, epoch: LeaderEpoch, as_of: Offset) {
        if let Some(tier) = self.tier_in(epoch).filter(|tier| !tier.log.is_compacted) {
            // An abandoned epoch range may have been committed since.
            tier.is_listed = tier.covered_from(as_of.max(tier.log.start)) >= tier.log.end();
        }
    }

    /// Returns the records that are ready for an upload, if this broker leads and there are any.
    pub fn next_upload(&self) -> Option<Upload> {
        let epoch = self.leader().ok()?.epoch();
        let tier = self.tier();
        let local_start = self.log.start_offset();
        let from = tier.map_or(local_start, |tier| tier.upload_position(local_start));

        // A failed attempt may have written its object after all. The retry must cover the same
        // offsets, so that no two remote segments of an epoch range overlap.
        let mut next_end = None;
        if let Some(tier) = tier
            && tier.epoch_range.is_some_and(|range| range.end == from)
        {
            next_end = tier.next_end;
        }
        // Otherwise, stop before open transactions and before records that a replica has not
        // synced.
        let up_to = next_end.unwrap_or_else(|| self.compactable());
        if from >= up_to || self.log.suspect_from().is_some() {
            return None;
        }
        Some(Upload {
            epoch,
            from,
            up_to,
            is_repeated: next_end.is_some(),
            is_awaited: tier.is_some_and(|tier| tier.awaited > from),
            is_compacted: tier.is_some_and(|tier| tier.log.is_compacted),
            truncations: self.log.truncations(),
        })
    }

    /// Reserves the offsets of a remote segment that was read for `upload`, and ends at `end`.
    /// Returns its epoch range, or `None` if the upload is outdated. `random` is used if the remote
    /// segment begins a new epoch range.
    pub fn begin_upload(
        &mut self,
        upload: &Upload,
        end: Offset,
        random: u64,
    ) -> Option<EpochRangeId> {
        // The records were read without the partition's lock, so check that they are still due.
        let current = self.next_upload()?;
        let is_current = current.epoch == upload.epoch
            && current.from == upload.from
            && current.truncations == upload.truncations
            && current.is_compacted == upload.is_compacted;
        let has_valid_end = if current.is_repeated {
            end == current.up_to
        } else {
            current.from < end && end <= current.up_to
        };
        if !is_current || !has_valid_end {
            return None;
        }

        let tier = self.tier_or_create()?;
        // An epoch range has no gaps, so skipped records end it.
        if tier.epoch_range.is_some_and(|range| range.end != current.from) {
            tier.abandon_epoch_range();
        }
        tier.next_end = Some(end);
        let id = if current.is_compacted {
            EpochRangeId::in_generation(current.epoch, tier.uploaded_generation().number, random)
        } else {
            EpochRangeId { epoch: current.epoch, number: random }
        };
        let empty_range = EpochRange { id, first: current.from, end: current.from };
        let range = tier.epoch_range.get_or_insert(empty_range);
        assert!(range.end < end, "a remote segment must extend its epoch range");
        Some(range.id)
    }

    /// Records that the store has a remote segment that was [begun](Self::begin_upload).
    pub fn finish_upload(&mut self, remote_segment: RemoteSegment) {
        // If the leader epoch has changed, or the epoch range was abandoned meanwhile, the object
        // is left to the garbage collection.
        let Some(tier) = self.tier_in(remote_segment.epoch_range.epoch) else { return };
        let Some(range) = &mut tier.epoch_range else { return };
        if range.id != remote_segment.epoch_range || range.end != remote_segment.first {
            return;
        }
        range.end = remote_segment.end;
        tier.next_end = None;
        tier.uploaded.push(remote_segment);
        // A full copy is committed only as a whole, so its remaining uploads are urgent.
        if let Some(copy_end) = tier.copy_end {
            tier.awaited = tier.awaited.max(copy_end);
        }
    }

    /// Returns the change that the metadata lacks. The leader proposes it until it
    /// [sees](Self::follow_remote) it there.
    pub fn remote_update(&self) -> Option<RemoteUpdate> {
        let tier = self.tier()?;
        let log_start = self.offsets().start;
        if tier.log.is_compacted {
            return tier.compacted_update(log_start);
        }
        let start = tier.wanted_start.max(log_start);
        let mut epoch_range = None;
        if let Some(range) = tier.epoch_range
            && let Some(last_upload) = tier.uploaded.last()
            && last_upload.end > start
        {
            epoch_range = Some((range, last_upload.last_epoch));
        }
        if epoch_range.is_none() && start == log_start {
            return None;
        }
        Some(RemoteUpdate { start, epoch_range, generation: None })
    }

    /// Returns the remote segments before the local start, and then the segments, oldest first. It
    /// blocks like [`Log::segment_ages`](storage::log::Log::segment_ages).
    pub fn segment_ages(&self) -> impl Iterator<Item = SegmentAge> {
        let local_start = self.log.start_offset();
        let has_remote_only_records = self.offsets().start < local_start;
        let local = self.log.segment_ages().filter_map(move |mut segment| {
            if has_remote_only_records {
                // The remote segments already account for the records before the local start.
                if segment.end <= local_start {
                    return None;
                }
                // The size of the remainder is an estimate, which must not make retention delete
                // more.
                if segment.live_bytes < segment.bytes {
                    segment.bytes = 0;
                }
            }
            Some(segment)
        });
        let remote =
            self.tier().into_iter().flat_map(move |tier| tier.remote_only_ages(local_start));
        remote.chain(local)
    }

    /// Returns the size of the whole log, in which each record counts at most once. With
    /// remote-only records, this blocks like [`Self::segment_ages`].
    pub fn size_bytes(&self) -> u64 {
        if self.offsets().start < self.log.start_offset() {
            self.segment_ages().map(|segment| segment.bytes).sum()
        } else {
            self.log.size_bytes()
        }
    }

    /// Returns the tier if the log start may move only through the metadata: that has a remote log,
    /// or an upload or a proposal may still create one.
    ///
    /// Before the first upload, the store may never have answered, and the controller would then
    /// refuse a proposal. The start of a compacted log is always local.
    pub(super) fn tier_owning_log_start(&mut self) -> Option<&mut Tier> {
        self.uncompacted_tier().filter(|tier| tier.potential_end() > Offset::ZERO)
    }

    fn uncompacted_tier(&mut self) -> Option<&mut Tier> {
        self.tier.as_deref_mut().filter(|tier| !tier.log.is_compacted)
    }

    /// Returns the tier, which it creates if needed, if this broker leads.
    pub(super) fn tier_or_create(&mut self) -> Option<&mut Tier> {
        let epoch = self.leader().ok()?.epoch();
        Some(self.tier.get_or_insert_with(|| Box::new(Tier::new(epoch, RemoteLog::default()))))
    }

    fn tier_in(&mut self, epoch: LeaderEpoch) -> Option<&mut Tier> {
        self.tier.as_deref_mut().filter(|tier| tier.epoch == epoch)
    }
}

#[cfg(test)]
mod tests;
