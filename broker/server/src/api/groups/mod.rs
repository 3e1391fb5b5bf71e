//! The APIs of consumer groups and streams groups, one file each.
//!
//! Each file converts the client's request to a [`Request`](engine::group::Request), passes it to
//! the group's coordinator, and converts the reply to the client's version. The group logic is in
//! the state machine (`group`); the differences between versions are here. A field that a version
//! lacks keeps its default, since the encoder rejects any other value.

mod consumer_group_describe;
mod consumer_group_heartbeat;
mod delete_groups;
mod describe_groups;
mod find_coordinator;
mod forward;
mod heartbeat;
mod join_group;
mod leave_group;
mod list_groups;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod streams_group_describe;
mod streams_group_heartbeat;
mod sync_group;
#[cfg(test)]
mod versions;

use std::sync::Arc;
use std::time::Duration;

use engine::group::{Caller, InstanceId, TypedRequest};
use engine::metadata::{Image, Topic, TopicRef};
use protocol::{ErrorCode, StrBytes, messages};

use super::call::{Call, Stage};
use super::convert::wire;
use super::pipeline::{ApiEntry, entry};
use crate::coordinators::groups::await_sequentially;

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::ConsumerGroupDescribeRequest>(),
    entry::<messages::ConsumerGroupHeartbeatRequest>(),
    entry::<messages::DeleteGroupsRequest>(),
    entry::<messages::DescribeGroupsRequest>(),
    entry::<messages::FindCoordinatorRequest>(),
    entry::<messages::HeartbeatRequest>(),
    entry::<messages::JoinGroupRequest>(),
    entry::<messages::LeaveGroupRequest>(),
    entry::<messages::ListGroupsRequest>(),
    entry::<messages::OffsetCommitRequest>(),
    entry::<messages::OffsetDeleteRequest>(),
    entry::<messages::OffsetFetchRequest>(),
    entry::<messages::StreamsGroupDescribeRequest>(),
    entry::<messages::StreamsGroupHeartbeatRequest>(),
    entry::<messages::SyncGroupRequest>(),
];

/// Sends the request to its group's coordinator. `respond` converts its reply to the client's
/// version.
fn call_coordinator<A: TypedRequest, R: Send + 'static>(
    call: &Call<'_>,
    request: A,
    respond: impl FnOnce(A::Reply) -> R + Send + 'static,
) -> Stage<R> {
    let reply = call.broker.coordinators.call_group(&call.peer.tenant(), request);
    Stage::waiting(async move { respond(reply.await) })
}

/// The maximum number of coordinator requests in flight for one client request, to limit memory
/// use.
const IN_FLIGHT_MAX: usize = 1_000;

/// Sends the requests for many groups to their coordinators at once, so that their writes share one
/// disk sync. `respond` gets the replies in request order.
pub(super) fn call_coordinators<A: TypedRequest + Send + 'static, R: Send + 'static>(
    call: &Call<'_>,
    requests: impl Iterator<Item = A>,
    respond: impl FnOnce(Vec<A::Reply>) -> R + Send + 'static,
) -> Stage<R>
where
    A::Reply: Send + 'static,
{
    let groups = Arc::clone(&call.broker.coordinators.groups);
    let mut requests = requests.collect::<Vec<_>>().into_iter();
    let mut send_some = move || -> Vec<_> {
        requests.by_ref().take(IN_FLIGHT_MAX).map(|request| groups.call(request)).collect()
    };
    let mut in_flight = send_some();
    let are_all_sent = in_flight.len() < IN_FLIGHT_MAX;
    let work = async move {
        let mut replies = Vec::new();
        while !in_flight.is_empty() {
            replies.extend(await_sequentially(in_flight).await);
            in_flight = send_some();
        }
        respond(replies)
    };
    // The client's next request must not overtake the group requests that have not been sent yet.
    if are_all_sent { Stage::waiting(work) } else { Stage::running(work) }
}

/// Returns the sender of a heartbeat to a share group or a streams group.
pub(super) fn caller(
    call: &Call<'_>,
    [group, member]: [&StrBytes; 2],
    [session_timeout, assignment_interval]: [Duration; 2],
    size_max: usize,
) -> Caller {
    Caller {
        group: copied(group),
        member: copied(member),
        client_id: call.client_id().into(),
        client_host: format!("/{}", call.peer.address.ip()).into(),
        session_timeout,
        assignment_interval,
        size_max,
        image: call.broker.image(),
    }
}

/// Returns the topic with this name or, since version 10 of the offset APIs, with this id
/// (KIP-848).
fn find<'a>(image: &'a Image, topic: TopicRef<&str>) -> Result<&'a Arc<Topic>, ErrorCode> {
    match topic {
        TopicRef::Name(name) => image.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition),
        TopicRef::Id(id) => image.topics().by_id(id).ok_or(ErrorCode::UnknownTopicId),
    }
}

/// Copies a string that must outlive the request. The original would keep the request's whole frame
/// in memory.
fn copied<T: for<'a> From<&'a str>>(text: &StrBytes) -> T {
    T::from(text.as_str())
}

fn wire_instance(instance: Option<&InstanceId>) -> Option<StrBytes> {
    instance.map(|instance| wire(instance))
}
