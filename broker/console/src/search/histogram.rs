//! A histogram: the matches of a search over time, by level.
//!
//! The range of the timestamps is unknown until the search ends. So the bars begin a millisecond
//! wide, and merge when there are too many.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::ids::TimestampMs;

use super::Level;

/// The maximum number of bars.
const BARS_MAX: i64 = 120;
/// The number of bars up to which empty ones are added at the end.
const BARS_MIN: i64 = 20;
/// The widths of bars in milliseconds, up to a day; beyond that they double. Each divides the next,
/// so that bars merge exactly.
const WIDTHS_MS: [i64; 18] = [
    5, 10, 50, 100, 500, 1_000, 5_000, 10_000, 30_000, 60_000, 300_000, 600_000, 1_800_000,
    3_600_000, 10_800_000, 21_600_000, 43_200_000, 86_400_000,
];
/// The timestamps that are charted: from 1970 to about the year 8300.
const TIMES_MS: Range<i64> = 0..200_000_000_000_000;

/// The number of matches of each level, in the order of [`Level::ALL`].
pub(crate) type Counts = [u64; Level::ALL.len()];

/// The bars.
#[derive(Debug)]
pub(crate) struct Histogram {
    width_ms: i64,
    /// The counts by the time at which their bar begins.
    bars: BTreeMap<i64, Counts>,
}

impl Default for Histogram {
    fn default() -> Self {
        Self { width_ms: 1, bars: BTreeMap::new() }
    }
}

impl Histogram {
    pub(crate) fn width_ms(&self) -> i64 {
        self.width_ms
    }

    /// Returns all bars, including empty ones, oldest first. Each has the time at which it begins.
    pub(crate) fn bars(&self) -> Vec<(TimestampMs, Counts)> {
        let Some((first, last)) = self.bounds() else { return Vec::new() };
        let count = ((last - first) / self.width_ms + 1).max(BARS_MIN);
        let starts = (0..count).map(|number| first + number * self.width_ms);
        starts
            .map(|at| (TimestampMs(at), self.bars.get(&at).copied().unwrap_or_default()))
            .collect()
    }

    pub(super) fn count(&mut self, time: TimestampMs, level: Level) {
        if let Some(counts) = self.bar(time.get()) {
            counts[level as usize] += 1;
        }
    }

    /// Extends the axis to this time.
    pub(super) fn cover(&mut self, time: TimestampMs) {
        self.bar(time.get());
    }

    pub(super) fn merge(&mut self, other: &Self) {
        while self.width_ms < other.width_ms {
            self.widen();
        }
        for (start, counts) in &other.bars {
            if let Some(sums) = self.bar(*start) {
                add(sums, counts);
            }
        }
    }

    fn bar(&mut self, time: i64) -> Option<&mut Counts> {
        if !TIMES_MS.contains(&time) {
            return None;
        }
        while let Some((first, last)) = self.bounds()
            && last.max(time) - first.min(time) > (BARS_MAX - 1) * self.width_ms
        {
            self.widen();
        }
        Some(self.bars.entry(time - time % self.width_ms).or_default())
    }

    fn bounds(&self) -> Option<(i64, i64)> {
        Some((*self.bars.first_key_value()?.0, *self.bars.last_key_value()?.0))
    }

    fn widen(&mut self) {
        let next = WIDTHS_MS.into_iter().find(|width| *width > self.width_ms);
        self.width_ms = next.unwrap_or(self.width_ms * 2);
        for (start, counts) in std::mem::take(&mut self.bars) {
            add(self.bars.entry(start - start % self.width_ms).or_default(), &counts);
        }
    }
}

fn add(sums: &mut Counts, counts: &Counts) {
    for (sum, count) in sums.iter_mut().zip(counts) {
        *sum += count;
    }
}
