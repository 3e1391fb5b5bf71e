//! A phase: a part of a run with its own rate, and its own figures in the report.

use std::time::Duration;

use crate::schedule::RateSegment;

/// A phase of a run. The first phase begins after the warm-up, which runs at that phase's initial
/// rate.
#[derive(Clone, Debug, PartialEq)]
pub struct Phase {
    /// The name in the report.
    pub name: String,
    /// The duration, and the rate in records per second.
    pub segment: RateSegment,
    /// True if readers pause, so that they must catch up in the next phase.
    pub pauses_readers: bool,
}

impl Phase {
    /// Returns the index of the phase that is active at `time`, measured from the end of the
    /// warm-up, or `None` if all phases are over.
    pub(super) fn at(phases: &[Self], time: Duration) -> Option<usize> {
        let mut ends = phases.iter().scan(Duration::ZERO, |end, phase| {
            *end += phase.segment.duration;
            Some(*end)
        });
        ends.position(|end| time < end)
    }

    /// Returns the time at which a phase ends, measured from the end of the warm-up.
    pub(super) fn end(phases: &[Self], at: usize) -> Duration {
        phases.iter().take(at + 1).map(|phase| phase.segment.duration).sum()
    }
}
