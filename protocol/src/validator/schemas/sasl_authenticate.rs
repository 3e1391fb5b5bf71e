//! The schemas of SaslAuthenticate.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema = flexible_from(2, &[field("auth_bytes", BYTES)]);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field("auth_bytes", BYTES),
        field("session_lifetime_ms", INT64).since(1),
    ],
);
