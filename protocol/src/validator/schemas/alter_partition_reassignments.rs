//! The schemas of AlterPartitionReassignments.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{
    alter_partition_reassignments_request, alter_partition_reassignments_response,
};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("timeout_ms", INT32),
        field("allow_replication_factor_change", BOOL).since(1),
        field(
            "topics",
            array_of::<alter_partition_reassignments_request::ReassignableTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<alter_partition_reassignments_request::ReassignablePartition>(&[
                        field("partition_index", INT32),
                        field("replicas", array(INT32)).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("allow_replication_factor_change", BOOL).since(1),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "responses",
            array_of::<alter_partition_reassignments_response::ReassignableTopicResponse>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<alter_partition_reassignments_response::ReassignablePartitionResponse>(
                        &[
                            field("partition_index", INT32),
                            field("error_code", INT16),
                            field("error_message", STRING).nullable(0),
                        ],
                    ),
                ),
            ]),
        ),
    ],
);
