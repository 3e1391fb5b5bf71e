//! ISR changes: leaders propose them, and the controller decides (KIP-497).
//!
//! A leader proposes to add a caught-up follower as soon as the metadata allows its broker to join,
//! since a follower of an idle partition does not report its progress again. The leader proposes to
//! remove a follower as soon as the metadata shows that its broker is fenced, stopping or
//! restarted, and checks for lagging followers twice per `replica.lag.time.max.ms`. If the
//! controller's response is lost, the leader repeats the proposal until it gets a response, because
//! the high watermark depends on the outcome.
//!
//! The periodic check covers only active partitions. One whose in-sync replicas have everything
//! *rests*: no follower can lag behind it, whether it fetches or not. Its next change makes it a
//! candidate again.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use engine::controller::{AlterPartition, ApiError, IsrChange, SubmitError};
use engine::partition::{IsrProposal, ProposalStatus};
use protocol::ErrorCode;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::{debug, info};

use super::Replication;
use crate::logs::hosted::{HostedPartition, Key};

/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay before the leader repeats an unanswered proposal, or makes a new one after a
/// rejection.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// A proposal in flight.
struct Proposed {
    hosted: Arc<HostedPartition>,
    proposal: IsrProposal,
}

/// Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    let lag_max = replication.node.config().replication.replica_lag_time_max;
    let mut lag_check = interval((lag_max / 2).max(Duration::from_millis(1)));
    lag_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut retries = Retries::default();
    // The partitions for the next periodic check. A deleted one must not keep its files until then.
    let mut active: BTreeMap<Key, Weak<HostedPartition>> = BTreeMap::new();
    loop {
        let (mut candidates, is_periodic) = tokio::select! {
            biased;
            _ = lag_check.tick() => {
                let due = std::mem::take(&mut active);
                (due.values().filter_map(Weak::upgrade).collect::<Vec<_>>(), true)
            }
            noted = replication.isr_candidates.next() => (noted, false),
            () = sleep(RETRY_BACKOFF), if !retries.is_empty() => (Vec::new(), false),
        };
        let Retries { mut open, refused } = std::mem::take(&mut retries);
        candidates.extend(refused);
        replication.node.metrics.totals.isr_checks.add(candidates.len() as u64);
        let now = replication.node.platform.clock.instant();
        let image = replication.node.image();
        let mut blocked = Vec::new();
        for hosted in candidates {
            let is_own = image.is_own_topic(&hosted.id.topic);
            let config = replication.partitions.hosted_with_config(hosted.key());
            let min_insync_replicas = config.map_or(1, |(_, config)| config.min_insync_replicas);
            let brokers = image.brokers();
            let is_read_only = |id| brokers.get(id).is_some_and(|known| known.read_only);
            let proposal = hosted.lock_briefly().map(|mut held| {
                let needed = held.needed_followers(min_insync_replicas, is_read_only);
                let serves = |id, epoch| {
                    brokers.check_in_sync(id, epoch, is_own || needed.contains(&id)).is_ok()
                };
                let proposal = held.propose(now, lag_max, serves);
                // Only the periodic check lets it rest, or each record of a busy partition would
                // wake this task.
                if !(is_periodic && held.try_quiesce()) {
                    active.insert(hosted.key(), Arc::downgrade(&hosted));
                } else if held.has_others_in_sync() {
                    let alarm = replication.isr_candidates.alarm(&hosted);
                    hosted.subscribers.set_waker(&held, alarm);
                }
                proposal
            });
            match proposal {
                Ok(Some(proposal)) => open.push(Proposed { hosted, proposal }),
                Err(_) if is_blocked(&hosted) => blocked.push(hosted),
                Ok(None) | Err(_) => {}
            }
        }
        if !open.is_empty() {
            retries = submit(&replication, open).await;
        }
        blocked.sort_unstable_by_key(|hosted| hosted.key());
        blocked.dedup_by_key(|hosted| hosted.key());
        retries.refused.extend(blocked);
    }
}

/// Returns whether a partition could not be locked only because its disk is stuck.
fn is_blocked(hosted: &HostedPartition) -> bool {
    !hosted.is_retired() && !hosted.is_poisoned()
}

/// The proposals to try again.
#[derive(Default)]
struct Retries {
    /// Proposals whose outcome is unknown.
    open: Vec<Proposed>,
    /// Partitions whose proposals were rejected. The controller may have newer metadata.
    refused: Vec<Arc<HostedPartition>>,
}

impl Retries {
    fn is_empty(&self) -> bool {
        self.open.is_empty() && self.refused.is_empty()
    }

    fn rejected(&mut self, mut one: Proposed, code: ErrorCode) {
        let status = one
            .hosted
            .lock_briefly()
            .map(|mut held| held.proposal_rejected(&mut one.proposal, code));
        match status {
            Ok(ProposalStatus::Rejected) => self.refused.push(one.hosted),
            Ok(ProposalStatus::Retry) => self.open.push(one),
            Err(_) if is_blocked(&one.hosted) => self.open.push(one),
            Ok(ProposalStatus::Superseded) | Err(_) => {}
        }
    }
}

/// Submits proposals to the controller.
async fn submit(replication: &Replication, mut proposed: Vec<Proposed>) -> Retries {
    let change = |Proposed { hosted, proposal }: &Proposed| IsrChange {
        topic_id: hosted.topic_id,
        partition: hosted.id.partition,
        leader_epoch: proposal.epoch,
        partition_epoch: proposal.partition_epoch,
        isr: proposal.in_sync.clone(),
        joining: proposal.joining.clone(),
    };
    let request = AlterPartition {
        broker: replication.node.id,
        broker_epoch: replication.node.epoch(),
        partitions: proposed.iter().map(change).collect(),
    };
    let refused = |refusal: &ApiError| vec![Err(refusal.clone()); proposed.len()];
    let outcomes = match replication.node.controller.submit_within(request, REQUEST_TIMEOUT).await {
        Ok(Ok(outcomes)) => outcomes,
        Ok(Err(refusal)) => refused(&refusal),
        Err(error @ (SubmitError::NotController(_) | SubmitError::NoSpace)) => {
            refused(&ApiError::new(ErrorCode::OperationNotAttempted, error.to_string()))
        }
        Err(error) => {
            debug!(%error, "the controller did not respond to ISR changes");
            for one in proposed.iter_mut() {
                one.proposal.has_unanswered_attempt = true;
            }
            return Retries { open: proposed, refused: Vec::new() };
        }
    };
    let mut retries = Retries::default();
    for (one, outcome) in proposed.into_iter().zip(outcomes) {
        let partition = &one.hosted.id;
        match outcome {
            // The new ISR takes effect with the next metadata image.
            Ok(state) => info!(%partition, in_sync = ?state.isr, "the ISR of a partition changed"),
            Err(refusal) => {
                debug!(%partition, %refusal, "the controller rejected an ISR change");
                retries.rejected(one, refusal.code);
            }
        }
    }
    retries
}
