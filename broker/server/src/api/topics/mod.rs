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

use super::pipeline::{ApiEntry, row};

pub(super) const APIS: &[ApiEntry] = &[
    row::<messages::AlterPartitionReassignmentsRequest>(),
    row::<messages::CreatePartitionsRequest>(),
    row::<messages::CreateTopicsRequest>(),
    row::<messages::DeleteTopicsRequest>(),
    row::<messages::DescribeTopicPartitionsRequest>(),
    row::<messages::ElectLeadersRequest>(),
    row::<messages::ListPartitionReassignmentsRequest>(),
    row::<messages::MetadataRequest>(),
];
