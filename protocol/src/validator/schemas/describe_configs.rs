//! The schemas of DescribeConfigs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_configs_request, describe_configs_response};

pub(super) const REQUEST: Schema = flexible_from(
    4,
    &[
        field(
            "resources",
            array_of::<describe_configs_request::DescribeConfigsResource>(&[
                field("resource_type", INT8),
                field("resource_name", STRING),
                field("configuration_keys", array(STRING)).nullable(0),
            ]),
        ),
        field("include_synonyms", BOOL).since(1),
        field("include_documentation", BOOL).since(3),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    4,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<describe_configs_response::DescribeConfigsResult>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field("resource_type", INT8),
                field("resource_name", STRING),
                field(
                    "configs",
                    array_of::<describe_configs_response::DescribeConfigsResourceResult>(&[
                        field("name", STRING),
                        field("value", STRING).nullable(0),
                        field("read_only", BOOL),
                        field("config_source", INT8),
                        field("is_sensitive", BOOL),
                        field(
                            "synonyms",
                            array_of::<describe_configs_response::DescribeConfigsSynonym>(&[
                                field("name", STRING),
                                field("value", STRING).nullable(0),
                                field("source", INT8),
                            ]),
                        )
                        .since(1),
                        field("config_type", INT8).since(3),
                        field("documentation", STRING).since(3).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);
