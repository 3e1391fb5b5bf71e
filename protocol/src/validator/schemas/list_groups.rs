//! The schemas of ListGroups.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::list_groups_response;

pub(super) const REQUEST: Schema = flexible_from(
    3,
    &[
        field("states_filter", array(STRING)).since(4),
        field("types_filter", array(STRING)).since(5),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    3,
    &[
        field("throttle_time_ms", INT32).since(1),
        field("error_code", INT16),
        field(
            "groups",
            array_of::<list_groups_response::ListedGroup>(&[
                field("group_id", STRING),
                field("protocol_type", STRING),
                field("group_state", STRING).since(4),
                field("group_type", STRING).since(5),
            ]),
        ),
    ],
);
