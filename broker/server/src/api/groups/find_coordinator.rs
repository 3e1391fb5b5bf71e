//! FindCoordinator (key 10): returns the broker that coordinates a group, a transactional id or a
//! share-partition.
//!
//! The name of a group hashes to a partition of `__consumer_offsets`, whose leader is the group's
//! coordinator. Transactional ids and `__transaction_state` work the same way. The first request
//! creates the topic. A broker names itself as the coordinator only once it is ready, because some
//! clients pass a coordinator's first retriable error on to the application.

use std::sync::Arc;
use std::time::Duration;

use engine::reconcile::CoordinatorKind;
use engine::share::Key;
use protocol::acl::CLUSTER_NAME;
use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use tokio::time::timeout;

use crate::Broker;
use crate::api::prelude::*;
use crate::api::shape::{keep_first, push};

const KEY_TYPE_GROUP: i8 = 0;
const KEY_TYPE_TRANSACTION: i8 = 1;
const KEY_TYPE_SHARE: i8 = 2;
/// The first version that can ask for share coordinators.
const SHARE_SINCE: i16 = 6;

impl Api for FindCoordinatorRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=6;
    const NEEDS: &str = "Describe on each Group or TransactionalId; ClusterAction on Cluster for share coordinators";

    errors!(error_code, coordinators.error_code);

    fn deduplicate(&mut self) {
        keep_first(&mut self.coordinator_keys, Clone::clone);
    }

    fn refuse_items(self, rejection: &Rejection, response: &mut FindCoordinatorResponse) {
        let no_node = BrokerId(-1);
        let code = rejection.code.code();
        if rejection.version < 4 {
            (response.node_id, response.port, response.error_code) = (no_node, -1, code);
        }
        for key in rejection.among(self.coordinator_keys) {
            let result = push(&mut response.coordinators);
            (result.key, result.node_id, result.port, result.error_code) = (key, no_node, -1, code);
        }
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let resource = match kind(authorization.version, self.key_type) {
            Some(CoordinatorKind::Transaction) => ResourceType::TransactionalId,
            Some(CoordinatorKind::Share) => {
                return authorization.permissions.require(
                    Operation::ClusterAction,
                    ResourceType::Cluster,
                    CLUSTER_NAME,
                );
            }
            _ => ResourceType::Group,
        };
        if authorization.version < 4 {
            return authorization.permissions.require(Operation::Describe, resource, &self.key);
        }
        authorization.each(
            self,
            |request| &mut request.coordinator_keys,
            |permissions, key| permissions.require(Operation::Describe, resource, key),
        );
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<FindCoordinatorResponse> {
        let version = call.version();
        let broker = Arc::clone(call.broker);
        let listener = Arc::clone(&call.peer.listener);
        if let Some(kind) = kind(version, request.key_type)
            && broker.image().topic(&kind.topic()).is_none()
            && (kind != CoordinatorKind::Share || broker.image().features().has_share_groups())
        {
            return Stage::running(async move {
                broker.topic_creator().auto_create(vec![kind.topic()]).await;
                let names = names(version, &request);
                let available = async {
                    match kind {
                        CoordinatorKind::Group => {
                            broker.coordinators.groups.await_available(&names).await
                        }
                        CoordinatorKind::Transaction => {
                            broker.coordinators.transactions.await_available(&names).await;
                        }
                        CoordinatorKind::Share => {
                            broker.coordinators.share_states.await_available(&names).await
                        }
                    }
                };
                // On a timeout the client is told to retry.
                let _ = timeout(AVAILABLE_WAIT, available).await;
                build_response(&broker, &listener, version, request)
            });
        }
        Stage::Ready(build_response(&broker, &listener, version, request))
    }
}

/// The maximum time that the first request waits for newly created coordinators. They normally
/// become ready within milliseconds.
const AVAILABLE_WAIT: Duration = Duration::from_secs(1);

fn names(version: i16, request: &FindCoordinatorRequest) -> Vec<String> {
    match version {
        4.. => request.coordinator_keys.iter().map(ToString::to_string).collect(),
        _ => vec![request.key.to_string()],
    }
}

fn kind(version: i16, key_type: i8) -> Option<CoordinatorKind> {
    match key_type {
        KEY_TYPE_GROUP => Some(CoordinatorKind::Group),
        KEY_TYPE_TRANSACTION => Some(CoordinatorKind::Transaction),
        KEY_TYPE_SHARE if version >= SHARE_SINCE => Some(CoordinatorKind::Share),
        _ => None,
    }
}

fn build_response(
    broker: &Broker,
    listener: &str,
    version: i16,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let kind = kind(version, request.key_type);
    if version >= 4 {
        let find = |key: StrBytes| coordinator(broker, listener, kind, key);
        let coordinators = request.coordinator_keys.iter().cloned().map(find);
        return FindCoordinatorResponse::default().with_coordinators(coordinators.collect());
    }
    let found = coordinator(broker, listener, kind, request.key);
    FindCoordinatorResponse::default()
        .with_error_code(found.error_code)
        .with_error_message(found.error_message)
        .with_node_id(found.node_id)
        .with_host(found.host)
        .with_port(found.port)
}

fn coordinator(
    broker: &Broker,
    listener: &str,
    kind: Option<CoordinatorKind>,
    key: StrBytes,
) -> Coordinator {
    let failed = |code: ErrorCode, reason: &'static str| {
        Coordinator::default()
            .with_key(key.clone())
            .with_node_id(BrokerId(-1))
            .with_port(-1)
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_static_str(reason)))
    };
    let Some(kind) = kind else {
        return failed(ErrorCode::InvalidRequest, "Unsupported coordinator type.");
    };
    if kind == CoordinatorKind::Share && Key::parse(&key).is_none() {
        return failed(
            ErrorCode::InvalidRequest,
            "The key of a share-partition is group:topicId:partition.",
        );
    }
    let image = broker.image();
    let partition_key =
        image.coordinator(&kind.topic(), &key).map(|(partition_key, _)| partition_key);
    let partition = partition_key
        .and_then(|partition_key| image.partition(&partition_key.topic, partition_key.partition));
    if let Some(redirect) = broker.node.peers.lease.redirect()
        && partition.is_some_and(|partition| redirect.may_be_replaced(partition))
    {
        return failed(
            ErrorCode::CoordinatorNotAvailable,
            "This broker has lost contact with the controller; ask another one.",
        );
    }
    let leader_id = partition.and_then(|partition| partition.leader);
    let is_available = || match kind {
        CoordinatorKind::Group => broker.coordinators.groups.is_available(&key),
        CoordinatorKind::Transaction => broker.coordinators.transactions.is_available(&key),
        CoordinatorKind::Share => broker.coordinators.share_states.is_available(&key),
    };
    if leader_id == Some(broker.node.id) && !is_available() {
        return failed(
            ErrorCode::CoordinatorNotAvailable,
            "The coordinator is loading; try again soon.",
        );
    }
    let Some(leader) = leader_id else {
        return failed(
            ErrorCode::CoordinatorNotAvailable,
            "The coordinator's partition has no leader yet.",
        );
    };
    let Some(endpoint) =
        image.brokers().get(leader).and_then(|broker| broker.endpoint(listener).cloned())
    else {
        return failed(
            ErrorCode::CoordinatorNotAvailable,
            "The coordinator has no endpoint for this listener.",
        );
    };
    Coordinator::default()
        .with_key(key)
        .with_node_id(BrokerId(leader.get()))
        .with_host(wire(&endpoint.host))
        .with_port(i32::from(endpoint.port))
}
