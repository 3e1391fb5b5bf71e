//! The schemas of ListPartitionReassignments.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{
    list_partition_reassignments_request, list_partition_reassignments_response,
};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("timeout_ms", INT32),
        field(
            "topics",
            array_of::<list_partition_reassignments_request::ListPartitionReassignmentsTopics>(&[
                field("name", STRING),
                field("partition_indexes", array(INT32)),
            ]),
        )
        .nullable(0),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "topics",
            array_of::<list_partition_reassignments_response::OngoingTopicReassignment>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<list_partition_reassignments_response::OngoingPartitionReassignment>(
                        &[
                            field("partition_index", INT32),
                            field("replicas", array(INT32)),
                            field("adding_replicas", array(INT32)),
                            field("removing_replicas", array(INT32)),
                        ],
                    ),
                ),
            ]),
        ),
    ],
);
