//! A rate profile: a piecewise linear function from the time in a run to its rate.

use std::sync::Arc;
use std::time::Duration;

/// A period in which the rate changes linearly from one value to another.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateSegment {
    /// The duration.
    pub duration: Duration,
    /// The number of records per second at the start, which must be above 0.
    pub from: f64,
    /// The number of records per second at the end.
    pub to: f64,
}

/// A sequence of segments. The last rate continues forever.
#[derive(Clone, Debug, PartialEq)]
pub struct RateProfile {
    segments: Arc<[TimedSegment]>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct TimedSegment {
    /// The start, in seconds.
    begins: f64,
    /// The number of records that are due before the start.
    before: f64,
    from: f64,
    /// The increase of the rate per second.
    slope: f64,
}

impl RateProfile {
    /// Creates a profile from these segments, of which there must be at least one.
    pub fn new(segments: &[RateSegment]) -> Self {
        let mut timed = Vec::new();
        let mut begins = 0.0;
        let mut before = 0.0;
        let mut last = 1.0;
        for RateSegment { duration, from, to } in
            segments.iter().filter(|one| !one.duration.is_zero())
        {
            let seconds = duration.as_secs_f64();
            timed.push(TimedSegment { begins, before, from: *from, slope: (to - from) / seconds });
            begins += seconds;
            before += (from + to) / 2.0 * seconds;
            last = *to;
        }
        timed.push(TimedSegment { begins, before, from: last, slope: 0.0 });
        Self { segments: timed.into() }
    }

    /// Returns the time when the record with this number is due.
    pub(super) fn due(&self, number: u64) -> Duration {
        let number = number as f64;
        let next = self.segments.partition_point(|segment| segment.before <= number);
        let segment = self.segments[next.saturating_sub(1)];
        let more = number - segment.before;
        // Solve `from · t + slope · t² / 2 = more` for `t`, using a form of the quadratic formula
        // that also works if `slope` is 0.
        let square = segment.from * segment.from + 2.0 * segment.slope * more;
        let after = 2.0 * more / (segment.from + square.max(0.0).sqrt());
        Duration::from_secs_f64(segment.begins + after)
    }

    /// Returns the number of records that are due before `end`.
    pub(super) fn due_before(&self, end: Duration) -> u64 {
        let mut least = 0;
        let mut most = 1;
        while self.due(most) < end {
            least = most;
            most *= 2;
        }
        while least < most {
            let middle = least.midpoint(most);
            if self.due(middle) < end {
                least = middle + 1;
            } else {
                most = middle;
            }
        }
        least
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn segments() -> impl Strategy<Value = Vec<RateSegment>> {
        let segment = (0u64..5000, 1.0f64..1e4, 1.0f64..1e4);
        let segment = segment.prop_map(|(ms, from, to)| RateSegment {
            duration: Duration::from_millis(ms),
            from,
            to,
        });
        prop::collection::vec(segment, 1..5)
    }

    proptest! {
        #[test]
        fn records_are_due_in_order_and_at_the_given_rates(segments in segments()) {
            let schedule = RateProfile::new(&segments);
            let all: Duration = segments.iter().map(|segment| segment.duration).sum();
            let wanted: f64 = segments.iter().map(|s| (s.from + s.to) / 2.0 * s.duration.as_secs_f64()).sum();
            let count = schedule.due_before(all);
            prop_assert!((count as f64 - wanted).abs() <= 2.0, "{count} of {wanted}");
            let due: Vec<Duration> = (0..count + 10).step_by(7).map(|number| schedule.due(number)).collect();
            prop_assert!(due.is_sorted());
        }
    }

    #[test]
    fn a_rate_may_step_and_ramp() {
        let seconds = Duration::from_secs;
        let schedule = RateProfile::new(&[
            RateSegment { duration: seconds(10), from: 100.0, to: 100.0 },
            RateSegment { duration: seconds(10), from: 1000.0, to: 3000.0 },
        ]);
        assert_eq!(schedule.due(500), seconds(5));
        assert_eq!(schedule.due_before(seconds(10)), 1000);
        assert_eq!(schedule.due_before(seconds(15)), 1000 + 7500);
        assert_eq!(
            schedule.due_before(seconds(21)),
            1000 + 20_000 + 3000,
            "the last rate continues"
        );
    }
}
