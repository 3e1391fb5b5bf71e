//! The schemas of IncrementalAlterConfigs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{incremental_alter_configs_request, incremental_alter_configs_response};

pub(super) const REQUEST: Schema = flexible_from(
    1,
    &[
        field(
            "resources",
            array_of::<incremental_alter_configs_request::AlterConfigsResource>(&[
                field("resource_type", INT8),
                field("resource_name", STRING),
                field(
                    "configs",
                    array_of::<incremental_alter_configs_request::AlterableConfig>(&[
                        field("name", STRING),
                        field("config_operation", INT8),
                        field("value", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
        field("validate_only", BOOL),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    1,
    &[
        field("throttle_time_ms", INT32),
        field(
            "responses",
            array_of::<incremental_alter_configs_response::AlterConfigsResourceResponse>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field("resource_type", INT8),
                field("resource_name", STRING),
            ]),
        ),
    ],
);
