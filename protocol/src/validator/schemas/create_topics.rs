//! The schemas of CreateTopics.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{create_topics_request, create_topics_response};

pub(super) const REQUEST: Schema = flexible_from(
    5,
    &[
        field(
            "topics",
            array_of::<create_topics_request::CreatableTopic>(&[
                field("name", STRING),
                field("num_partitions", INT32),
                field("replication_factor", INT16),
                field(
                    "assignments",
                    array_of::<create_topics_request::CreatableReplicaAssignment>(&[
                        field("partition_index", INT32),
                        field("broker_ids", array(INT32)),
                    ]),
                ),
                field(
                    "configs",
                    array_of::<create_topics_request::CreatableTopicConfig>(&[
                        field("name", STRING),
                        field("value", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
        field("timeout_ms", INT32),
        field("validate_only", BOOL).since(1),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    5,
    &[
        field("throttle_time_ms", INT32).since(2),
        field(
            "topics",
            array_of::<create_topics_response::CreatableTopicResult>(&[
                field("name", STRING),
                field("topic_id", UUID).since(7),
                field("error_code", INT16),
                field("error_message", STRING).since(1).nullable(0),
                field("topic_config_error_code", INT16).since(5).tagged(0, 5),
                field("num_partitions", INT32).since(5),
                field("replication_factor", INT16).since(5),
                field(
                    "configs",
                    array_of::<create_topics_response::CreatableTopicConfigs>(&[
                        field("name", STRING),
                        field("value", STRING).nullable(5),
                        field("read_only", BOOL),
                        field("config_source", INT8),
                        field("is_sensitive", BOOL),
                    ]),
                )
                .since(5)
                .nullable(5),
            ]),
        ),
    ],
);
