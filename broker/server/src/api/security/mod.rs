//! The APIs for authentication, users, ACLs and delegation tokens.

mod alter_user_scram_credentials;
mod create_acls;
mod create_delegation_token;
mod delete_acls;
mod describe_acls;
mod describe_delegation_token;
mod describe_user_scram_credentials;
mod expire_delegation_token;
mod renew_delegation_token;
pub(super) mod sasl_authenticate;
mod sasl_handshake;
mod tokens;

use protocol::messages;

use super::pipeline::{ApiEntry, row};

pub(super) const APIS: &[ApiEntry] = &[
    row::<messages::AlterUserScramCredentialsRequest>(),
    row::<messages::CreateAclsRequest>(),
    row::<messages::CreateDelegationTokenRequest>(),
    row::<messages::DeleteAclsRequest>(),
    row::<messages::DescribeAclsRequest>(),
    row::<messages::DescribeDelegationTokenRequest>(),
    row::<messages::DescribeUserScramCredentialsRequest>(),
    row::<messages::ExpireDelegationTokenRequest>(),
    row::<messages::RenewDelegationTokenRequest>(),
    row::<messages::SaslAuthenticateRequest>(),
    row::<messages::SaslHandshakeRequest>(),
];
