//! A view: the metadata of a cluster at the time of the last request.
//!
//! Views are immutable. A refresh creates a new one and keeps the topics that the response does not
//! mention.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName, TopicPartition};
use protocol::messages::MetadataResponse;
use protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic as WireTopic,
};

use crate::address::Address;

/// The known brokers and topics of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterView {
    /// The cluster id; `None` from brokers older than 0.10.1.
    pub cluster_id: Option<String>,
    /// The broker that accepts requests for the controller, if any.
    pub controller: Option<NodeId>,
    /// The live brokers.
    pub brokers: BTreeMap<NodeId, Broker>,
    /// The existing topics, among those that were requested.
    pub topics: BTreeMap<TopicName, Arc<Topic>>,
}

/// One live broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// `node.id`, which identifies leaders and replicas.
    pub id: NodeId,
    /// Its advertised address (`advertised.listeners`).
    pub address: Address,
    /// `broker.rack`.
    pub rack: Option<String>,
}

/// One topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// Its name.
    pub name: TopicName,
    /// Its id; [`TopicId::ZERO`] from brokers older than 2.8.
    pub id: TopicId,
    /// True if it holds the cluster's own state.
    pub internal: bool,
    /// Its partitions, ordered by index.
    pub partitions: Vec<Partition>,
}

/// One partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// Its index.
    pub index: PartitionIndex,
    /// Its leader, if it has one.
    pub leader: Option<NodeId>,
    /// The leader epoch; [`LeaderEpoch::NONE`] from brokers older than 2.1.
    pub leader_epoch: LeaderEpoch,
    /// Its replicas.
    pub replicas: Vec<NodeId>,
    /// Its in-sync replicas.
    pub in_sync: Vec<NodeId>,
    /// Its offline replicas.
    pub offline: Vec<NodeId>,
}

impl ClusterView {
    /// Returns a partition, if the view includes it.
    pub fn partition(&self, topic_partition: &TopicPartition) -> Option<&Partition> {
        self.topics.get(&topic_partition.topic)?.partition(topic_partition.partition)
    }

    /// Returns the id of a topic, or [`TopicId::ZERO`] if it is unknown.
    pub fn topic_id(&self, topic: &TopicName) -> TopicId {
        self.topics.get(topic).map_or(TopicId::ZERO, |topic| topic.id)
    }

    /// Returns the name of a topic in a response. Depending on its version, a response identifies
    /// topics by name or by id.
    pub(crate) fn topic_name(&self, name: &str, id: TopicId) -> Option<TopicName> {
        TopicName::new(name).ok().or_else(|| {
            let known = self.topics.values().find(|known| known.id == id && id != TopicId::ZERO);
            known.map(|known| known.name.clone())
        })
    }

    /// Applies a Metadata response. If it covers all topics, topics that it does not mention are
    /// removed.
    pub(super) fn updated(&self, response: &MetadataResponse, of_all: bool) -> Self {
        let brokers = response.brokers.iter().map(|broker| {
            let id = NodeId(broker.node_id.0);
            let address =
                Address::new(broker.host.as_str(), u16::try_from(broker.port).unwrap_or(0));
            (id, Broker { id, address, rack: broker.rack.as_ref().map(ToString::to_string) })
        });
        let mut topics = if of_all { BTreeMap::new() } else { self.topics.clone() };
        for topic in &response.topics {
            let Some(name) = topic.name.as_ref().and_then(|name| TopicName::new(name).ok()) else {
                continue;
            };
            match ErrorCode::from_code(topic.error_code) {
                Some(ErrorCode::None) => {
                    topics.insert(name.clone(), Arc::new(Topic::from_wire(name, topic)));
                }
                Some(ErrorCode::UnknownTopicOrPartition) => {
                    topics.remove(&name);
                }
                // A temporary error does not invalidate what is known about the topic.
                _ => {}
            }
        }
        Self {
            cluster_id: response.cluster_id.as_ref().map(ToString::to_string),
            controller: node(response.controller_id.0),
            brokers: brokers.collect(),
            topics,
        }
    }
}

impl Topic {
    /// Returns the partition with this index.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Partition> {
        let at = usize::try_from(index.get()).ok()?;
        self.partitions.get(at).filter(|partition| partition.index == index)
    }

    /// Returns each partition as a pair of topic name and index.
    pub fn topic_partitions(&self) -> impl Iterator<Item = TopicPartition> + '_ {
        let name = |index| TopicPartition { topic: self.name.clone(), partition: index };
        self.partitions.iter().map(move |partition| name(partition.index))
    }

    fn from_wire(name: TopicName, topic: &WireTopic) -> Self {
        let mut partitions: Vec<_> = topic.partitions.iter().map(Partition::from_wire).collect();
        partitions.sort_by_key(|partition| partition.index);
        Self { name, id: TopicId(topic.topic_id), internal: topic.is_internal, partitions }
    }
}

impl Partition {
    fn from_wire(partition: &MetadataResponsePartition) -> Self {
        let nodes =
            |ids: &[protocol::messages::BrokerId]| ids.iter().map(|id| NodeId(id.0)).collect();
        Self {
            index: PartitionIndex(partition.partition_index),
            leader: node(partition.leader_id.0),
            leader_epoch: LeaderEpoch(partition.leader_epoch),
            replicas: nodes(&partition.replica_nodes),
            in_sync: nodes(&partition.isr_nodes),
            offline: nodes(&partition.offline_replicas),
        }
    }
}

/// Converts a node id, which is −1 on the wire if there is none.
fn node(id: i32) -> Option<NodeId> {
    (id >= 0).then_some(NodeId(id))
}
