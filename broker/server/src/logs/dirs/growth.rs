//! Estimates how fast the logs of a log dir grow, to warn before the disk is full.
//!
//! The samples are the total size of the logs just after retention has run. They exclude
//! preallocated space, which grows in steps. The size rises and falls even in a steady state,
//! because retention deletes whole segments and traffic varies during the day. So the estimate
//! follows the *peak*, the largest size of the last day, and reports growth only if the peak has
//! risen in each of [`WINDOWS`] consecutive windows. The slowest window gives the rate, which a
//! burst therefore cannot raise.
//!
//! Short windows detect a runaway producer in half an hour. Longer ones detect growth that pauses
//! between deletions.
//!
//! The samples are kept in memory. After a restart, the rise before the first deletion is
//! indistinguishable from growth.

use std::collections::VecDeque;

use protocol::ids::TimestampMs;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
/// The minimum lengths of a window. Each length gives an estimate, and the highest one counts.
const WINDOW_LENGTHS_MS: [u64; 3] = [10 * MINUTE_MS, 60 * MINUTE_MS, 360 * MINUTE_MS];
/// The number of windows. A burst can straddle two.
const WINDOWS: usize = 3;

/// The sizes of the last day, oldest first and at least a minute apart.
#[derive(Debug, Default)]
pub(super) struct Growth {
    samples: VecDeque<Sample>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    at: TimestampMs,
    bytes: u64,
    /// The largest size in the day up to this sample.
    peak_bytes: u64,
}

impl Growth {
    /// Returns whether the last sample is old enough for another one, or the clock was set back.
    pub(super) fn wants_sample(&self, at: TimestampMs) -> bool {
        self.samples.back().is_none_or(|last| at < last.at || last.age_ms(at) >= MINUTE_MS)
    }

    /// Records the size of the logs. If the clock was set back, the estimate starts over.
    pub(super) fn record(&mut self, at: TimestampMs, bytes: u64) {
        if !self.wants_sample(at) {
            return;
        }
        if self.samples.back().is_some_and(|last| at < last.at) {
            self.samples.clear();
        }
        self.samples.retain(|sample| sample.age_ms(at) <= DAY_MS);
        let peak_bytes = self.samples.iter().map(|sample| sample.bytes).fold(bytes, u64::max);
        self.samples.push_back(Sample { at, bytes, peak_bytes });
    }

    /// Returns the sustained growth, or `None` if there is none or it is too early to tell.
    pub(super) fn bytes_per_day(&self) -> Option<u64> {
        let rates = WINDOW_LENGTHS_MS.into_iter().filter_map(|length_ms| self.rate(length_ms));
        rates.max().filter(|rate| *rate > 0)
    }

    fn rate(&self, window_ms: u64) -> Option<u64> {
        let mut earlier = self.samples.iter().rev();
        let newest = earlier.next()?;
        let mut end = newest;
        let mut slowest = u64::MAX;
        for _ in 0..WINDOWS {
            let start = earlier.find(|sample| sample.age_ms(end.at) >= window_ms)?;
            slowest = slowest.min(per_day(start.peak_bytes, end.peak_bytes, start.age_ms(end.at)));
            end = start;
        }
        // The actual size limits the rate, so that a large deletion ends the warning at once.
        Some(slowest.min(per_day(end.bytes, newest.bytes, end.age_ms(newest.at))))
    }
}

impl Sample {
    fn age_ms(&self, now: TimestampMs) -> u64 {
        now.get().abs_diff(self.at.get())
    }
}

fn per_day(from_bytes: u64, to_bytes: u64, elapsed_ms: u64) -> u64 {
    let grown = u128::from(to_bytes.saturating_sub(from_bytes));
    u64::try_from(grown * u128::from(DAY_MS) / u128::from(elapsed_ms)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 60;

    fn at(minute: u64) -> TimestampMs {
        TimestampMs((minute * MINUTE_MS) as i64)
    }

    /// Samples `size` every five minutes, and returns the estimate after each sample.
    fn estimates(minutes: u64, size: impl Fn(u64) -> u64) -> Vec<Option<u64>> {
        let mut growth = Growth::default();
        let estimate = |minute| {
            growth.record(at(minute), size(minute));
            growth.bytes_per_day()
        };
        (0..=minutes).step_by(5).map(estimate).collect()
    }

    #[test]
    fn constant_growth_is_reported_after_half_an_hour() {
        let estimates = estimates(2 * DAY, |minute| 1000 * minute);
        assert_eq!(estimates[..6], [None; 6]);
        assert!(estimates[6..].iter().all(|rate| *rate == Some(1000 * DAY)));
    }

    #[test]
    fn a_burst_of_ten_minutes_is_never_reported() {
        for start in 0..30 {
            let size = |minute: u64| minute.saturating_sub(start).min(10) << 30;
            assert!(estimates(DAY, size).iter().all(Option::is_none), "from minute {start}");
        }
    }

    #[test]
    fn a_steady_state_is_not_reported_after_its_first_cycle() {
        for period in [15, 45, 240, DAY] {
            let estimates = estimates(3 * DAY, |minute| (1 << 40) + ((minute % period) << 30));
            assert!(estimates[period as usize / 5..].iter().all(Option::is_none), "{period}");
        }
    }

    #[test]
    fn growth_is_reported_although_retention_deletes_part_of_it() {
        let estimates = estimates(DAY, |minute| 1000 * minute + 5000 * (minute % 30));
        assert!(estimates[48..].iter().all(|rate| rate.is_some_and(|rate| rate > 100 * DAY)));
        assert_eq!(estimates.last(), Some(&Some(1000 * DAY)));
    }

    #[test]
    fn a_large_deletion_ends_the_growth() {
        let estimates = estimates(DAY, |minute| if minute < DAY { minute << 20 } else { 0 });
        assert_eq!(estimates.last(), Some(&None));
    }

    #[test]
    fn the_samples_are_limited_and_start_over_if_the_clock_is_set_back() {
        let mut growth = Growth::default();
        for second in (0..2 * 86_400).step_by(20) {
            growth.record(TimestampMs(1000 * second), second as u64);
        }
        assert_eq!((growth.samples.len(), growth.bytes_per_day()), (1441, Some(86_400)));
        growth.record(at(DAY), u64::MAX);
        assert_eq!((growth.samples.len(), growth.bytes_per_day()), (1, None));
    }
}
