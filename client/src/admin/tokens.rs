//! Delegation tokens (KIP-48).

use bytes::Bytes;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};

use super::{Admin, text};
use crate::boxed;
use crate::error::Error;

/// A delegation token. To authenticate with it, use SCRAM with the `tokenauth` extension. The user
/// name is the token's id, and the password is its secret in base64.
#[derive(Clone, PartialEq, Eq)]
#[expect(missing_debug_implementations, reason = "it would reveal the secret")]
pub struct DelegationToken {
    /// Its id.
    pub id: String,
    /// Its secret.
    pub secret: Bytes,
    /// The principal that it authenticates, such as `User:ada`.
    pub owner: String,
    /// The principal that requested it. Older brokers do not report it.
    pub requester: String,
    /// The other principals that may renew and expire it.
    pub renewers: Vec<String>,
    /// The creation time in milliseconds since 1970.
    pub issued: i64,
    /// The expiry time, which a renewal extends.
    pub until: i64,
    /// The latest possible expiry time.
    pub latest: i64,
}

/// Splits a principal such as `User:ada` into its type and name.
fn parts(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or(("User", principal))
}

impl Admin {
    /// Creates a token for the caller or another owner. `lifetime` is its maximum lifetime in
    /// milliseconds, or −1 for the brokers' maximum.
    #[boxed]
    pub async fn create_token(
        &self,
        owner: Option<&str>,
        renewers: &[String],
        lifetime: i64,
    ) -> Result<DelegationToken, Error> {
        let renewer = |principal: &String| {
            let (kind, name) = parts(principal);
            CreatableRenewers::default()
                .with_principal_type(text(kind))
                .with_principal_name(text(name))
        };
        let owner = owner.map(parts);
        let request = CreateDelegationTokenRequest::default()
            .with_owner_principal_type(owner.map(|(kind, _)| text(kind)))
            .with_owner_principal_name(owner.map(|(_, name)| text(name)))
            .with_renewers(renewers.iter().map(renewer).collect())
            .with_max_lifetime_ms(lifetime);
        let created = self.cluster.any().await?.call(&request).await?;
        Error::check(created.error_code, None, || "create a delegation token".to_owned())?;
        Ok(DelegationToken {
            id: created.token_id.to_string(),
            secret: created.hmac,
            owner: format!("{}:{}", created.principal_type, created.principal_name),
            requester: format!(
                "{}:{}",
                created.token_requester_principal_type, created.token_requester_principal_name
            ),
            renewers: renewers.to_vec(),
            issued: created.issue_timestamp_ms,
            until: created.expiry_timestamp_ms,
            latest: created.max_timestamp_ms,
        })
    }

    /// Renews a token for `period` milliseconds, or for the brokers' default if −1. Returns the new
    /// expiry time.
    #[boxed]
    pub async fn renew_token(&self, secret: Vec<u8>, period: i64) -> Result<i64, Error> {
        let request = RenewDelegationTokenRequest::default()
            .with_hmac(secret.into())
            .with_renew_period_ms(period);
        let response = self.cluster.any().await?.call(&request).await?;
        Error::check(response.error_code, None, || "renew a delegation token".to_owned())?;
        Ok(response.expiry_timestamp_ms)
    }

    /// Expires a token in `period` milliseconds, or now if −1. Returns the new expiry time.
    #[boxed]
    pub async fn expire_token(&self, secret: Vec<u8>, period: i64) -> Result<i64, Error> {
        let request = ExpireDelegationTokenRequest::default()
            .with_hmac(secret.into())
            .with_expiry_time_period_ms(period);
        let response = self.cluster.any().await?.call(&request).await?;
        Error::check(response.error_code, None, || "expire a delegation token".to_owned())?;
        Ok(response.expiry_timestamp_ms)
    }

    /// Lists the tokens of these owners, or of all owners if `owners` is empty. Includes only
    /// tokens that the caller may describe.
    #[boxed]
    pub async fn describe_tokens(&self, owners: &[String]) -> Result<Vec<DelegationToken>, Error> {
        let owner = |principal: &String| {
            let (kind, name) = parts(principal);
            DescribeDelegationTokenOwner::default()
                .with_principal_type(text(kind))
                .with_principal_name(text(name))
        };
        let owners = (!owners.is_empty()).then(|| owners.iter().map(owner).collect());
        let request = DescribeDelegationTokenRequest::default().with_owners(owners);
        let response = self.cluster.any().await?.call(&request).await?;
        Error::check(response.error_code, None, || "list delegation tokens".to_owned())?;
        let tokens = response.tokens.into_iter().map(|one| {
            let renewers = one.renewers.iter();
            let renewers =
                renewers.map(|by| format!("{}:{}", by.principal_type, by.principal_name));
            DelegationToken {
                id: one.token_id.to_string(),
                secret: one.hmac,
                owner: format!("{}:{}", one.principal_type, one.principal_name),
                requester: format!(
                    "{}:{}",
                    one.token_requester_principal_type, one.token_requester_principal_name
                ),
                renewers: renewers.collect(),
                issued: one.issue_timestamp,
                until: one.expiry_timestamp,
                latest: one.max_timestamp,
            }
        });
        Ok(tokens.collect())
    }
}
