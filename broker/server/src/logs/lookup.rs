//! Finds the partition that a request names, or the error if this broker does not have it.

use std::sync::Arc;

use engine::metadata::{Image, TopicRef};
use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicPartition};

use super::Partitions;
use super::hosted::{HostedPartition, HostedTopic, Topics};

impl Topics {
    /// Returns the partitions of a topic that this broker hosts.
    pub(crate) fn topic(&self, topic: TopicRef<&str>) -> Option<&Arc<HostedTopic>> {
        match topic {
            TopicRef::Name(name) => self.by_name(name),
            TopicRef::Id(id) => self.by_id(id),
        }
    }
}

impl Partitions {
    /// Returns a partition that this broker hosts, or the reason why it does not.
    pub(crate) fn find<'a>(
        &self,
        topics: &'a Topics,
        topic: TopicRef<&str>,
        index: PartitionIndex,
    ) -> Result<&'a Arc<HostedPartition>, ErrorCode> {
        let hosted = topics.topic(topic).and_then(|hosted| hosted.partition(index));
        hosted.ok_or_else(|| self.why_not_hosted(topic, index))
    }

    /// Returns the number of partitions in the cluster that are not served: those without a leader,
    /// and those that this broker should lead but whose log is not open, has failed or is blocked
    /// by a hung disk.
    pub fn offline_partitions(&self, image: &Image) -> usize {
        let topics = self.registry.topics();
        let is_served = |topic: TopicId, index| {
            let hosted = topics.by_id(topic).and_then(|topic| topic.partition(index));
            let partition = hosted.and_then(|hosted| self.observe(hosted));
            partition.is_some_and(|partition| partition.leader().is_ok())
        };
        let partitions = image.topics().iter().flat_map(|topic| {
            topic.numbered().map(|(index, partition)| (topic.id, index, partition.leader))
        });
        let is_offline = |(topic, index, leader)| match leader {
            None => true,
            Some(leader) => leader == self.node.id && !is_served(topic, index),
        };
        partitions.filter(|partition| is_offline(*partition)).count()
    }

    /// Returns whether a reassignment is adding this replica to the partition.
    pub(crate) fn is_adding_replica(
        &self,
        topic_partition: &TopicPartition,
        replica: NodeId,
    ) -> bool {
        let image = self.image();
        let partition = image.partition(&topic_partition.topic, topic_partition.partition);
        partition.is_some_and(|partition| partition.reassignment.adding.contains(&replica))
    }

    /// Returns the error for a partition that this broker does not host.
    ///
    /// A partition that exists in the cluster is led elsewhere, or its log is not open here yet:
    /// the client looks for the leader and retries. Only a nonexistent partition is reported as
    /// unknown, since clients interpret that as a deleted topic.
    pub(crate) fn why_not_hosted(&self, topic: TopicRef<&str>, index: PartitionIndex) -> ErrorCode {
        match self.image().topics().get(&topic) {
            Some(known) if known.partition(index).is_some() => ErrorCode::NotLeaderOrFollower,
            Some(_) => ErrorCode::UnknownTopicOrPartition,
            None => topic.unknown(),
        }
    }
}
