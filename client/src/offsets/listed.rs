//! Listing offsets of partitions: the start, the end, or at a timestamp.

use std::collections::BTreeMap;

pub use protocol::Isolation;
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition,
};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::messages::{BrokerId, ListOffsetsRequest};

use crate::cluster::leaders::{PartitionResults, call_leaders_with_retries};
use crate::cluster::{Cluster, ConnectionType};
use crate::error::Error;
use crate::wire::by_topic;

/// A position in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OffsetAt {
    /// The first offset that still exists.
    Start,
    /// The offset of the next record; under [`Isolation::ReadCommitted`], the last stable offset.
    End,
    /// The offset of the first record with this timestamp or a later one.
    Timestamp(TimestampMs),
    /// The offset of the record with the highest timestamp (KIP-734).
    MaxTimestamp,
    /// The first offset on the leader's disk. Earlier ones are only in an object store (KIP-405).
    LocalStart,
}

impl OffsetAt {
    fn to_wire(self) -> i64 {
        match self {
            Self::End => -1,
            Self::Start => -2,
            Self::MaxTimestamp => -3,
            Self::LocalStart => -4,
            Self::Timestamp(at) => at.get(),
        }
    }
}

/// A leader's response for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// The offset, or `None` if no record is that recent.
    pub offset: Option<Offset>,
    /// The timestamp of the record at that offset, if the request was for a timestamp.
    pub timestamp: Option<TimestampMs>,
    /// The leader epoch of the record at that offset; [`LeaderEpoch::NONE`] if the broker does not
    /// report it.
    pub leader_epoch: LeaderEpoch,
}

/// The response for each partition.
pub(crate) type ListedOffsets = BTreeMap<TopicPartition, Result<ListedOffset, Error>>;

/// Asks all leaders concurrently. Retries temporary failures until the operation timeout.
pub(crate) async fn list(
    cluster: &Cluster,
    wanted: &BTreeMap<TopicPartition, OffsetAt>,
    isolation: Isolation,
) -> Result<ListedOffsets, Error> {
    let fetch = |leader, wanted| fetch_offsets(cluster, leader, wanted, isolation);
    call_leaders_with_retries(cluster, wanted, fetch).await
}

async fn fetch_offsets(
    cluster: &Cluster,
    leader: NodeId,
    wanted: Vec<(TopicPartition, OffsetAt)>,
    isolation: Isolation,
) -> Result<PartitionResults<ListedOffset>, Error> {
    let view = cluster.view();
    let partitions = wanted.iter().map(|(topic_partition, at)| {
        let epoch =
            view.partition(topic_partition).map_or(LeaderEpoch::NONE, |known| known.leader_epoch);
        let partition = ListOffsetsPartition::default()
            .with_partition_index(topic_partition.partition.get())
            .with_current_leader_epoch(epoch.get())
            .with_timestamp(at.to_wire());
        (topic_partition, partition)
    });
    let topics = by_topic(partitions, |name, partitions| {
        ListOffsetsTopic::default().with_name(name).with_partitions(partitions)
    });
    let request = ListOffsetsRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_isolation_level(isolation.code())
        .with_timeout_ms(30_000)
        .with_topics(topics);
    let response = cluster.node(leader, ConnectionType::Ordinary).await?.call(&request).await?;
    let each = response.topics.iter().flat_map(|topic| {
        let name = TopicName::new(&topic.name).ok();
        topic.partitions.iter().filter_map(move |partition| {
            let index = PartitionIndex(partition.partition_index);
            let topic_partition = TopicPartition { topic: name.clone()?, partition: index };
            let result = listed(&topic_partition, partition);
            Some((topic_partition, result))
        })
    });
    Ok(each.collect())
}

fn listed(
    partition: &TopicPartition,
    response: &ListOffsetsPartitionResponse,
) -> Result<ListedOffset, Error> {
    Error::check(response.error_code, None, || format!("find an offset of {partition}"))?;
    let known = |number: i64| Some(number).filter(|number| *number >= 0);
    Ok(ListedOffset {
        offset: known(response.offset).map(Offset),
        timestamp: known(response.timestamp).map(TimestampMs),
        leader_epoch: LeaderEpoch(response.leader_epoch),
    })
}
