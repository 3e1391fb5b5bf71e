//! The membership: how nodes join and leave the quorum. Only the active controller can change it.
//!
//! A new node first copies the whole log as an observer. A node that returns with an empty disk is a new member, because
//! it has lost the votes and acknowledgements of its old identity. It replaces the old member in a
//! single change, which a majority must accept.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::{ChangeMembers, Instant as _, ServerState};
use parking_lot::Mutex;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use storage::disk::Disk;
use tokio::time::sleep;
use tracing::{debug, info};

use super::addresses::Addresses;
use super::message::{Answer, Joining, Leaving, QuorumRole};
use super::state_machine::Raft;
use super::types::{Member, Membership, Metrics, error_text};
use crate::machine::Instant;
use crate::metadata::KnownFeature;
use crate::platform::Clock;

/// A node that was heard from within this time is considered alive, and cannot be replaced.
pub(super) const HEARD_WITHIN: Duration = Duration::from_secs(3);

/// The time after which a request to become a voter expires. Waiting nodes repeat their request more often than this.
const CANDIDACY_TIMEOUT: Duration = Duration::from_secs(10);

/// The time after which the active controller completes a pending change of voters by itself.
const CHANGE_MAX: Duration = Duration::from_secs(3);

/// The answer to a node that cannot join or leave, because only the active controller can change the membership.
const NO_CONTROLLER: &str =
    "there is no active controller, and nodes with empty disks cannot elect one";

/// The nodes that wait to become voters, and when they last asked. They are promoted once that makes the number of voters odd.
#[derive(Debug)]
pub(super) struct VoterCandidates {
    pub(super) clock: Clock,
    pub(super) asked_at: Mutex<BTreeMap<DirectoryId, Instant>>,
}

impl VoterCandidates {
    /// Records this node's request, and returns the candidates that become voters now.
    fn granted(&self, id: DirectoryId, membership: &Membership) -> BTreeSet<DirectoryId> {
        let now = self.clock.instant();
        let mut candidates = self.asked_at.lock();
        candidates.insert(id, now);
        let voters: BTreeSet<DirectoryId> = membership.voter_ids().collect();
        candidates.retain(|id, at| now.since(*at) < CANDIDACY_TIMEOUT && !voters.contains(id));
        let mut granted: BTreeSet<DirectoryId> = candidates.keys().copied().collect();
        if (voters.len() + granted.len()).is_multiple_of(2) {
            granted.pop_last();
        }
        granted
    }
}

/// Returns where to find the active controller, or `None` if it is this node.
fn redirect(metrics: &Metrics, addresses: &Addresses) -> Result<Option<Answer>, String> {
    if metrics.state == ServerState::Leader {
        return Ok(None);
    }
    let leader = metrics.current_leader.filter(|leader| *leader != metrics.id);
    let leader = leader.map(|leader| addresses.of(leader)).filter(|at| !at.is_empty());
    match leader {
        Some(leader) => Ok(Some(Answer::Redirect(leader.to_vec()))),
        None => Err(NO_CONTROLLER.into()),
    }
}

/// Adds a node, replacing an earlier member with the same `node.id`, or updates its entry.
pub(super) async fn add_member<D: Disk>(
    raft: &Raft<D>,
    addresses: &Addresses,
    candidates: &VoterCandidates,
    joining: Joining,
) -> Result<Answer, String> {
    let Joining { directory_id: id, mut member, role } = joining;
    let metrics = raft.metrics().borrow().clone();
    if let Some(elsewhere) = redirect(&metrics, addresses)? {
        return Ok(elsewhere);
    }
    let membership = metrics.membership_config.membership();
    let before = others_with_same_node_id(&metrics, id, &member)?;
    let known = membership.get_node(&id);
    // An operator who adds a voter specifies its addresses, but not its features.
    if let Some(known) = known.filter(|_| member.features.is_empty()) {
        member.features.clone_from(&known.features);
    }
    let votes = membership.voter_ids().any(|voter| voter == id);
    let node = member.node_id;
    if known.is_some_and(|known| *known != member) {
        info!(%node, endpoints = ?member.endpoints, "the addresses or features of a quorum member changed");
        change(raft, ChangeMembers::SetNodes(BTreeMap::from([(id, member.clone())]))).await?;
    }
    if votes {
        return Ok(Answer::Accepted);
    }
    if known.is_none() {
        info!(%node, directory = %id, "a node is joining the quorum");
    }
    let added = raft.add_learner(id, member, role != QuorumRole::Observer).await;
    added.map_err(|error| match error.forward_to_leader() {
        Some(_) => NO_CONTROLLER.to_owned(),
        None => error.to_string(),
    })?;
    let (had_votes, had_none): (BTreeSet<_>, BTreeSet<_>) =
        before.into_iter().partition(|old| membership.voter_ids().any(|voter| voter == *old));
    if !had_none.is_empty() {
        change(raft, ChangeMembers::RemoveNodes(had_none)).await?;
    }
    let new = match role {
        QuorumRole::Observer => return Ok(Answer::Accepted),
        QuorumRole::VoterNow => BTreeSet::from([id]),
        QuorumRole::Voter if !had_votes.is_empty() => BTreeSet::from([id]),
        QuorumRole::Voter => candidates.granted(id, membership),
    };
    if !new.contains(&id) {
        return Ok(Answer::JoinedAsObserver(
            "the number of voters would be even; another controller must join first".into(),
        ));
    }
    let mut voters: BTreeSet<DirectoryId> = membership.voter_ids().collect();
    voters.retain(|voter| !had_votes.contains(voter));
    voters.extend(new);
    raft.change_membership(voters, false).await.map_err(error_text)?;
    info!(%node, directory = %id, "a node became a voter");
    Ok(Answer::Accepted)
}

/// Returns the other directories with this `node.id`. Fails if one of them is alive, since two nodes then have the same id.
fn others_with_same_node_id(
    metrics: &Metrics,
    id: DirectoryId,
    member: &Member,
) -> Result<BTreeSet<DirectoryId>, String> {
    let membership = metrics.membership_config.membership();
    let has_it =
        |(other, at): &(&DirectoryId, &Member)| **other != id && at.node_id == member.node_id;
    let before: BTreeSet<DirectoryId> =
        membership.nodes().filter(has_it).map(|(other, _)| *other).collect();
    if is_alive(metrics, &before) || before.contains(&metrics.id) {
        let node = member.node_id;
        return Err(format!(
            "node.id {node} is already in use by another live node. Give each node its own node.id"
        ));
    }
    Ok(before)
}

/// Returns whether any of these members has responded recently.
fn is_alive(metrics: &Metrics, these: &BTreeSet<DirectoryId>) -> bool {
    let heard = metrics.heartbeat.iter().flatten().filter(|(id, _)| these.contains(*id));
    heard.filter_map(|(_, at)| at.as_ref()).any(|at| at.elapsed() < HEARD_WITHIN)
}

/// Removes a member, or demotes a voter to an observer.
pub(super) async fn remove_member<D: Disk>(
    raft: &Raft<D>,
    addresses: &Addresses,
    leaving: Leaving,
) -> Result<Answer, String> {
    let metrics = raft.metrics().borrow().clone();
    if let Some(elsewhere) = redirect(&metrics, addresses)? {
        return Ok(elsewhere);
    }
    let membership = metrics.membership_config.membership();
    match leaving {
        Leaving::Voter(id) => {
            let mut voters: BTreeSet<DirectoryId> = membership.voter_ids().collect();
            if !voters.remove(&id) {
                return Err(format!("no voter has directory.id {id}"));
            }
            if voters.is_empty() {
                return Err("it is the only voter".into());
            }
            info!(directory = %id, "removing a voter");
            raft.change_membership(voters, true).await.map_err(error_text)?;
        }
        Leaving::Node(node) => {
            let votes = |id: &DirectoryId| membership.voter_ids().any(|voter| voter == *id);
            let gone = membership.nodes().filter(|(id, at)| at.node_id == node && !votes(id));
            let gone: BTreeSet<DirectoryId> = gone.map(|(id, _)| *id).collect();
            // A removed broker stops receiving the metadata log, so a live one would never learn that it has to register again.
            if is_alive(&metrics, &gone) {
                return Err(format!("node {node} is still running"));
            }
            if !gone.is_empty() {
                change(raft, ChangeMembers::RemoveNodes(gone)).await?;
            }
        }
    }
    Ok(Answer::Accepted)
}

/// Returns the features that the other nodes of the cluster support.
pub(super) fn known_features(metrics: &Metrics) -> Vec<(NodeId, Vec<KnownFeature>)> {
    let members = metrics.membership_config.membership().nodes();
    let others = members.filter(|(id, _)| **id != metrics.id);
    others.map(|(_, member)| (member.node_id, member.features.clone())).collect()
}

/// Returns whether a change of voters is pending. Until it is complete, entries need majorities of both the old and the new voters.
pub(super) fn is_changing(metrics: &Metrics) -> bool {
    metrics.membership_config.membership().get_joint_config().len() > 1
}

/// Completes a change of voters that was interrupted because the client or the active controller that started it is gone.
pub(super) async fn complete_change<D: Disk>(raft: Raft<D>) {
    let is_due = || {
        let metrics = raft.metrics();
        let metrics = metrics.borrow();
        metrics.running_state.is_ok()
            && metrics.state == ServerState::Leader
            && is_changing(&metrics)
    };
    loop {
        sleep(CHANGE_MAX).await;
        if !is_due() {
            return;
        }
        match change(&raft, ChangeMembers::AddVoterIds(BTreeSet::new())).await {
            Ok(()) => info!("completed an interrupted change of voters"),
            Err(error) => debug!(error, "cannot complete an interrupted change of voters yet"),
        }
    }
}

async fn change<D: Disk>(
    raft: &Raft<D>,
    change: ChangeMembers<DirectoryId, Member>,
) -> Result<(), String> {
    raft.change_membership(change, true).await.map(drop).map_err(error_text)
}
