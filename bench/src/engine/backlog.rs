//! The phases of a backlog: readers fall behind on purpose, catch up, and then keep up with the writers.
//!
//! ```text
//!  before ──warm-up over──► building ──far enough behind──► draining ──caught up──► level ──held long enough──► over
//!              (pause)                     (resume)                                           (halt writers)
//! ```
//!
//! A backlog that neither grows nor shrinks when it should is abandoned: the broker is gone, or readers are slower than writers.

use std::time::Duration;

use super::plan::Backlog;

/// The maximum time without progress. Producers take the same time to give up on a broker that is gone.
const STILL_MAX: Duration = Duration::from_secs(120);

/// An instruction to readers and writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Readers stop fetching.
    Pause,
    /// Readers continue.
    Resume,
    /// Writers stop.
    Halt,
    /// Writers stop and readers continue, because there is no progress.
    GiveUp,
}

/// The lag of a run's readers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Behind {
    pub(super) bytes: u64,
    pub(super) records: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Before,
    Building,
    Draining,
    /// Readers caught up at this time.
    Level(Duration),
    Over,
}

/// The progress of a run with a backlog.
#[derive(Clone, Copy, Debug)]
pub(super) struct BacklogPhases {
    backlog: Backlog,
    begins: Duration,
    holds: Duration,
    phase: Phase,
    /// The furthest progress in this phase, and the time when it was made.
    furthest: (u64, Duration),
}

impl BacklogPhases {
    /// Creates a backlog that starts to grow at `begins`. When it is drained, readers and writers continue for the time `holds`.
    pub(super) fn new(backlog: Backlog, begins: Duration, holds: Duration) -> Self {
        let furthest = (0, Duration::ZERO);
        Self { backlog, begins, holds, phase: Phase::Before, furthest }
    }

    /// Updates the phase according to the readers' lag, and returns the resulting instruction.
    pub(super) fn turn(&mut self, now: Duration, behind: Behind) -> Option<Order> {
        let is_still = self.stands_still(now, behind);
        let (phase, order) = match self.phase {
            Phase::Before if now >= self.begins => (Phase::Building, Order::Pause),
            Phase::Building if behind.bytes >= self.backlog.bytes => {
                (Phase::Draining, Order::Resume)
            }
            Phase::Draining if behind.records <= self.backlog.records_left => {
                self.phase = Phase::Level(now);
                return None;
            }
            Phase::Level(since) if now >= since + self.holds => (Phase::Over, Order::Halt),
            _ if is_still => (Phase::Over, Order::GiveUp),
            _ => return None,
        };
        self.phase = phase;
        self.furthest = (0, now);
        Some(order)
    }

    /// Notes the progress. Returns whether there has been none for too long.
    fn stands_still(&mut self, now: Duration, behind: Behind) -> bool {
        let far = match self.phase {
            Phase::Building => behind.bytes,
            Phase::Draining => u64::MAX - behind.records,
            Phase::Before | Phase::Level(_) | Phase::Over => return false,
        };
        if far > self.furthest.0 {
            self.furthest = (far, now);
        }
        now >= self.furthest.1 + STILL_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_pause_and_catch_up_once_before_the_run_ends() {
        let seconds = Duration::from_secs;
        let backlog = Backlog { bytes: 1000, records_left: 5 };
        let mut phases = BacklogPhases::new(backlog, seconds(10), seconds(60));
        let mut turn = |now, bytes, records| phases.turn(seconds(now), Behind { bytes, records });
        assert_eq!(turn(5, 2000, 20), None, "the warm-up is not over");
        assert_eq!(turn(10, 0, 0), Some(Order::Pause));
        assert_eq!(turn(11, 999, 9), None);
        assert_eq!(turn(12, 1000, 10), Some(Order::Resume));
        assert_eq!(turn(13, 600, 6), None);
        assert_eq!(turn(14, 500, 5), None, "it is drained now");
        assert_eq!(turn(15, 5000, 50), None, "it may grow again");
        assert_eq!(turn(74, 0, 0), Some(Order::Halt));
        assert_eq!(turn(75, 0, 0), None);
    }

    #[test]
    fn a_stalled_backlog_ends_the_run() {
        let seconds = Duration::from_secs;
        let backlog = Backlog { bytes: 1000, records_left: 5 };
        let grown = |bytes| {
            let mut phases = BacklogPhases::new(backlog, seconds(0), seconds(60));
            assert_eq!(phases.turn(seconds(0), Behind::default()), Some(Order::Pause));
            assert_eq!(phases.turn(seconds(100), Behind { bytes, records: 50 }), None);
            phases
        };
        let mut dead = grown(500);
        let mut turn = |now| dead.turn(seconds(now), Behind { bytes: 500, records: 50 });
        assert_eq!(turn(219), None, "it grew until a moment ago");
        assert_eq!(turn(220), Some(Order::GiveUp));
        assert_eq!(turn(500), None);
        let mut slow = grown(999);
        let mut turn = |now, records| slow.turn(seconds(now), Behind { bytes: 1000, records });
        assert_eq!(turn(101, 100), Some(Order::Resume));
        assert_eq!((turn(102, 100), turn(200, 99)), (None, None));
        assert_eq!(turn(319, 150), None, "it shrank until a moment ago");
        assert_eq!(turn(320, 99), Some(Order::GiveUp));
    }
}
