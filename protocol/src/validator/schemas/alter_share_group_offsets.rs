//! The schemas of AlterShareGroupOffsets.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::share;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("group_id", STRING),
        field(
            "topics",
            array_of::<share::AlterTopic>(&[
                field("topic_name", STRING),
                field(
                    "partitions",
                    array_of::<share::AlterPartition>(&[
                        field("partition_index", INT32),
                        field("start_offset", INT64),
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
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "responses",
            array_of::<share::AlteredTopic>(&[
                field("topic_name", STRING),
                field("topic_id", UUID),
                field(
                    "partitions",
                    array_of::<share::AlteredPartition>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("error_message", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);
