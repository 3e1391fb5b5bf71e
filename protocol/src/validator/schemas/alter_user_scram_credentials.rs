//! The schemas of AlterUserScramCredentials.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use crate::validator::schema::*;
use crate::messages::{
    alter_user_scram_credentials_request, alter_user_scram_credentials_response,
};

pub(super) const REQUEST: Schema = flexible_from(
    0,
    &[
        field(
            "deletions",
            array_of::<alter_user_scram_credentials_request::ScramCredentialDeletion>(&[
                field("name", STRING),
                field("mechanism", INT8),
            ]),
        ),
        field(
            "upsertions",
            array_of::<alter_user_scram_credentials_request::ScramCredentialUpsertion>(&[
                field("name", STRING),
                field("mechanism", INT8),
                field("iterations", INT32),
                field("salt", BYTES),
                field("salted_password", BYTES),
            ]),
        ),
    ],
);

pub(super) const RESPONSE: Schema = flexible_from(
    0,
    &[
        field("throttle_time_ms", INT32),
        field(
            "results",
            array_of::<alter_user_scram_credentials_response::AlterUserScramCredentialsResult>(&[
                field("user", STRING),
                field("error_code", INT16),
                field("error_message", STRING).nullable(0),
            ]),
        ),
    ],
);
