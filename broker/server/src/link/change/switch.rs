//! The switch: makes the copies of a link accept records, once the clients of the source have
//! stopped.
//!
//! 1. Compare the clusters, and observe them until the source is quiescent: it has no clients, and
//!    the copies are complete.
//! 2. Fence the source, if the operator has asked for that.
//! 3. Transfer the group offsets.
//! 4. Confirm that the source has stayed quiescent.
//! 5. Commit: the controller switches all topics in one step, and stores the ends of their logs.
//!
//! Before the commit, this cluster only gains what the link would have copied anyway. A switch that
//! fails, or whose broker stops, can therefore simply be repeated.

use std::time::Duration;

use engine::controller::{LinkVersion, SwitchLink};
use engine::link::{Check, Command, FailedPrecondition, Observation};
use protocol::ids::Offset;
use protocol::link::{CoordinateSwitch, LinkAction, LinkCheck};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::context::ChangeContext;
use super::fence;

/// The time between two observations.
const OBSERVE_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum time to wait for the source to become quiescent. It covers the time for which a
/// stopped producer is still reported.
const QUIESCENCE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for all steps before the commit. The command line waits longer, so a switch never
/// takes effect long after its operator has given up on it.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(60);
/// The time that the brokers of the source get to apply new ACLs.
const FENCE_DELAY: Duration = Duration::from_secs(1);
/// The maximum time to wait until all brokers have seen the commit.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(20);
const PROPAGATION_BACKOFF: Duration = Duration::from_millis(500);

/// A switch in progress. Each step fails with the failed preconditions that it has found.
struct Switch {
    context: ChangeContext,
    /// True while the source may have a fence that a failure must remove.
    has_fence: bool,
}

/// Runs a switch to its end, and returns its checks.
pub(super) async fn run(context: ChangeContext) -> Vec<LinkCheck> {
    let mut switch = Switch { context, has_fence: false };
    let mut failed_preconditions = Box::pin(switch.run()).await.err().unwrap_or_default();
    let ChangeContext { manager, change, source, .. } = &switch.context;
    // If another command has switched the link meanwhile, it relies on the same fence.
    let is_copying = manager.node.image().links().state(&change.link).is_copy();
    if !failed_preconditions.is_empty() && switch.has_fence && is_copying {
        let removed = Box::pin(fence::remove(source, &switch.context.names())).await;
        if let Err(reason) = removed {
            failed_preconditions.extend(failure(reason));
        }
    }
    if !change.dry_run {
        info!(link = change.link.as_str(), ?failed_preconditions, "a switch has ended");
    }
    let mut checks = Command::Change(LinkAction::Switch).evaluate(false, &failed_preconditions);
    // A failed precondition that the table does not expect must not turn a failure into a success.
    assert_eq!(
        checks.iter().all(|check| check.passed),
        failed_preconditions.is_empty(),
        "{failed_preconditions:?}"
    );
    if failed_preconditions.iter().any(prevents_observation) {
        // The other conditions are unknown.
        checks.retain(|check| !check.passed);
    }
    checks
}

impl Switch {
    async fn run(&mut self) -> Result<(), Vec<FailedPrecondition>> {
        let prepared = timeout(PREPARE_TIMEOUT, Box::pin(self.prepare())).await;
        let Ok(prepared) = prepared else {
            let seconds = PREPARE_TIMEOUT.as_secs();
            return Err(failure(format!("the checks have not ended within {seconds} s")));
        };
        let seen = prepared?;
        if self.context.change.dry_run {
            return Ok(());
        }
        self.commit(&seen).await?;
        self.await_brokers().await;
        // The problems of a copy no longer apply. If this fails, the next sync clears them.
        let refresh = CoordinateSwitch::CopySettings(self.context.change.link.clone());
        drop(self.context.call_active(&refresh).await);
        Ok(())
    }

    /// Runs the steps before the commit, and returns the last observation.
    async fn prepare(&mut self) -> Result<Observation, Vec<FailedPrecondition>> {
        let mut failed_preconditions = Box::pin(self.context.compare()).await;
        if failed_preconditions.iter().any(prevents_observation) {
            return Err(failed_preconditions);
        }
        // If the clusters differ, they are still observed, so that the operator sees all failed
        // preconditions.
        let is_dry_run = self.context.change.dry_run;
        let wait = if is_dry_run || !failed_preconditions.is_empty() {
            Duration::ZERO
        } else {
            QUIESCENCE_TIMEOUT
        };
        let quiescent = match Box::pin(self.await_quiescence(wait)).await {
            Ok(quiescent) if failed_preconditions.is_empty() => quiescent,
            Ok(_) => return Err(failed_preconditions),
            Err(more) => {
                failed_preconditions.extend(more);
                return Err(failed_preconditions);
            }
        };
        if is_dry_run {
            return Ok(quiescent);
        }
        if self.context.change.fence {
            self.has_fence = true;
            Box::pin(fence::add(&self.context.source, &self.context.names()))
                .await
                .map_err(failure)?;
            sleep(FENCE_DELAY).await;
        }
        require_none(Box::pin(self.context.compare_again()).await.map_err(failure)?)?;
        Box::pin(self.context.transfer_offsets()).await.map_err(failure)?;
        let blocked = Box::pin(self.context.blocked_by_members()).await;
        require_none(Vec::from_iter(blocked.map_err(|error| failure(error.to_string()))?))?;
        // A client that has started since the last observation may have made the offset transfer
        // stale.
        let confirmed = Box::pin(self.context.observe()).await.map_err(failure)?;
        require_none(confirmed.failed_preconditions(&quiescent))?;
        Ok(confirmed)
    }

    /// Observes the clusters until two observations in a row show no failed precondition, or `wait`
    /// has passed.
    async fn await_quiescence(
        &self,
        wait: Duration,
    ) -> Result<Observation, Vec<FailedPrecondition>> {
        let deadline = Instant::now() + wait;
        let mut earlier = Box::pin(self.context.observe()).await.map_err(failure)?;
        loop {
            sleep(OBSERVE_INTERVAL).await;
            let seen = Box::pin(self.context.observe()).await.map_err(failure)?;
            let failed_preconditions = seen.failed_preconditions(&earlier);
            if failed_preconditions.is_empty() {
                return Ok(seen);
            }
            if Instant::now() >= deadline {
                return Err(failed_preconditions);
            }
            earlier = seen;
        }
    }

    async fn commit(&mut self, seen: &Observation) -> Result<(), Vec<FailedPrecondition>> {
        let ChangeContext { manager, change, version, .. } = &self.context;
        let request = SwitchLink { link: version.clone(), ends: self.ends(seen) };
        let decided = manager.node.controller.submit(request).await;
        // The response may have been lost, or another command may have switched the link meanwhile.
        if !manager.node.image().links().state(&change.link).is_copy() {
            return Ok(());
        }
        match decided {
            Ok(Ok(())) => Ok(()),
            Ok(Err(refusal)) => Err(failure(refusal.message)),
            Err(error) => {
                // The commit may still take effect, and the source must then stay fenced.
                self.has_fence = false;
                Err(failure(format!(
                    "the outcome is unknown: {error}. Run `sapwood link describe` to see the state \
                     of the link"
                )))
            }
        }
    }

    /// Returns the ends of the partitions, in the order of [`SwitchLink::ends`].
    fn ends(&self, seen: &Observation) -> Vec<Vec<Offset>> {
        // An observation has the order of the context's topics: by name, and then by partition.
        let mut observed = seen.partitions.iter();
        let mut by_topic = Vec::new();
        for (topic, _) in &self.context.topics {
            let mut ends = Vec::new();
            for (target, source) in observed.by_ref().take(topic.partitions.len()) {
                assert_eq!(target.topic, topic.name);
                assert_eq!(target.durable, source.high_watermark, "the copy is complete");
                ends.push(source.high_watermark);
            }
            by_topic.push((topic.id, ends));
        }
        by_topic.sort_by_key(|(id, _)| *id);
        by_topic.into_iter().map(|(_, ends)| ends).collect()
    }

    /// Waits until every active broker has seen the switch. One that has not rejects records with
    /// an error that clients do not retry, and the operator starts them as soon as the command
    /// returns.
    async fn await_brokers(&self) {
        let link = self.context.change.link.as_str();
        let Ok(LinkVersion { topics, .. }) =
            LinkVersion::of(link, &self.context.manager.node.image())
        else {
            return;
        };
        let request = CoordinateSwitch::Report(topics);
        let confirming = async {
            while self.context.call_active(&request).await.is_err() {
                sleep(PROPAGATION_BACKOFF).await;
            }
        };
        if timeout(PROPAGATION_TIMEOUT, confirming).await.is_err() {
            warn!(link, "some brokers have not confirmed the switch of a link");
        }
    }
}

/// Returns whether a failed precondition makes it impossible to compare the ends of the logs.
fn prevents_observation(failed_precondition: &FailedPrecondition) -> bool {
    matches!(failed_precondition.check, Check::Clusters | Check::Topics)
}

fn require_none(
    failed_preconditions: Vec<FailedPrecondition>,
) -> Result<(), Vec<FailedPrecondition>> {
    if failed_preconditions.is_empty() { Ok(()) } else { Err(failed_preconditions) }
}

fn failure(message: String) -> Vec<FailedPrecondition> {
    vec![FailedPrecondition::new(Check::Clusters, message, "")]
}
