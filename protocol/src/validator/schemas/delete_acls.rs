//! The schemas of DeleteAcls.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{delete_acls_request, delete_acls_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[field(
        "filters",
        array_of::<delete_acls_request::DeleteAclsFilter>(&[
            field("resource_type_filter", INT8),
            field("resource_name_filter", STRING).nullable(0),
            field("pattern_type_filter", INT8).since(1).or(&i8::to_be_bytes(3)),
            field("principal_filter", STRING).nullable(0),
            field("host_filter", STRING).nullable(0),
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
            "filter_results",
            array_of::<delete_acls_response::DeleteAclsFilterResult>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field(
                    "matching_acls",
                    array_of::<delete_acls_response::DeleteAclsMatchingAcl>(&[
                        field("error_code", INT16),
                        field("error_message", STRING).nullable(0),
                        field("resource_type", INT8),
                        field("resource_name", STRING),
                        field("pattern_type", INT8).since(1).or(&i8::to_be_bytes(3)),
                        field("principal", STRING),
                        field("host", STRING),
                        field("operation", INT8),
                        field("permission_type", INT8),
                    ]),
                ),
            ]),
        ),
    ],
);
