//! The remote segments that a leader knows, from its own uploads and from the pages of listings.

use std::ops::Range;

use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::remote::{EpochRange, RemoteSegment};

use super::Tier;

/// A [`RemoteSegment`] without its epoch range, which the remote log has. A broker may know a
/// million of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::partition) struct KnownSegment {
    pub(in crate::partition) first: Offset,
    pub(in crate::partition) end: Offset,
    pub(in crate::partition) youngest: TimestampMs,
    pub(in crate::partition) bytes: u32,
    pub(in crate::partition) last_epoch: LeaderEpoch,
}

/// Something that a reader needs from the history, before the listing is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seek {
    /// The remote segment with this offset.
    Offset(Offset),
    /// The runs on both sides of the end of this leader epoch.
    EndOfEpoch(LeaderEpoch),
}

impl Tier {
    /// Returns the known remote segment with this offset.
    pub fn find(&self, offset: Offset) -> Option<RemoteSegment> {
        self.position_of(offset).map(|at| self.remote_segment_at(at))
    }

    /// Returns the offsets around this one that no known remote segment has, within their epoch
    /// range. `None` if a remote segment has it, or no epoch range does.
    pub fn gap_at(&self, offset: Offset) -> Option<EpochRange> {
        let epoch_range = self
            .log
            .epoch_ranges
            .get(self.log.epoch_ranges.partition_point(|epoch_range| epoch_range.end <= offset))?;
        if offset < epoch_range.first.max(self.log.start) || self.position_of(offset).is_some() {
            return None;
        }
        let unknown = self.unknown_before(
            self.remote_segments.partition_point(|remote_segment| remote_segment.first <= offset),
        );
        Some(EpochRange {
            id: epoch_range.id,
            first: unknown.start.max(epoch_range.first),
            end: unknown.end.min(epoch_range.end),
        })
    }

    /// Returns the offsets at which the remote segments that a reader needs may begin, or `None` if
    /// they are known.
    pub fn search_range(&self, seek: Seek) -> Option<Range<Offset>> {
        match seek {
            Seek::Offset(offset) => self.gap_at(offset).map(|gap| gap.first..offset.next()),
            Seek::EndOfEpoch(epoch) => {
                let later = self
                    .remote_segments
                    .partition_point(|remote_segment| remote_segment.last_epoch <= epoch);
                Some(self.unknown_before(later)).filter(|unknown| !unknown.is_empty())
            }
        }
    }

    /// Returns the position in `remote_segments` of the remote segment with this offset. If two
    /// have it, the later one is the repair of the other.
    pub(in crate::partition) fn position_of(&self, offset: Offset) -> Option<usize> {
        let at = self
            .remote_segments
            .partition_point(|remote_segment| remote_segment.first <= offset)
            .checked_sub(1)?;
        (offset < self.remote_segments[at].end).then_some(at)
    }

    pub(in crate::partition) fn remote_segment_at(&self, at: usize) -> RemoteSegment {
        let KnownSegment { first, end, youngest, bytes, last_epoch } = self.remote_segments[at];
        // Only remote segments that count are known, so one of the epoch ranges has it.
        let epoch_range = self.log.epoch_ranges
            [self.log.epoch_ranges.partition_point(|epoch_range| epoch_range.end < end)]
        .id;
        RemoteSegment { epoch_range, first, end, last_epoch, youngest, bytes: bytes.into() }
    }

    /// Returns the offsets between the remote segment at this position and the one before it.
    pub(in crate::partition) fn unknown_before(&self, at: usize) -> Range<Offset> {
        let first =
            at.checked_sub(1).map_or(self.log.start, |before| self.remote_segments[before].end);
        first
            ..self
                .remote_segments
                .get(at)
                .map_or(self.log.end(), |remote_segment| remote_segment.first)
    }

    /// Adds the remote segments that count. Each replaces a known one with the same first offset.
    pub(super) fn add_remote_segments(
        &mut self,
        remote_segments: impl IntoIterator<Item = RemoteSegment>,
    ) {
        let mut new = Vec::new();
        for remote_segment in
            remote_segments.into_iter().filter(|remote_segment| self.log.contains(remote_segment))
        {
            let RemoteSegment { first, end, last_epoch, youngest, .. } = remote_segment;
            // No broker writes a remote segment of 4 GiB.
            let Ok(bytes) = u32::try_from(remote_segment.bytes) else { continue };
            if self.find(first) != Some(remote_segment) {
                new.push(KnownSegment { first, end, youngest, bytes, last_epoch });
            }
        }
        let Some(lowest) = new.iter().map(|remote_segment| remote_segment.first).min() else {
            return;
        };
        // Pages mostly arrive in order, so few known remote segments come after the new ones.
        new.extend(self.remote_segments.drain(
            self.remote_segments.partition_point(|remote_segment| remote_segment.first < lowest)..,
        ));
        // The sort is stable, so a new remote segment comes before the known one that it replaces.
        new.sort_by_key(|remote_segment| remote_segment.first);
        if self.remote_segments.capacity() < self.remote_segments.len() + new.len() {
            // Doubling the capacity could waste tens of megabytes.
            self.remote_segments.reserve_exact(new.len() + self.remote_segments.len() / 8);
        }
        for remote_segment in new {
            // Repairs may overlap the remote segments that they replace. Searches need both bounds
            // to ascend.
            if self.remote_segments.back().is_none_or(|last| {
                last.first < remote_segment.first && last.end <= remote_segment.end
            }) {
                self.remote_segments.push_back(remote_segment);
            }
        }
    }
}
