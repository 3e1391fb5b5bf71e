//! The schemas of FindCoordinator.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::find_coordinator_response;

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field("key", STRING).until(3),
        field("key_type", INT8).since(1),
        field("coordinator_keys", array(STRING)).since(4),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    3,
    &[
        field("throttle_time_ms", INT32).since(1),
        field("error_code", INT16).until(3),
        field("error_message", STRING).since(1).until(3).nullable(1),
        field("node_id", INT32).until(3),
        field("host", STRING).until(3),
        field("port", INT32).until(3),
        field(
            "coordinators",
            array_of::<find_coordinator_response::Coordinator>(&[
                field("key", STRING),
                field("node_id", INT32),
                field("host", STRING),
                field("port", INT32),
                field("error_code", INT16),
                field("error_message", STRING).nullable(4),
            ]),
        )
        .since(4),
    ],
);
