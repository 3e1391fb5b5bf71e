//! ISR changes: leaders propose them, and the controller decides (KIP-497).
//!
//! A leader proposes to add a caught-up follower as soon as the metadata allows its broker to join,
//! since a follower of an idle partition does not report its progress again. The leader proposes to
//! remove a follower as soon as the metadata shows that its broker is fenced, stopping or
//! restarted, and checks for lagging followers twice per `replica.lag.time.max.ms`. If the
//! controller's response is lost, the leader repeats the proposal until it gets a response, because
//! the high watermark depends on the outcome.
//!
//! The periodic check covers only active partitions. One whose in-sync replicas have all records is
//! *quiescent*: no follower can lag behind it, whether it fetches or not. Its next change makes it
//! a candidate again.
//!
//! A broker that stops or returns makes every partition a candidate. So the work goes in steps of
//! one request each, and each step begins with the busiest partitions.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::MinAcks;
use engine::controller::{AlterPartition, ApiError, IsrChange, SubmitError};
use engine::machine::Instant;
use engine::metadata::Image;
use engine::partition::{IsrProposal, ProposalStatus};
use protocol::ErrorCode;
use protocol::ids::TopicPartition;
use tokio::task::yield_now;
use tokio::time::{MissedTickBehavior, interval, sleep_until};
use tracing::{debug, info};

use super::Replication;
use super::departures::Departures;
use crate::logs::hosted::{HostedPartition, Key};

/// The maximum number of partitions that one step checks, and that one request changes.
const STEP_MAX: usize = 1_000;

/// The maximum number of changes of one request that are logged individually.
const LOGGED_MAX: usize = 50;

/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay before the leader repeats an unanswered proposal, or makes a new one after a
/// rejection.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// A proposal in flight.
struct PendingProposal {
    hosted: Arc<HostedPartition>,
    proposal: IsrProposal,
}

/// Decides on the proposals for a set of candidates.
struct IsrCheck<'a> {
    replication: &'a Replication,
    image: &'a Image,
    departures: &'a Departures,
    now: Instant,
    /// `replica.lag.time.max.ms`.
    lag_max: Duration,
}

/// A partition that waits for its check.
struct Candidate {
    hosted: Arc<HostedPartition>,
    /// True if the periodic check has asked for it.
    is_periodic: bool,
}

/// The partitions that wait for their check, each once. They are ordered by name, because neighbours
/// share the parts of the image that a change copies.
#[derive(Default)]
struct Backlog(BTreeMap<TopicPartition, Candidate>);

impl Backlog {
    fn add(
        &mut self,
        partitions: impl IntoIterator<Item = Arc<HostedPartition>>,
        is_periodic: bool,
    ) {
        for hosted in partitions {
            // A replica that was removed and added again has the same name.
            if !hosted.is_retired() {
                let waiting = self.0.get(&hosted.id);
                let is_periodic = is_periodic || waiting.is_some_and(|waiting| waiting.is_periodic);
                self.0.insert(hosted.id.clone(), Candidate { hosted, is_periodic });
            }
        }
    }

    /// Removes the candidates of the next step. The traffic is read anew each time, because an idle
    /// partition may get a record while it waits.
    fn take(&mut self, count: usize) -> Vec<Candidate> {
        if self.0.len() <= count {
            return std::mem::take(&mut self.0).into_values().collect();
        }
        let mut busy = Vec::new();
        for (id, candidate) in &self.0 {
            let bytes = candidate.hosted.traffic.recent_bytes_in();
            if bytes > 0 {
                busy.push((bytes, id.clone()));
            }
        }
        busy.sort_by_key(|(bytes, _)| Reverse(*bytes));
        let mut taken: Vec<Candidate> =
            busy.iter().take(count).filter_map(|(_, id)| self.0.remove(id)).collect();
        while taken.len() < count
            && let Some((_, idle)) = self.0.pop_first()
        {
            taken.push(idle);
        }
        taken
    }
}

/// The partitions for the next periodic check. The references are weak, so that a deleted partition
/// does not keep its files open until then.
type ActivePartitions = BTreeMap<Key, Weak<HostedPartition>>;

/// Proposes the ISR changes of all partitions that this broker leads. Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    let node = &replication.node;
    let lag_max = node.config().replication.replica_lag_time_max;
    let mut lag_check = interval((lag_max / 2).max(Duration::from_millis(1)));
    lag_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut backlog = Backlog::default();
    let mut departures = Departures::default();
    let mut retries = Retries::default();
    let mut retry_at = tokio::time::Instant::now();
    let mut active = ActivePartitions::new();
    loop {
        let mut proposals = Vec::new();
        tokio::select! {
            biased;
            _ = lag_check.tick() => {
                let due = std::mem::take(&mut active);
                backlog.add(due.values().filter_map(Weak::upgrade), true);
            }
            () = sleep_until(retry_at), if !retries.is_empty() => {
                let resent = retries.to_resend.len().min(STEP_MAX);
                proposals.extend(retries.to_resend.drain(..resent));
                backlog.add(std::mem::take(&mut retries.to_recheck).into_values(), false);
            }
            added = replication.isr_candidates.next() => backlog.add(added, false),
            // Other tasks get their turn between two steps.
            () = yield_now(), if !backlog.0.is_empty() => {}
        }
        let had_retries = !retries.is_empty();

        let candidates = backlog.take(STEP_MAX - proposals.len());
        node.metrics.totals.isr_checks.add(candidates.len() as u64);
        let now = node.platform.clock.instant();
        let image = node.image();
        departures.update(image.brokers(), now);
        let departures = &departures;
        let check = IsrCheck { replication: &replication, image: &image, departures, now, lag_max };
        for Candidate { hosted, is_periodic } in candidates {
            match check.propose(&hosted, is_periodic, &mut active, &mut retries) {
                Ok(Some(proposal)) => proposals.push(PendingProposal { hosted, proposal }),
                Err(_) if is_in_service(&hosted) => retries.recheck(hosted),
                Ok(None) | Err(_) => {}
            }
        }
        drop(image);
        let unanswered = retries.to_resend.len();
        if !proposals.is_empty() {
            submit(&replication, proposals, &mut retries).await;
        }
        if !had_retries || retries.to_resend.len() > unanswered {
            retry_at = tokio::time::Instant::now() + RETRY_BACKOFF;
        }
    }
}

impl IsrCheck<'_> {
    /// Returns the change that a partition's ISR needs, and schedules its next check. Fails if the
    /// partition cannot be locked.
    ///
    /// The partition counts a returned proposal as pending, so the caller must submit it until its
    /// outcome is known.
    fn propose(
        &self,
        hosted: &Arc<HostedPartition>,
        is_periodic: bool,
        active: &mut ActivePartitions,
        retries: &mut Retries,
    ) -> Result<Option<IsrProposal>, ErrorCode> {
        let is_own_topic = self.image.is_own_topic(&hosted.id.topic);
        let config = self.replication.partitions.hosted_with_config(hosted.key());
        let config = config.map(|(_, config)| config);
        let min_insync_replicas = config.as_ref().and_then(|config| config.min_insync_replicas);
        let brokers = self.image.brokers();
        let is_read_only = |id| brokers.get(id).is_some_and(|broker| broker.read_only);

        let mut partition = hosted.lock_briefly()?;
        // A read-only broker normally leaves the ISR. It may stay for the cluster's own topics,
        // which a full disk still accepts, or if the ISR would otherwise fall below its minimum.
        let needed = partition.needed_followers(min_insync_replicas, is_read_only);
        let mut postponed = Vec::new();
        if config.is_some_and(|config| config.min_acks != MinAcks::All) {
            postponed = self.departures.postponed(
                self.replication,
                &mut partition,
                min_insync_replicas,
                self.now,
            );
        }
        if !postponed.is_empty() {
            retries.recheck(Arc::clone(hosted));
        }
        let may_be_in_sync = |id, broker_epoch| {
            let allows_read_only = is_own_topic || needed.contains(&id);
            postponed.contains(&id)
                || brokers.check_in_sync(id, broker_epoch, allows_read_only).is_ok()
        };
        let proposal = partition.propose(self.now, self.lag_max, may_be_in_sync);

        // Only the periodic check lets a partition become quiescent. Otherwise each record of a
        // busy partition would wake this task.
        let is_quiescent = is_periodic && partition.try_quiesce();
        if !is_quiescent {
            active.insert(hosted.key(), Arc::downgrade(hosted));
        } else if partition.has_others_in_sync() {
            // Followers can lag again after the next append.
            let waker = self.replication.isr_candidates.waker(hosted);
            hosted.subscribers.set_waker(&partition, waker);
        }
        Ok(proposal)
    }
}

/// Returns whether a partition is neither removed nor failed. If such a partition cannot be locked,
/// its disk hangs, and a later attempt may succeed.
fn is_in_service(hosted: &HostedPartition) -> bool {
    !hosted.is_retired() && !hosted.is_poisoned()
}

/// The work to repeat after [`RETRY_BACKOFF`].
#[derive(Default)]
struct Retries {
    /// The proposals whose outcome is unknown.
    to_resend: Vec<PendingProposal>,
    /// The partitions that may need a new proposal: the last one was rejected, perhaps because the
    /// controller has newer metadata, a follower's departure waits, or they could not be locked.
    to_recheck: BTreeMap<Key, Arc<HostedPartition>>,
}

impl Retries {
    fn is_empty(&self) -> bool {
        self.to_resend.is_empty() && self.to_recheck.is_empty()
    }

    fn recheck(&mut self, hosted: Arc<HostedPartition>) {
        if !hosted.is_retired() {
            self.to_recheck.insert(hosted.key(), hosted);
        }
    }

    /// Tells a partition that the controller has rejected its proposal, and schedules the retry.
    fn handle_rejection(&mut self, mut pending: PendingProposal, code: ErrorCode) {
        let locked = pending.hosted.lock_briefly();
        let status =
            locked.map(|mut partition| partition.proposal_rejected(&mut pending.proposal, code));
        match status {
            Ok(ProposalStatus::Rejected) => self.recheck(pending.hosted),
            Ok(ProposalStatus::Retry) => self.to_resend.push(pending),
            // The partition still counts the proposal as pending, so it must not be forgotten.
            Err(_) if is_in_service(&pending.hosted) => self.to_resend.push(pending),
            // New metadata resolves a superseded proposal.
            Ok(ProposalStatus::Superseded) | Err(_) => {}
        }
    }
}

/// Submits proposals to the controller in one request, and adds those that fail to `retries`.
async fn submit(
    replication: &Replication,
    mut proposals: Vec<PendingProposal>,
    retries: &mut Retries,
) {
    debug_assert!(proposals.len() <= STEP_MAX, "the work of one request is limited");
    let node = &replication.node;
    let mut partitions = Vec::with_capacity(proposals.len());
    for PendingProposal { hosted, proposal } in &proposals {
        partitions.push(IsrChange {
            topic_id: hosted.topic_id,
            partition: hosted.id.partition,
            leader_epoch: proposal.epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.in_sync.clone(),
            joining: proposal.joining.clone(),
        });
    }
    let request = AlterPartition { broker: node.id, broker_epoch: node.epoch(), partitions };
    let outcomes = match node.controller.submit_within(request, REQUEST_TIMEOUT).await {
        Ok(Ok(outcomes)) => outcomes,
        Ok(Err(refusal)) => vec![Err(refusal); proposals.len()],
        // These errors prove that this request has had no effect.
        Err(error @ (SubmitError::NotController(_) | SubmitError::NoSpace)) => {
            let refusal = ApiError::new(ErrorCode::OperationNotAttempted, error.to_string());
            vec![Err(refusal); proposals.len()]
        }
        // The request may still be committed, so a later rejection no longer proves that the
        // proposal is void.
        Err(error) => {
            debug!(%error, "the controller did not respond to ISR changes");
            for pending in &mut proposals {
                pending.proposal.has_unanswered_attempt = true;
            }
            retries.to_resend.extend(proposals);
            return;
        }
    };
    let mut changed = 0;
    for (pending, outcome) in proposals.into_iter().zip(outcomes) {
        let partition = &pending.hosted.id;
        match outcome {
            // The new ISR takes effect with the next metadata image.
            Ok(state) => {
                changed += 1;
                if changed <= LOGGED_MAX {
                    let in_sync: Vec<i32> = state.isr.iter().map(|node| node.get()).collect();
                    info!(%partition, ?in_sync, "the ISR of a partition changed");
                }
            }
            Err(refusal) => {
                debug!(%partition, %refusal, "the controller rejected an ISR change");
                retries.handle_rejection(pending, refusal.code);
            }
        }
    }
    if changed > LOGGED_MAX {
        info!(count = changed - LOGGED_MAX, "the ISRs of more partitions changed");
    }
}
