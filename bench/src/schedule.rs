//! The send schedule of a run: the time when each record is due.
//!
//! A run with a target rate is an *open loop*: the time at which each record is due is fixed in
//! advance. Latency is measured from that time, even if the record was sent late because earlier
//! ones were slow. Otherwise, a broker that stalls for a second would get no requests during that
//! second, and the stall would count once instead of a thousand times ("coordinated omission").
//!
//! A run without a target rate is a *closed loop*: the next record is due as soon as the producer's
//! buffer has space for it. Latency then reflects the length of the queue rather than the time that
//! a user would wait.

mod rate_profile;

use std::time::Duration;

use crate::quantity::Rate;

pub use rate_profile::{RateProfile, RateSegment};

/// The times when the records of a run are due, counted from its start.
#[derive(Clone, Debug, PartialEq)]
pub enum SendSchedule {
    /// The n-th record is due at `n / rate`.
    Open {
        /// The number of records per second.
        rate: f64,
    },
    /// Records are due according to rates that change during the run.
    Scheduled(RateProfile),
    /// Each record is due as soon as the producer's buffer has space for it.
    Closed,
}

impl SendSchedule {
    /// Returns the send schedule of a run with this rate.
    pub fn of(rate: Rate) -> Self {
        match rate {
            Rate::Max => Self::Closed,
            Rate::PerSecond(rate) => Self::Open { rate },
        }
    }

    /// Returns the time when a record is due, or `None` in a closed loop.
    pub fn due(&self, number: u64) -> Option<Duration> {
        match self {
            Self::Open { rate } => Some(Duration::from_secs_f64(number as f64 / rate)),
            Self::Scheduled(schedule) => Some(schedule.due(number)),
            Self::Closed => None,
        }
    }

    /// Returns the number of records that are due before `end`. It is 0 in a closed loop.
    pub fn due_before(&self, end: Duration) -> u64 {
        let rate = match self {
            Self::Open { rate } => rate,
            Self::Scheduled(schedule) => return schedule.due_before(end),
            Self::Closed => return 0,
        };
        let whole = (end.as_secs_f64() * rate) as u64;
        whole + u64::from(self.due(whole).is_some_and(|due| due < end))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_count_of_due_records_matches_their_due_times(rate in 0.1f64..1e6, ms in 0u64..100_000) {
            let schedule = SendSchedule::of(Rate::PerSecond(rate));
            let end = Duration::from_millis(ms);
            let count = schedule.due_before(end);
            prop_assert!(schedule.due(count) >= Some(end));
            prop_assert!(count == 0 || schedule.due(count - 1) < Some(end));
        }
    }

    #[test]
    fn due_times_do_not_drift_over_a_day() {
        let schedule = SendSchedule::of(Rate::PerSecond(3.0));
        let day = schedule.due(3 * 86_400).expect("an open loop");
        assert!(day.abs_diff(Duration::from_secs(86_400)) < Duration::from_micros(1));
        assert_eq!(SendSchedule::of(Rate::Max).due(5), None);
    }
}
