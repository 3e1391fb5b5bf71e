//! The APIs that describe and change topics and their partitions.

mod alter_partition_reassignments;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod describe_topic_partitions;
mod elect_leaders;
mod list_partition_reassignments;
mod metadata;
mod unlisted;

use protocol::messages;

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AlterPartitionReassignmentsRequest>(),
    entry::<messages::CreatePartitionsRequest>(),
    entry::<messages::CreateTopicsRequest>(),
    entry::<messages::DeleteTopicsRequest>(),
    entry::<messages::DescribeTopicPartitionsRequest>(),
    entry::<messages::ElectLeadersRequest>(),
    entry::<messages::ListPartitionReassignmentsRequest>(),
    entry::<messages::MetadataRequest>(),
];
