//! The schemas of RenewDelegationToken.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema =
    flexible_from(2, &[field("hmac", BYTES), field("renew_period_ms", INT64)]);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("error_code", INT16),
        field("expiry_timestamp_ms", INT64),
        field("throttle_time_ms", INT32),
    ],
);
