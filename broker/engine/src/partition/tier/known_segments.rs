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
    pub(in crate::partition) max_timestamp: TimestampMs,
    pub(in crate::partition) bytes: u32,
    pub(in crate::partition) last_epoch: LeaderEpoch,
}

/// The remote segments that a reader needs before the listing is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seek {
    /// The remote segment with this offset.
    Offset(Offset),
    /// The remote segments on both sides of the end of this leader epoch.
    EndOfEpoch(LeaderEpoch),
}

impl Tier {
    /// Returns the known remote segment with this offset.
    pub fn find(&self, offset: Offset) -> Option<RemoteSegment> {
        self.position_of(offset).map(|index| self.remote_segment_at(index))
    }

    /// Returns the offsets around this one that no known remote segment has, within their epoch
    /// range. `None` if a remote segment has it, or no epoch range does.
    pub fn gap_at(&self, offset: Offset) -> Option<EpochRange> {
        let ranges = &self.log.epoch_ranges;
        let range = ranges.get(ranges.partition_point(|range| range.end <= offset))?;
        if offset < range.first.max(self.log.start) || self.position_of(offset).is_some() {
            return None;
        }
        let next_index = self.remote_segments.partition_point(|segment| segment.first <= offset);
        let gap = self.unknown_before(next_index);
        Some(EpochRange {
            id: range.id,
            first: gap.start.max(range.first),
            end: gap.end.min(range.end),
        })
    }

    /// Returns the offsets at which the remote segments that a reader needs may begin, or `None` if
    /// they are known.
    pub fn search_range(&self, seek: Seek) -> Option<Range<Offset>> {
        match seek {
            Seek::Offset(offset) => self.gap_at(offset).map(|gap| gap.first..offset.next()),
            Seek::EndOfEpoch(epoch) => {
                let later =
                    self.remote_segments.partition_point(|segment| segment.last_epoch <= epoch);
                Some(self.unknown_before(later)).filter(|unknown| !unknown.is_empty())
            }
        }
    }

    /// Returns the position in `remote_segments` of the remote segment with this offset. If two
    /// have it, the later one is the repair of the other.
    pub(in crate::partition) fn position_of(&self, offset: Offset) -> Option<usize> {
        let index = self
            .remote_segments
            .partition_point(|segment| segment.first <= offset)
            .checked_sub(1)?;
        (offset < self.remote_segments[index].end).then_some(index)
    }

    pub(in crate::partition) fn remote_segment_at(&self, index: usize) -> RemoteSegment {
        let KnownSegment { first, end, max_timestamp, bytes, last_epoch } =
            self.remote_segments[index];
        // Only committed remote segments are known, so one of the epoch ranges has it.
        let ranges = &self.log.epoch_ranges;
        let epoch_range = ranges[ranges.partition_point(|range| range.end < end)].id;
        RemoteSegment { epoch_range, first, end, last_epoch, max_timestamp, bytes: bytes.into() }
    }

    /// Returns the offsets between the remote segment at this index and the one before it.
    pub(in crate::partition) fn unknown_before(&self, index: usize) -> Range<Offset> {
        let first = if index == 0 { self.log.start } else { self.remote_segments[index - 1].end };
        let end = self.remote_segments.get(index).map_or(self.log.end(), |segment| segment.first);
        first..end
    }

    /// Adds those of the remote segments that are committed. Each replaces a known one with the
    /// same first offset.
    pub(super) fn add_remote_segments(
        &mut self,
        remote_segments: impl IntoIterator<Item = RemoteSegment>,
    ) {
        let mut new = Vec::new();
        for segment in remote_segments {
            if !self.log.contains(&segment) {
                continue;
            }
            let RemoteSegment { first, end, last_epoch, max_timestamp, .. } = segment;
            // No broker writes a remote segment of 4 GiB.
            let Ok(bytes) = u32::try_from(segment.bytes) else { continue };
            if self.find(first) != Some(segment) {
                new.push(KnownSegment { first, end, max_timestamp, bytes, last_epoch });
            }
        }
        let Some(lowest) = new.iter().map(|segment| segment.first).min() else {
            return;
        };
        // Pages mostly arrive in order, so few known remote segments come after the new ones.
        let first_later = self.remote_segments.partition_point(|segment| segment.first < lowest);
        new.extend(self.remote_segments.drain(first_later..));
        // The sort is stable, so a new remote segment comes before the known one that it replaces.
        new.sort_by_key(|segment| segment.first);
        if self.remote_segments.capacity() < self.remote_segments.len() + new.len() {
            // Doubling the capacity could waste tens of megabytes.
            self.remote_segments.reserve_exact(new.len() + self.remote_segments.len() / 8);
        }
        for segment in new {
            // Repairs may overlap the remote segments that they replace. Searches need both bounds
            // to ascend.
            if self
                .remote_segments
                .back()
                .is_none_or(|last| last.first < segment.first && last.end <= segment.end)
            {
                self.remote_segments.push_back(segment);
            }
        }
    }
}
