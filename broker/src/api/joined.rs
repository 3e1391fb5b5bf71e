//! Access to a node's broker for its controller listener.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use super::{Answer, Dispatcher, Peer};
use crate::node::Broker;
use crate::node::audit::Deed;

/// The broker that answers administrators. It exists once its node is part of a cluster, and ends with the
/// node. Other controllers are answered earlier, or there would be no cluster. Clones share the broker.
#[derive(Clone, Debug, Default)]
pub(crate) struct Joined(Arc<OnceLock<Weak<Broker>>>);

impl Joined {
    /// Sets the broker, when the node becomes part of a cluster.
    pub(crate) fn set(&self, broker: &Arc<Broker>) {
        self.0.set(Arc::downgrade(broker)).expect("a node joins once");
    }

    /// Writes to the audit log that a peer may not send the messages of a node. The log only exists once the node has joined.
    pub(crate) fn audit_denial(&self, peer: &Peer) {
        let Some(broker) = self.0.get().and_then(Weak::upgrade) else { return };
        let deed = Deed {
            principal: &peer.principal(),
            address: peer.address.ip(),
            client: "",
            api: "Raft",
            operation: Operation::ClusterAction.name(),
            thing: (ResourceType::Cluster.name(), CLUSTER_NAME),
            is_allowed: false,
        };
        if let Some(audit) = &broker.audit {
            audit.note(broker.clock.now(), deed);
        }
    }

    /// Runs the ordered part of one request.
    pub(crate) fn dispatch(&self, peer: &mut Peer, request: Bytes) -> Answer {
        match self.0.get().map(Weak::upgrade) {
            Some(Some(broker)) => Dispatcher::new(broker).dispatch(peer, request),
            Some(None) => Answer::Close("this controller is shutting down".into()),
            None => Answer::Close("this controller is not part of a cluster yet".into()),
        }
    }
}
