//! The objects that the store should have, but has lost or changed (docs/decisions/damaged-objects.md).

use std::cmp::Ordering;

use protocol::ids::{Offset, PartitionIndex, TopicId};
use storage::remote::{RemoteLog, RunName, Span};

use super::backup::{Backup, BackupName};
use super::codec::{enums, structs};
use super::map::ChunkedMap;

/// Consecutive offsets within one span of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpanRange {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The id of the span, and the offsets.
    pub span: Span,
}

impl SpanRange {
    /// Returns the offsets of a run.
    pub fn of_run(&RunName { partition, run }: &RunName) -> Self {
        Self { partition, span: Span { id: run.span, first: run.first, end: run.end } }
    }

    /// Returns the offsets for which a remote log needs runs, in ascending order.
    pub fn of_log(
        partition: (TopicId, PartitionIndex),
        log: &RemoteLog,
    ) -> impl Iterator<Item = Self> {
        log.spans.iter().map(move |span| {
            Self { partition, span: *span }.between(span.first.max(log.start), span.end)
        })
    }

    /// Returns other offsets of the same span.
    #[must_use]
    pub fn between(self, first: Offset, end: Offset) -> Self {
        Self { span: Span { first, end, ..self.span }, ..self }
    }

    /// Compares two ranges. They are equal if they overlap.
    fn compare(&self, other: &Self) -> Ordering {
        let by_span = (self.partition, self.span.id).cmp(&(other.partition, other.span.id));
        if by_span.is_ne() {
            by_span
        } else if self.span.end <= other.span.first {
            Ordering::Less
        } else if self.span.first >= other.span.end {
            Ordering::Greater
        } else {
            Ordering::Equal
        }
    }
}

/// A set of offsets in spans. Its size grows with its ranges, not with the runs in them. Clones share their memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpanRanges(
    /// No range is empty, and none overlaps or touches another.
    ChunkedMap<SpanRange, ()>,
);

impl SpanRanges {
    /// Returns whether it has no offsets.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns its ranges.
    pub fn iter(&self) -> impl Iterator<Item = SpanRange> {
        self.0.iter().map(|(range, ())| *range)
    }

    /// Returns the parts of `range` that it has, in ascending order.
    pub fn within(&self, range: SpanRange) -> impl Iterator<Item = SpanRange> {
        self.overlapping(range).map(move |own| {
            own.between(own.span.first.max(range.span.first), own.span.end.min(range.span.end))
        })
    }

    /// Returns whether it has any offset of a range.
    pub fn overlaps(&self, range: SpanRange) -> bool {
        self.overlapping(range).next().is_some()
    }

    /// Returns whether it has all offsets of a range.
    pub fn contains(&self, range: SpanRange) -> bool {
        self.within(range).next() == Some(range)
    }

    /// Adds offsets.
    pub fn insert(&mut self, range: SpanRange) {
        let Span { mut first, mut end, .. } = range.span;
        if first >= end || self.contains(range) {
            return;
        }
        // The ranges that only touch it are merged too.
        let widened = range
            .between(Offset(first.get().saturating_sub(1)), Offset(end.get().saturating_add(1)));
        for own in Vec::from_iter(self.overlapping(widened)) {
            self.0.remove(&own);
            first = first.min(own.span.first);
            end = end.max(own.span.end);
        }
        self.0.insert(range.between(first, end), ());
    }

    /// Removes offsets.
    pub fn remove(&mut self, range: SpanRange) {
        if range.span.first >= range.span.end {
            return;
        }
        for own in Vec::from_iter(self.overlapping(range)) {
            self.0.remove(&own);
            self.insert(own.between(own.span.first, range.span.first));
            self.insert(own.between(range.span.end, own.span.end));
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

    fn overlapping(&self, range: SpanRange) -> impl Iterator<Item = SpanRange> {
        self.0.range(move |own| own.compare(&range)).map(|(own, ())| *own)
    }
}

impl Extend<SpanRange> for SpanRanges {
    fn extend<T: IntoIterator<Item = SpanRange>>(&mut self, ranges: T) {
        for range in ranges {
            self.insert(range);
        }
    }
}

impl FromIterator<SpanRange> for SpanRanges {
    fn from_iter<T: IntoIterator<Item = SpanRange>>(ranges: T) -> Self {
        let mut set = Self::default();
        set.extend(ranges);
        set
    }
}

/// Something that is missing or damaged in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DamagedItem {
    /// Offsets that no intact run has.
    Runs(SpanRange),
    /// The key of a tail or of a backup.
    Object(String),
}

structs! {
    SpanRange { partition, span }
}

enums! {
    DamagedItem: "the kind of a damaged item" {
        0 => Runs(range),
        1 => Object(key),
    }
}

/// All known damage. An item matters only while a log or a backup needs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    runs: SpanRanges,
    objects: ChunkedMap<String, ()>,
}

impl Damage {
    /// Returns the number of its items.
    pub fn len(&self) -> usize {
        self.runs.0.len() + self.objects.len()
    }

    /// Returns whether it has no item.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the offsets that no intact run has.
    pub fn runs(&self) -> &SpanRanges {
        &self.runs
    }

    /// Returns the keys of the damaged tails and backups.
    pub fn objects(&self) -> impl Iterator<Item = &String> {
        self.objects.iter().map(|(key, ())| key)
    }

    /// Returns whether the tail or the backup with this key is damaged.
    pub fn has_object(&self, key: &str) -> bool {
        self.objects.get(key).is_some()
    }

    /// Returns whether it has all of an item.
    pub fn contains(&self, item: &DamagedItem) -> bool {
        match item {
            DamagedItem::Runs(range) => self.runs.contains(*range),
            DamagedItem::Object(key) => self.objects.get(key).is_some(),
        }
    }

    /// Returns the offsets of a remote log that no intact run has, in ascending order.
    pub fn in_log(
        &self,
        partition: (TopicId, PartitionIndex),
        log: &RemoteLog,
    ) -> impl Iterator<Item = SpanRange> {
        SpanRange::of_log(partition, log).flat_map(|needed| self.runs.within(needed))
    }

    /// Returns whether the restore of a backup would lack records.
    pub fn affects(&self, name: &BackupName, backup: &Backup) -> bool {
        self.has_object(&name.key())
            || backup.tails.iter().any(|tail| self.has_object(&tail.key()))
            || backup.span_ranges().any(|needed| self.runs.overlaps(needed))
    }

    pub(super) fn set(&mut self, item: &DamagedItem, is_damaged: bool) {
        match item {
            DamagedItem::Runs(range) if is_damaged => self.runs.insert(*range),
            DamagedItem::Runs(range) => self.runs.remove(*range),
            DamagedItem::Object(key) if is_damaged => _ = self.objects.insert(key.clone(), ()),
            DamagedItem::Object(key) => _ = self.objects.remove(key),
        }
    }

    pub(super) fn items(&self) -> impl Iterator<Item = DamagedItem> {
        self.runs
            .iter()
            .map(DamagedItem::Runs)
            .chain(self.objects().cloned().map(DamagedItem::Object))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use protocol::ids::LeaderEpoch;
    use storage::remote::SpanId;

    use super::*;

    fn range(span: u64, first: i64, end: i64) -> SpanRange {
        let id = SpanId { epoch: LeaderEpoch(0), number: span };
        let span = Span { id, first: Offset(first), end: Offset(end) };
        SpanRange { partition: (TopicId::ZERO, PartitionIndex(0)), span }
    }

    fn offsets(ranges: impl Iterator<Item = SpanRange>) -> Vec<(u64, i64)> {
        let mut offsets = Vec::new();
        for SpanRange { span, .. } in ranges {
            offsets
                .extend((span.first.get()..span.end.get()).map(|offset| (span.id.number, offset)));
        }
        offsets
    }

    #[test]
    fn ranges_behave_like_a_set_of_offsets() {
        let mut ranges = SpanRanges::default();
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
