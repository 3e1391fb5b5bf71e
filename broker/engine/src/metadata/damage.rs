//! The objects that are missing from the store, or damaged there
//! (docs/internals/damaged-objects.md).

use std::cmp::Ordering;

use protocol::ids::{Offset, PartitionIndex, TopicId};
use storage::remote::{EpochRange, RemoteLog, RemoteSegmentName};

use super::backup::{Backup, BackupName};
use super::codec::{enums, structs};
use super::map::ChunkedMap;

/// Consecutive offsets within one epoch range of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RemoteOffsetRange {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The id of the epoch range, and the offsets.
    pub epoch_range: EpochRange,
}

impl RemoteOffsetRange {
    /// Returns the offsets of a remote segment.
    pub fn of_remote_segment(
        &RemoteSegmentName { partition, remote_segment }: &RemoteSegmentName,
    ) -> Self {
        Self {
            partition,
            epoch_range: EpochRange {
                id: remote_segment.epoch_range,
                first: remote_segment.first,
                end: remote_segment.end,
            },
        }
    }

    /// Returns the offsets for which a remote log needs remote segments, in ascending order.
    pub fn of_log(
        partition: (TopicId, PartitionIndex),
        log: &RemoteLog,
    ) -> impl Iterator<Item = Self> {
        log.epoch_ranges.iter().map(move |epoch_range| {
            Self { partition, epoch_range: *epoch_range }
                .between(epoch_range.first.max(log.start), epoch_range.end)
        })
    }

    /// Returns other offsets of the same epoch range.
    #[must_use]
    pub fn between(self, first: Offset, end: Offset) -> Self {
        Self { epoch_range: EpochRange { first, end, ..self.epoch_range }, ..self }
    }

    /// Compares two ranges. They are equal if they overlap.
    fn compare(&self, other: &Self) -> Ordering {
        let by_epoch_range =
            (self.partition, self.epoch_range.id).cmp(&(other.partition, other.epoch_range.id));
        if by_epoch_range.is_ne() {
            by_epoch_range
        } else if self.epoch_range.end <= other.epoch_range.first {
            Ordering::Less
        } else if self.epoch_range.first >= other.epoch_range.end {
            Ordering::Greater
        } else {
            Ordering::Equal
        }
    }
}

/// A set of offsets in epoch ranges. Its size grows with its ranges, not with the remote segments
/// in them. Clones share their memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteOffsetRanges(
    /// No range is empty, and none overlaps or touches another.
    ChunkedMap<RemoteOffsetRange, ()>,
);

impl RemoteOffsetRanges {
    /// Returns whether it has no offsets.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns its ranges.
    pub fn iter(&self) -> impl Iterator<Item = RemoteOffsetRange> {
        self.0.iter().map(|(range, ())| *range)
    }

    /// Returns the parts of `range` that it has, in ascending order.
    pub fn within(&self, range: RemoteOffsetRange) -> impl Iterator<Item = RemoteOffsetRange> {
        self.overlapping(range).map(move |own| {
            own.between(
                own.epoch_range.first.max(range.epoch_range.first),
                own.epoch_range.end.min(range.epoch_range.end),
            )
        })
    }

    /// Returns whether it has any offset of a range.
    pub fn overlaps(&self, range: RemoteOffsetRange) -> bool {
        self.overlapping(range).next().is_some()
    }

    /// Returns whether it has all offsets of a range.
    pub fn contains(&self, range: RemoteOffsetRange) -> bool {
        self.within(range).next() == Some(range)
    }

    /// Adds offsets.
    pub fn insert(&mut self, range: RemoteOffsetRange) {
        let EpochRange { mut first, mut end, .. } = range.epoch_range;
        if first >= end || self.contains(range) {
            return;
        }
        // The ranges that only touch it are merged too.
        let widened = range
            .between(Offset(first.get().saturating_sub(1)), Offset(end.get().saturating_add(1)));
        for own in Vec::from_iter(self.overlapping(widened)) {
            self.0.remove(&own);
            first = first.min(own.epoch_range.first);
            end = end.max(own.epoch_range.end);
        }
        self.0.insert(range.between(first, end), ());
    }

    /// Removes offsets.
    pub fn remove(&mut self, range: RemoteOffsetRange) {
        if range.epoch_range.first >= range.epoch_range.end {
            return;
        }
        for own in Vec::from_iter(self.overlapping(range)) {
            self.0.remove(&own);
            self.insert(own.between(own.epoch_range.first, range.epoch_range.first));
            self.insert(own.between(range.epoch_range.end, own.epoch_range.end));
        }
    }

    /// Returns its offsets that the other set lacks.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        let mut rest = self.clone();
        for range in other.iter() {
            rest.remove(range);
        }
        rest
    }

    fn overlapping(&self, range: RemoteOffsetRange) -> impl Iterator<Item = RemoteOffsetRange> {
        self.0.range(move |own| own.compare(&range)).map(|(own, ())| *own)
    }
}

impl Extend<RemoteOffsetRange> for RemoteOffsetRanges {
    fn extend<T: IntoIterator<Item = RemoteOffsetRange>>(&mut self, ranges: T) {
        for range in ranges {
            self.insert(range);
        }
    }
}

impl FromIterator<RemoteOffsetRange> for RemoteOffsetRanges {
    fn from_iter<T: IntoIterator<Item = RemoteOffsetRange>>(ranges: T) -> Self {
        let mut set = Self::default();
        set.extend(ranges);
        set
    }
}

/// An item that is missing or damaged in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DamagedItem {
    /// Offsets that no intact remote segment has.
    RemoteSegments(RemoteOffsetRange),
    /// The key of an incremental segment or of a backup.
    Object(String),
}

structs! {
    RemoteOffsetRange { partition, epoch_range }
}

enums! {
    DamagedItem: "the kind of a damaged item" {
        0 => RemoteSegments(range),
        1 => Object(key),
    }
}

/// All known damage. An item matters only while a log or a backup needs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    remote_segments: RemoteOffsetRanges,
    objects: ChunkedMap<String, ()>,
}

impl Damage {
    /// Returns the number of its items.
    pub fn len(&self) -> usize {
        self.remote_segments.0.len() + self.objects.len()
    }

    /// Returns whether it has no item.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the offsets that no intact remote segment has.
    pub fn remote_segments(&self) -> &RemoteOffsetRanges {
        &self.remote_segments
    }

    /// Returns the keys of the damaged incremental segments and backups.
    pub fn objects(&self) -> impl Iterator<Item = &String> {
        self.objects.iter().map(|(key, ())| key)
    }

    /// Returns whether the incremental segment or the backup with this key is damaged.
    pub fn has_object(&self, key: &str) -> bool {
        self.objects.get(key).is_some()
    }

    /// Returns whether it has all of an item.
    pub fn contains(&self, item: &DamagedItem) -> bool {
        match item {
            DamagedItem::RemoteSegments(range) => self.remote_segments.contains(*range),
            DamagedItem::Object(key) => self.objects.get(key).is_some(),
        }
    }

    /// Returns the offsets of a remote log that no intact remote segment has, in ascending order.
    pub fn in_log(
        &self,
        partition: (TopicId, PartitionIndex),
        log: &RemoteLog,
    ) -> impl Iterator<Item = RemoteOffsetRange> {
        RemoteOffsetRange::of_log(partition, log)
            .flat_map(|needed| self.remote_segments.within(needed))
    }

    /// Returns whether the restore of a backup would lack records.
    pub fn affects(&self, name: &BackupName, backup: &Backup) -> bool {
        self.has_object(&name.key())
            || backup
                .incremental_segments
                .iter()
                .any(|incremental_segment| self.has_object(&incremental_segment.key()))
            || backup.offset_ranges().any(|needed| self.remote_segments.overlaps(needed))
    }

    pub(super) fn set(&mut self, item: &DamagedItem, is_damaged: bool) {
        match item {
            DamagedItem::RemoteSegments(range) if is_damaged => self.remote_segments.insert(*range),
            DamagedItem::RemoteSegments(range) => self.remote_segments.remove(*range),
            DamagedItem::Object(key) if is_damaged => _ = self.objects.insert(key.clone(), ()),
            DamagedItem::Object(key) => _ = self.objects.remove(key),
        }
    }

    pub(super) fn items(&self) -> impl Iterator<Item = DamagedItem> {
        self.remote_segments
            .iter()
            .map(DamagedItem::RemoteSegments)
            .chain(self.objects().cloned().map(DamagedItem::Object))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use protocol::ids::LeaderEpoch;
    use storage::remote::EpochRangeId;

    use super::*;

    fn range(epoch_range: u64, first: i64, end: i64) -> RemoteOffsetRange {
        let id = EpochRangeId { epoch: LeaderEpoch(0), number: epoch_range };
        let epoch_range = EpochRange { id, first: Offset(first), end: Offset(end) };
        RemoteOffsetRange { partition: (TopicId::ZERO, PartitionIndex(0)), epoch_range }
    }

    fn offsets(ranges: impl Iterator<Item = RemoteOffsetRange>) -> Vec<(u64, i64)> {
        let mut offsets = Vec::new();
        for RemoteOffsetRange { epoch_range, .. } in ranges {
            offsets.extend(
                (epoch_range.first.get()..epoch_range.end.get())
                    .map(|offset| (epoch_range.id.number, offset)),
            );
        }
        offsets
    }

    #[test]
    fn ranges_behave_like_a_set_of_offsets() {
        let mut ranges = RemoteOffsetRanges::default();
        let mut model = BTreeSet::new();
        for step in 0..2_000_i64 {
            let first = step * 37 % 41;
            let changed = range(step as u64 % 2, first, first + step % 7);
            if step % 5 < 3 {
                ranges.insert(changed);
                model.extend(offsets([changed].into_iter()));
            } else {
                ranges.remove(changed);
                model.retain(|offset| !offsets([changed].into_iter()).contains(offset));
            }
            assert_eq!(offsets(ranges.iter()), Vec::from_iter(model.iter().copied()));
            let expected = Vec::from_iter(model.range((1, 10)..(1, 14)).copied());
            assert_eq!(offsets(ranges.within(range(1, 10, 14))), expected);
            assert_eq!(ranges.contains(range(1, 10, 14)), expected.len() == 4);
        }
    }
}
