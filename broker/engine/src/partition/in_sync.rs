//! The in-sync replicas: what a leader learns from its followers, and which changes it proposes to
//! the controller (KIP-497).
//!
//! A proposal that gets no response is retried. A rejection of the retry says nothing about the
//! first attempt, which may be committed or still in flight. So the replicas that the proposal adds
//! still count as in sync, and the leader repeats the proposal without them. That bumps the
//! partition epoch, which fences the first proposal.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, Offset};

use super::{LeaderPosition, Offsets, Partition, PartitionRequest, Progress, Role, Waiter};
use crate::machine::Instant;

/// A leader's proposal to the controller to change the ISR (KIP-497).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: i32,
    /// The proposed ISR.
    pub in_sync: Vec<NodeId>,
    /// The replicas that join the ISR, each with the broker epoch of the process that reported its
    /// progress (KIP-903).
    pub joining: Vec<(NodeId, i64)>,
    /// True if an earlier attempt had no response, and may still take effect.
    pub has_unanswered_attempt: bool,
}

/// The status of a proposal that the controller has rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalStatus {
    /// The proposal has not taken effect and never will. The leader may propose again.
    Rejected,
    /// The partition has changed since, perhaps as a result of this proposal. The leader waits for
    /// the metadata.
    Superseded,
    /// It must be sent again.
    Retry,
}

impl<W: Waiter> Partition<W> {
    /// Returns whether this broker is the leader and `replica` is in sync.
    pub fn has_in_sync(&self, replica: NodeId) -> bool {
        self.leader().is_ok_and(|leader| leader.replicas().in_sync().contains(&replica))
    }

    /// Returns whether this broker is the leader and at least one other replica is in sync.
    pub fn has_others_in_sync(&self) -> bool {
        self.leader().is_ok_and(|leader| leader.replicas().in_sync().len() > 1)
    }

    /// Updates a follower's progress from its fetch, and wakes the requests that waited for it.
    /// Returns whether the follower has caught up but is not in the ISR yet.
    pub fn update_follower(
        &mut self,
        follower: NodeId,
        broker_epoch: i64,
        request: &PartitionRequest,
        now: Instant,
    ) -> Result<bool, ErrorCode> {
        self.leader()?.check_epoch(request.leader_epoch)?;
        // Records after the point of divergence do not count as progress.
        if self.follower_divergence(follower, request).is_some() {
            return Ok(false);
        }
        let Some(position) = self.position() else { return Ok(false) };
        let progress = Progress {
            end: request.from,
            synced: request.synced.min(request.from),
            // A follower that reports no start does not hold back the low watermark.
            start: request.start_on_disk.unwrap_or(Offset(i64::MAX)),
        };
        let Role::Leader(leader) = &mut self.role else { return Ok(false) };
        if !leader.replicas.update_progress(follower, broker_epoch, progress, position.end, now) {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        leader.replicas.end_eviction(follower, leader.is_sealed);
        leader.replicas.set_paused(follower, request.bytes_max == 0);
        let may_join = leader.replicas.may_join(follower, &position);
        self.advance_and_wake();
        Ok(may_join)
    }

    /// Returns the leader's offsets that a follower is compared with.
    fn position(&self) -> Option<LeaderPosition> {
        let leader = self.leader().ok()?;
        let epoch_start = leader.epoch_start();
        let acknowledged = leader.acknowledged;
        let Offsets { local_start: start, end, high_watermark, .. } = self.offsets();
        Some(LeaderPosition { start, end, epoch_start, high_watermark, acknowledged })
    }

    /// Returns the followers that the ISR needs to reach its minimum, although their brokers are
    /// marked as read-only. They still ask for records, so those brokers are only unreachable.
    /// Members of the ISR come first, so that it does not change back and forth.
    pub fn needed_followers(
        &self,
        min_insync_replicas: Option<i32>,
        is_read_only: impl Fn(NodeId) -> bool,
    ) -> Vec<NodeId> {
        let Ok(leader) = self.leader() else { return Vec::new() };
        let replicas = leader.replicas();
        let writable_count = replicas.in_sync_followers().filter(|id| !is_read_only(*id)).count();
        let missing_count =
            leader.required_in_sync(min_insync_replicas).saturating_sub(1 + writable_count);
        let fetching = replicas.ends().map(|(id, _)| id);
        let mut needed = Vec::new();
        for id in replicas.in_sync_followers().chain(fetching) {
            let is_candidate = is_read_only(id) && !replicas.is_paused(id) && !needed.contains(&id);
            if is_candidate && needed.len() < missing_count {
                needed.push(id);
            }
        }
        needed
    }

    /// Returns the ISR change to propose now. It counts as pending from then on. For `is_allowed`
    /// see [`Replicas::proposal`](super::Replicas::proposal).
    pub fn propose(
        &mut self,
        now: Instant,
        lag_max: Duration,
        is_allowed: impl Fn(NodeId, Option<i64>) -> bool,
    ) -> Option<IsrProposal> {
        let position = self.position()?;
        let Role::Leader(leader) = &mut self.role else { return None };
        let in_sync = leader.replicas.proposal(now, lag_max, &position, is_allowed)?;
        let joining = leader.replicas.joining(&in_sync);
        leader.replicas.propose(in_sync.clone());
        let partition_epoch = leader.replicas.partition_epoch();
        let epoch = leader.epoch();
        self.advance_and_wake();
        Some(IsrProposal {
            epoch,
            partition_epoch,
            in_sync,
            joining,
            has_unanswered_attempt: false,
        })
    }

    /// Returns whether [`Self::propose`] need not be called until the [fetch
    /// state](Self::fetch_state) or a broker changes.
    pub fn try_quiesce(&mut self) -> bool {
        let Some(position) = self.position() else { return true };
        let Role::Leader(leader) = &mut self.role else { return true };
        leader.replicas.try_quiesce(&position)
    }

    /// Handles the rejection of a proposal. May remove its joining replicas, as the module
    /// documentation explains.
    pub fn proposal_rejected(
        &mut self,
        proposal: &mut IsrProposal,
        code: ErrorCode,
    ) -> ProposalStatus {
        let has_unanswered_attempt = proposal.has_unanswered_attempt;
        match code {
            ErrorCode::InvalidUpdateVersion | ErrorCode::FencedLeaderEpoch => {
                ProposalStatus::Superseded
            }
            ErrorCode::NotController => ProposalStatus::Retry,
            // The earlier attempt may still be committed, so the maximal ISR must stay as it is.
            ErrorCode::StaleBrokerEpoch | ErrorCode::OperationNotAttempted
                if has_unanswered_attempt =>
            {
                ProposalStatus::Retry
            }
            // Without the joining replicas, the proposal can succeed and fence the earlier attempt.
            ErrorCode::IneligibleReplica if has_unanswered_attempt => {
                let joining = std::mem::take(&mut proposal.joining);
                proposal.in_sync.retain(|id| joining.iter().all(|(other, _)| other != id));
                ProposalStatus::Retry
            }
            _ => {
                self.drop_proposal(proposal);
                ProposalStatus::Rejected
            }
        }
    }

    fn drop_proposal(&mut self, proposal: &IsrProposal) {
        if let Role::Leader(leader) = &mut self.role
            && leader.epoch() == proposal.epoch
            && leader.replicas.partition_epoch() == proposal.partition_epoch
        {
            leader.replicas.drop_proposal();
            self.advance_and_wake();
        }
    }
}
