//! The schemas of DescribeUserScramCredentials.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{
    describe_user_scram_credentials_request, describe_user_scram_credentials_response,
};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[field(
        "users",
        array_of::<describe_user_scram_credentials_request::UserName>(&[field("name", STRING)]),
    )
    .nullable(0)],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field("error_code", INT16),
        field("error_message", STRING).nullable(0),
        field(
            "results",
            array_of::<describe_user_scram_credentials_response::DescribeUserScramCredentialsResult>(
                &[
                    field("user", STRING),
                    field("error_code", INT16),
                    field("error_message", STRING).nullable(0),
                    field(
                        "credential_infos",
                        array_of::<describe_user_scram_credentials_response::CredentialInfo>(&[
                            field("mechanism", INT8),
                            field("iterations", INT32),
                        ]),
                    ),
                ],
            ),
        ),
    ],
);
