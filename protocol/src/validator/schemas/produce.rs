//! The schemas of Produce.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{produce_request, produce_response};

pub(super) const REQUEST: Schema = flexible_from(
    9,
    &[
        field("transactional_id", STRING).since(3).nullable(3).or(MINUS_ONE),
        field("acks", INT16),
        field("timeout_ms", INT32),
        field(
            "topic_data",
            array_of::<produce_request::TopicProduceData>(&[
                field("name", STRING).until(12),
                field("topic_id", UUID).since(13),
                field(
                    "partition_data",
                    array_of::<produce_request::PartitionProduceData>(&[
                        field("index", INT32),
                        field("records", RECORDS).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    9,
    &[
        field(
            "responses",
            array_of::<produce_response::TopicProduceResponse>(&[
                field("name", STRING).until(12),
                field("topic_id", UUID).since(13),
                field(
                    "partition_responses",
                    array_of::<produce_response::PartitionProduceResponse>(&[
                        field("index", INT32),
                        field("error_code", INT16),
                        field("base_offset", INT64),
                        field("log_append_time_ms", INT64).since(2).or(MINUS_ONE),
                        field("log_start_offset", INT64).since(5),
                        field(
                            "record_errors",
                            array_of::<produce_response::BatchIndexAndErrorMessage>(&[
                                field("batch_index", INT32),
                                field("batch_index_error_message", STRING).nullable(8),
                            ]),
                        )
                        .since(8),
                        field("error_message", STRING).since(8).nullable(8),
                        field(
                            "current_leader",
                            inline(&[field("leader_id", INT32), field("leader_epoch", INT32)]),
                        )
                        .since(10)
                        .tagged(0, 10),
                    ]),
                ),
            ]),
        ),
        field("throttle_time_ms", INT32).since(1),
        field(
            "node_endpoints",
            array_of::<produce_response::NodeEndpoint>(&[
                field("node_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("rack", STRING).nullable(10),
            ]),
        )
        .since(10)
        .tagged(0, 10),
    ],
);
