//! The schemas of PushTelemetry.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("client_instance_id", UUID),
        field("subscription_id", INT32),
        field("terminating", BOOL),
        field("compression_type", INT8),
        field("metrics", BYTES),
    ],
);

pub(super) const RESPONSE: Schema =
    flexible_from(0, &[field("throttle_time_ms", INT32), field("error_code", INT16)]);
