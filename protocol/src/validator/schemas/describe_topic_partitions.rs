//! The schemas of DescribeTopicPartitions.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_topic_partitions_request, describe_topic_partitions_response};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field(
            "topics",
            array_of::<describe_topic_partitions_request::TopicRequest>(&[field("name", STRING)]),
        ),
        field("response_partition_limit", INT32),
        field("cursor", inline(&[field("topic_name", STRING), field("partition_index", INT32)]))
            .nullable(0),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(0, &[field("throttle_time_ms", INT32), field("topics", array_of::<describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic>(&[field("error_code", INT16), field("name", STRING).nullable(0), field("topic_id", UUID), field("is_internal", BOOL), field("partitions", array_of::<describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition>(&[field("error_code", INT16), field("partition_index", INT32), field("leader_id", INT32), field("leader_epoch", INT32), field("replica_nodes", array(INT32)), field("isr_nodes", array(INT32)), field("eligible_leader_replicas", array(INT32)).nullable(0), field("last_known_elr", array(INT32)).nullable(0), field("offline_replicas", array(INT32))])), field("topic_authorized_operations", INT32)])), field("next_cursor", inline(&[field("topic_name", STRING), field("partition_index", INT32)])).nullable(0)]);
