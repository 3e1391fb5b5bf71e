//! The requests that these tests send.

use protocol::StrBytes;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, DescribeQuorumRequest, GroupId,
    OffsetCommitRequest, ProduceRequest, TopicName,
};
use sapwood_tests::process::lab::Host;
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::one_record;

pub(super) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Writes one record with `acks=all`. Its value has this many bytes.
pub(super) fn produce(topic: &'static str, index: i32, key: &str, bytes: usize) -> ProduceRequest {
    let value = vec![b'x'; bytes];
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(TimestampMs(wait::wall_ms()), Some(key.as_bytes()), Some(value.as_slice()), &[]);
    let mut request = one_record(topic, 1_500);
    let partition = &mut request.topic_data[0].partition_data[0];
    partition.index = index;
    partition.records = Some(batch.build(Offset::ZERO).expect("a batch").into_bytes());
    request
}

/// Commits offset 0 for the first partition of a topic.
pub(super) fn commit(group: &str, topic: &str) -> OffsetCommitRequest {
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![Default::default()]);
    OffsetCommitRequest::default().with_group_id(GroupId(text(group))).with_topics(vec![topic])
}

/// Reassigns the first partition of a topic to a single replica.
pub(super) fn reassign(topic: &str, Host(to): Host) -> AlterPartitionReassignmentsRequest {
    let partition =
        ReassignablePartition::default().with_replicas(Some(vec![BrokerId(i32::from(to))]));
    let topic = ReassignableTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    AlterPartitionReassignmentsRequest::default().with_topics(vec![topic])
}

pub(super) fn describe_quorum() -> DescribeQuorumRequest {
    let topic = TopicData::default()
        .with_topic_name(TopicName(text("__cluster_metadata")))
        .with_partitions(vec![PartitionData::default()]);
    DescribeQuorumRequest::default().with_topics(vec![topic])
}
