//! Drives a [`Switch`]: performs its steps, and reports its outcome as checks.

use std::time::Duration;

use client::admin::GroupDescription;
use config::MessageTimestampType;
use engine::controller::ChangeLinkState;
use engine::link::{Check, Command, Obstacle, list};
use engine::switch::{Direction, Event, Observation, Outcome, Plan, Step, Switch};
use protocol::link::{LinkCheck, LinkState};
use tokio::time::{sleep, timeout};
use tracing::info;

use super::fence;
use super::scope::Scope;
use crate::link::survey;

/// The time that the brokers of the source get to apply new ACLs.
const FENCE_DELAY: Duration = Duration::from_secs(1);
/// The time limit for removing the members from their old coordinators.
const CLEAN_UP_MAX: Duration = Duration::from_secs(10);

struct Driver {
    scope: Scope,
    direction: Direction,
    latest: Observation,
    /// The groups whose members were handed over.
    groups: Vec<GroupDescription>,
    has_fenced: bool,
    /// True while a commit has been sent, and its outcome is unknown.
    is_committing: bool,
}

/// Runs a switch to its end.
pub(super) async fn run(mut scope: Scope, direction: Direction) -> Vec<LinkCheck> {
    let differences = Box::pin(scope.compare()).await;
    if differences.iter().any(|it| matches!(it.check, Check::Clusters | Check::Topics)) {
        // The logs cannot be observed, so the other conditions are unknown.
        let checks = Command::Change(scope.change.action).judge(false, &differences);
        return checks.into_iter().filter(|check| !check.passed).collect();
    }
    // If the clusters differ, the other checks still run, so that the operator sees all obstacles.
    let (clock, is_dry_run) =
        (scope.broker.platform.clock, scope.change.dry_run || !differences.is_empty());
    let plan = Plan { direction, is_dry_run, is_fenced: scope.change.fence };
    let mut driver = Driver::new(scope, direction);
    let image = driver.scope.broker.image();
    if !is_dry_run && image.brokers().active().count() < image.brokers().len() {
        // A broker that has just been fenced notices it a heartbeat later, and only then stops forwarding.
        sleep(2 * driver.scope.broker.config().node.broker_heartbeat_interval).await;
    }
    let (mut switch, mut step) = Switch::start(plan, clock.instant());
    loop {
        if let Step::Finish(outcome) = &step {
            let (link, topics) = (driver.scope.change.link.as_str(), driver.scope.topics.len());
            if !is_dry_run {
                info!(link, topics, ?direction, ?outcome, "a switch has ended");
            }
            if *outcome == Outcome::Switched {
                Box::pin(driver.clean_up()).await;
            }
            return driver.checks(differences, outcome);
        }
        let limit = switch.step_timeout(clock.instant());
        let performed = timeout(limit, Box::pin(driver.perform(&step))).await;
        let timed_out =
            |_| Err(format!("a cluster did not respond within {} ms", limit.as_millis()));
        let event = performed.unwrap_or_else(timed_out).unwrap_or_else(Event::Failed);
        step = switch.handle(clock.instant(), event);
    }
}

impl Driver {
    fn new(scope: Scope, direction: Direction) -> Self {
        Self {
            scope,
            direction,
            latest: Observation::default(),
            groups: Vec::new(),
            has_fenced: false,
            is_committing: false,
        }
    }

    async fn perform(&mut self, step: &Step) -> Result<Event, String> {
        match step {
            Step::Observe { after, drains } => {
                sleep(*after).await;
                if let Some(stopped) =
                    survey::stopped(&self.scope.change.link, &self.scope.broker.image())
                {
                    return Ok(Event::Blocked(vec![stopped]));
                }
                self.latest = Box::pin(self.scope.observe(self.direction, *drains)).await?;
                return Ok(Event::Observed(self.latest.clone()));
            }
            Step::Hold => Box::pin(self.hold()).await?,
            Step::HandOver => {
                let differences = Box::pin(self.scope.compare_again()).await?;
                if !differences.is_empty() {
                    return Ok(Event::Blocked(differences));
                }
                let epoch = self.latest.partitions.iter().map(|it| it.0.coordinator_epoch).max();
                Box::pin(self.scope.hand_over(self.direction, epoch.unwrap_or(-1))).await?;
                self.groups = Box::pin(self.scope.announce_members(self.direction)).await?;
            }
            Step::Commit => self.commit().await?,
            Step::Release => return Box::pin(self.release()).await,
            Step::Finish(_) => unreachable!("the switch has ended"),
        }
        Ok(Event::Done)
    }

    /// Holds the requests, unless the link is only copying and rejects them anyway.
    async fn hold(&mut self) -> Result<(), String> {
        if let Some(held) = self.scope.transition.hold {
            self.submit(held).await??;
            self.scope.rebase(held)?;
        }
        // The fence comes second, because only the expiry of a hold removes it if this broker stops.
        if self.scope.change.fence {
            let names = self.scope.names();
            self.scope
                .broker
                .links
                .switching
                .stale_fences
                .lock()
                .retain(|name| !names.contains(name));
            self.has_fenced = true;
            fence::add(&self.scope.source, &names).await?;
            sleep(FENCE_DELAY).await;
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), String> {
        self.is_committing = true;
        let decided = self.submit(self.target()).await?;
        self.is_committing = false;
        decided
    }

    /// Removes what the switch has left behind. The topics have moved, so a failure is only reported.
    async fn clean_up(&mut self) {
        if self.scope.rebase(self.target()).is_err() {
            return;
        }
        let removing = Box::pin(self.scope.remove_members(self.direction, &self.groups));
        let removed = timeout(CLEAN_UP_MAX, removing).await;
        if let Err(why) = removed.unwrap_or_else(|_| Err("it took too long".into())) {
            let problem = "the old coordinators keep their members until the sessions expire";
            self.scope.source.report(format!("{problem}: {why}"));
        }
        if self.direction == Direction::Back
            && let Err(problem) = self.remove_fence().await
        {
            self.scope.source.report(problem);
        }
    }

    /// Ends the hold. The request fails if the commit has taken effect, and once it has succeeded, the commit cannot.
    async fn release(&self) -> Result<Event, String> {
        let (before, link) = (self.scope.transition.from, self.scope.change.link.as_str());
        let is_held = self.scope.topics.iter().any(|(_, linked)| linked.state.is_held());
        let released = if is_held { self.submit(before).await.and_then(|it| it) } else { Ok(()) };
        if self.is_committing && self.scope.broker.image().links().state(link) == self.target() {
            return Ok(Event::AlreadyCommitted);
        }
        released?;
        if self.is_committing && !is_held {
            return Err("the controller did not respond".into());
        }
        if self.has_fenced {
            self.remove_fence().await?;
        }
        Ok(Event::Done)
    }

    fn target(&self) -> LinkState {
        self.scope.transition.to.expect("a switch does not end its link")
    }

    async fn remove_fence(&self) -> Result<(), String> {
        fence::remove(&self.scope.broker, &self.scope.source, &self.scope.names()).await
    }

    /// Returns the controller's decision. The outer error means that there was no response.
    async fn submit(&self, to: LinkState) -> Result<Result<(), String>, String> {
        let request = ChangeLinkState { link: self.scope.version.clone(), to };
        let decided = self.scope.broker.controller.submit(request).await;
        Ok(decided.map_err(|error| error.to_string())?.map_err(|refusal| refusal.message))
    }

    fn checks(&self, mut obstacles: Vec<Obstacle>, outcome: &Outcome) -> Vec<LinkCheck> {
        if let Outcome::Blocked(more) = outcome {
            obstacles.retain(|obstacle| !more.contains(obstacle));
            obstacles.extend(more.iter().cloned());
        }
        let mut checks = Command::Change(self.scope.change.action).judge(false, &obstacles);
        // An obstacle that the table does not expect must not turn a failure into a success.
        assert_eq!(checks.iter().all(|check| check.passed), obstacles.is_empty(), "{obstacles:?}");
        if self.direction == Direction::Forward {
            checks.extend(self.irreversible_topics());
        }
        checks
    }

    /// Warns of the topics whose new records cannot be copied back.
    fn irreversible_topics(&self) -> Option<LinkCheck> {
        let (broker, image) = (&self.scope.broker, self.scope.broker.image());
        let mut names = self.scope.names();
        names.retain(|name| {
            let stamps = broker.partitions.resolve_topic(&image, name).message_timestamp_type;
            matches!(stamps, MessageTimestampType::LogAppendTime)
        });
        let transactional = self.latest.partitions.iter().filter(|it| it.0.coordinator_epoch >= 0);
        names.extend(transactional.map(|it| it.0.topic.clone()));
        let names = list(names.iter().map(ToString::to_string))?;
        let text = format!(
            "the link cannot switch back once these topics get records with transactions or LogAppendTime: {names}"
        );
        Some(LinkCheck {
            check: "limits on switching back".into(),
            passed: true,
            is_forced: false,
            text,
        })
    }
}
