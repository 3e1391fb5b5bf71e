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
    let unled = image.topics().state_index().with(Anomaly::Leaderless);
    unled.map(|(topic, partition)| TopicPartition { topic: topic.clone(), partition })
}

/// Returns the live replicas of each partition, starting with the one that would lose the fewest
/// records.
pub(crate) async fn candidates(
    node: &NodeContext,
    partitions: &[TopicPartition],
) -> Vec<UncleanElection> {
    let image = node.image();
    let mut by_broker: BTreeMap<NodeId, Vec<&TopicPartition>> = BTreeMap::new();
    for of in partitions {
        let known = image.partition(&of.topic, of.partition);
        let replicas = known.iter().flat_map(|partition| partition.replicas.iter().copied());
        for id in replicas.filter(|id| image.brokers().is_active(*id)) {
            by_broker.entry(id).or_default().push(of);
        }
    }
    let calls = by_broker
        .iter()
        .map(async |(id, kept)| (*id, describe_replicas(node, *id, kept, LogEnd::of).await));
    let mut ends: BTreeMap<TopicPartition, Vec<(LogEnd, NodeId)>> = BTreeMap::new();
    for (id, response) in join_all(calls).await {
        for (of, end) in response {
            ends.entry(of).or_default().push((end, id));
        }
    }
    let election = |of: &TopicPartition| {
        let mut known = ends.remove(of).unwrap_or_default();
        known.sort_unstable_by(|one, other| other.cmp(one));
        UncleanElection {
            topic: of.topic.to_string(),
            partition: of.partition,
            replicas: known.into_iter().map(|(_, id)| id).collect(),
        }
    };
    partitions.iter().map(election).collect()
}

/// Asks a broker for its replicas of these partitions, and reads a tagged field of each.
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
    let topics = response.results.into_iter().flat_map(|dir| dir.topics);
    let each = topics.flat_map(|topic| {
        let name = protocol::ids::TopicName::new(&topic.name).ok();
        topic.partitions.into_iter().filter_map(move |partition| {
            let end = read(&partition.unknown_tagged_fields)?;
            let index = PartitionIndex(partition.partition_index);
            Some((TopicPartition { topic: name.clone()?, partition: index }, end))
        })
    });
    each.collect()
}
