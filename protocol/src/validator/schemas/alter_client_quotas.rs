//! The schemas of AlterClientQuotas.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{alter_client_quotas_request, alter_client_quotas_response};

pub(super) const REQUEST: Schema = flexible_from(
    1,
    &[
        field(
            "entries",
            array_of::<alter_client_quotas_request::EntryData>(&[
                field(
                    "entity",
                    array_of::<alter_client_quotas_request::EntityData>(&[
                        field("entity_type", STRING),
                        field("entity_name", STRING).nullable(0),
                    ]),
                ),
                field(
                    "ops",
                    array_of::<alter_client_quotas_request::OpData>(&[
                        field("key", STRING),
                        field("value", FLOAT64),
                        field("remove", BOOL),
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
            "entries",
            array_of::<alter_client_quotas_response::EntryData>(&[
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
                field(
                    "entity",
                    array_of::<alter_client_quotas_response::EntityData>(&[
                        field("entity_type", STRING),
                        field("entity_name", STRING).nullable(0),
                    ]),
                ),
            ]),
        ),
    ],
);
