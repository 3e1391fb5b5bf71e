//! Operator requests to add or remove voters (KIP-853).

use std::collections::BTreeSet;
use std::time::Duration;

use client::boxed;
use engine::controller::ApiError;
use protocol::ErrorCode;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use tokio::time::{Instant, sleep};

use super::host::RaftHost;
use super::membership::LIVENESS_TIMEOUT;
use super::message::{JoinRequest, LeaveRequest, Message, QuorumRole};
use super::types::Member;

/// The interval at which the removal of a node is retried. A node that has just stopped may still
/// count as alive.
const REMOVE_RETRY_DELAY: Duration = Duration::from_millis(500);

impl RaftHost {
    /// Makes a controller a voter. The controller must be running, and receives the whole log
    /// before it becomes a voter.
    #[boxed]
    pub async fn add_voter(&self, id: DirectoryId, member: Member) -> Result<(), ApiError> {
        let voters = self.describe_quorum().await.voters;
        let node = member.node_id;
        if let Some(known) = voters.iter().find(|voter| voter.id == node) {
            let message =
                format!("node {node} is already a voter, with directory.id {}", known.directory_id);
            return Err(ApiError::new(ErrorCode::DuplicateVoter, message));
        }
        let joining = JoinRequest { directory_id: id, member, role: QuorumRole::VoterNow };
        self.call_leader(Message::Join(joining)).await
    }

    /// Demotes a voter to an observer. It still receives the log until it stops.
    #[boxed]
    pub async fn remove_voter(&self, node: NodeId, id: DirectoryId) -> Result<(), ApiError> {
        let voters = self.describe_quorum().await.voters;
        if !voters.iter().any(|voter| (voter.id, voter.directory_id) == (node, id)) {
            let voters: BTreeSet<String> =
                voters.iter().map(|one| format!("{} ({})", one.id, one.directory_id)).collect();
            let voters = voters.into_iter().collect::<Vec<_>>().join(", ");
            let message = format!(
                "node {node} with directory.id {id} is not a voter; the voters are: {voters}"
            );
            return Err(ApiError::new(ErrorCode::VoterNotFound, message));
        }
        self.call_leader(Message::Leave(LeaveRequest::Voter(id))).await
    }

    /// Removes a node that is permanently gone, unless it is a voter.
    ///
    /// A node that has just stopped may still count as alive, so the request is retried for a few
    /// seconds.
    #[boxed]
    pub async fn remove_node(&self, node: NodeId) -> Result<(), ApiError> {
        let until = Instant::now() + 2 * LIVENESS_TIMEOUT;
        loop {
            let outcome = self.call_leader(Message::Leave(LeaveRequest::Node(node))).await;
            if outcome.is_ok() || Instant::now() >= until {
                return outcome;
            }
            sleep(REMOVE_RETRY_DELAY).await;
        }
    }

    async fn call_leader(&self, message: Message) -> Result<(), ApiError> {
        let outcome = self.call_active(&message, self.known_controllers(&[])).await;
        outcome.map(drop).map_err(|reason| ApiError::new(ErrorCode::InvalidRequest, reason))
    }
}
