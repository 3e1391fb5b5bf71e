//! The schemas of AddOffsetsToTxn.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field("transactional_id", STRING),
        field("producer_id", INT64),
        field("producer_epoch", INT16),
        field("group_id", STRING),
    ],
);

pub(super) const RESPONSE: Schema =
    flexible_from(3, &[field("throttle_time_ms", INT32), field("error_code", INT16)]);
