//! Makes the members of an [arriving group](engine::switch::Arrivals) commit and release their partitions, each in its own protocol.
//!
//! | member | is told | has released when it |
//! |---|---|---|
//! | eager | to rebalance | sends JoinGroup |
//! | cooperative (KIP-429) | to rebalance, and then that it has no partitions | sends JoinGroup without partitions |
//! | consumer protocol (KIP-848) | that it has no partitions | confirms this in a heartbeat |
//!
//! Heartbeats succeed until the group [revokes](ArrivingGroup::revokes) its partitions.

use std::ops::RangeInclusive;

use bytes::{BufMut, Bytes};
use engine::machine::Instant;
use engine::switch::ArrivingGroup;
use protocol::consumer::{Assignment, Subscription};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, HeartbeatRequest,
    HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, SyncGroupRequest, SyncGroupResponse,
    consumer_group_heartbeat_response,
};
use protocol::{ErrorCode, StrBytes};

/// The generation in which cooperative members release their partitions. A coordinator begins with generation 1.
const RELEASE_GENERATION: i32 = 0;
/// The versions of the Kafka Streams assignor that rebalance cooperatively, and whose assignments are known: Kafka 2.4 to 4.4.
const STREAMS_VERSIONS: RangeInclusive<i32> = 5..=11;
/// The first version of JoinGroup whose response has the protocol type.
const PROTOCOL_TYPE_SINCE: i16 = 7;
/// The interval at which a member of the consumer protocol asks whether it may rejoin.
const HEARTBEAT_INTERVAL_MS: i32 = 500;

/// The decision on a request for an arriving group.
pub(in crate::api) enum Arrival<R> {
    /// The new coordinator handles the request.
    Proceed,
    /// The request waits until all members have released their partitions.
    Wait,
    /// The request fails with this error.
    Refuse(ErrorCode),
    /// The request gets this response.
    Respond(R),
}

/// Returns the subscription of a joining consumer.
pub(super) fn subscription(request: &JoinGroupRequest) -> Option<Subscription> {
    let first = request.protocols.first().filter(|_| request.protocol_type.as_str() == "consumer");
    Subscription::decode(&first?.metadata).ok()
}

pub(super) fn join(
    request: &mut JoinGroupRequest,
    group: &mut ArrivingGroup,
    version: i16,
) -> Arrival<JoinGroupResponse> {
    if !group.has(&request.member_id) {
        return Arrival::Wait;
    }
    let subscription = subscription(request);
    let owns = subscription.as_ref().map(|it| !it.owned.is_empty());
    let assignor = request.protocols.first().map(|protocol| protocol.name.clone());
    if let (Some(true), Some(name), Some(subscription)) = (owns, &assignor, &subscription)
        && let Some(nothing) = empty_assignment(name, subscription)
    {
        group.assignments.insert(request.member_id.to_string(), nothing.encode());
        let protocol_type = (version >= PROTOCOL_TYPE_SINCE).then(|| request.protocol_type.clone());
        return Arrival::Respond(
            JoinGroupResponse::default()
                .with_generation_id(RELEASE_GENERATION)
                .with_protocol_type(protocol_type)
                .with_protocol_name(assignor)
                .with_leader(StrBytes::from_static_str("sapwood"))
                .with_member_id(request.member_id.clone()),
        );
    }
    group.release(&request.member_id);
    // It joins as a new member, and sees no error. One that may still own something must learn that it has lost it.
    if owns == Some(false) {
        request.member_id = StrBytes::default();
    }
    wait_for(group)
}

/// Returns an assignment without partitions, or `None` if the format that this cooperative assignor expects is unknown.
fn empty_assignment(assignor: &str, subscription: &Subscription) -> Option<Assignment> {
    match assignor {
        "cooperative-sticky" => Some(Assignment::default()),
        "stream" => {
            let version = i32::from_be_bytes(*subscription.user_data.as_ref()?.first_chunk()?);
            let user_data = STREAMS_VERSIONS.contains(&version).then(|| no_tasks(version))?;
            Some(Assignment { partitions: Vec::new(), user_data: Some(user_data) })
        }
        _ => None,
    }
}

/// Encodes a Kafka Streams assignment without tasks. Versions before 7 have fewer fields, and ignore the trailing bytes.
fn no_tasks(version: i32) -> Bytes {
    let mut data = Vec::new();
    // The version in use, and the latest one that all members support.
    data.put_i32(version);
    data.put_i32(version);
    // Five empty lists (active tasks, standby tasks, topics, active hosts and standby hosts), and the error code.
    data.put_bytes(0, 6 * size_of::<i32>());
    // The time of the next scheduled rebalance.
    data.put_i64(i64::MAX);
    data.into()
}

pub(super) fn sync(
    request: &SyncGroupRequest,
    group: &ArrivingGroup,
) -> Arrival<SyncGroupResponse> {
    let assignment = group.assignments.get(request.member_id.as_str());
    let Some(assignment) = assignment.filter(|_| request.generation_id == RELEASE_GENERATION)
    else {
        return rebalance(&request.member_id, group);
    };
    Arrival::Respond(
        SyncGroupResponse::default()
            .with_protocol_type(request.protocol_type.clone())
            .with_protocol_name(request.protocol_name.clone())
            .with_assignment(assignment.clone()),
    )
}

pub(super) fn heartbeat(
    request: &HeartbeatRequest,
    group: &ArrivingGroup,
    now: Instant,
) -> Arrival<HeartbeatResponse> {
    if group.has(&request.member_id) && !group.revokes(now) {
        return Arrival::Respond(HeartbeatResponse::default());
    }
    rebalance(&request.member_id, group)
}

/// Tells a member of a classic group to rejoin.
fn rebalance<R>(member: &str, group: &ArrivingGroup) -> Arrival<R> {
    if group.has(member) {
        Arrival::Refuse(ErrorCode::RebalanceInProgress)
    } else {
        Arrival::Proceed
    }
}

pub(super) fn consumer_heartbeat(
    request: &ConsumerGroupHeartbeatRequest,
    group: &mut ArrivingGroup,
    now: Instant,
) -> Arrival<ConsumerGroupHeartbeatResponse> {
    // The epoch is 0 if the member joins, and negative if it leaves.
    let epoch = request.member_epoch;
    if epoch <= 0 || request.topic_partitions.as_ref().is_some_and(Vec::is_empty) {
        group.release(&request.member_id);
    }
    if epoch == 0 {
        return wait_for(group);
    }
    if !group.has(&request.member_id) {
        return Arrival::Proceed;
    }
    let nothing = consumer_group_heartbeat_response::Assignment::default();
    Arrival::Respond(
        ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(request.member_id.clone()))
            .with_member_epoch(epoch)
            .with_heartbeat_interval_ms(HEARTBEAT_INTERVAL_MS)
            .with_assignment((epoch > 0 && group.revokes(now)).then_some(nothing)),
    )
}

fn wait_for<R>(group: &ArrivingGroup) -> Arrival<R> {
    if group.is_released() { Arrival::Proceed } else { Arrival::Wait }
}
