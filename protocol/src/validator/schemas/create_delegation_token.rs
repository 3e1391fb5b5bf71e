//! The schemas of CreateDelegationToken.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::create_delegation_token_request;

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[
        field("owner_principal_type", STRING).since(3).nullable(3),
        field("owner_principal_name", STRING).since(3).nullable(3),
        field(
            "renewers",
            array_of::<create_delegation_token_request::CreatableRenewers>(&[
                field("principal_type", STRING),
                field("principal_name", STRING),
            ]),
        ),
        field("max_lifetime_ms", INT64),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("error_code", INT16),
        field("principal_type", STRING),
        field("principal_name", STRING),
        field("token_requester_principal_type", STRING).since(3),
        field("token_requester_principal_name", STRING).since(3),
        field("issue_timestamp_ms", INT64),
        field("expiry_timestamp_ms", INT64),
        field("max_timestamp_ms", INT64),
        field("token_id", STRING),
        field("hmac", BYTES),
        field("throttle_time_ms", INT32),
    ],
);
