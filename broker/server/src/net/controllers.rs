//! The requests on a controller listener: messages from other controllers, and requests from
//! administrators (KIP-919). Clients that produce and consume are told to use a broker listener.
//!
//! Admin requests are authorized like those on any other listener. Inter-node messages need
//! `CLUSTER_ACTION`, like Kafka's Vote, Fetch and Envelope, because these messages let a peer write
//! to the metadata log.

use std::sync::Arc;

use bytes::Bytes;
use config::{Authorization, BrokerConfig, ListenerName};
use engine::metadata::Image;
use platform::Platform;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::header;
use protocol::ids::NodeId;
use raft::{RAFT_API, RaftHost};

use super::connection::RequestHandler;
use crate::access::LoginThrottle;
use crate::access::auth::{Authorizer, Requester, Session};
use crate::api::{BrokerHandle, ClientConnection, Dispatcher, RawResponse, log_in_node};
use crate::scheduling::{MemoryPool, MemoryPools};

/// Handles the requests of one connection.
pub(crate) struct ControllerHandler {
    host: Arc<RaftHost>,
    admission: Arc<NodeAdmission>,
    /// The node at the other end, once it has identified itself.
    sender: Option<NodeId>,
    broker_handle: BrokerHandle,
    peer: ClientConnection,
}

/// Decides which peers may send inter-node messages.
pub(crate) struct NodeAdmission {
    /// `None` if everything is allowed.
    authorizer: Option<Authorizer>,
    rules: Authorization,
    /// The controller listeners that do not authenticate their peers. One on a loopback address is
    /// only listed if the configuration trusts anonymous nodes, since the node starts with it even
    /// without that setting.
    open: Vec<ListenerName>,
    /// Throttles logins until the node has joined a cluster.
    logins: LoginThrottle,
    /// The memory of the controller listeners, which clients cannot use up.
    reserve: Arc<MemoryPools>,
    platform: Platform,
}

impl NodeAdmission {
    pub(crate) fn new(
        config: &BrokerConfig,
        platform: Platform,
        reserve: Arc<MemoryPools>,
    ) -> Self {
        let is_trusted = config.authorization.trusts_anonymous_nodes();
        let open = config.cluster.listeners.iter().filter(|listener| {
            let facts = listener.facts(true);
            facts.warning().is_some() || (is_trusted && !facts.authenticates)
        });
        let open = open.map(|listener| listener.name.clone()).collect();
        let rules = config.authorization.clone();
        Self {
            authorizer: Authorizer::of(&rules),
            rules,
            open,
            logins: LoginThrottle::new(config),
            reserve,
            platform,
        }
    }

    fn is_logged_in(&self, peer: &ClientConnection, image: &Image) -> bool {
        let is_valid =
            |session: &Session| session.why_invalid(image, self.platform.clock.instant()).is_none();
        peer.login.is_accepted() && peer.login.session().is_none_or(is_valid)
    }

    fn is_node(&self, peer: &ClientConnection, image: &Image) -> bool {
        let Some(authorizer) = &self.authorizer else { return true };
        let requester = Requester { principal: &peer.principal(), host: peer.address.ip() };
        if !self.open.iter().any(|name| name.as_str() == &*peer.listener) {
            return authorizer.allows_node(image.acls(), requester);
        }
        // Nodes cannot prove who they are here, so `allow.everyone.if.no.acl.found` applies to
        // them, as in Kafka.
        let cluster = (ResourceType::Cluster, CLUSTER_NAME);
        self.rules.trusts_anonymous_nodes()
            || authorizer.allows(image.acls(), requester, Operation::ClusterAction, cluster)
    }
}

impl ControllerHandler {
    pub(crate) fn new(
        host: Arc<RaftHost>,
        admission: Arc<NodeAdmission>,
        broker_handle: BrokerHandle,
        peer: ClientConnection,
    ) -> Self {
        Self { host, admission, sender: None, broker_handle, peer: peer.on_controller_listener() }
    }
}

impl Drop for ControllerHandler {
    fn drop(&mut self) {
        if let Some(sender) = self.sender {
            let host = Arc::clone(&self.host);
            tokio::spawn(async move { host.connection_closed(sender).await });
        }
    }
}

impl RequestHandler for ControllerHandler {
    fn audit_failed_handshake(&self, reason: &str) {
        if let Some(broker) = self.broker_handle.get() {
            Dispatcher::new(broker).audit_failed_handshake(&self.peer, reason);
        }
    }

    fn memory_pool(&self) -> Option<MemoryPool> {
        self.peer.has_logged_in().then(|| self.admission.reserve.of(&self.peer.tenant()))
    }

    fn take_cost(&mut self) -> usize {
        std::mem::take(&mut self.peer.request_cost)
    }

    fn dispatch(&mut self, request: Bytes) -> RawResponse {
        let mut message = request.clone();
        let head = match header::decode_request_head(&mut message) {
            Ok(head) if head.api_key == RAFT_API => head,
            Ok(_) if !self.peer.login.is_accepted() && !self.broker_handle.is_set() => {
                let NodeAdmission { platform, logins, .. } = &*self.admission;
                return log_in_node(platform, logins, &mut self.peer, request);
            }
            Ok(_) => return self.broker_handle.dispatch(&mut self.peer, request),
            Err(error) => {
                return RawResponse::Close(format!("cannot decode the request header: {error}"));
            }
        };
        if let Some(broker) = self.broker_handle.get() {
            self.peer.audit_certificate(&broker);
        }
        let image = self.host.image();
        if !self.admission.is_logged_in(&self.peer, &image) {
            return RawResponse::Close("an inter-node message needs a valid SASL login".into());
        }
        if !self.admission.is_node(&self.peer, &image) {
            self.broker_handle.audit_denial(&self.peer);
            let principal = self.peer.principal();
            return RawResponse::Close(format!(
                "{principal} is not authorized for CLUSTER_ACTION on the cluster. If it is a node, add it to super.users"
            ));
        }
        self.sender = RaftHost::sender(&message).or(self.sender);
        let host = Arc::clone(&self.host);
        RawResponse::waiting(async move {
            let response = host.receive(message.into()).await;
            let mut header = Vec::with_capacity(8);
            let length =
                i32::try_from(4 + response.len()).expect("the size of a response is bounded");
            header.extend_from_slice(&length.to_be_bytes());
            header.extend_from_slice(&head.correlation_id.to_be_bytes());
            vec![header.into(), response.into()]
        })
    }
}

#[cfg(test)]
mod tests {
    use client::Address;
    use client::connection::{Connection, ConnectionOptions};
    use client::platform::Stream;
    use engine::controller::{AnyConfig, Options};
    use raft::{Deps, NoTransport, RaftOptions};
    use storage::dir::DirectoryId;
    use storage::disk::AnyDisk;

    use super::*;
    use crate::net::connection::tests::{LENIENT, serve_with};

    /// The clock must run: a paused one would skip to each timeout while the controller's thread
    /// works.
    #[tokio::test]
    async fn raft_messages_use_kafkas_frames_and_other_requests_need_a_cluster() {
        let dir = tempfile::tempdir().expect("a directory");
        let options = RaftOptions::alone(dir.path(), DirectoryId::from_random(1 << 8), NodeId(1));
        let deps = Deps {
            controller: Arc::new(Options::default()),
            rules: Arc::new(AnyConfig),
            platform: Platform::system(),
            transport: Arc::new(NoTransport),
        };
        let host =
            RaftHost::start(AnyDisk::OS, options, deps).await.expect("the metadata log opens");
        let peer =
            ClientConnection::new(([127, 0, 0, 1], 1).into(), "CONTROLLER".into(), Arc::default());
        let reserve = MemoryPools::new(1 << 20, Arc::default());
        let admission =
            Arc::new(NodeAdmission::new(&BrokerConfig::default(), Platform::system(), reserve));
        let served = serve_with(
            ControllerHandler::new(host, admission, BrokerHandle::default(), peer),
            LENIENT,
            1,
        );
        let stream = Stream::new(served.client);
        let address = Address::new("controller", 9093);
        let connection = Connection::raw(stream, address, ConnectionOptions::default());
        let response = connection.exchange(RAFT_API, 0, vec![0xff]).await.expect("a response");
        let reason = String::from_utf8_lossy(&response);
        assert!(reason.contains("a controller message has version 255"), "{reason}");
        let outcome = connection.exchange(3, 8, Vec::new()).await;
        assert!(outcome.is_err(), "{outcome:?}");
        let closed = served.closed.await.expect("it does not panic").to_string();
        assert!(closed.contains("not part of a cluster yet"), "{closed}");
    }
}
