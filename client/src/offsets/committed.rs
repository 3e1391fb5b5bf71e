//! Committed offsets of groups.

use std::collections::BTreeMap;

use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use protocol::messages::{ApiKey, OffsetFetchRequest, OffsetFetchResponse};
use protocol::{StrBytes, commit_time};

use super::listed::Isolation;
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::by_topic;

/// A committed offset, with its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record to read: one more than that of the last processed record.
    pub offset: Offset,
    /// The leader epoch of the last processed record, which consumers use to detect truncation
    /// (KIP-320).
    pub leader_epoch: LeaderEpoch,
    /// Application-defined metadata.
    pub metadata: String,
}

impl CommittedOffset {
    /// Creates a committed offset without epoch or metadata.
    pub fn at(offset: Offset) -> Self {
        Self { offset, leader_epoch: LeaderEpoch::NONE, metadata: String::new() }
    }
}

/// The committed offsets of a group. Partitions without one are missing.
pub type Committed = BTreeMap<TopicPartition, CommittedOffset>;

/// All committed offsets of a group. `None` marks an invalid offset: brokers also store −1 and −2,
/// which some clients commit for partitions that they have not read.
pub type GroupOffsets = BTreeMap<TopicPartition, Option<CommittedOffset>>;

/// The times at which a group has committed its offsets. Only Sapwood reports them.
pub type CommitTimes = BTreeMap<TopicPartition, TimestampMs>;

/// The first version that can request all partitions.
const ALL_TOPICS: i16 = 2;
/// The first version that can wait for pending transactions (KIP-447).
const STABLE: i16 = 7;
/// The first version that can request several groups (KIP-709).
const BATCHED: i16 = 8;

/// Fetches all committed offsets of a group.
pub(crate) async fn fetch_all(connection: &Connection, group: &str) -> Result<GroupOffsets, Error> {
    fetch(connection, group, None, Isolation::ReadUncommitted).await
}

/// Like [`fetch_all`], with the times of the commits. The broker must support OffsetFetch v8.
pub(crate) async fn fetch_timed(
    connection: &Connection,
    group: &str,
) -> Result<(GroupOffsets, CommitTimes), Error> {
    let request = batched(group, None).with_unknown_tagged_fields(commit_time::request_fields());
    let response = connection.call(&request).await?;
    let topics = response.groups.iter().flat_map(|group| &group.topics);
    let times = topics.flat_map(|topic| {
        topic.partitions.iter().filter_map(|one| {
            let topic = TopicName::new(&topic.name).ok()?;
            let partition =
                TopicPartition { topic, partition: PartitionIndex(one.partition_index) };
            Some((partition, commit_time::of(&one.unknown_tagged_fields)?))
        })
    });
    Ok((from_wire(group, &response)?, times.collect()))
}

/// Fetches a group's committed offsets for these partitions. With [`Isolation::ReadCommitted`],
/// this fails with a retriable error while a pending transaction may change them
/// (UNSTABLE_OFFSET_COMMIT, KIP-447).
pub(crate) async fn fetch_some(
    connection: &Connection,
    group: &str,
    partitions: impl Iterator<Item = &TopicPartition>,
    isolation: Isolation,
) -> Result<Committed, Error> {
    let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for topic_partition in partitions {
        topics.entry(&topic_partition.topic).or_default().push(topic_partition.partition.get());
    }
    let all = fetch(connection, group, Some(topics), isolation).await?;
    Ok(all
        .into_iter()
        .filter_map(|(topic_partition, committed)| Some((topic_partition, committed?)))
        .collect())
}

async fn fetch(
    connection: &Connection,
    group: &str,
    topics: Option<BTreeMap<&TopicName, Vec<i32>>>,
    isolation: Isolation,
) -> Result<GroupOffsets, Error> {
    let version = connection.versions().pick(ApiKey::OffsetFetch, connection.address())?;
    let stable = version >= STABLE && isolation == Isolation::ReadCommitted;
    let request = if version >= BATCHED {
        batched(group, topics)
    } else if topics.is_some() || version >= ALL_TOPICS {
        single(group, topics)
    } else {
        let address = connection.address().clone();
        let what = "it cannot list all offsets of a group (requires OffsetFetch v2)".into();
        return Err(Error::Unsupported { address, what });
    };
    from_wire(group, &connection.call(&request.with_require_stable(stable)).await?)
}

fn batched(group: &str, topics: Option<BTreeMap<&TopicName, Vec<i32>>>) -> OffsetFetchRequest {
    let topic = |(name, partitions): (&TopicName, Vec<i32>)| {
        OffsetFetchRequestTopics::default()
            .with_name(text(name).into())
            .with_partition_indexes(partitions)
    };
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(text(group).into())
        .with_topics(topics.map(|topics| topics.into_iter().map(topic).collect()));
    OffsetFetchRequest::default().with_groups(vec![group])
}

fn single(group: &str, topics: Option<BTreeMap<&TopicName, Vec<i32>>>) -> OffsetFetchRequest {
    let topic = |(name, partitions): (&TopicName, Vec<i32>)| {
        OffsetFetchRequestTopic::default()
            .with_name(text(name).into())
            .with_partition_indexes(partitions)
    };
    OffsetFetchRequest::default()
        .with_group_id(text(group).into())
        .with_topics(topics.map(|topics| topics.into_iter().map(topic).collect()))
}

/// Reads a response in either the single-group or the batched format. Partitions without a
/// committed offset have offset −1.
fn from_wire(group: &str, response: &OffsetFetchResponse) -> Result<GroupOffsets, Error> {
    let operation = || format!("read the offsets of group \"{group}\"");
    Error::check(response.error_code, None, operation)?;
    let mut committed = GroupOffsets::new();
    let mut add = |topic: &str, index, code, offset, epoch, metadata: Option<&StrBytes>| {
        Error::check(code, None, operation)?;
        let Ok(topic) = TopicName::new(topic) else { return Ok(()) };
        let partition = TopicPartition { topic, partition: PartitionIndex(index) };
        let metadata = metadata.map(ToString::to_string).unwrap_or_default();
        let offset = Offset(offset);
        let leader_epoch = LeaderEpoch(epoch);
        let found = CommittedOffset { offset, leader_epoch, metadata };
        committed.insert(partition, Some(found).filter(|found| found.offset >= Offset::ZERO));
        Ok::<(), Error>(())
    };
    for topic in &response.topics {
        for p in &topic.partitions {
            let epoch = p.committed_leader_epoch;
            let index = p.partition_index;
            add(&topic.name, index, p.error_code, p.committed_offset, epoch, p.metadata.as_ref())?;
        }
    }
    for group in &response.groups {
        Error::check(group.error_code, None, operation)?;
        for topic in &group.topics {
            for p in &topic.partitions {
                let epoch = p.committed_leader_epoch;
                let index = p.partition_index;
                add(
                    &topic.name,
                    index,
                    p.error_code,
                    p.committed_offset,
                    epoch,
                    p.metadata.as_ref(),
                )?;
            }
        }
    }
    Ok(committed)
}

/// Converts offsets for an OffsetCommit request.
pub(crate) fn to_commit(offsets: &Committed) -> Vec<OffsetCommitRequestTopic> {
    let partitions = offsets.iter().map(|(topic_partition, committed)| {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(topic_partition.partition.get())
            .with_committed_offset(committed.offset.get())
            .with_committed_leader_epoch(committed.leader_epoch.get())
            .with_committed_metadata(Some(text(&committed.metadata)));
        (topic_partition, partition)
    });
    by_topic(partitions, |name, partitions| {
        OffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions)
    })
}
