//! Forwards version 0 of OffsetCommit and OffsetFetch to the group's coordinator.
//!
//! Kafka kept these offsets in ZooKeeper, so clients send the requests to any broker, and never
//! look for a coordinator. The request is authorized here, and forwarded with this broker's
//! credentials.

use std::sync::Arc;
use std::time::Duration;

use engine::reconcile::CoordinatorKind;
use protocol::codec::encode_request;
use protocol::header::RequestHead;
use protocol::ids::TopicName;
use protocol::versions::oldest_current;
use tokio::time::{Instant, sleep};

use crate::api::ExtensionHandlers;
use crate::api::prelude::*;
use crate::peers::ConnectionClass;

/// The maximum time to wait for a coordinator that is being created, elected or loaded. These
/// clients do not retry.
const COORDINATOR_WAIT: Duration = Duration::from_secs(20);
/// The first pause between two attempts. It doubles up to the maximum.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The maximum size of a request, which suffices for 70,000 partitions. All clients share the
/// connection to a coordinator.
const REQUEST_LEN_MAX: usize = 1 << 20;

/// Passes the request to the coordinator of `group`, in the next version that has the same meaning.
pub(super) fn to_coordinator<A: Api + client::connection::Call>(
    call: &Call<'_>,
    group: String,
    request: A,
) -> Stage<A::Response> {
    let broker = Arc::clone(call.broker);
    let identity = call.peer.identity();
    let head = RequestHead { version: oldest_current(A::KEY), ..call.head.clone() };
    let encoded = encode_request(head.version, 0, None, &request);
    if !encoded.is_ok_and(|frame| frame.len() <= REQUEST_LEN_MAX) {
        let reason = format!("A request of version 0 may have at most {REQUEST_LEN_MAX} bytes.");
        return request.refuse(&Rejection::new(head.version, ErrorCode::InvalidRequest, &reason));
    }
    let permissions = call.permissions.clone();
    let class = ConnectionClass::Tenant(call.peer.tenant());
    Stage::Running(Box::pin(async move {
        if broker.image().topic(TopicName::CONSUMER_OFFSETS).is_none() {
            broker.topic_creator().auto_create(vec![CoordinatorKind::Group.topic()]).await;
        }
        let deadline = Instant::now() + COORDINATOR_WAIT;
        let mut backoff = BACKOFF_MIN;
        while Instant::now() < deadline {
            if broker.coordinators.groups.is_available(&group) {
                let mut peer = identity.to_peer();
                let handlers = &ExtensionHandlers::NONE;
                let call =
                    Call { broker: &broker, handlers, peer: &mut peer, head: &head, permissions };
                return A::handle(call, request);
            }
            let partition_key = broker.image().coordinator(TopicName::CONSUMER_OFFSETS, &group);
            let other =
                partition_key.and_then(|(_, leader)| leader).filter(|id| *id != broker.node.id);
            if let Some(other) = other
                && let Ok(response) = broker
                    .node
                    .peers
                    .call_in_class("offsets", class.clone(), other, &request, head.version)
                    .await
                && !lacks_coordinator::<A>(&response)
            {
                return Stage::Ready(response);
            }
            sleep(backoff).await;
            backoff = (2 * backoff).min(BACKOFF_MAX);
        }
        let reason = "The group has no coordinator.";
        request.refuse(&Rejection::new(head.version, ErrorCode::CoordinatorNotAvailable, &reason))
    }))
}

fn lacks_coordinator<A: Api>(response: &A::Response) -> bool {
    let codes = [
        ErrorCode::NotCoordinator.code(),
        ErrorCode::CoordinatorNotAvailable.code(),
        ErrorCode::CoordinatorLoadInProgress.code(),
    ];
    let mut found = false;
    A::each_error(response, &mut |code| found |= codes.contains(&code));
    found
}
