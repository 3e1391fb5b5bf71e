//! A remote log: the metadata of an uploaded partition. It grows with each leader that uploads, not
//! with each object.

use std::cmp::Ordering;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, Offset};

use super::{EpochRangeId, RemoteSegment};

/// The start of an uploaded log, and the ranges of its committed remote segments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// The log start offset.
    pub start: Offset,
    /// The leader epoch of the last record in the last epoch range.
    pub last_epoch: LeaderEpoch,
    /// The committed ranges. They ascend without overlaps, and each ends after `start`. A gap means
    /// that a leader had lost those records.
    pub epoch_ranges: Arc<[EpochRange]>,
    /// True if its remote segments are a copy of a compacted log. Clients never read them, and a
    /// restore downloads them.
    pub is_compacted: bool,
    /// The generation of the epoch ranges, if it is compacted.
    pub generation: Generation,
}

/// A full copy of a compacted log, and the remote segments that continue it. A later generation
/// replaces all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Generation {
    /// Grows with each full copy.
    pub number: u32,
    /// The size of its remote segments, including those that the log start has passed since.
    pub bytes: u64,
}

/// Consecutive remote segments that one leader has uploaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EpochRange {
    /// The id, which is part of the name of each remote segment.
    pub id: EpochRangeId,
    /// The first offset of its first remote segment.
    pub first: Offset,
    /// The end of its last remote segment.
    pub end: Offset,
}

/// A change to a [`RemoteLog`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteUpdate {
    /// The new log start offset.
    pub start: Offset,
    /// The new last epoch range, and the leader epoch of its last record. It replaces one with the
    /// same id.
    pub epoch_range: Option<(EpochRange, LeaderEpoch)>,
    /// The generation that a compacted log has with that epoch range.
    pub generation: Option<Generation>,
}

impl EpochRange {
    /// Returns whether it has a record at or after this offset.
    fn has_records_from(&self, start: Offset) -> bool {
        self.end > start.max(self.first)
    }
}

impl RemoteUpdate {
    /// Returns an update that only moves the log start.
    pub fn start_at(start: Offset) -> Self {
        Self { start, epoch_range: None, generation: None }
    }
}

impl RemoteLog {
    /// Returns the offset at which the next upload begins.
    pub fn end(&self) -> Offset {
        self.epoch_ranges.last().map_or(self.start, |last| last.end)
    }

    /// Returns whether the log may start before its local records.
    pub fn may_have_remote_only_records(&self) -> bool {
        !self.is_compacted && !self.epoch_ranges.is_empty()
    }

    /// Returns whether a remote segment is committed, and has records at or after the log start.
    pub fn contains(&self, remote_segment: &RemoteSegment) -> bool {
        if remote_segment.end <= self.start {
            return false;
        }
        // The ranges do not overlap, so only the first one that reaches its end can contain it.
        let index = self.epoch_ranges.partition_point(|range| range.end < remote_segment.end);
        let Some(range) = self.epoch_ranges.get(index) else { return false };
        // A deposed leader may have uploaded the same offsets, but under another id.
        range.id == remote_segment.epoch_range && range.first <= remote_segment.first
    }

    /// Returns whether the current leader may still commit a remote segment that it has uploaded.
    /// Once this is false, it stays false.
    pub fn may_still_commit(&self, remote_segment: &RemoteSegment) -> bool {
        if self.is_compacted {
            // A later generation replaces all ranges, whatever its offsets. An earlier one is never
            // admitted again.
            let generation = remote_segment.epoch_range.generation();
            if generation != self.generation.number {
                return generation > self.generation.number;
            }
        }
        // Within a generation, commits only extend the log.
        self.end() < remote_segment.end
    }

    /// Returns the part of a leader's proposal that moves the log forward. A late or repeated one
    /// thus does no harm.
    pub fn admit(&self, proposal: RemoteUpdate) -> RemoteUpdate {
        let generation_order = self.compare_generation(&proposal);
        // The remote segments of a log that is not compacted may be the only copy of its records.
        let may_be_replaced = self.is_compacted || self.epoch_ranges.is_empty();
        let is_full_copy = generation_order.is_gt()
            && may_be_replaced
            && proposal
                .epoch_range
                .is_some_and(|(range, _)| range.has_records_from(proposal.start));
        if is_full_copy {
            // After an unclean election, it may begin and end before the remote segments that it
            // replaces.
            return proposal;
        }
        let start = proposal.start.max(self.start);
        if let Some((range, _)) = proposal.epoch_range
            && generation_order.is_eq()
            && range.has_records_from(start)
            && self.is_extended_by(&range)
        {
            return RemoteUpdate { start, ..proposal };
        }
        RemoteUpdate::start_at(start)
    }

    /// Returns whether a range is a longer version of the last one, or follows it without an
    /// overlap.
    fn is_extended_by(&self, range: &EpochRange) -> bool {
        match self.epoch_ranges.last() {
            Some(last) if last.id == range.id => last.first == range.first && last.end < range.end,
            Some(last) => last.end <= range.first,
            None => true,
        }
    }

    /// Applies an update that was [admitted](Self::admit).
    pub fn apply(&mut self, update: &RemoteUpdate) {
        if self.compare_generation(update).is_gt() {
            self.epoch_ranges = Arc::default();
        }
        if let Some(generation) = update.generation {
            self.is_compacted = true;
            self.generation = generation;
        }
        let new = update.epoch_range.map(|(range, _)| range);
        let mut ranges = Vec::with_capacity(self.epoch_ranges.len() + 1);
        for old in self.epoch_ranges.iter() {
            let is_deleted = old.end <= update.start;
            let is_replaced = new.is_some_and(|new| new.id == old.id);
            if !is_deleted && !is_replaced {
                ranges.push(*old);
            }
        }
        if let Some(new) = new {
            ranges.push(new);
        }
        self.epoch_ranges = ranges.into();
        self.start = update.start;
        self.last_epoch = match update.epoch_range {
            Some((_, epoch)) => epoch,
            None if self.epoch_ranges.is_empty() => LeaderEpoch::default(),
            None => self.last_epoch,
        };
    }

    /// Returns the updates that create it from an empty one.
    pub fn to_updates(&self) -> Vec<RemoteUpdate> {
        let generation = self.is_compacted.then_some(self.generation);
        let bare = RemoteUpdate { start: self.start, epoch_range: None, generation };
        if self.epoch_ranges.is_empty() {
            return vec![bare];
        }
        let mut updates = Vec::with_capacity(self.epoch_ranges.len());
        for range in self.epoch_ranges.iter() {
            updates.push(RemoteUpdate { epoch_range: Some((*range, self.last_epoch)), ..bare });
        }
        updates
    }

    /// Compares the generation of an update with this log's. The lack of one is the earliest.
    fn compare_generation(&self, update: &RemoteUpdate) -> Ordering {
        let own = self.is_compacted.then_some(self.generation.number);
        update.generation.map(|generation| generation.number).cmp(&own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn propose(log: &mut RemoteLog, start: i64, (number, first, end): (u64, i64, i64)) {
        let id = EpochRangeId { epoch: LeaderEpoch(1), number };
        let epoch_range = EpochRange { id, first: Offset(first), end: Offset(end) };
        let epoch_range = Some((epoch_range, id.epoch));
        let generation = (id.generation() > 0)
            .then(|| Generation { number: id.generation(), bytes: end as u64 });
        let update = log.admit(RemoteUpdate { start: Offset(start), epoch_range, generation });
        log.apply(&update);
    }

    fn ranges(log: &RemoteLog) -> Vec<(i64, i64)> {
        log.epoch_ranges
            .iter()
            .map(|epoch_range| (epoch_range.first.get(), epoch_range.end.get()))
            .collect()
    }

    #[test]
    fn late_and_overlapping_proposals_change_nothing() {
        let mut log = RemoteLog::default();
        for epoch_range in
            [(1, 0, 10), (1, 0, 20), (1, 0, 10), (2, 10, 30), (3, 20, 40), (1, 0, 50)]
        {
            propose(&mut log, 0, epoch_range);
        }
        propose(&mut log, 0, (4, 50, 30));
        assert_eq!(ranges(&log), [(0, 20), (20, 40)]);
        propose(&mut log, 25, (3, 20, 45));
        propose(&mut log, 5, (1, 0, 20));
        assert_eq!((log.start, ranges(&log)), (Offset(25), vec![(20, 45)]));

        let mut copy = RemoteLog::default();
        for update in log.to_updates().iter() {
            copy.apply(update);
        }
        assert_eq!(copy, log);
    }

    #[test]
    fn only_a_later_generation_replaces_epoch_ranges_and_only_in_a_compacted_log() {
        let first = 1 << 32;
        let second = 2 << 32;
        let mut log = RemoteLog::default();
        propose(&mut log, 5, (first, 5, 20));
        propose(&mut log, 5, (first + 1, 20, 30));
        assert_eq!(ranges(&log), [(5, 20), (20, 30)]);
        propose(&mut log, 0, (second, 0, 10));
        let replaced = log.clone();
        for late in [(first + 1, 20, 40), (second, 0, 10), (second + 1, 0, 15), (7, 10, 20)] {
            propose(&mut log, 0, late);
        }
        assert_eq!((&log, log.start, ranges(&log)), (&replaced, Offset(0), vec![(0, 10)]));

        let mut copy = RemoteLog::default();
        for update in log.to_updates().iter() {
            copy.apply(update);
        }
        assert_eq!(copy, log);

        let mut uncompacted = RemoteLog::default();
        propose(&mut uncompacted, 0, (7, 0, 10));
        propose(&mut uncompacted, 0, (first, 10, 20));
        assert_eq!((uncompacted.is_compacted, ranges(&uncompacted)), (false, vec![(0, 10)]));
    }
}
