//! The schemas of OffsetDelete.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{offset_delete_request, offset_delete_response};

pub(super) const REQUEST: Schema = flexible_from(
    crate::versions::NEVER,
    &[
        field("group_id", STRING),
        field(
            "topics",
            array_of::<offset_delete_request::OffsetDeleteRequestTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<offset_delete_request::OffsetDeleteRequestPartition>(&[field(
                        "partition_index",
                        INT32,
                    )]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    crate::versions::NEVER,
    &[
        field("error_code", INT16),
        field("throttle_time_ms", INT32),
        field(
            "topics",
            array_of::<offset_delete_response::OffsetDeleteResponseTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<offset_delete_response::OffsetDeleteResponsePartition>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                    ]),
                ),
            ]),
        ),
    ],
);
