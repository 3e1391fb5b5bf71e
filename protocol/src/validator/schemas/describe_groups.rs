//! The schemas of DescribeGroups.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::describe_groups_response;

pub(super) const REQUEST: Schema = flexible_from(
    5,
    &[field("groups", array(STRING)), field("include_authorized_operations", BOOL).since(3)],
);

pub(super) const RESPONSE: Schema = flexible_from(
    5,
    &[
        field("throttle_time_ms", INT32).since(1),
        field(
            "groups",
            array_of::<describe_groups_response::DescribedGroup>(&[
                field("error_code", INT16),
                field("error_message", STRING).since(6).nullable(6),
                field("group_id", STRING),
                field("group_state", STRING),
                field("protocol_type", STRING),
                field("protocol_data", STRING),
                field(
                    "members",
                    array_of::<describe_groups_response::DescribedGroupMember>(&[
                        field("member_id", STRING),
                        field("group_instance_id", STRING).since(4).nullable(4),
                        field("client_id", STRING),
                        field("client_host", STRING),
                        field("member_metadata", BYTES),
                        field("member_assignment", BYTES),
                    ]),
                ),
                field("authorized_operations", INT32).since(3),
            ]),
        ),
    ],
);
