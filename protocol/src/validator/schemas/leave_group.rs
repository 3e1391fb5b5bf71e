//! The schemas of LeaveGroup.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{leave_group_request, leave_group_response};

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field("group_id", STRING),
        field("member_id", STRING).until(2),
        field(
            "members",
            array_of::<leave_group_request::MemberIdentity>(&[
                field("member_id", STRING),
                field("group_instance_id", STRING).nullable(3),
                field("reason", STRING).since(5).nullable(5),
            ]),
        )
        .since(3),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    4,
    &[
        field("throttle_time_ms", INT32).since(1),
        field("error_code", INT16),
        field(
            "members",
            array_of::<leave_group_response::MemberResponse>(&[
                field("member_id", STRING),
                field("group_instance_id", STRING).nullable(3),
                field("error_code", INT16),
            ]),
        )
        .since(3),
    ],
);
