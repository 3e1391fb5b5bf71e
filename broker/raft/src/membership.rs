//! The membership: how nodes join and leave the quorum. Only the active controller can change it.
//!
//! A new node first copies the whole log as an observer. A node that returns with an empty disk is
//! a new member, because it has lost the votes and acknowledgements of its old identity. It
//! replaces the old member in a single change, which a majority must accept.
//!
//! Raft allows one change at a time, so each request needs a [permit](MembershipPermit). A request
//! releases its permit while its node copies the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::KnownFeature;
use openraft::type_config::TypeConfigExt;
use openraft::{ChangeMembers, Instant as _, ServerState};
use platform::Clock;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use super::addresses::Addresses;
use super::commit::hand_over;
use super::message::{JoinRequest, LeaveRequest, QuorumRole, Response};
use super::state_machine::Raft;
use super::types::{Member, Membership, Metrics, Types, error_text};

/// A node that was heard from within this time is considered alive, and cannot be replaced.
pub(crate) const LIVENESS_TIMEOUT: Duration = Duration::from_secs(3);

/// The time after which a request to become a voter expires. Waiting nodes repeat their request
/// more often than this.
const CANDIDACY_TIMEOUT: Duration = Duration::from_secs(10);

/// The time after which the active controller completes a pending change of voters by itself.
const CHANGE_MAX: Duration = Duration::from_secs(3);

/// The delay before a removed leader retries the leadership transfer.
const RESIGN_RETRY_DELAY: Duration = Duration::from_millis(250);

/// The maximum time that a request waits for earlier changes.
const PERMIT_WAIT_MAX: Duration = Duration::from_secs(10);

/// The interval at which a request checks whether an abandoned change has been committed.
const COMMIT_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum time that a request waits for a new voter to copy the log. Kafka's tools wait 30
/// seconds for the response.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(20);

/// The answer to a node that cannot join or leave, because only the active controller can change
/// the membership.
const NO_CONTROLLER: &str =
    "there is no active controller, and nodes with empty disks cannot elect one";

/// Makes all changes to the membership.
pub(crate) struct Members {
    raft: Raft,
    addresses: Addresses,
    clock: Clock,
    /// Locked for the duration of a [`MembershipPermit`].
    candidates: Mutex<Candidates>,
}

/// The nodes that wait to become voters, and when they last asked. They are promoted once that
/// makes the number of voters odd.
type Candidates = BTreeMap<DirectoryId, Instant>;

/// The exclusive right to change the membership.
struct MembershipPermit<'a> {
    candidates: MutexGuard<'a, Candidates>,
    /// The membership when the permit was acquired. It is committed, and has a single set of
    /// voters.
    membership: Membership,
}

impl Members {
    pub(crate) fn new(raft: Raft, addresses: Addresses, clock: Clock) -> Self {
        Self { raft, addresses, clock, candidates: Mutex::default() }
    }

    /// Adds a node, replacing an earlier member with the same `node.id`, or updates its entry.
    pub(crate) async fn add(&self, joining: JoinRequest) -> Result<Response, String> {
        if let Some(elsewhere) = redirect(&self.metrics(), &self.addresses)? {
            return Ok(elsewhere);
        }
        let JoinRequest { directory_id: id, member, role } = joining;
        let node = member.node_id;
        match self.add_observer(id, member).await? {
            Some(index) if role != QuorumRole::Observer => {
                self.wait_for_copy(id, node, index).await?;
                self.promote(id, node, role).await
            }
            _ => Ok(Response::Accepted),
        }
    }

    /// Removes a member, or demotes a voter to an observer.
    pub(crate) async fn remove(&self, leaving: LeaveRequest) -> Result<Response, String> {
        if let Some(elsewhere) = redirect(&self.metrics(), &self.addresses)? {
            return Ok(elsewhere);
        }
        let permit = self.acquire_permit().await?;
        let mut voters = permit.voters();
        match leaving {
            LeaveRequest::Voter(id) => {
                if !voters.remove(&id) {
                    return Err(format!("no voter has directory.id {id}"));
                }
                if voters.is_empty() {
                    return Err("it is the only voter".into());
                }
                self.check_live_majority(&permit, &voters).await?;
                info!(directory = %id, "removing a voter");
                self.change(ChangeMembers::ReplaceAllVoters(voters)).await?;
            }
            LeaveRequest::Node(node) => {
                let gone = &permit.directories_of(node) - &voters;
                // A removed broker stops receiving the metadata log, so a live one would never
                // learn that it has to register again.
                if is_alive(&self.metrics(), &gone) {
                    return Err(format!("node {node} is still running"));
                }
                if !gone.is_empty() {
                    self.change(ChangeMembers::RemoveNodes(gone)).await?;
                }
            }
        }
        Ok(Response::Accepted)
    }

    /// Fails unless a majority of these voters responds within [`LIVENESS_TIMEOUT`].
    ///
    /// A change applies as soon as it is appended, and only that majority can commit or undo it.
    /// Until then, nothing else is committed. etcd calls this check `strict-reconfig-check`.
    async fn check_live_majority(
        &self,
        permit: &MembershipPermit<'_>,
        voters: &BTreeSet<DirectoryId>,
    ) -> Result<(), String> {
        // An earlier response may be from a voter that has just died.
        let began = Types::now();
        let has_responded = |metrics: &Metrics, id: &DirectoryId| {
            let last = metrics.heartbeat.as_ref().and_then(|times| times.get(id)?.as_ref());
            *id == metrics.id || last.is_some_and(|at| **at >= began)
        };
        let has_majority = |metrics: &Metrics| {
            voters.iter().filter(|id| has_responded(metrics, id)).count() * 2 > voters.len()
        };
        let wait = self.raft.wait(None);
        if let Ok(waited) = timeout(LIVENESS_TIMEOUT, wait.metrics(has_majority, "majority")).await
        {
            return waited.map(drop).map_err(error_text);
        }

        let metrics = self.metrics();
        // Only a leader gets responses.
        if metrics.state != ServerState::Leader {
            return Err(NO_CONTROLLER.into());
        }
        let mut silent_nodes = Vec::new();
        for (id, member) in permit.membership.nodes() {
            if voters.contains(id) && !has_responded(&metrics, id) {
                silent_nodes.push(member.node_id.to_string());
            }
        }
        Err(format!(
            "the remaining voters would have no majority, because these are not responding: {}. \
             Start them, or remove them first",
            silent_nodes.join(", ")
        ))
    }

    /// Completes a change of voters that was interrupted because the client or the active
    /// controller that started it is gone.
    pub(crate) async fn complete_change(self: Arc<Self>) {
        loop {
            sleep(CHANGE_MAX).await;
            let metrics = self.metrics();
            let leads = metrics.running_state.is_ok() && metrics.state == ServerState::Leader;
            if !leads || !is_changing(&metrics) {
                return;
            }
            if let Err(error) = self.acquire_permit().await {
                debug!(error, "cannot complete an interrupted change of voters yet");
            }
        }
    }

    /// Transfers the leadership of a removed leader to a voter, with retries (KIP-853).
    ///
    /// openraft lets an observer lead. The other nodes look for the active controller only among
    /// the voters, however, so it would get no heartbeats, and fence all brokers.
    pub(crate) async fn resign(self: Arc<Self>) {
        info!("this controller was removed from the voters; resigning as leader");
        while is_removed_leader(&self.metrics()) {
            hand_over(&self.raft).await;
            sleep(RESIGN_RETRY_DELAY).await;
        }
    }

    /// Adds a node as an observer, or updates its entry. Returns the index of the entry that adds
    /// it, or `None` if it is a voter.
    async fn add_observer(
        &self,
        id: DirectoryId,
        mut member: Member,
    ) -> Result<Option<u64>, String> {
        let permit = self.acquire_permit().await?;
        let node = member.node_id;
        let voters = permit.voters();
        let replaced = self.replaced_by(&permit, id, node)?;
        if let Some(known) = permit.membership.get_node(&id) {
            // An operator who adds a voter specifies its addresses, but not its features.
            if member.features.is_empty() {
                member.features.clone_from(&known.features);
            }
            if *known != member {
                info!(%node, endpoints = ?member.endpoints, "the addresses or features of a quorum member changed");
            } else if voters.contains(&id) {
                return Ok(None);
            }
        } else {
            info!(%node, directory = %id, "a node is joining the quorum");
        }
        let changes = vec![
            ChangeMembers::SetNodes(BTreeMap::from([(id, member)])),
            ChangeMembers::RemoveNodes(&replaced - &voters),
        ];
        let index = self.change(ChangeMembers::Batch(changes)).await?;
        Ok((!voters.contains(&id)).then_some(index))
    }

    /// Waits until a member has the log up to `index`. A voter that is not running could leave the
    /// quorum without a majority.
    async fn wait_for_copy(&self, id: DirectoryId, node: NodeId, index: u64) -> Result<(), String> {
        let has_copied = move |metrics: &Metrics| match &metrics.replication {
            Some(copies) if metrics.id != id => {
                copies.get(&id).and_then(Option::as_ref).is_some_and(|last| last.index >= index)
            }
            _ => true,
        };
        let wait = self.raft.wait(None);
        let Ok(metrics) = timeout(CATCH_UP_WAIT_MAX, wait.metrics(has_copied, "copy")).await else {
            return Err(format!(
                "node {node} with directory.id {id} has not copied the metadata log within {CATCH_UP_WAIT_MAX:?}, so it \
                 remains an observer. Check that it is running and reachable, and try again"
            ));
        };
        metrics.map_err(error_text)?.replication.map(drop).ok_or_else(|| NO_CONTROLLER.to_owned())
    }

    /// Makes an observer a voter, unless it has to wait for another candidate.
    async fn promote(
        &self,
        id: DirectoryId,
        node: NodeId,
        role: QuorumRole,
    ) -> Result<Response, String> {
        let mut permit = self.acquire_permit().await?;
        let voters = permit.voters();
        if voters.contains(&id) {
            return Ok(Response::Accepted);
        }
        let staying = &voters - &self.replaced_by(&permit, id, node)?;
        let new = if role == QuorumRole::VoterNow || staying != voters {
            BTreeSet::from([id])
        } else {
            permit.granted(id, self.clock.instant())
        };
        if !new.contains(&id) {
            return Ok(Response::JoinedAsObserver(
                "the number of voters would be even; another controller must join first".into(),
            ));
        }
        self.raft.change_membership(&staying | &new, false).await.map_err(error_text)?;
        info!(%node, directory = %id, "a node became a voter");
        Ok(Response::Accepted)
    }

    /// Returns the other directories with this `node.id`. Fails if one of them is alive, since two
    /// nodes then have the same id.
    fn replaced_by(
        &self,
        permit: &MembershipPermit<'_>,
        id: DirectoryId,
        node: NodeId,
    ) -> Result<BTreeSet<DirectoryId>, String> {
        let mut others = permit.directories_of(node);
        let metrics = self.metrics();
        others.remove(&id);
        if is_alive(&metrics, &others) || others.contains(&metrics.id) {
            return Err(format!(
                "node.id {node} is already in use by another live node. Give each node its own node.id"
            ));
        }
        Ok(others)
    }

    /// Waits for all earlier changes. A change outlives a request that is dropped, so the lock
    /// alone is not enough.
    async fn acquire_permit(&self) -> Result<MembershipPermit<'_>, String> {
        let permit = async {
            let candidates = self.candidates.lock().await;
            loop {
                // Read Raft's state directly, because its metrics may not reflect the last change
                // yet.
                let state = self.raft.with_raft_state(|state| state.membership_state.clone());
                let state = state.await.map_err(error_text)?;
                let membership = state.effective().membership().clone();
                if state.effective().log_id() != state.committed().log_id() {
                    sleep(COMMIT_CHECK_INTERVAL).await;
                } else if membership.get_joint_config().len() > 1 {
                    self.change(ChangeMembers::AddVoterIds(BTreeSet::new())).await?;
                    info!("completed an interrupted change of voters");
                } else {
                    return Ok::<_, String>(MembershipPermit { candidates, membership });
                }
            }
        };
        timeout(PERMIT_WAIT_MAX, permit).await.map_err(|_| {
            "an earlier change of the quorum is not complete. Check that a majority of the voters is running".to_owned()
        })?
    }

    /// Commits a change, and returns the index of its last entry. A voter that it removes becomes
    /// an observer.
    async fn change(&self, change: ChangeMembers<DirectoryId, Member>) -> Result<u64, String> {
        match self.raft.change_membership(change, true).await {
            Ok(written) => Ok(written.log_id.index),
            Err(error) if error.forward_to_leader().is_some() => Err(NO_CONTROLLER.into()),
            Err(error) => Err(error.to_string()),
        }
    }

    fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow().clone()
    }
}

impl MembershipPermit<'_> {
    fn voters(&self) -> BTreeSet<DirectoryId> {
        self.membership.voter_ids().collect()
    }

    /// Returns the members with this `node.id`.
    fn directories_of(&self, node: NodeId) -> BTreeSet<DirectoryId> {
        let members = self.membership.nodes().filter(|(_, member)| member.node_id == node);
        members.map(|(id, _)| *id).collect()
    }

    /// Records this node's request, and returns the candidates that become voters now.
    fn granted(&mut self, id: DirectoryId, now: Instant) -> BTreeSet<DirectoryId> {
        let voters = self.voters();
        let membership = &self.membership;
        let is_observer =
            |id: &DirectoryId| membership.get_node(id).is_some() && !voters.contains(id);
        self.candidates.insert(id, now);
        self.candidates.retain(|id, at| now.since(*at) < CANDIDACY_TIMEOUT && is_observer(id));
        let mut granted: BTreeSet<DirectoryId> = self.candidates.keys().copied().collect();
        if (voters.len() + granted.len()).is_multiple_of(2) {
            granted.pop_last();
        }
        granted
    }
}

/// Returns where to find the active controller, or `None` if it is this node.
fn redirect(metrics: &Metrics, addresses: &Addresses) -> Result<Option<Response>, String> {
    if metrics.state == ServerState::Leader {
        return Ok(None);
    }
    let leader = metrics.current_leader.filter(|leader| *leader != metrics.id);
    let leader = leader.map(|leader| addresses.of(leader)).filter(|at| !at.is_empty());
    match leader {
        Some(leader) => Ok(Some(Response::Redirect(leader.to_vec()))),
        None => Err(NO_CONTROLLER.into()),
    }
}

/// Returns whether any of these members has responded recently.
fn is_alive(metrics: &Metrics, these: &BTreeSet<DirectoryId>) -> bool {
    let heartbeats = metrics.heartbeat.iter().flatten().filter(|(id, _)| these.contains(*id));
    heartbeats.filter_map(|(_, at)| at.as_ref()).any(|at| at.elapsed() < LIVENESS_TIMEOUT)
}

/// Returns the features that the other nodes of the cluster support.
pub(crate) fn known_features(metrics: &Metrics) -> Vec<(NodeId, Vec<KnownFeature>)> {
    let members = metrics.membership_config.membership().nodes();
    let others = members.filter(|(id, _)| **id != metrics.id);
    others.map(|(_, member)| (member.node_id, member.features.clone())).collect()
}

/// Returns whether a change of voters is pending. Until it is complete, entries need majorities of
/// both the old and the new voters.
pub(crate) fn is_changing(metrics: &Metrics) -> bool {
    metrics.membership_config.membership().get_joint_config().len() > 1
}

/// Returns whether this node leads, although its removal from the voters is committed. Until that
/// commit it must go on leading, because the remaining voters may lack the entry (Ongaro's thesis,
/// section 4.2.2).
pub(crate) fn is_removed_leader(metrics: &Metrics) -> bool {
    let leads = metrics.running_state.is_ok() && metrics.state == ServerState::Leader;
    let latest = &metrics.membership_config;
    let is_committed = latest.log_id() == metrics.committed_membership_config.log_id();
    let is_voter = latest.voter_ids().any(|voter| voter == metrics.id);
    leads && is_committed && !is_voter
}
