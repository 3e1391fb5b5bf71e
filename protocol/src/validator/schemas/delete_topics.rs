//! The schemas of DeleteTopics.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{delete_topics_request, delete_topics_response};

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field(
            "topics",
            array_of::<delete_topics_request::DeleteTopicState>(&[
                field("name", STRING).nullable(6),
                field("topic_id", UUID),
            ]),
        )
        .since(6),
        field("topic_names", array(STRING)).until(5),
        field("timeout_ms", INT32),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    4,
    &[
        field("throttle_time_ms", INT32).since(1),
        field(
            "responses",
            array_of::<delete_topics_response::DeletableTopicResult>(&[
                field("name", STRING).nullable(6),
                field("topic_id", UUID).since(6),
                field("error_code", INT16),
                field("error_message", STRING).since(5).nullable(5),
            ]),
        ),
    ],
);
