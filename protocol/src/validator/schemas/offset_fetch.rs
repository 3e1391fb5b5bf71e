//! The schemas of OffsetFetch.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{offset_fetch_request, offset_fetch_response};

pub(super) const REQUEST: Schema = flexible_from(
    6,
    &[
        field("group_id", STRING).until(7),
        field(
            "topics",
            array_of::<offset_fetch_request::OffsetFetchRequestTopic>(&[
                field("name", STRING),
                field("partition_indexes", array(INT32)),
            ]),
        )
        .until(7)
        .nullable(2),
        field(
            "groups",
            array_of::<offset_fetch_request::OffsetFetchRequestGroup>(&[
                field("group_id", STRING),
                field("member_id", STRING).since(9).nullable(9),
                field("member_epoch", INT32).since(9),
                field(
                    "topics",
                    array_of::<offset_fetch_request::OffsetFetchRequestTopics>(&[
                        field("name", STRING).until(9),
                        field("topic_id", UUID).since(10),
                        field("partition_indexes", array(INT32)),
                    ]),
                )
                .nullable(8),
            ]),
        )
        .since(8),
        field("require_stable", BOOL).since(7),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    6,
    &[
        field("throttle_time_ms", INT32).since(3),
        field(
            "topics",
            array_of::<offset_fetch_response::OffsetFetchResponseTopic>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<offset_fetch_response::OffsetFetchResponsePartition>(&[
                        field("partition_index", INT32),
                        field("committed_offset", INT64),
                        field("committed_leader_epoch", INT32).since(5),
                        field("metadata", STRING).nullable(0),
                        field("error_code", INT16),
                    ]),
                ),
            ]),
        )
        .until(7),
        field("error_code", INT16).since(2).until(7),
        field(
            "groups",
            array_of::<offset_fetch_response::OffsetFetchResponseGroup>(&[
                field("group_id", STRING),
                field(
                    "topics",
                    array_of::<offset_fetch_response::OffsetFetchResponseTopics>(&[
                        field("name", STRING).until(9),
                        field("topic_id", UUID).since(10),
                        field(
                            "partitions",
                            array_of::<offset_fetch_response::OffsetFetchResponsePartitions>(&[
                                field("partition_index", INT32),
                                field("committed_offset", INT64),
                                field("committed_leader_epoch", INT32),
                                field("metadata", STRING).nullable(8),
                                field("error_code", INT16),
                            ]),
                        ),
                    ]),
                ),
                field("error_code", INT16),
            ]),
        )
        .since(8),
    ],
);
