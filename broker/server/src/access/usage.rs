//! Measures recent use: a rate, and the time for which a client was throttled.

use std::time::Duration;

use engine::machine::Instant;

/// The length of a period. A rate covers the current period and the two before it.
const PERIOD_SECONDS: u64 = 5;

/// The time after the end of a pause for which a client still counts as throttled.
const THROTTLED_FOR: Duration = Duration::from_secs(10);

/// The amounts that were counted in the last periods.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RecentRate {
    /// The number of the latest period with an amount.
    period: u64,
    /// The amounts, latest first.
    amounts: [u64; 3],
}

impl RecentRate {
    pub(super) fn add(&mut self, amount: u64, now: Instant) {
        self.advance(now);
        self.amounts[0] = self.amounts[0].saturating_add(amount);
    }

    /// Returns the rate per second. `since` is the time at which counting began.
    pub(super) fn per_second(mut self, since: Instant, now: Instant) -> f64 {
        self.advance(now);
        let covered =
            now.0.as_secs_f64() - self.period.saturating_sub(2) as f64 * PERIOD_SECONDS as f64;
        self.amounts.iter().map(|amount| *amount as f64).sum::<f64>()
            / covered.min(now.since(since).as_secs_f64()).max(1.0)
    }

    /// Returns whether the rate is zero.
    pub(super) fn is_idle(mut self, now: Instant) -> bool {
        self.advance(now);
        self.amounts == [0; 3]
    }

    fn advance(&mut self, now: Instant) {
        let period = now.0.as_secs() / PERIOD_SECONDS;
        if period > self.period {
            let [latest, previous, _] = self.amounts;
            self.amounts = match period - self.period {
                1 => [0, latest, previous],
                2 => [0, 0, latest],
                _ => [0; 3],
            };
            self.period = period;
        }
    }
}

/// The pauses of a client. Pauses that overlap count once.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pauses {
    total: Duration,
    until: Option<Instant>,
}

impl Pauses {
    pub(super) fn add(&mut self, pause: Duration, now: Instant) {
        let from = self.until.map_or(now, |until| until.max(now));
        let until = now.after(pause);
        if until > from {
            (self.total, self.until) = (self.total + until.since(from), Some(until));
        }
    }

    pub(super) fn total_ms(self) -> i64 {
        i64::try_from(self.total.as_millis()).unwrap_or(i64::MAX)
    }

    pub(super) fn is_recent(self, now: Instant) -> bool {
        self.until.is_some_and(|until| now.since(until) < THROTTLED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn a_rate_is_right_from_the_start_and_ends_after_fifteen_seconds() {
        let mut rate = RecentRate::default();
        for second in 100..130 {
            rate.add(50, at(second));
            assert_eq!(rate.per_second(at(100), at(second + 1)), 50.0, "at {second}");
        }
        assert!(!rate.is_idle(at(139)) && rate.is_idle(at(140)));
    }

    #[test]
    fn pauses_that_overlap_count_once() {
        let mut pauses = Pauses::default();
        for (pause, now) in [(4, 0), (4, 1), (0, 2), (1, 20)] {
            pauses.add(Duration::from_secs(pause), at(now));
        }
        assert_eq!(
            (pauses.total_ms(), pauses.is_recent(at(30)), pauses.is_recent(at(31))),
            (6_000, true, false)
        );
    }
}
