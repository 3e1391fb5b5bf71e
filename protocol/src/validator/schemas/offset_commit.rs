//! The schemas of OffsetCommit.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{offset_commit_request, offset_commit_response};

pub(super) const REQUEST: Schema = flexible_from(
    8,
    &[
        field("group_id", STRING),
        field("generation_id_or_member_epoch", INT32).since(1).or(MINUS_ONE),
        field("member_id", STRING).since(1),
        field("group_instance_id", STRING).since(7).nullable(7),
        field("retention_time_ms", INT64).since(2).until(4).or(MINUS_ONE),
        field(
            "topics",
            array_of::<offset_commit_request::OffsetCommitRequestTopic>(&[
                field("name", STRING).until(9),
                field("topic_id", UUID).since(10),
                field(
                    "partitions",
                    array_of::<offset_commit_request::OffsetCommitRequestPartition>(&[
                        field("partition_index", INT32),
                        field("committed_offset", INT64),
                        field("committed_leader_epoch", INT32).since(6),
                        field("commit_timestamp", INT64).since(1).until(1).or(MINUS_ONE),
                        field("committed_metadata", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    8,
    &[
        field("throttle_time_ms", INT32).since(3),
        field(
            "topics",
            array_of::<offset_commit_response::OffsetCommitResponseTopic>(&[
                field("name", STRING).until(9),
                field("topic_id", UUID).since(10),
                field(
                    "partitions",
                    array_of::<offset_commit_response::OffsetCommitResponsePartition>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                    ]),
                ),
            ]),
        ),
    ],
);
