//! The schemas of Heartbeat.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field("group_id", STRING),
        field("generation_id", INT32),
        field("member_id", STRING),
        field("group_instance_id", STRING).since(3).nullable(3),
    ],
);

pub(super) const RESPONSE: Schema =
    flexible_from(4, &[field("throttle_time_ms", INT32).since(1), field("error_code", INT16)]);
