//! The schemas of CreatePartitions.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{create_partitions_request, create_partitions_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[
        field(
            "topics",
            array_of::<create_partitions_request::CreatePartitionsTopic>(&[
                field("name", STRING),
                field("count", INT32),
                field(
                    "assignments",
                    array_of::<create_partitions_request::CreatePartitionsAssignment>(&[field(
                        "broker_ids",
                        array(INT32),
                    )]),
                )
                .nullable(0),
            ]),
        ),
        field("timeout_ms", INT32),
        field("validate_only", BOOL),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<create_partitions_response::CreatePartitionsTopicResult>(&[
                field("name", STRING),
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
            ]),
        ),
    ],
);
