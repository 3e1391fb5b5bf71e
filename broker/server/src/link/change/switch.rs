//! Drives a [`Switch`]: performs its steps, and reports its outcome as checks.

use std::time::Duration;

use client::admin::GroupDescription;
use config::MessageTimestampType;
use engine::controller::ChangeLinkState;
use engine::switch::{Check, Direction, Event, Observation, Outcome, Plan, Step, Switch, list};
use protocol::ids::ProducerId;
use protocol::link::{LinkCheck, LinkState};
use tokio::time::{sleep, timeout};
use tracing::info;

use super::scope::Scope;
use super::{check, fence};

/// The time that the brokers of the source get to apply new ACLs.
const FENCE_DELAY: Duration = Duration::from_secs(1);
/// The time limit for removing the members from their old coordinators.
const CLEAN_UP_MAX: Duration = Duration::from_secs(10);

struct Driver {
    scope: Scope,
    direction: Direction,
    /// The state of the topics before the hold, during it, and after the commit.
    states: [LinkState; 3],
    latest: Observation,
    producer_ids_from: Option<ProducerId>,
    /// The groups whose members were handed over.
    groups: Vec<GroupDescription>,
    has_fenced: bool,
    /// True while a commit has been sent, and its outcome is unknown.
    is_committing: bool,
}

/// Runs a switch to its end.
pub(super) async fn run(scope: Scope, direction: Direction) -> Vec<LinkCheck> {
    let (clock, is_dry_run, is_fenced) =
        (scope.broker.platform.clock, scope.change.dry_run, scope.change.fence);
    let plan = Plan { direction, is_dry_run, is_fenced, is_partial: scope.others_are_joined };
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
            return driver.checks(outcome);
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
        let states = match direction {
            Direction::Forward => [LinkState::Joined, LinkState::Switching, LinkState::Switched],
            Direction::Back => [LinkState::Switched, LinkState::SwitchingBack, LinkState::Joined],
        };
        Self {
            scope,
            direction,
            states,
            latest: Observation::default(),
            producer_ids_from: None,
            groups: Vec::new(),
            has_fenced: false,
            is_committing: false,
        }
    }

    async fn perform(&mut self, step: &Step) -> Result<Event, String> {
        match step {
            Step::Observe { after, drains } => {
                sleep(*after).await;
                self.latest = Box::pin(self.scope.observe(self.direction, *drains)).await?;
                return Ok(Event::Observed(self.latest.clone()));
            }
            Step::Hold => Box::pin(self.hold()).await?,
            Step::HandOver => {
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

    /// Holds the requests for the topics that receive any. Topics that are only copied reject them anyway.
    async fn hold(&mut self) -> Result<(), String> {
        let [before, held, _] = self.states;
        let allocated = self.scope.producer_ids_from().await;
        self.producer_ids_from = allocated.map_err(|error| error.to_string())?;
        let topics = self.scope.versions(|state| state == before);
        self.submit(self.scope.request(topics, held)).await??;
        let image = self.scope.broker.image();
        for (topic, linked) in self.scope.topics.iter_mut().filter(|it| it.1.state == before) {
            let now = image.links().topic(topic.id).filter(|now| now.state == held);
            linked.clone_from(now.ok_or("the hold has expired")?);
        }
        // The fence comes second, because only the expiry of a hold removes it if this broker stops.
        if self.scope.change.fence {
            let names = self.scope.names();
            self.scope.broker.switching.stale_fences.lock().retain(|name| !names.contains(name));
            self.has_fenced = true;
            fence::add(&self.scope.source, &names).await?;
            sleep(FENCE_DELAY).await;
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), String> {
        let request = self.scope.request(self.scope.versions(|_| true), self.states[2]);
        let request = ChangeLinkState { producer_ids_from: self.producer_ids_from, ..request };
        self.is_committing = true;
        let decided = self.submit(request).await?;
        self.is_committing = false;
        decided
    }

    /// Removes what the switch has left behind. The topics have moved, so a failure is only reported.
    async fn clean_up(&mut self) {
        let image = self.scope.broker.image();
        for (topic, linked) in &mut self.scope.topics {
            if let Some(now) = image.links().topic(topic.id) {
                linked.clone_from(now);
            }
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
        let [before, held, after] = self.states;
        let topics = self.scope.versions(|state| state == held);
        let excludes_commit = !topics.is_empty();
        let request =
            ChangeLinkState { others_are_joined: None, ..self.scope.request(topics, before) };
        let released = self.submit(request).await.and_then(|it| it);
        let image = self.scope.broker.image();
        let has_moved =
            self.scope.topics.iter().all(|(topic, _)| {
                image.links().topic(topic.id).is_some_and(|now| now.state == after)
            });
        if self.is_committing && has_moved {
            return Ok(Event::AlreadyCommitted);
        }
        released?;
        if self.is_committing && !excludes_commit {
            return Err("the controller did not respond".into());
        }
        if self.has_fenced {
            self.remove_fence().await?;
        }
        Ok(Event::Done)
    }

    async fn remove_fence(&self) -> Result<(), String> {
        fence::remove(&self.scope.broker, &self.scope.source, &self.scope.names()).await
    }

    /// Returns the controller's decision. The outer error means that there was no response.
    async fn submit(&self, request: ChangeLinkState) -> Result<Result<(), String>, String> {
        let decided = self.scope.broker.controller.submit(request).await;
        Ok(decided.map_err(|error| error.to_string())?.map_err(|refusal| refusal.message))
    }

    fn checks(&self, outcome: &Outcome) -> Vec<LinkCheck> {
        let obstacles = match outcome {
            Outcome::Blocked(obstacles) => obstacles.as_slice(),
            Outcome::Switched | Outcome::Ready => &[],
        };
        let result = |one: &Check| {
            let failed = obstacles.iter().filter(|obstacle| obstacle.check == *one);
            let messages: Vec<&str> = failed.map(|obstacle| obstacle.message.as_str()).collect();
            check(one.condition(), (!messages.is_empty()).then(|| messages.join(" ")))
        };
        let mut checks: Vec<LinkCheck> = Check::all(self.direction).iter().map(result).collect();
        if obstacles.iter().any(|obstacle| obstacle.check == Check::Clusters) {
            // The other checks may not have run.
            checks.retain(|check| !check.passed);
        } else if self.direction == Direction::Forward {
            checks.extend(self.irreversible_topics());
        }
        checks
    }

    /// Warns of the topics whose new records cannot be copied back.
    fn irreversible_topics(&self) -> Option<LinkCheck> {
        let (broker, image) = (&self.scope.broker, self.scope.broker.image());
        let mut names = self.scope.names();
        names.retain(|name| {
            let stamps = broker.resolve_topic(&image, name).message_timestamp_type;
            matches!(stamps, MessageTimestampType::LogAppendTime)
        });
        let transactional = self.latest.partitions.iter().filter(|it| it.0.coordinator_epoch >= 0);
        names.extend(transactional.map(|it| it.0.topic.clone()));
        let names = list(names.iter().map(ToString::to_string))?;
        let text = format!(
            "these topics have transactions or LogAppendTime, and cannot switch back: {names}"
        );
        Some(LinkCheck { check: "limits on switching back".into(), passed: true, text })
    }
}
