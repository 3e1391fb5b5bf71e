//! Partitions without a leader, and their most complete live replicas.
//!
//! An unclean election should lose as few records as possible, but the controller does not see the
//! logs. So the broker that requests the election first asks the live replicas for the ends of
//! their logs, and ranks them: the latest leader epoch first, then the longest log. An empty
//! replica on a new disk comes last.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use engine::controller::UncleanElection;
use engine::metadata::{Anomaly, Image};
use futures::future::join_all;
use protocol::StrBytes;
use protocol::ids::{NodeId, PartitionIndex, TopicPartition};
use protocol::log_end::LogEnd;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::{DescribeLogDirsRequest, TopicName};
use tokio::time::timeout;

use crate::context::NodeContext;
use crate::coordinators::transactions::by_topic;

/// The maximum time that a replica may take to respond. A slower one is not a candidate.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The version of DescribeLogDirs that is used between brokers.
const VERSION: i16 = 4;

/// Returns the partitions that have no leader.
pub(crate) fn leaderless(image: &Image) -> impl Iterator<Item = TopicPartition> {
    let partitions = image.topics().state_index().with(Anomaly::Leaderless);
    partitions.map(|(topic, partition)| TopicPartition { topic: topic.clone(), partition })
}

/// Returns the live replicas of each partition, starting with the one that would lose the fewest
/// records.
pub(crate) async fn candidates(
    node: &NodeContext,
    partitions: &[TopicPartition],
) -> Vec<UncleanElection> {
    let image = node.image();
    let mut partitions_by_broker: BTreeMap<NodeId, Vec<&TopicPartition>> = BTreeMap::new();
    for id in partitions {
        let Some(metadata) = image.partition(&id.topic, id.partition) else { continue };
        for &replica in metadata.replicas.iter() {
            if image.brokers().is_active(replica) {
                partitions_by_broker.entry(replica).or_default().push(id);
            }
        }
    }

    let calls = partitions_by_broker
        .iter()
        .map(|(broker, hosted)| describe_replicas(node, *broker, hosted, LogEnd::of));
    let responses = join_all(calls).await;
    let mut log_ends: BTreeMap<TopicPartition, Vec<(LogEnd, NodeId)>> = BTreeMap::new();
    for (broker, response) in partitions_by_broker.into_keys().zip(responses) {
        for (id, log_end) in response {
            log_ends.entry(id).or_default().push((log_end, broker));
        }
    }

    let mut elections = Vec::with_capacity(partitions.len());
    for id in partitions {
        let mut ranking = log_ends.remove(id).unwrap_or_default();
        // Descending: `LogEnd` orders by the leader epoch, and then by the offset.
        ranking.sort_unstable_by(|one, other| other.cmp(one));
        elections.push(UncleanElection {
            topic: id.topic.to_string(),
            partition: id.partition,
            replicas: ranking.into_iter().map(|(_, broker)| broker).collect(),
        });
    }
    elections
}

/// Asks a broker for its replicas of these partitions, and reads a tagged field of each. The
/// result is empty if the broker does not respond in time.
pub(crate) async fn describe_replicas<T>(
    node: &NodeContext,
    peer: NodeId,
    partitions: &[&TopicPartition],
    read: fn(&BTreeMap<i32, Bytes>) -> Option<T>,
) -> BTreeMap<TopicPartition, T> {
    let topics = by_topic(partitions.iter().copied()).into_iter().map(|(name, partitions)| {
        let name = TopicName(StrBytes::from_string(name.to_string()));
        DescribableLogDirTopic::default().with_topic(name).with_partitions(partitions)
    });
    let request = DescribeLogDirsRequest::default().with_topics(Some(topics.collect()));
    let response = node.peers.call_even_if_fenced("peer", peer, &request, VERSION);
    let Ok(Some(response)) = timeout(RESPONSE_WAIT_MAX, response).await else {
        return BTreeMap::new();
    };
    let mut replicas = BTreeMap::new();
    for log_dir in response.results {
        for topic in log_dir.topics {
            let Ok(name) = protocol::ids::TopicName::new(&topic.name) else { continue };
            for partition in topic.partitions {
                let Some(value) = read(&partition.unknown_tagged_fields) else { continue };
                let index = PartitionIndex(partition.partition_index);
                replicas.insert(TopicPartition { topic: name.clone(), partition: index }, value);
            }
        }
    }
    replicas
}
