//! The schemas of Fetch.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{fetch_request, fetch_response};

pub(super) const REQUEST: Schema = flexible_from(
    12,
    &[
        field("cluster_id", STRING).since(12).nullable(12).tagged(0, 12),
        field("replica_id", INT32).until(14),
        field(
            "replica_state",
            inline(&[field("replica_id", INT32), field("replica_epoch", INT64)]),
        )
        .since(15)
        .tagged(1, 15),
        field("max_wait_ms", INT32),
        field("min_bytes", INT32),
        field("max_bytes", INT32).since(3).or(&i32::to_be_bytes(0x7fffffff)),
        field("isolation_level", INT8).since(4),
        field("session_id", INT32).since(7),
        field("session_epoch", INT32).since(7),
        field(
            "topics",
            array_of::<fetch_request::FetchTopic>(&[
                field("topic", STRING).until(12),
                field("topic_id", UUID).since(13),
                field(
                    "partitions",
                    array_of::<fetch_request::FetchPartition>(&[
                        field("partition", INT32),
                        field("current_leader_epoch", INT32).since(9),
                        field("fetch_offset", INT64),
                        field("last_fetched_epoch", INT32).since(12),
                        field("log_start_offset", INT64).since(5),
                        field("partition_max_bytes", INT32),
                        field("replica_directory_id", UUID).since(17).tagged(0, 17),
                        field("high_watermark", INT64).since(18).tagged(1, 18),
                    ]),
                ),
            ]),
        ),
        field(
            "forgotten_topics_data",
            array_of::<fetch_request::ForgottenTopic>(&[
                field("topic", STRING).until(12),
                field("topic_id", UUID).since(13),
                field("partitions", array(INT32)),
            ]),
        )
        .since(7),
        field("rack_id", STRING).since(11),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    12,
    &[
        field("throttle_time_ms", INT32).since(1),
        field("error_code", INT16).since(7),
        field("session_id", INT32).since(7),
        field(
            "responses",
            array_of::<fetch_response::FetchableTopicResponse>(&[
                field("topic", STRING).until(12),
                field("topic_id", UUID).since(13),
                field(
                    "partitions",
                    array_of::<fetch_response::PartitionData>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("high_watermark", INT64),
                        field("last_stable_offset", INT64).since(4).or(MINUS_ONE),
                        field("log_start_offset", INT64).since(5),
                        field(
                            "diverging_epoch",
                            inline(&[field("epoch", INT32), field("end_offset", INT64)]),
                        )
                        .since(12)
                        .tagged(0, 12),
                        field(
                            "current_leader",
                            inline(&[field("leader_id", INT32), field("leader_epoch", INT32)]),
                        )
                        .since(12)
                        .tagged(1, 12),
                        field(
                            "snapshot_id",
                            inline(&[field("end_offset", INT64), field("epoch", INT32)]),
                        )
                        .since(12)
                        .tagged(2, 12),
                        field(
                            "aborted_transactions",
                            array_of::<fetch_response::AbortedTransaction>(&[
                                field("producer_id", INT64),
                                field("first_offset", INT64),
                            ]),
                        )
                        .since(4)
                        .nullable(4),
                        field("preferred_read_replica", INT32).since(11),
                        field("records", RECORDS).nullable(0),
                    ]),
                ),
            ]),
        ),
        field(
            "node_endpoints",
            array_of::<fetch_response::NodeEndpoint>(&[
                field("node_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("rack", STRING).nullable(16),
            ]),
        )
        .since(16)
        .tagged(0, 16),
    ],
);
