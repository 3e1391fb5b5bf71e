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

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AlterUserScramCredentialsRequest>(),
    entry::<messages::CreateAclsRequest>(),
    entry::<messages::CreateDelegationTokenRequest>(),
    entry::<messages::DeleteAclsRequest>(),
    entry::<messages::DescribeAclsRequest>(),
    entry::<messages::DescribeDelegationTokenRequest>(),
    entry::<messages::DescribeUserScramCredentialsRequest>(),
    entry::<messages::ExpireDelegationTokenRequest>(),
    entry::<messages::RenewDelegationTokenRequest>(),
    entry::<messages::SaslAuthenticateRequest>(),
    entry::<messages::SaslHandshakeRequest>(),
];
