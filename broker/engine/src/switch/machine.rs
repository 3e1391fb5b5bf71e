//! The state machine of one switch. Its driver performs each [`Step`], and passes the result back as an [`Event`].
//!
//! ```text
//! Checking ──► Holding ──► Settling ──► HandingOver ──► Confirming ──► Committing ──► switched
//!    │            └───────────┴────────────┬┴───────────────┴──────────────┘
//!    ▼                                     ▼ an obstacle, or the deadline
//! blocked ◄─────────────────────────── Releasing ──► switched, if the commit took effect after all
//! ```
//!
//! The machine has no hard state. If its node stops, the hold expires, and the topics are in the state in which they were before.

use std::time::Duration;

use super::checks;
use super::observation::Observation;
use super::plan::Plan;
use crate::link::{Check, Obstacle};
use crate::machine::Instant;

/// The maximum time for which a request waits for a switch. Clients allow 30 seconds by default.
pub const HOLD_MAX: Duration = Duration::from_secs(10);
/// The part of [`HOLD_MAX`] that is reserved for the commit or the release.
const COMMIT_TIME: Duration = Duration::from_secs(2);
/// The maximum time to wait for the checks to pass. It covers the time for which a stopped producer is still reported.
const CHECKS_MAX: Duration = Duration::from_secs(10);
/// The time between two observations before the hold, which is also the lag that is tolerated.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which the logs must be at rest during the hold.
const SETTLE_INTERVAL: Duration = Duration::from_millis(200);

/// The next action of the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Observes both clusters.
    Observe {
        /// The time to wait first.
        after: Duration,
        /// True if every broker must first have seen the hold, and finished the requests that it admitted earlier.
        drains: bool,
    },
    /// Makes the brokers hold requests.
    Hold,
    /// Compares the clusters once more, and copies the group offsets and transactional ids to the side that takes over.
    HandOver,
    /// Writes the metadata entry that moves the topics.
    Commit,
    /// Ends the hold, unless the commit has taken effect.
    Release,
    /// Ends the switch.
    Finish(Outcome),
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The result of [`Step::Observe`].
    Observed(Observation),
    /// The step has succeeded.
    Done,
    /// [`Step::Release`] found that the commit had taken effect, although its response was lost.
    AlreadyCommitted,
    /// The step has found these obstacles, and has changed nothing.
    Blocked(Vec<Obstacle>),
    /// The step has failed or timed out. It may still have taken effect.
    Failed(String),
}

/// The end of a switch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The topics have moved.
    Switched,
    /// A dry run found no obstacle.
    Ready,
    /// The topics have not moved.
    Blocked(Vec<Obstacle>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Checking,
    Holding,
    Settling,
    HandingOver,
    Confirming,
    Committing,
    Releasing,
}

/// A switch in progress.
#[derive(Debug)]
pub struct Switch {
    plan: Plan,
    phase: Phase,
    /// The end of the checks, and later of the hold.
    deadline: Instant,
    /// The previous observation of this phase, with its time.
    earlier: Option<(Instant, Observation)>,
    /// The reasons for the release.
    obstacles: Vec<Obstacle>,
}

impl Switch {
    /// Starts a switch, and returns it with its first step.
    pub fn start(plan: Plan, now: Instant) -> (Self, Step) {
        let (phase, deadline) = (Phase::Checking, now.after(CHECKS_MAX));
        let switch = Self { plan, phase, deadline, earlier: None, obstacles: Vec::new() };
        (switch, Step::Observe { after: Duration::ZERO, drains: false })
    }

    /// Returns the time after which the driver must give up the current step.
    pub fn step_timeout(&self, now: Instant) -> Duration {
        match self.phase {
            Phase::Checking | Phase::Committing | Phase::Releasing => CHECKS_MAX,
            _ => self.deadline.since(now) + 2 * SETTLE_INTERVAL,
        }
    }

    /// Returns the step that follows `event`.
    pub fn handle(&mut self, now: Instant, event: Event) -> Step {
        match (self.phase, event) {
            (Phase::Checking, Event::Observed(seen)) => self.check(now, seen),
            (Phase::Checking, Event::Failed(why)) => Step::Finish(Outcome::Blocked(failure(why))),
            (Phase::Checking, Event::Blocked(found)) => Step::Finish(Outcome::Blocked(found)),
            (Phase::Holding, Event::Done) => self.observe_held(Phase::Settling, Duration::ZERO),
            (Phase::Settling | Phase::Confirming, Event::Observed(seen)) => self.settle(now, seen),
            (Phase::HandingOver, Event::Done) => {
                self.observe_held(Phase::Confirming, Duration::ZERO)
            }
            (Phase::Committing, Event::Done) | (Phase::Releasing, Event::AlreadyCommitted) => {
                Step::Finish(Outcome::Switched)
            }
            (Phase::Releasing, event) => {
                if let Event::Failed(why) = event {
                    self.obstacles.extend(failure(format!(
                        "the outcome is unknown: {why}. Run `sapwood link describe` to see the state of the link."
                    )));
                }
                Step::Finish(Outcome::Blocked(std::mem::take(&mut self.obstacles)))
            }
            (_, Event::Failed(why)) => self.release(failure(why)),
            (_, Event::Blocked(found)) => self.release(found),
            (phase, event) => unreachable!("{event:?} is not the result of a step in {phase:?}"),
        }
    }

    fn check(&mut self, now: Instant, seen: Observation) -> Step {
        let obstacles = self
            .earlier
            .take()
            .map(|(at, earlier)| checks::before_hold(self.plan, &earlier, &seen, now.since(at)));
        match obstacles {
            Some(none) if none.is_empty() && self.plan.is_dry_run => Step::Finish(Outcome::Ready),
            Some(none) if none.is_empty() => {
                (self.phase, self.deadline) = (Phase::Holding, now.after(HOLD_MAX - COMMIT_TIME));
                Step::Hold
            }
            Some(obstacles) if self.plan.is_dry_run || now >= self.deadline => {
                Step::Finish(Outcome::Blocked(obstacles))
            }
            _ => {
                self.earlier = Some((now, seen));
                Step::Observe { after: CHECK_INTERVAL, drains: false }
            }
        }
    }

    fn settle(&mut self, now: Instant, seen: Observation) -> Step {
        let obstacles = checks::during_hold(self.plan, &seen);
        if !obstacles.is_empty() {
            return self.release(obstacles);
        }
        let unsettled = checks::unsettled(self.earlier.as_ref().map(|(_, it)| it), &seen);
        self.earlier = Some((now, seen));
        match (unsettled.is_empty(), self.phase) {
            (true, Phase::Confirming) => {
                self.phase = Phase::Committing;
                Step::Commit
            }
            (true, _) => {
                self.phase = Phase::HandingOver;
                Step::HandOver
            }
            (false, _) if now >= self.deadline => self.release(unsettled),
            // A change during the handover may have made it stale, so it is repeated.
            (false, _) => self.observe_held(Phase::Settling, SETTLE_INTERVAL),
        }
    }

    fn observe_held(&mut self, phase: Phase, after: Duration) -> Step {
        self.phase = phase;
        Step::Observe { after, drains: true }
    }

    fn release(&mut self, obstacles: Vec<Obstacle>) -> Step {
        (self.phase, self.obstacles) = (Phase::Releasing, obstacles);
        Step::Release
    }
}

fn failure(message: String) -> Vec<Obstacle> {
    vec![Obstacle::new(Check::Clusters, message, "")]
}
