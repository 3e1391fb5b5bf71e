//! The schemas of ListOffsets.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{list_offsets_request, list_offsets_response};

pub(super) const REQUEST: Schema = flexible_from(
    6,
    &[
        field("replica_id", INT32),
        field("isolation_level", INT8).since(2),
        field(
            "topics",
            array_of::<list_offsets_request::ListOffsetsTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<list_offsets_request::ListOffsetsPartition>(&[
                        field("partition_index", INT32),
                        field("current_leader_epoch", INT32).since(4),
                        field("timestamp", INT64),
                        field("max_num_offsets", INT32).until(0).or(&i32::to_be_bytes(1)),
                    ]),
                ),
            ]),
        ),
        field("timeout_ms", INT32).since(10),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    6,
    &[
        field("throttle_time_ms", INT32).since(2),
        field(
            "topics",
            array_of::<list_offsets_response::ListOffsetsTopicResponse>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<list_offsets_response::ListOffsetsPartitionResponse>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("old_style_offsets", array(INT64)).until(0),
                        field("timestamp", INT64).since(1).or(MINUS_ONE),
                        field("offset", INT64).since(1).or(MINUS_ONE),
                        field("leader_epoch", INT32).since(4),
                    ]),
                ),
            ]),
        ),
    ],
);
