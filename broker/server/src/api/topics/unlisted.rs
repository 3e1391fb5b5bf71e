//! Brokers that a Metadata response does not list, although they have replicas of its partitions.

use engine::metadata::Image;
use protocol::ErrorCode;
use protocol::messages::{BrokerId, MetadataResponse};

/// The first version whose clients understand LISTENER_NOT_FOUND.
const LISTENER_ERROR_SINCE: i16 = 6;
const NO_LEADER: BrokerId = BrokerId(-1);

/// Removes the leaders that lack the client's listener, because the client cannot reach them.
pub(super) fn hide_leaders(
    image: &Image,
    listener: &str,
    version: i16,
    response: &mut MetadataResponse,
) {
    let code = match version {
        LISTENER_ERROR_SINCE.. => ErrorCode::ListenerNotFound,
        _ => ErrorCode::LeaderNotAvailable,
    };
    for broker in image.brokers().iter().filter(|broker| broker.endpoint(listener).is_none()) {
        let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for led in partitions.filter(|partition| partition.leader_id.0 == broker.id.get()) {
            (led.error_code, led.leader_id) = (code.code(), NO_LEADER);
        }
    }
}

/// Removes all replicas on unlisted brokers, for version 0. Its clients look up each replica in the
/// list, and fail if one is missing.
pub(super) fn hide_replicas(response: &mut MetadataResponse) {
    let is_listed = |id: &BrokerId| response.brokers.iter().any(|broker| broker.node_id == *id);
    for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if !is_listed(&partition.leader_id) {
            partition.error_code = ErrorCode::LeaderNotAvailable.code();
            partition.leader_id = NO_LEADER;
        } else if !partition.replica_nodes.iter().all(is_listed) {
            partition.error_code = ErrorCode::ReplicaNotAvailable.code();
        }
        partition.replica_nodes.retain(is_listed);
        partition.isr_nodes.retain(is_listed);
    }
}
