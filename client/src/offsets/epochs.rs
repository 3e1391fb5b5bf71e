//! End offsets of leader epochs, which consumers use to detect truncation (KIP-101, KIP-320).

use std::collections::BTreeMap;

use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use protocol::messages::{BrokerId, OffsetForLeaderEpochRequest};

use crate::boxed;
use crate::cluster::leaders::{PartitionResults, call_leaders};
use crate::cluster::{Cluster, ConnectionType};
use crate::error::Error;
use crate::wire::by_topic;

/// The end of a leader epoch in a leader's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    /// The requested epoch, or the last one before it in the leader's log.
    pub epoch: LeaderEpoch,
    /// The offset after the last record of the epoch.
    pub end: Offset,
}

impl EpochEnd {
    /// Converts a response. Returns `None` for −1, which means that the requested epoch is newer
    /// than every epoch in the leader's log.
    pub(crate) fn from_wire(epoch: i32, end: i64) -> Option<Self> {
        (epoch >= 0 && end >= 0).then_some(Self { epoch: LeaderEpoch(epoch), end: Offset(end) })
    }
}

/// The epoch of the last record that was read from a partition, and the current leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadEpoch {
    /// The epoch of the last record.
    pub read: LeaderEpoch,
    /// The epoch of the current leader.
    pub leader: LeaderEpoch,
}

/// The response for each partition.
pub(crate) type EpochEnds = PartitionResults<Option<EpochEnd>>;

/// Requests the end offsets of these epochs from all leaders concurrently, without retries.
#[boxed]
pub async fn epoch_ends(
    cluster: &Cluster,
    wanted: &BTreeMap<TopicPartition, ReadEpoch>,
) -> EpochEnds {
    call_leaders(cluster, wanted, |leader, wanted| fetch_epoch_ends(cluster, leader, wanted)).await
}

async fn fetch_epoch_ends(
    cluster: &Cluster,
    leader: NodeId,
    wanted: Vec<(TopicPartition, ReadEpoch)>,
) -> Result<EpochEnds, Error> {
    let partitions = wanted.iter().map(|(topic_partition, epoch)| {
        let partition = OffsetForLeaderPartition::default()
            .with_partition(topic_partition.partition.get())
            .with_current_leader_epoch(epoch.leader.get())
            .with_leader_epoch(epoch.read.get());
        (topic_partition, partition)
    });
    let topics = by_topic(partitions, |name, partitions| {
        OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions)
    });
    let request =
        OffsetForLeaderEpochRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics);
    let response = cluster.node(leader, ConnectionType::Ordinary).await?.call(&request).await?;
    let each = response.topics.iter().flat_map(|topic| {
        let name = TopicName::new(&topic.topic).ok();
        topic.partitions.iter().filter_map(move |response| {
            let partition = PartitionIndex(response.partition);
            let topic_partition = TopicPartition { topic: name.clone()?, partition };
            let operation = || format!("find the end offset of an epoch of {topic_partition}");
            let checked = Error::check(response.error_code, None, operation);
            let end = EpochEnd::from_wire(response.leader_epoch, response.end_offset);
            Some((topic_partition.clone(), checked.map(|()| end)))
        })
    });
    Ok(each.collect())
}
