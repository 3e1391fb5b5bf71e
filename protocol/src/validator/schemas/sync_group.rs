//! The schemas of SyncGroup.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::sync_group_request;

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field("group_id", STRING),
        field("generation_id", INT32),
        field("member_id", STRING),
        field("group_instance_id", STRING).since(3).nullable(3),
        field("protocol_type", STRING).since(5).nullable(5),
        field("protocol_name", STRING).since(5).nullable(5),
        field(
            "assignments",
            array_of::<sync_group_request::SyncGroupRequestAssignment>(&[
                field("member_id", STRING),
                field("assignment", BYTES),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    4,
    &[
        field("throttle_time_ms", INT32).since(1),
        field("error_code", INT16),
        field("protocol_type", STRING).since(5).nullable(5),
        field("protocol_name", STRING).since(5).nullable(5),
        field("assignment", BYTES),
    ],
);
