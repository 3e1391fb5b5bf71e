//! The schemas of AlterConfigs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{alter_configs_request, alter_configs_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[
        field(
            "resources",
            array_of::<alter_configs_request::AlterConfigsResource>(&[
                field("resource_type", INT8),
                field("resource_name", STRING),
                field(
                    "configs",
                    array_of::<alter_configs_request::AlterableConfig>(&[
                        field("name", STRING),
                        field("value", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
        field("validate_only", BOOL),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("throttle_time_ms", INT32),
        field(
            "responses",
            array_of::<alter_configs_response::AlterConfigsResourceResponse>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field("resource_type", INT8),
                field("resource_name", STRING),
            ]),
        ),
    ],
);
