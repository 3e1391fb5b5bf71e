//! Calculates how a value has changed over the last few minutes, for metrics such as rates that
//! cover a recent window.
//!
//! Reading such a metric stores a sample of its current value, at most once per `STEP`. Differences
//! are relative to the oldest sample. The measured code therefore does no extra work, and nothing
//! is stored if the metric is not read.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;

/// The period that a difference covers, if the metric is read often enough.
const WINDOW: Duration = Duration::from_secs(300);
/// The minimum time between two stored values.
const STEP: Duration = Duration::from_secs(30);

/// The samples of the last few minutes with their times, oldest first.
#[derive(Debug, Default)]
pub struct RecentSamples<T>(Mutex<VecDeque<(Duration, T)>>);

impl<T: Clone + Default> RecentSamples<T> {
    /// Returns an earlier value and its age, and stores `now` if the last sample is old enough.
    /// `at` is the time since startup. The value at startup is taken to be `T::default()`.
    pub fn since(&self, at: Duration, now: &T) -> (Duration, T) {
        let mut samples = self.0.lock();
        // Keep only one value from before the window.
        while samples.get(1).is_some_and(|(second, _)| *second + WINDOW <= at) {
            samples.pop_front();
        }
        if samples.is_empty() {
            samples.push_back((Duration::ZERO, T::default()));
        }
        let (then, old_value) = samples.front().cloned().expect("there is at least one value");
        if samples.back().is_some_and(|(last, _)| *last + STEP <= at) {
            samples.push_back((at, now.clone()));
        }
        (at.saturating_sub(then), old_value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_covers_the_time_since_the_start_and_later_some_minutes() {
        let recent = RecentSamples::default();
        let baseline_at = |second: u64| {
            let (ago, old_value) = recent.since(Duration::from_secs(second), &second);
            (ago.as_secs(), old_value)
        };
        assert_eq!(baseline_at(10), (10, 0));
        assert_eq!(baseline_at(100), (100, 0));
        assert_eq!(baseline_at(200), (200, 0));
        assert_eq!(baseline_at(399), (399, 0), "later values are not old enough yet");
        assert_eq!(baseline_at(400), (300, 100));
        assert_eq!(baseline_at(10_000), (9_601, 399), "no values were stored in between");
        assert_eq!(baseline_at(10_001), (9_602, 399));
        assert_eq!(baseline_at(10_300), (300, 10_000));
    }
}
