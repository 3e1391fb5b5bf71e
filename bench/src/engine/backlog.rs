//! The phases of a backlog: readers fall behind on purpose, catch up, and then keep up with the
//! writers.
//!
//! ```text
//!  before ──warm-up over──► building ──far enough behind──► draining ──lag small──► caught up ──steady long enough──► over
//!              (pause)                     (resume)                                                 (halt writers)
//! ```
//!
//! The run is abandoned if the backlog does not grow or shrink as planned, which happens if the
//! broker is down or readers are slower than writers.

use std::time::Duration;

use super::plan::Backlog;

/// The maximum time without progress. Producers give up on an unreachable broker after the same
/// time.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

/// An instruction to readers and writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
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
pub(super) struct Lag {
    pub(super) bytes: u64,
    pub(super) records: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Before,
    Building,
    Draining,
    /// Readers caught up at this time.
    CaughtUp(Duration),
    Over,
}

/// The progress of a run with a backlog.
#[derive(Clone, Copy, Debug)]
pub(super) struct BacklogPhases {
    backlog: Backlog,
    begins: Duration,
    steady_duration: Duration,
    phase: Phase,
    /// The best progress so far in this phase, and the time when it was reached.
    best_progress: (u64, Duration),
}

impl BacklogPhases {
    /// Creates a backlog that starts to grow at `begins`. Once it is drained, the run continues for
    /// the duration `steady_duration`.
    pub(super) fn new(backlog: Backlog, begins: Duration, steady_duration: Duration) -> Self {
        let best_progress = (0, Duration::ZERO);
        Self { backlog, begins, steady_duration, phase: Phase::Before, best_progress }
    }

    /// Updates the phase according to the readers' lag, and returns the resulting instruction.
    pub(super) fn advance(&mut self, now: Duration, lag: Lag) -> Option<Action> {
        let is_stalled = self.is_stalled(now, lag);
        let (phase, action) = match self.phase {
            Phase::Before if now >= self.begins => (Phase::Building, Action::Pause),
            Phase::Building if lag.bytes >= self.backlog.bytes => (Phase::Draining, Action::Resume),
            Phase::Draining if lag.records <= self.backlog.records_left => {
                self.phase = Phase::CaughtUp(now);
                return None;
            }
            Phase::CaughtUp(since) if now >= since + self.steady_duration => {
                (Phase::Over, Action::Halt)
            }
            _ if is_stalled => (Phase::Over, Action::GiveUp),
            _ => return None,
        };
        self.phase = phase;
        self.best_progress = (0, now);
        Some(action)
    }

    /// Records the progress, and returns whether there has been none for too long.
    fn is_stalled(&mut self, now: Duration, lag: Lag) -> bool {
        let progress = match self.phase {
            Phase::Building => lag.bytes,
            Phase::Draining => u64::MAX - lag.records,
            Phase::Before | Phase::CaughtUp(_) | Phase::Over => return false,
        };
        if progress > self.best_progress.0 {
            self.best_progress = (progress, now);
        }
        now >= self.best_progress.1 + STALL_TIMEOUT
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
        let mut advance =
            |now, bytes, records| phases.advance(seconds(now), Lag { bytes, records });
        assert_eq!(advance(5, 2000, 20), None, "the warm-up is not over");
        assert_eq!(advance(10, 0, 0), Some(Action::Pause));
        assert_eq!(advance(11, 999, 9), None);
        assert_eq!(advance(12, 1000, 10), Some(Action::Resume));
        assert_eq!(advance(13, 600, 6), None);
        assert_eq!(advance(14, 500, 5), None, "it is drained now");
        assert_eq!(advance(15, 5000, 50), None, "it may grow again");
        assert_eq!(advance(74, 0, 0), Some(Action::Halt));
        assert_eq!(advance(75, 0, 0), None);
    }

    #[test]
    fn a_stalled_backlog_ends_the_run() {
        let seconds = Duration::from_secs;
        let backlog = Backlog { bytes: 1000, records_left: 5 };
        let grown = |bytes| {
            let mut phases = BacklogPhases::new(backlog, seconds(0), seconds(60));
            assert_eq!(phases.advance(seconds(0), Lag::default()), Some(Action::Pause));
            assert_eq!(phases.advance(seconds(100), Lag { bytes, records: 50 }), None);
            phases
        };
        let mut dead = grown(500);
        let mut advance = |now| dead.advance(seconds(now), Lag { bytes: 500, records: 50 });
        assert_eq!(advance(219), None, "it grew until a moment ago");
        assert_eq!(advance(220), Some(Action::GiveUp));
        assert_eq!(advance(500), None);
        let mut slow = grown(999);
        let mut advance = |now, records| slow.advance(seconds(now), Lag { bytes: 1000, records });
        assert_eq!(advance(101, 100), Some(Action::Resume));
        assert_eq!((advance(102, 100), advance(200, 99)), (None, None));
        assert_eq!(advance(319, 150), None, "it shrank until a moment ago");
        assert_eq!(advance(320, 99), Some(Action::GiveUp));
    }
}
