//! The schemas of DeleteGroups.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::delete_groups_response;

pub(super) const REQUEST: Schema = flexible_from(2, &[field("groups_names", array(STRING))]);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<delete_groups_response::DeletableGroupResult>(&[
                field("group_id", STRING),
                field("error_code", INT16),
                field("error_message", STRING).since(3).nullable(3),
            ]),
        ),
    ],
);
