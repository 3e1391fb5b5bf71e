//! The schemas of JoinGroup.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{join_group_request, join_group_response};

pub(super) const REQUEST: Schema = flexible_from(
    6,
    &[
        field("group_id", STRING),
        field("session_timeout_ms", INT32),
        field("rebalance_timeout_ms", INT32).since(1),
        field("member_id", STRING),
        field("group_instance_id", STRING).since(5).nullable(5),
        field("protocol_type", STRING),
        field(
            "protocols",
            array_of::<join_group_request::JoinGroupRequestProtocol>(&[
                field("name", STRING),
                field("metadata", BYTES),
            ]),
        ),
        field("reason", STRING).since(8).nullable(8),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    6,
    &[
        field("throttle_time_ms", INT32).since(2),
        field("error_code", INT16),
        field("generation_id", INT32),
        field("protocol_type", STRING).since(7).nullable(7),
        field("protocol_name", STRING).nullable(7),
        field("leader", STRING),
        field("skip_assignment", BOOL).since(9),
        field("member_id", STRING),
        field(
            "members",
            array_of::<join_group_response::JoinGroupResponseMember>(&[
                field("member_id", STRING),
                field("group_instance_id", STRING).since(5).nullable(5),
                field("metadata", BYTES),
            ]),
        ),
    ],
);
