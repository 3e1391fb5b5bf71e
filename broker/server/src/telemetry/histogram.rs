//! A histogram of durations.
//!
//! The bounds of the buckets double from 64 microseconds to 67 seconds. The bucket is found by
//! counting the leading zeros of the microseconds, so recording takes two relaxed adds. Fixed
//! buckets can be summed over brokers, unlike quantiles.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The bound of the first bucket, as a power of two, in microseconds.
const FIRST_POWER: u32 = 6;
/// The number of buckets with a finite bound. Longer durations go to an extra overflow bucket.
const BUCKETS: usize = 21;

/// Counts durations in buckets.
#[derive(Debug, Default)]
pub struct Histogram {
    /// The number of durations in each bucket. The last bucket counts the durations that exceed all
    /// bounds.
    counts: [AtomicU64; BUCKETS + 1],
    sum_micros: AtomicU64,
}

impl Histogram {
    /// Records a duration.
    pub fn record(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.counts[bucket(micros)].fetch_add(1, Ordering::Relaxed);
        self.sum_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// Returns each bucket's upper bound, in seconds, with the number of durations up to that
    /// bound. The last bound is infinite.
    pub fn cumulative(&self) -> Vec<(f64, u64)> {
        let mut total = 0;
        let counts = self.counts.iter().enumerate();
        counts
            .map(|(at, count)| {
                total += count.load(Ordering::Relaxed);
                (bound_seconds(at), total)
            })
            .collect()
    }

    /// Returns the sum of all durations, in seconds.
    pub fn sum_seconds(&self) -> f64 {
        Duration::from_micros(self.sum_micros.load(Ordering::Relaxed)).as_secs_f64()
    }
}

/// Estimates a quantile from cumulative counts. Values between two bounds are interpolated
/// linearly, like in Prometheus' `histogram_quantile`. Returns NaN if there are no values.
pub fn quantile(cumulative: &[(f64, u64)], fraction: f64) -> f64 {
    let total = cumulative.last().map_or(0, |(_, count)| *count) as f64;
    let rank = fraction * total;
    let mut below = (0.0, 0.0);
    for &(bound, count) in cumulative {
        let count = count as f64;
        if total > 0.0 && count >= rank && count > below.1 {
            return if bound.is_infinite() {
                // There is no upper bound to interpolate with.
                below.0
            } else {
                below.0 + (bound - below.0) * (rank - below.1) / (count - below.1)
            };
        }
        below = (bound, count);
    }
    f64::NAN
}

/// Returns the first bucket whose bound is at least `micros`.
fn bucket(micros: u64) -> usize {
    let power = u64::BITS - micros.saturating_sub(1).leading_zeros();
    (power.saturating_sub(FIRST_POWER) as usize).min(BUCKETS)
}

fn bound_seconds(bucket: usize) -> f64 {
    if bucket == BUCKETS {
        return f64::INFINITY;
    }
    Duration::from_micros(1 << (bucket as u32 + FIRST_POWER)).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_counted_in_the_first_bucket_whose_bound_it_does_not_exceed() {
        for (micros, expected) in
            [(0, 0), (1, 0), (64, 0), (65, 1), (128, 1), (129, 2), (u64::MAX, BUCKETS)]
        {
            assert_eq!(bucket(micros), expected, "{micros}");
        }
        for at in 0..BUCKETS {
            let micros = (bound_seconds(at) * 1e6).round() as u64;
            assert_eq!((bucket(micros), bucket(micros + 1)), (at, at + 1));
        }
    }

    #[test]
    fn quantiles_are_interpolated_between_two_bounds() {
        let counts = [(1.0, 0), (2.0, 10), (4.0, 20), (f64::INFINITY, 40)];
        let found: Vec<f64> = [0.125, 0.25, 0.375, 0.5, 0.9]
            .iter()
            .map(|fraction| quantile(&counts, *fraction))
            .collect();
        assert_eq!(found, [1.5, 2.0, 3.0, 4.0, 4.0]);
        assert!(quantile(&[], 0.5).is_nan() && quantile(&[(1.0, 0)], 0.5).is_nan());
    }

    #[test]
    fn the_last_bucket_counts_all_durations() {
        let histogram = Histogram::default();
        for micros in [10, 100, 1_000_000, 1_000_000_000] {
            histogram.record(Duration::from_micros(micros));
        }
        let cumulative = histogram.cumulative();
        assert_eq!(cumulative.first(), Some(&(0.000_064, 1)));
        assert_eq!(cumulative.last(), Some(&(f64::INFINITY, 4)));
        assert!((histogram.sum_seconds() - 1_001.000_110).abs() < 1e-9);
    }
}
