//! Latencies: a histogram of durations, with a precision of three digits.

use std::time::Duration;

use hdrhistogram::Histogram;

/// The longest duration that the histogram can represent.
const LONGEST: Duration = Duration::from_secs(600);

/// A set of durations.
#[derive(Clone, Debug)]
pub struct Latencies {
    microseconds: Histogram<u64>,
    total: Duration,
    longest: Duration,
}

impl Default for Latencies {
    fn default() -> Self {
        let longest = u64::try_from(LONGEST.as_micros()).expect("ten minutes fit");
        let microseconds = Histogram::new_with_bounds(1, longest, 3).expect("valid bounds");
        Self { microseconds, total: Duration::ZERO, longest: Duration::ZERO }
    }
}

impl Latencies {
    /// Adds a duration.
    pub fn record(&mut self, took: Duration) {
        let microseconds = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.microseconds.saturating_record(microseconds.max(1));
        self.total += took;
        self.longest = self.longest.max(took);
    }

    /// Adds all durations of another set.
    pub fn merge(&mut self, others: &Self) {
        self.microseconds.add(&others.microseconds).expect("both have the same bounds");
        self.total += others.total;
        self.longest = self.longest.max(others.longest);
    }

    /// Returns the histogram, in microseconds.
    pub fn histogram(&self) -> &Histogram<u64> {
        &self.microseconds
    }

    /// Returns the number of durations.
    pub fn count(&self) -> u64 {
        self.microseconds.len()
    }

    /// Returns the mean, which is zero if there are no durations.
    pub fn mean(&self) -> Duration {
        let nanoseconds = self.total.as_nanos() / u128::from(self.count().max(1));
        Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
    }

    /// Returns the longest duration.
    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// Returns the duration at this quantile, from 0 to 1.
    pub fn quantile(&self, quantile: f64) -> Duration {
        Duration::from_micros(self.microseconds.value_at_quantile(quantile)).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_accurate_to_three_digits() {
        let mut latencies = Latencies::default();
        for ms in 1..=1000 {
            latencies.record(Duration::from_millis(ms));
        }
        assert_eq!(latencies.count(), 1000);
        assert_eq!(latencies.longest(), Duration::from_millis(1000));
        assert_eq!(latencies.mean(), Duration::from_micros(500_500));
        let median = latencies.quantile(0.5).as_millis();
        assert!((499..=501).contains(&median), "{median}");
    }
}
