//! The schemas of CreateAcls.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{create_acls_request, create_acls_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[field(
        "creations",
        array_of::<create_acls_request::AclCreation>(&[
            field("resource_type", INT8),
            field("resource_name", STRING),
            field("resource_pattern_type", INT8).since(1).or(&i8::to_be_bytes(3)),
            field("principal", STRING),
            field("host", STRING),
            field("operation", INT8),
            field("permission_type", INT8),
        ]),
    )],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<create_acls_response::AclCreationResult>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
            ]),
        ),
    ],
);
