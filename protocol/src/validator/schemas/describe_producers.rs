//! The schemas of DescribeProducers.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_producers_request, describe_producers_response};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[field(
        "topics",
        array_of::<describe_producers_request::TopicRequest>(&[
            field("name", STRING),
            field("partition_indexes", array(INT32)),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "topics",
            array_of::<describe_producers_response::TopicResponse>(&[
                field("name", STRING),
                field(
                    "partitions",
                    array_of::<describe_producers_response::PartitionResponse>(&[
                        field("partition_index", INT32),
                        field("error_code", INT16),
                        field("error_message", STRING).nullable(0),
                        field(
                            "active_producers",
                            array_of::<describe_producers_response::ProducerState>(&[
                                field("producer_id", INT64),
                                field("producer_epoch", INT32),
                                field("last_sequence", INT32),
                                field("last_timestamp", INT64),
                                field("coordinator_epoch", INT32),
                                field("current_txn_start_offset", INT64),
                            ]),
                        ),
                    ]),
                ),
            ]),
        ),
    ],
);
