//! The schemas of RemoveRaftVoter.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field("cluster_id", STRING).nullable(0),
        field("voter_id", INT32),
        field("voter_directory_id", UUID),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
    ],
);
