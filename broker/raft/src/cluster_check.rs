//! The cluster check: a starting member verifies that the controllers in its configuration belong
//! to its own cluster.
//!
//! Nodes that used to run standalone may be given a shared configuration. Each has a log in which
//! it is the only voter, so each would lead its own cluster, and clients would write to whichever
//! one they reach.

use std::time::Duration;

use engine::metadata::Endpoint;
use tokio::time::{Instant, sleep};

use super::configured::{Answers, ConfiguredController, JoinOptions, RETRY_DELAY, address};
use super::host::RaftHost;
use super::message::NodeInfo;
use super::quorum::{QuorumInfo, ReplicaInfo};
use super::start_error::StartError;

/// The maximum time that a starting member waits for controllers that are in its configuration but
/// not in its log.
const UNKNOWN_WAIT_MAX: Duration = Duration::from_secs(3);

impl RaftHost {
    /// Checks that the controllers in the configuration belong to the cluster of this node's log. A
    /// controller that the log does not contain gets some time to respond, since the nodes may be
    /// starting together.
    pub(crate) async fn check_cluster(
        &self,
        me: &NodeInfo,
        options: &JoinOptions,
        mut answers: Answers<'_>,
    ) -> Result<(), StartError> {
        let mut quorum = self.quorum.clone();
        let members = quorum.wait_for(|quorum| !quorum.voters.is_empty()).await;
        let Ok(members) = members.map(|members| members.clone()) else {
            return Err(self.why_stopped().await);
        };
        let began = Instant::now();
        loop {
            let known_peers = self.local.known_peers();
            let known_peers = known_peers.iter().filter(|peer| options.names(&peer.endpoints));
            let answered = answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
            let others: Vec<&NodeInfo> = answered.chain(known_peers).collect();
            if let Some(reason) = foreign_controller(me, &members, &others) {
                return Err(StartError::OtherControllers(reason));
            }
            let mut unresponsive = answers.iter().filter(|(_, answer)| answer.is_err());
            let all_are_known = unresponsive.all(|(named, _)| is_known(named, &members));
            if all_are_known || began.elapsed() >= UNKNOWN_WAIT_MAX {
                return Ok(());
            }
            sleep(RETRY_DELAY).await;
            answers = self.call_all(me, options).await;
        }
    }
}

impl JoinOptions {
    /// Returns whether the configuration has a controller at one of these addresses.
    fn names(&self, endpoints: &[Endpoint]) -> bool {
        let is_at = |named: &ConfiguredController| {
            endpoints
                .iter()
                .any(|at| address(&named.endpoints) == address(std::slice::from_ref(at)))
        };
        self.controllers.iter().any(is_at)
    }
}

/// Returns whether the log contains a configured controller, by its id or by its address.
fn is_known(named: &ConfiguredController, members: &QuorumInfo) -> bool {
    let mut all = members.voters.iter().chain(&members.observers);
    all.any(|member| match named.id {
        Some(id) => member.id == id,
        None => address(&member.endpoints) == address(&named.endpoints),
    })
}

/// Returns an error message if this member must not start because a controller in its configuration
/// belongs to another cluster.
///
/// If that controller has the same node id as another voter in the log, it has taken over that
/// voter's address. This must not stop a healthy majority, so a voter only logs a warning. An
/// observer fails only if it can reach no member of its own cluster.
fn foreign_controller(me: &NodeInfo, members: &QuorumInfo, others: &[&NodeInfo]) -> Option<String> {
    let is_voter = members.voters.iter().any(|voter| voter.directory_id == me.directory_id);
    let is_ours = |other: &&NodeInfo| {
        other.directory_id != me.directory_id && other.cluster_id == me.cluster_id
    };
    let reaches_ours = others.iter().any(is_ours);
    for other in others.iter().filter(|other| other.has_log) {
        let at = address(&other.endpoints);
        let Some(reason) = belongs_elsewhere(me, other, &at) else { continue };
        let has_same_node_id = |voter: &ReplicaInfo| {
            voter.id == other.node_id && voter.directory_id != me.directory_id
        };
        let is_replaced = members.voters.iter().any(has_same_node_id);
        if !is_replaced || !(is_voter || reaches_ours) {
            return Some(reason);
        }
        tracing::warn!("a node from another cluster is using a controller's address: {reason}");
    }
    None
}

/// Returns an error message if the two nodes belong to different clusters.
pub(crate) fn belongs_elsewhere(me: &NodeInfo, other: &NodeInfo, at: &str) -> Option<String> {
    let ours = me.cluster_id.as_ref()?;
    let theirs = other.cluster_id.as_ref()?;
    let node = other.node_id;
    (ours != theirs).then(|| {
        format!("node {node} at {at} belongs to cluster {theirs}, but this node belongs to {ours}")
    })
}

#[cfg(test)]
mod tests {
    use protocol::ids::NodeId;
    use storage::dir::DirectoryId;

    use super::*;

    fn node_info(id: i32, cluster: &str) -> NodeInfo {
        NodeInfo {
            node_id: NodeId(id),
            directory_id: DirectoryId::from_random(u128::try_from(id).expect("small") << 8),
            cluster_id: Some(cluster.into()),
            has_log: true,
            endpoints: Vec::new(),
            features: Vec::new(),
            adopted: None,
        }
    }

    /// Runs the check against another configured controller, as a member of a cluster with these
    /// voters.
    fn run_check(voters: &[i32], other: &NodeInfo, ours_answers: bool) -> Option<String> {
        let of_ours = |id| node_info(id, "ours");
        let voter =
            |id: &i32| ReplicaInfo::without_progress(NodeId(*id), of_ours(*id).directory_id);
        let voters = voters.iter().map(voter).collect();
        let members = QuorumInfo { voters, ..QuorumInfo::default() };
        let second = of_ours(2);
        let others = if ours_answers { vec![other, &second] } else { vec![other] };
        foreign_controller(&of_ours(1), &members, &others)
    }

    #[test]
    fn a_member_rejects_foreign_controllers_unless_they_replace_one_of_its_own() {
        let theirs = |id| NodeInfo {
            directory_id: DirectoryId::from_random(99 << 8),
            ..node_info(id, "theirs")
        };
        assert!(run_check(&[1], &theirs(2), false).is_some(), "each was a cluster of its own");
        assert!(run_check(&[1], &theirs(1), false).is_some(), "the same, with equal node ids");
        assert!(
            run_check(&[1, 2, 3], &theirs(4), true).is_some(),
            "no voter here has that node id"
        );
        assert!(run_check(&[1, 2, 3], &theirs(3), true).is_none(), "the majority is healthy");
        assert!(run_check(&[1, 2, 3], &theirs(3), false).is_none(), "it may be the first to start");
        assert!(run_check(&[2, 3], &theirs(3), false).is_some(), "a broker with wrong addresses");
        assert!(run_check(&[2, 3], &theirs(3), true).is_none(), "a broker with one wrong address");
        let empty = NodeInfo { has_log: false, ..theirs(2) };
        assert!(run_check(&[1], &empty, false).is_none(), "it has no log yet");
    }
}
