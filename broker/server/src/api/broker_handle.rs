//! Gives a node's controller listener access to the node's broker.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use super::{ClientConnection, Dispatcher, RawResponse};
use crate::Broker;
use crate::access::audit::Interface;

/// A handle to the broker that serves admin requests. The broker exists only after its node has
/// joined a cluster, and is dropped with the node. Raft messages must not depend on the broker, or
/// the cluster could never form. All clones of a handle refer to the same broker.
#[derive(Clone, Debug, Default)]
pub(crate) struct BrokerHandle(Arc<OnceLock<Weak<Broker>>>);

impl BrokerHandle {
    /// Sets the broker, when the node becomes part of a cluster.
    pub(crate) fn set(&self, broker: &Arc<Broker>) {
        self.0.set(Arc::downgrade(broker)).expect("a node joins once");
    }

    /// Returns whether the node has become part of a cluster.
    pub(crate) fn is_set(&self) -> bool {
        self.0.get().is_some()
    }

    /// Returns the broker, if the node is part of a cluster.
    pub(crate) fn get(&self) -> Option<Arc<Broker>> {
        self.0.get().and_then(Weak::upgrade)
    }

    /// Audits the denial of an inter-node message. The audit log only exists once the node has
    /// joined.
    pub(crate) fn audit_denial(&self, peer: &ClientConnection) {
        let Some(broker) = self.get() else { return };
        let client = peer.client("", Interface::Raft);
        let cluster = (ResourceType::Cluster, CLUSTER_NAME);
        broker.access.record_decision(&client, Operation::ClusterAction, cluster, false);
    }

    /// Runs the part of a request that must finish before the connection's next request is handled.
    pub(crate) fn dispatch(&self, peer: &mut ClientConnection, request: Bytes) -> RawResponse {
        match self.0.get().map(Weak::upgrade) {
            Some(Some(broker)) => Dispatcher::new(broker).dispatch(peer, request),
            Some(None) => RawResponse::Close("this controller is shutting down".into()),
            None => RawResponse::Close("this controller is not part of a cluster yet".into()),
        }
    }
}
