//! The schemas of ElectLeaders.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{elect_leaders_request, elect_leaders_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[
        field("election_type", INT8).since(1),
        field(
            "topic_partitions",
            array_of::<elect_leaders_request::TopicPartitions>(&[
                field("topic", STRING),
                field("partitions", array(INT32)),
            ]),
        )
        .nullable(0),
        field("timeout_ms", INT32),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16).since(1),
        field(
            "replica_election_results",
            array_of::<elect_leaders_response::ReplicaElectionResult>(&[
                field("topic", STRING),
                field(
                    "partition_result",
                    array_of::<elect_leaders_response::PartitionResult>(&[
                        field("partition_id", INT32),
                        field("error_code", INT16),
                        field("error_message", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);
