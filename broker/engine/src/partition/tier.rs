//! The leader's view of the part of its log that is in an object store (KIP-405).
//!
//! ```text
//!  log start          local start      committed    position            end
//!      │─── history ───────│───────────────│────────────│─────────────────│
//!      │──────────── remote segments that count ──────│─ uploaded ─│
//! ```
//!
//! The leader only *proposes* a new log start or new remote segments. They count once the metadata
//! has them, and only then are local records deleted. Nothing here outlasts a leadership. A
//! [compacted] log differs in a few rules.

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
    /// The log start that the rule for deletion has allowed.
    pub(super) wanted_start: Offset,
    /// The remote segments that count, as far as they are known, in ascending order. Those of a
    /// compacted log are never known.
    pub(super) remote_segments: VecDeque<KnownSegment>,
    /// True if `remote_segments` has all that the store has.
    is_listed: bool,
    /// The epoch range that this leader extends. It ends with the last upload.
    epoch_range: Option<EpochRange>,
    /// The remote segments of that epoch range that do not count yet.
    uploaded: Vec<RemoteSegment>,
    /// The end of the remote segment that is being written. A repeated attempt must not write a
    /// second one that overlaps it.
    next_end: Option<Offset>,
    /// The offset up to which local retention, a full disk or the cleaner waits for uploads.
    pub(super) awaited: Offset,
    /// Set from the beginning of a full copy until it counts: the offset that it must reach.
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

    /// Returns the size of the remote segments that count, if it is known.
    pub fn stored_bytes(&self) -> Option<u64> {
        if self.log.is_compacted && !self.log.epoch_ranges.is_empty() {
            Some(self.log.generation.bytes)
        } else {
            self.is_listed.then(|| {
                self.remote_segments
                    .iter()
                    .map(|remote_segment| u64::from(remote_segment.bytes))
                    .sum()
            })
        }
    }

    /// Returns whether the remote segments of earlier leaders are known, so that a gap is a missing
    /// remote segment.
    pub fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Returns whether local retention or a full disk waits for records that do not count yet.
    pub fn is_awaited(&self) -> bool {
        self.awaited > self.log.end()
    }

    /// Returns the offset at which the remote log may end once all uploads and proposals have
    /// arrived. A log must never be truncated below it.
    pub fn potential_end(&self) -> Offset {
        let begun = self
            .next_end
            .or(self.epoch_range.map(|epoch_range| epoch_range.end))
            .unwrap_or_default();
        self.log.end().max(begun).max(self.wanted_start).max(self.copy_end.unwrap_or_default())
    }

    /// Returns the log start offset. A log without remote segments starts at its local start.
    pub(super) fn start(&self, local_start: Offset) -> Offset {
        if self.log.may_have_history() { self.log.start.min(local_start) } else { local_start }
    }

    /// Returns the end of the known remote segments that cover the log from `from` on without a
    /// gap.
    pub(super) fn covered_from(&self, from: Offset) -> Offset {
        let mut end = from;
        for remote_segment in self.remote_segments.range(
            self.remote_segments.partition_point(|remote_segment| remote_segment.end <= from)..,
        ) {
            if remote_segment.first > end {
                break;
            }
            end = remote_segment.end;
        }
        end
    }

    /// Describes the remote segments before the local start like segments. One that reaches beyond
    /// it has no size, so no record counts twice.
    fn history(&self, local_start: Offset) -> impl Iterator<Item = SegmentAge> {
        let has_remote_only_records = self.start(local_start) < local_start;
        let earlier = self.remote_segments.iter().take_while(move |remote_segment| {
            has_remote_only_records && remote_segment.first < local_start
        });
        earlier.map(move |remote_segment| {
            let bytes =
                u64::from(if remote_segment.end <= local_start { remote_segment.bytes } else { 0 });
            let live =
                (remote_segment.end.get() - self.log.start.max(remote_segment.first).get()) as f64;
            let live_bytes = (bytes as f64 * live
                / (remote_segment.end.get() - remote_segment.first.get()) as f64)
                as u64;
            SegmentAge {
                end: remote_segment.end.min(local_start),
                bytes,
                live_bytes,
                youngest: Some(remote_segment.youngest),
            }
        })
    }

    fn position(&self, local_start: Offset) -> Offset {
        let uploaded = self.epoch_range.map(|epoch_range| epoch_range.end).unwrap_or_default();
        let counted = if self.copy_end.is_some() { Offset::ZERO } else { self.log.end() };
        uploaded.max(counted).max(self.wanted_start).max(local_start)
    }

    fn follow(&mut self, log: &RemoteLog) {
        let known_end = self.log.end();
        self.log = log.clone();
        self.wanted_start = self.wanted_start.max(log.start);
        while self
            .remote_segments
            .pop_front_if(|remote_segment| remote_segment.end <= log.start)
            .is_some()
        {}
        let committed = Vec::from_iter(
            self.uploaded.extract_if(.., |remote_segment| log.contains(remote_segment)),
        );
        self.add_remote_segments(committed);
        self.uploaded.retain(|remote_segment| remote_segment.end > log.start);
        let Some(last) = log.epoch_ranges.last() else {
            self.is_listed = true;
            return;
        };
        // This leader has abandoned that epoch range, and yet its proposal has arrived.
        if last.end > known_end
            && self
                .remote_segments
                .back()
                .is_none_or(|remote_segment| remote_segment.end < last.end)
        {
            self.is_listed = false;
        }
        if self
            .epoch_range
            .is_some_and(|epoch_range| epoch_range.id != last.id && epoch_range.first < last.end)
        {
            self.abandon_epoch_range();
        }
    }

    fn abandon_epoch_range(&mut self) {
        (self.epoch_range, self.next_end) = (None, None);
        self.uploaded.clear();
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns the state of the uploads, if this broker leads the partition and it has any.
    pub fn tier(&self) -> Option<&Tier> {
        self.tier.as_deref()
    }

    /// Returns whether this log must give way to the remote one before it leads. A compacted log
    /// never does: it is copied again.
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
        let end = remote.end();
        let overlaps = !remote.epoch_ranges.is_empty() && self.log.start_offset() < end;
        let last = overlaps.then(|| self.log.epochs().epoch_at(Offset(end.get() - 1))).flatten();
        let is_comparable = remote.last_epoch != LeaderEpoch::NONE;
        self.log.end_offset() < end
            || last.is_some_and(|epoch| is_comparable && epoch != remote.last_epoch)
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
        prefixes.extend(
            remote.epoch_ranges.iter().map(|epoch_range| (epoch_range.id.epoch, epoch_range.end)),
        );
        prefixes.extend(
            remote_segments
                .iter()
                .map(|remote_segment| (remote_segment.last_epoch, remote_segment.end)),
        );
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
        // A deletion that this broker has allowed in its last epoch still stands.
        let wanted = self.tier.take().map(|tier| tier.wanted_start).unwrap_or_default();
        let tier = remote.map(|log| {
            if log.is_compacted && !self.continues(log) {
                Tier::replacing(epoch, log, self.log.end_offset())
            } else {
                Tier::new(epoch, log.clone())
            }
        });
        self.tier = tier.map(Box::new);
        match self.tier.as_deref_mut().filter(|tier| !tier.log.is_compacted) {
            Some(tier) => tier.wanted_start = tier.wanted_start.max(wanted),
            None => self.advance_local_start(wanted),
        }
        self.advance_local_start(self.tier().map(|tier| tier.log.start).unwrap_or_default());
    }

    /// Notes the remote log in an image that shows this leader epoch. Returns whether it has
    /// changed.
    pub fn follow_remote(&mut self, epoch: LeaderEpoch, remote: &RemoteLog) -> bool {
        let is_news = |tier: &&mut Tier| {
            let known = &tier.log;
            let has_grown =
                *known != *remote && known.start <= remote.start && known.end() <= remote.end();
            let order = remote.generation.number.cmp(&known.generation.number);
            order.is_gt() || (order.is_eq() && has_grown)
        };
        let Some(tier) = self.tier_in(epoch).filter(is_news) else { return false };
        if remote.is_compacted {
            tier.follow_compacted(remote)
        } else {
            tier.follow(remote)
        }
        self.advance_local_start(remote.start);
        self.advance_and_wake();
        true
    }

    /// Notes remote segments that the store has: a page of a listing, or a repair.
    pub fn record_remote_segments(
        &mut self,
        epoch: LeaderEpoch,
        remote_segments: Vec<RemoteSegment>,
    ) {
        if let Some(tier) = self.tier_in(epoch).filter(|tier| !tier.log.is_compacted) {
            tier.add_remote_segments(remote_segments);
        }
    }

    /// Notes that the damage of these offsets has ended. Returns whether the leader must list its
    /// remote segments again.
    ///
    /// It knows the names of its own repairs, unless the response to the upload was lost. Offloaded
    /// remote segments were repaired by others.
    pub fn record_end_of_damage(&mut self, offsets: Range<Offset>) -> bool {
        let local_start = self.log.start_offset();
        let Some(tier) = self.tier.as_deref_mut().filter(|tier| !tier.log.is_compacted) else {
            return false;
        };
        let first = offsets.start.max(tier.log.start);
        let end = offsets.end.min(tier.log.end());
        if first >= end || (first >= local_start && tier.covered_from(first) >= end) {
            return false;
        }
        tier.remote_segments
            .retain(|remote_segment| remote_segment.end <= first || remote_segment.first >= end);
        tier.is_listed = false;
        true
    }

    /// Notes that all pages of a listing are [noted](Self::record_remote_segments). It began when
    /// the remote log ended at `as_of`.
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
        let from = tier.map_or(local_start, |tier| tier.position(local_start));
        let continued =
            tier.filter(|tier| tier.epoch_range.is_some_and(|epoch_range| epoch_range.end == from));
        let next_end = continued.and_then(|tier| tier.next_end);
        let up_to = next_end.unwrap_or_else(|| self.compactable());
        (from < up_to && self.log.suspect_from().is_none()).then(|| Upload {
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
        let now = self.next_upload()?;
        let place = |it: &Upload| (it.epoch, it.from, it.truncations, it.is_compacted);
        let fits =
            if now.is_repeated { end == now.up_to } else { now.from < end && end <= now.up_to };
        if place(&now) != place(upload) || !fits {
            return None;
        }
        let tier = self.begin_tier()?;
        if tier.epoch_range.is_some_and(|epoch_range| epoch_range.end != now.from) {
            tier.abandon_epoch_range();
        }
        tier.next_end = Some(end);
        let id = if now.is_compacted {
            EpochRangeId::in_generation(now.epoch, tier.uploaded_generation().number, random)
        } else {
            EpochRangeId { epoch: now.epoch, number: random }
        };
        Some(tier.epoch_range.get_or_insert(EpochRange { id, first: now.from, end: now.from }).id)
    }

    /// Notes that the store has a remote segment that was [begun](Self::begin_upload).
    pub fn finish_upload(&mut self, remote_segment: RemoteSegment) {
        let Some(tier) = self.tier_in(remote_segment.epoch_range.epoch) else { return };
        let is_next = |epoch_range: &&mut EpochRange| {
            epoch_range.id == remote_segment.epoch_range && epoch_range.end == remote_segment.first
        };
        if let Some(epoch_range) = tier.epoch_range.as_mut().filter(is_next) {
            (epoch_range.end, tier.next_end) = (remote_segment.end, None);
            tier.uploaded.push(remote_segment);
            // No remote segment of a full copy counts before its last one.
            tier.awaited = tier.awaited.max(tier.copy_end.unwrap_or_default());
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
        let last = tier.uploaded.last().filter(|remote_segment| remote_segment.end > start);
        let epoch_range =
            tier.epoch_range.zip(last.map(|remote_segment| remote_segment.last_epoch));
        (epoch_range.is_some() || start > log_start).then_some(RemoteUpdate {
            start,
            epoch_range,
            generation: None,
        })
    }

    /// Returns the remote segments before the local start, and then the segments, oldest first. It
    /// blocks like [`Log::segment_ages`](storage::log::Log::segment_ages).
    pub fn segment_ages(&self) -> impl Iterator<Item = SegmentAge> {
        let local_start = self.log.start_offset();
        let has_remote_only_records = self.offsets().start < local_start;
        // The remote segments have the records that the oldest segments keep from before the local
        // start.
        let local = self
            .log
            .segment_ages()
            .filter(move |it| !has_remote_only_records || it.end > local_start);
        // The size of the rest is an estimate, which must not make retention delete more.
        let local = local.map(move |it| {
            if has_remote_only_records && it.live_bytes < it.bytes {
                SegmentAge { bytes: 0, ..it }
            } else {
                it
            }
        });
        self.tier().into_iter().flat_map(move |tier| tier.history(local_start)).chain(local)
    }

    /// Returns the size of the whole log, in which each record counts at most once. With a history,
    /// this blocks likewise.
    pub fn size_bytes(&self) -> u64 {
        if self.offsets().start < self.log.start_offset() {
            self.segment_ages().map(|it| it.bytes).sum()
        } else {
            self.log.size_bytes()
        }
    }

    /// Returns the tier if the metadata has a remote log, or may get one. The log start then moves
    /// only through the metadata. Before that, the store may never have answered, so that the
    /// controller would refuse a proposal. A compacted log needs none.
    pub(super) fn used_tier(&mut self) -> Option<&mut Tier> {
        self.tier
            .as_deref_mut()
            .filter(|tier| !tier.log.is_compacted && tier.potential_end() > Offset::ZERO)
    }

    /// Returns the tier, which it creates if needed, if this broker leads.
    pub(super) fn begin_tier(&mut self) -> Option<&mut Tier> {
        let epoch = self.leader().ok()?.epoch();
        Some(self.tier.get_or_insert_with(|| Box::new(Tier::new(epoch, RemoteLog::default()))))
    }

    fn tier_in(&mut self, epoch: LeaderEpoch) -> Option<&mut Tier> {
        self.tier.as_deref_mut().filter(|tier| tier.epoch == epoch)
    }
}

#[cfg(test)]
mod tests;
