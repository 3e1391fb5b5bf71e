//! The schemas of DescribeDelegationToken.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{describe_delegation_token_request, describe_delegation_token_response};

pub(super) const REQUEST: Schema = flexible_from(
    2,
    &[field(
        "owners",
        array_of::<describe_delegation_token_request::DescribeDelegationTokenOwner>(&[
            field("principal_type", STRING),
            field("principal_name", STRING),
        ]),
    )
    .nullable(0)],
);

pub(super) const RESPONSE: Schema = flexible_from(
    2,
    &[
        field("error_code", INT16),
        field(
            "tokens",
            array_of::<describe_delegation_token_response::DescribedDelegationToken>(&[
                field("principal_type", STRING),
                field("principal_name", STRING),
                field("token_requester_principal_type", STRING).since(3),
                field("token_requester_principal_name", STRING).since(3),
                field("issue_timestamp", INT64),
                field("expiry_timestamp", INT64),
                field("max_timestamp", INT64),
                field("token_id", STRING),
                field("hmac", BYTES),
                field(
                    "renewers",
                    array_of::<describe_delegation_token_response::DescribedDelegationTokenRenewer>(
                        &[field("principal_type", STRING), field("principal_name", STRING)],
                    ),
                ),
            ]),
        ),
        field("throttle_time_ms", INT32),
    ],
);
