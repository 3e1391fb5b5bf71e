//! Log directories of brokers, and the partitions in them.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use protocol::clock_skew::ClockSkew;
use protocol::disk_saturation::DiskSaturation;
use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use protocol::log_end::LogEnd;
use protocol::log_growth::LogGrowth;
use protocol::lost_records::LostRecords;
use protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use protocol::messages::{
    AlterReplicaLogDirsRequest, DescribeLogDirsRequest, DescribeLogDirsResponse,
};
use protocol::traffic::Traffic;

use super::{Admin, ItemResults};
use crate::boxed;
use crate::cluster::{ConnectionType, TopicSelection};
use crate::error::Error;
use crate::wire::by_topic;

/// One directory of a broker's `log.dirs`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogDir {
    /// Its path on the broker.
    pub path: String,
    /// The size of its file system; `None` from brokers older than 3.3.
    pub total_bytes: Option<i64>,
    /// The free space on its file system.
    pub usable_bytes: Option<i64>,
    /// The growth of its logs, if they grow. Only Sapwood reports it.
    pub growth: Option<LogGrowth>,
    /// The saturation of its disk. Only Sapwood reports it.
    pub saturation: DiskSaturation,
    /// True if it gets no new replicas (KIP-1066).
    pub is_cordoned: bool,
    /// The partitions in it.
    pub partitions: Vec<LogDirPartition>,
}

/// A replica in a log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDirPartition {
    /// The partition.
    pub partition: TopicPartition,
    /// Its size.
    pub size_bytes: i64,
    /// The number of offsets by which it lags behind the leader.
    pub offset_lag: i64,
    /// True if it is being moved here from another directory.
    pub is_future: bool,
    /// The records that were on disk before the broker restarted, but are now missing. Only Sapwood
    /// reports them.
    pub lost: Option<LostRecords>,
    /// The end of its log. Only Sapwood reports it.
    pub end: Option<LogEnd>,
    /// Its recent traffic. Only Sapwood reports it.
    pub traffic: Option<Traffic>,
}

impl Admin {
    /// Describes the log directories of every live broker. A failed directory appears in the list
    /// as a KAFKA_STORAGE_ERROR.
    #[boxed]
    pub async fn log_dirs(&self) -> Result<ItemResults<NodeId, Vec<Result<LogDir, Error>>>, Error> {
        let each = self.log_dirs_by_path().await?.into_iter();
        let without_paths =
            |dirs: ItemResults<String, LogDir>| dirs.into_iter().map(|(_, dir)| dir).collect();
        Ok(each.map(|(id, dirs)| (id, dirs.map(without_paths))).collect())
    }

    /// Like [`Admin::log_dirs`], but also returns the path of each directory, even if it failed.
    #[boxed]
    pub async fn log_dirs_by_path(
        &self,
    ) -> Result<ItemResults<NodeId, ItemResults<String, LogDir>>, Error> {
        let view = self.cluster.refresh(TopicSelection::Brokers).await?;
        let each = view.brokers.keys().map(async |id| (*id, self.described(*id, None).await));
        Ok(join_all(each).await)
    }

    /// Describes one broker's log directories by path, with all their partitions.
    #[boxed]
    pub async fn log_dirs_on(&self, broker: NodeId) -> Result<ItemResults<String, LogDir>, Error> {
        self.described(broker, None).await
    }

    /// Returns the sizes of these partitions on one broker. Leaves out those that are missing or in
    /// a failed directory.
    #[boxed]
    pub async fn sizes_on(
        &self,
        broker: NodeId,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, Error> {
        let dirs = self.log_dirs_with(broker, partitions).await?;
        let dirs = dirs.into_iter().filter_map(|(_, dir)| dir.ok());
        let current = dirs.flat_map(|dir| dir.partitions).filter(|replica| !replica.is_future);
        Ok(current.map(|replica| (replica.partition, replica.size_bytes)).collect())
    }

    /// Describes one broker's log directories by path, limited to these partitions.
    #[boxed]
    pub async fn log_dirs_with(
        &self,
        broker: NodeId,
        partitions: &[TopicPartition],
    ) -> Result<ItemResults<String, LogDir>, Error> {
        let indexes = partitions
            .iter()
            .map(|topic_partition| (topic_partition, topic_partition.partition.get()));
        let topics = by_topic(indexes, |name, partitions| {
            DescribableLogDirTopic::default().with_topic(name).with_partitions(partitions)
        });
        self.described(broker, Some(topics)).await
    }

    /// Describes a broker's log directories, limited to these topics, or with all topics if `None`.
    async fn described(
        &self,
        id: NodeId,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<ItemResults<String, LogDir>, Error> {
        let response = self.describe_log_dirs(id, topics).await?;
        let results = response.results.iter();
        Ok(results.map(|result| (result.log_dir.to_string(), log_dir(id, result))).collect())
    }

    /// Starts to move replicas of one broker to the log directories with these paths. Naming a
    /// replica's current directory cancels its move. If the broker does not have a replica yet, it
    /// returns REPLICA_NOT_AVAILABLE and creates the replica there later.
    #[boxed]
    pub async fn move_replicas(
        &self,
        broker: NodeId,
        targets: &BTreeMap<TopicPartition, String>,
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let paths: BTreeSet<&String> = targets.values().collect();
        let dirs = paths.into_iter().map(|path| {
            let moving = targets.iter().filter(|(_, target)| *target == path);
            let indexes = moving
                .map(|(topic_partition, _)| (topic_partition, topic_partition.partition.get()));
            let topics = by_topic(indexes, |name, partitions| {
                AlterReplicaLogDirTopic::default().with_name(name).with_partitions(partitions)
            });
            AlterReplicaLogDir::default().with_path(text(path)).with_topics(topics)
        });
        let request = AlterReplicaLogDirsRequest::default().with_dirs(dirs.collect());
        let response =
            self.cluster.node(broker, ConnectionType::Ordinary).await?.call(&request).await?;
        let each = response.results.iter().flat_map(|topic| {
            topic.partitions.iter().filter_map(|result| {
                let topic = TopicName::new(&topic.topic_name).ok()?;
                let topic_partition =
                    TopicPartition { topic, partition: PartitionIndex(result.partition_index) };
                let path = targets.get(&topic_partition)?;
                let operation = || format!("move {topic_partition} to {path} on broker {broker}");
                let outcome = Error::check(result.error_code, None, operation);
                Some((topic_partition, outcome))
            })
        });
        Ok(each.collect())
    }

    /// Returns the clock skew of a broker, if its clock is wrong. Only Sapwood reports it.
    #[boxed]
    pub async fn clock_skew(&self, broker: NodeId) -> Result<Option<ClockSkew>, Error> {
        let response = self.describe_log_dirs(broker, Some(Vec::new())).await?;
        Ok(ClockSkew::of(&response.unknown_tagged_fields))
    }

    async fn describe_log_dirs(
        &self,
        id: NodeId,
        topics: Option<Vec<DescribableLogDirTopic>>,
    ) -> Result<DescribeLogDirsResponse, Error> {
        let connection = self.cluster.node(id, ConnectionType::Ordinary).await?;
        let request = DescribeLogDirsRequest::default().with_topics(topics);
        let response = connection.call(&request).await?;
        let operation = || format!("describe the log directories of broker {id}");
        Error::check(response.error_code, None, operation)?;
        Ok(response)
    }
}

pub(super) fn log_dir(id: NodeId, result: &DescribeLogDirsResult) -> Result<LogDir, Error> {
    let path = result.log_dir.to_string();
    Error::check(result.error_code, None, || format!("describe {path} on broker {id}"))?;
    let topics = result.topics.iter().filter_map(|topic| {
        let name = TopicName::new(&topic.name).ok()?;
        Some(topic.partitions.iter().map(move |partition| LogDirPartition {
            partition: TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(partition.partition_index),
            },
            size_bytes: partition.partition_size,
            offset_lag: partition.offset_lag,
            is_future: partition.is_future_key,
            lost: LostRecords::of(&partition.unknown_tagged_fields),
            end: LogEnd::of(&partition.unknown_tagged_fields),
            traffic: Traffic::of(&partition.unknown_tagged_fields),
        }))
    });
    let known = |bytes: i64| Some(bytes).filter(|bytes| *bytes >= 0);
    Ok(LogDir {
        path,
        total_bytes: known(result.total_bytes),
        usable_bytes: known(result.usable_bytes),
        saturation: DiskSaturation::of(&result.unknown_tagged_fields),
        growth: LogGrowth::of(&result.unknown_tagged_fields),
        is_cordoned: result.is_cordoned,
        partitions: topics.flatten().collect(),
    })
}
