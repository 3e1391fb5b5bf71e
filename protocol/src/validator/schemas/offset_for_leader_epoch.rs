//! The schemas of OffsetForLeaderEpoch.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{offset_for_leader_epoch_request, offset_for_leader_epoch_response};

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field("replica_id", INT32).since(3),
        field(
            "topics",
            array_of::<offset_for_leader_epoch_request::OffsetForLeaderTopic>(&[
                field("topic", STRING),
                field(
                    "partitions",
                    array_of::<offset_for_leader_epoch_request::OffsetForLeaderPartition>(&[
                        field("partition", INT32),
                        field("current_leader_epoch", INT32).since(2).or(MINUS_ONE),
                        field("leader_epoch", INT32),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    4,
    &[
        field("throttle_time_ms", INT32).since(2),
        field(
            "topics",
            array_of::<offset_for_leader_epoch_response::OffsetForLeaderTopicResult>(&[
                field("topic", STRING),
                field(
                    "partitions",
                    array_of::<offset_for_leader_epoch_response::EpochEndOffset>(&[
                        field("error_code", INT16),
                        field("partition", INT32),
                        field("leader_epoch", INT32).since(1).or(MINUS_ONE),
                        field("end_offset", INT64),
                    ]),
                ),
            ]),
        ),
    ],
);
