//! Descriptions of topics, including the eligible leader replicas that only DescribeTopicPartitions
//! reports (KIP-966).

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use protocol::messages::describe_topic_partitions_response::{
    DescribeTopicPartitionsResponsePartition as WirePartition,
    DescribeTopicPartitionsResponseTopic as WireTopic,
};
use protocol::messages::{ApiKey, BrokerId, DescribeTopicPartitionsRequest};

use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::cluster::{Topic, TopicSelection};
use crate::error::Error;

/// A topic with all its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDescription {
    /// Its name.
    pub name: TopicName,
    /// Its id.
    pub id: TopicId,
    /// True if it holds the cluster's own state.
    pub internal: bool,
    /// Its partitions, ordered by index.
    pub partitions: Vec<PartitionDescription>,
}

/// One partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDescription {
    /// Its index.
    pub index: PartitionIndex,
    /// Its leader, if it has one.
    pub leader: Option<NodeId>,
    /// Its replicas.
    pub replicas: Vec<NodeId>,
    /// Its in-sync replicas.
    pub in_sync: Vec<NodeId>,
    /// The replicas outside the ISR that can become leader without data loss; `None` if the broker
    /// does not report them.
    pub eligible: Option<Vec<NodeId>>,
    /// The last known eligible leader replicas; `None` if the broker does not report them.
    pub last_known_eligible: Option<Vec<NodeId>>,
}

impl TopicDescription {
    /// Creates a description from a view of the cluster.
    pub fn from_view(topic: &Topic) -> Self {
        let partition = |partition: &crate::cluster::Partition| PartitionDescription {
            index: partition.index,
            leader: partition.leader,
            replicas: partition.replicas.clone(),
            in_sync: partition.in_sync.clone(),
            eligible: None,
            last_known_eligible: None,
        };
        let name = topic.name.clone();
        let id = topic.id;
        let internal = topic.internal;
        Self { name, id, internal, partitions: topic.partitions.iter().map(partition).collect() }
    }

    fn from_wire(name: TopicName, topic: &WireTopic) -> Self {
        let id = TopicId(topic.topic_id);
        let partitions = topic.partitions.iter().map(PartitionDescription::from_wire).collect();
        Self { name, id, internal: topic.is_internal, partitions }
    }
}

impl PartitionDescription {
    fn from_wire(partition: &WirePartition) -> Self {
        let nodes = |ids: &[BrokerId]| ids.iter().map(|id| NodeId(id.0)).collect::<Vec<_>>();
        let leader = partition.leader_id.0;
        Self {
            index: PartitionIndex(partition.partition_index),
            leader: (leader >= 0).then_some(NodeId(leader)),
            replicas: nodes(&partition.replica_nodes),
            in_sync: nodes(&partition.isr_nodes),
            // Like Kafka's tools, treat a missing list as empty.
            eligible: Some(nodes(
                partition.eligible_leader_replicas.as_deref().unwrap_or_default(),
            )),
            last_known_eligible: Some(nodes(
                partition.last_known_elr.as_deref().unwrap_or_default(),
            )),
        }
    }
}

impl Admin {
    /// Describes topics, with at most `partitions_max` partitions per response.
    #[boxed]
    pub async fn describe_topics(
        &self,
        topics: &[TopicName],
        partitions_max: i32,
    ) -> Result<ItemResults<TopicName, TopicDescription>, Error> {
        if topics.is_empty() {
            return Ok(ItemResults::new());
        }
        let connection = self.cluster.any().await?;
        let api = ApiKey::DescribeTopicPartitions;
        if connection.versions().pick(api, connection.address()).is_err() {
            return self.describe_topics_from_metadata(topics).await;
        }
        let wanted = topics.iter().map(|name| TopicRequest::default().with_name(text(name).into()));
        let mut request = DescribeTopicPartitionsRequest::default()
            .with_topics(wanted.collect())
            .with_response_partition_limit(partitions_max);
        let mut each: ItemResults<TopicName, TopicDescription> = Vec::with_capacity(topics.len());
        loop {
            let response = connection.call(&request).await?;
            for topic in response.topics.iter() {
                merge_topic(&mut each, topic);
            }
            let Some(next) = response.next_cursor else { return Ok(each) };
            let cursor = Cursor::default()
                .with_topic_name(next.topic_name)
                .with_partition_index(next.partition_index);
            request.topics.retain(|topic| topic.name.as_str() >= cursor.topic_name.as_str());
            request.cursor = Some(cursor);
        }
    }

    async fn describe_topics_from_metadata(
        &self,
        topics: &[TopicName],
    ) -> Result<ItemResults<TopicName, TopicDescription>, Error> {
        let view = self.cluster.refresh(TopicSelection::Topics(topics.to_vec())).await?;
        let unknown = protocol::ErrorCode::UnknownTopicOrPartition;
        let describe = |name: &TopicName| {
            let missing = || Error::refused(format!("find topic \"{name}\""), unknown, None);
            let topic = view.topics.get(name).ok_or_else(missing);
            (name.clone(), topic.map(|topic| TopicDescription::from_view(topic)))
        };
        Ok(topics.iter().map(describe).collect())
    }
}

/// Merges a topic from one response into the topics of earlier responses.
fn merge_topic(each: &mut ItemResults<TopicName, TopicDescription>, topic: &WireTopic) {
    let name = topic.name.as_ref().map_or("", |name| name.as_str());
    let Ok(name) = TopicName::new(name) else { return };
    let checked = Error::check(topic.error_code, None, || format!("describe topic \"{name}\""));
    let found = checked.map(|()| TopicDescription::from_wire(name.clone(), topic));
    match (each.iter_mut().find(|(known, _)| *known == name), found) {
        (Some((_, Ok(known))), Ok(found)) => known.partitions.extend(found.partitions),
        (_, found) => each.push((name, found)),
    }
}
