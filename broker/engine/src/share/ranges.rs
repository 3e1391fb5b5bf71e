//! A map from ranges of offsets to values.

use std::collections::BTreeMap;
use std::ops::Range;

/// Ranges that do not overlap. Adjacent ones with equal values are joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RangeMap<V>(BTreeMap<i64, (i64, V)>);

/// All offsets.
pub(super) const ALL: Range<i64> = 0..i64::MAX;

impl<V> Default for RangeMap<V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl RangeMap<()> {
    /// Adds a range to this set, or removes it.
    pub(super) fn include(&mut self, range: Range<i64>, is_included: bool) {
        if is_included {
            self.insert(range, ());
        } else if self.within(range.clone()).next().is_some() {
            self.remove(range);
        }
    }
}

impl<V: Clone + Eq> RangeMap<V> {
    /// Returns the number of ranges.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn get(&self, offset: i64) -> Option<&V> {
        self.0
            .range(..=offset)
            .next_back()
            .filter(|(_, (end, _))| offset < *end)
            .map(|(_, (_, value))| value)
    }

    /// Returns the ranges in order, clamped to `within`.
    pub(super) fn within(
        &self,
        within: Range<i64>,
    ) -> impl DoubleEndedIterator<Item = (Range<i64>, &V)> {
        let from =
            self.0.range(..=within.start).next_back().map_or(within.start, |(start, _)| *start);
        let all = self.0.range(from..within.end.max(from));
        all.map(move |(start, (end, value))| {
            (within.start.max(*start)..within.end.min(*end), value)
        })
        .filter(|(range, _)| !range.is_empty())
    }

    /// Replaces the value of each part of a range, including the parts that have none.
    pub(super) fn update(
        &mut self,
        range: Range<i64>,
        mut change: impl FnMut(Range<i64>, Option<&V>) -> Option<V>,
    ) {
        let mut parts = Vec::new();
        let mut at = range.start;
        for (part, value) in self.within(range.clone()) {
            if at < part.start {
                parts.push((at..part.start, change(at..part.start, None)));
            }
            at = part.end;
            parts.push((part.clone(), change(part, Some(value))));
        }
        if at < range.end {
            parts.push((at..range.end, change(at..range.end, None)));
        }
        self.remove(range);
        for (part, value) in parts.into_iter().filter_map(|(part, value)| Some((part, value?))) {
            self.fill(part, value);
        }
    }

    pub(super) fn insert(&mut self, range: Range<i64>, value: V) {
        if !range.is_empty() {
            self.remove(range.clone());
            self.fill(range, value);
        }
    }

    pub(super) fn remove(&mut self, range: Range<i64>) {
        if !range.is_empty() {
            self.split(range.start);
            self.split(range.end);
            self.0.extract_if(range, |_, _| true).for_each(drop);
        }
    }

    fn split(&mut self, at: i64) {
        if let Some((_, (end, value))) =
            self.0.range_mut(..at).next_back().filter(|(_, (end, _))| at < *end)
        {
            let rest = (std::mem::replace(end, at), value.clone());
            self.0.insert(at, rest);
        }
    }

    /// Fills a hole.
    fn fill(&mut self, Range { start, mut end }: Range<i64>, value: V) {
        if self.0.get(&end).is_some_and(|(_, next)| *next == value) {
            end = self.0.remove(&end).map_or(end, |(end, _)| end);
        }
        match self.0.range_mut(..start).next_back() {
            Some((_, (last_end, last))) if *last_end == start && *last == value => *last_end = end,
            _ => {
                self.0.insert(start, (end, value));
            }
        }
    }
}
