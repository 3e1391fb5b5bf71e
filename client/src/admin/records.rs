//! Deleting records from the start of partitions.

use std::collections::BTreeMap;

use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::DeleteRecordsRequest;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};

use super::{Admin, ItemResults};
use crate::boxed;
use crate::cluster::ConnectionType;
use crate::error::Error;
use crate::wire::by_topic;

impl Admin {
    /// Deletes the records before the given offset of each partition, or all records if it is
    /// `None`. Returns the new start offset of each partition.
    #[boxed]
    pub async fn delete_records(
        &self,
        before: &BTreeMap<TopicPartition, Option<Offset>>,
    ) -> Result<ItemResults<TopicPartition, Offset>, Error> {
        let topics: Vec<TopicName> =
            before.keys().map(|partition| partition.topic.clone()).collect();
        self.cluster.require(&topics).await?;
        let mut by_leader: BTreeMap<NodeId, Vec<(&TopicPartition, Offset)>> = BTreeMap::new();
        for (partition, offset) in before {
            let leader = self.cluster.leader_of(partition).await?;
            // On the wire, −1 stands for the high watermark.
            by_leader.entry(leader).or_default().push((partition, offset.unwrap_or(Offset(-1))));
        }
        let mut each = Vec::with_capacity(before.len());
        for (leader, partitions) in &by_leader {
            each.extend(self.delete_on(*leader, partitions).await?);
        }
        Ok(each)
    }

    async fn delete_on(
        &self,
        leader: NodeId,
        partitions: &[(&TopicPartition, Offset)],
    ) -> Result<ItemResults<TopicPartition, Offset>, Error> {
        let partitions = partitions.iter().map(|(topic_partition, offset)| {
            let partition = DeleteRecordsPartition::default().with_offset(offset.get());
            (*topic_partition, partition.with_partition_index(topic_partition.partition.get()))
        });
        let topics = by_topic(partitions, |name, partitions| {
            DeleteRecordsTopic::default().with_name(name).with_partitions(partitions)
        });
        let request = DeleteRecordsRequest::default()
            .with_topics(topics)
            .with_timeout_ms(self.change_timeout_ms());
        let response =
            self.cluster.node(leader, ConnectionType::Ordinary).await?.call(&request).await?;
        let mut each = ItemResults::new();
        for topic in &response.topics {
            let Ok(name) = TopicName::new(&topic.name) else { continue };
            each.extend(topic.partitions.iter().map(|partition| {
                let index = PartitionIndex(partition.partition_index);
                let topic_partition = TopicPartition { topic: name.clone(), partition: index };
                let operation = || format!("delete records of {topic_partition}");
                let checked = Error::check(partition.error_code, None, operation);
                (topic_partition, checked.map(|()| Offset(partition.low_watermark)))
            }));
        }
        Ok(each)
    }
}
