//! Extracts the limits and the requested partitions from a fetch request.

use std::sync::Arc;

use engine::partition::{FetchLimits, PartitionRequest, Reader};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use protocol::messages::FetchRequest;
use protocol::replication;
use uuid::Uuid;

use super::reader::may_fetch_from_follower;
use crate::Broker;
use crate::api::records::fetch_sessions::{SessionRequest, TopicKey};

pub(super) fn limits(
    request: &FetchRequest,
    reader: Reader,
    version: i16,
    broker: &Broker,
) -> FetchLimits {
    let bytes_max = bytes(request.max_bytes).min(broker.config().network.fetch_max_bytes);
    let bytes_min = bytes(request.min_bytes).min(bytes_max);
    let followers_serve = may_fetch_from_follower(reader, version, broker);
    FetchLimits { bytes_min, bytes_max, reader, followers_serve }
}

fn bytes(count: i32) -> usize {
    usize::try_from(count).unwrap_or(0)
}

/// Returns `false` if the topic's name is too long to be valid. A client could send a name that is
/// a megabyte long.
pub(super) fn is_valid(topic: &TopicKey) -> bool {
    !matches!(topic, TopicKey::Name(name) if name.len() > TopicName::LENGTH_MAX)
}

fn topic_key(version: i16, name: &str, id: Uuid) -> TopicKey {
    if version >= 13 { TopicKey::Id(TopicId(id)) } else { TopicKey::Name(name.into()) }
}

pub(super) fn session_request(
    request: FetchRequest,
    version: i16,
    reader: Reader,
    principal: Arc<str>,
) -> SessionRequest {
    let mut wanted = Vec::new();
    for topic in request.topics {
        let name = topic_key(version, &topic.topic, topic.topic_id);
        wanted.extend(topic.partitions.into_iter().map(|partition| {
            let wants = PartitionRequest {
                from: Offset(partition.fetch_offset),
                bytes_max: bytes(partition.partition_max_bytes),
                leader_epoch: LeaderEpoch(partition.current_leader_epoch),
                last_fetched_epoch: LeaderEpoch(partition.last_fetched_epoch),
                synced: replication::synced(&partition),
                start: Some(Offset(partition.log_start_offset)).filter(|start| start.get() >= 0),
                start_on_disk: replication::start_on_disk(&partition),
            };
            ((name.clone(), PartitionIndex(partition.partition)), wants)
        }));
    }
    let mut forgotten = Vec::new();
    for topic in request.forgotten_topics_data {
        let name = topic_key(version, &topic.topic, topic.topic_id);
        forgotten.extend(
            topic.partitions.into_iter().map(|partition| (name.clone(), PartitionIndex(partition))),
        );
    }
    // Fetch sessions exist since version 7. In earlier versions the fields have their defaults,
    // which mean a fetch without a session.
    SessionRequest {
        id: request.session_id,
        epoch: request.session_epoch,
        wanted,
        forgotten,
        principal,
        uses_topic_ids: version >= 13,
        may_keep: true,
        is_replica: matches!(reader, Reader::Replica { .. }),
    }
}
