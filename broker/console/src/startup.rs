//! The state of a node that does not serve clients yet.

use std::sync::Arc;
use std::time::Duration;

use client::Address;
use client::platform::Connector;
use futures::future::join_all;
use protocol::ids::NodeId;
use raft::{RaftHost, ReplicaInfo};
use tokio::time::timeout;

use super::snapshot::active_controller;

/// The time that another controller may take to accept a connection.
const CONNECT_WAIT: Duration = Duration::from_secs(1);

/// A node that has opened its metadata log.
#[derive(Clone, Debug)]
pub(crate) struct Joining {
    pub(crate) host: Arc<RaftHost>,
    pub(crate) connector: Arc<dyn Connector>,
}

/// The voters of a quorum without an active controller, each with `true` if its port accepts
/// connections. Empty if they are unknown.
#[derive(Debug)]
pub(crate) struct MissingQuorum(pub(crate) Vec<(NodeId, bool)>);

impl Joining {
    /// Returns the quorum if this node is waiting for it.
    pub(crate) async fn missing_quorum(self) -> Option<MissingQuorum> {
        if self.host.is_alone() || active_controller(&self.host).await.is_some() {
            return None;
        }
        let voters = self.host.quorum().voters;
        Some(MissingQuorum(join_all(voters.iter().map(|voter| self.probe(voter))).await))
    }

    async fn probe(&self, voter: &ReplicaInfo) -> (NodeId, bool) {
        let Some(endpoint) = voter.endpoints.first() else { return (voter.id, false) };
        let address = Address::new(&*endpoint.host, endpoint.port);
        let connected = timeout(CONNECT_WAIT, self.connector.connect(&address)).await;
        (voter.id, connected.is_ok_and(|stream| stream.is_ok()))
    }
}
