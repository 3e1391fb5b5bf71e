//! The schemas of DescribeClientQuotas.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_client_quotas_request, describe_client_quotas_response};

pub(super) const REQUEST: Schema = flexible_from(
    1,
    &[
        field(
            "components",
            array_of::<describe_client_quotas_request::ComponentData>(&[
                field("entity_type", STRING),
                field("match_type", INT8),
                field("match", STRING).nullable(0),
            ]),
        ),
        field("strict", BOOL),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    1,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "entries",
            array_of::<describe_client_quotas_response::EntryData>(&[
                field(
                    "entity",
                    array_of::<describe_client_quotas_response::EntityData>(&[
                        field("entity_type", STRING),
                        field("entity_name", STRING).nullable(0),
                    ]),
                ),
                field(
                    "values",
                    array_of::<describe_client_quotas_response::ValueData>(&[
                        field("key", STRING),
                        field("value", FLOAT64),
                    ]),
                ),
            ]),
        )
        .nullable(0),
    ],
);
