//! The schemas of ListConfigResources.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::list_config_resources_response;

pub(super) const REQUEST: Schema =
    flexible_from(0, &[field("resource_types", array(INT8)).since(1)]);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field(
            "config_resources",
            array_of::<list_config_resources_response::ConfigResource>(&[
                field("resource_name", STRING),
                field("resource_type", INT8).since(1),
            ]),
        ),
    ],
);
