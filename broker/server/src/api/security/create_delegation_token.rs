//! CreateDelegationToken (key 38): issues a token that authenticates its bearer as the owner for a
//! limited time (KIP-48, KIP-373).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::controller::{ChangeToken, TokenChange};
use engine::metadata::DelegationToken;
use protocol::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};

use super::tokens::{change_token, may_use_tokens, parts};
use crate::Broker;
use crate::access::auth::delegation;
use crate::api::prelude::*;

impl Api for CreateDelegationTokenRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const NEEDS: &str = "CreateTokens on User, if the owner is another user";

    shape!(error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let requester = authorization.permissions.principal().unwrap_or_default();
        match owner(self).filter(|owner| owner != requester) {
            Some(owner) => authorization.permissions.require(
                Operation::CreateTokens,
                ResourceType::User,
                &owner,
            ),
            None => authorization.permissions.record(
                Operation::CreateTokens,
                ResourceType::User,
                requester,
                true,
            ),
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<CreateDelegationTokenResponse> {
        let token = match requested_token(&call, &request) {
            Ok(token) => token,
            Err(code) => {
                let response = CreateDelegationTokenResponse::default();
                return Stage::Ready(response.with_error_code(code.code()));
            }
        };
        let broker = Arc::clone(call.broker);
        let version = call.version();
        let id: Arc<str> = broker.node.platform.random.uuid().simple().to_string().into();
        Stage::running(async move {
            let change = TokenChange::Create(token.clone());
            match change_token(&broker, ChangeToken { id: id.clone(), change }).await {
                Ok(_) => token_response(&broker, &id, &token, version),
                Err(code) => CreateDelegationTokenResponse::default().with_error_code(code.code()),
            }
        })
    }
}

/// Returns the principal that is to own the token, if the request names one.
fn owner(request: &CreateDelegationTokenRequest) -> Option<String> {
    let kind = request.owner_principal_type.as_ref()?;
    let name = request.owner_principal_name.as_ref()?;
    (!name.is_empty()).then(|| format!("{kind}:{name}"))
}

/// Returns the requested token, or the reason why it is refused.
fn requested_token(
    call: &Call<'_>,
    request: &CreateDelegationTokenRequest,
) -> Result<DelegationToken, ErrorCode> {
    let config = call.broker.config();
    let requester = call.peer.principal();
    if config.delegation.delegation_token_secret_key.is_none() {
        return Err(ErrorCode::DelegationTokenAuthDisabled);
    }
    if !may_use_tokens(call.peer) {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    let owner = owner(request).map_or_else(|| Arc::clone(&requester), Arc::from);
    let renewers = request.renewers.iter();
    let renewers: Vec<Arc<str>> = renewers
        .map(|renewer| format!("{}:{}", renewer.principal_type, renewer.principal_name).into())
        .collect();
    if !renewers.iter().chain([&owner]).all(|principal| principal.starts_with("User:")) {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let issued = call.broker.node.platform.clock.wall().get();
    let after =
        |wait: Duration| issued.saturating_add(i64::try_from(wait.as_millis()).unwrap_or(i64::MAX));
    let latest = after(config.delegation.delegation_token_max_lifetime);
    let latest = match request.max_lifetime_ms {
        wanted if wanted > 0 => latest.min(issued.saturating_add(wanted)),
        _ => latest,
    };
    let until = latest.min(after(config.delegation.delegation_token_expiry_time));
    Ok(DelegationToken { owner, requester, renewers, issued, until, latest })
}

/// Returns the response, which contains the token's secret.
fn token_response(
    broker: &Broker,
    id: &str,
    token: &DelegationToken,
    version: i16,
) -> CreateDelegationTokenResponse {
    let config = broker.config();
    let key = config.delegation.delegation_token_secret_key.as_ref();
    let secret = key.map(|key| delegation::secret(key, id)).unwrap_or_default();
    let (owner_type, owner) = parts(&token.owner);
    let response = CreateDelegationTokenResponse::default()
        .with_principal_type(owner_type)
        .with_principal_name(owner)
        .with_issue_timestamp_ms(token.issued)
        .with_expiry_timestamp_ms(token.until)
        .with_max_timestamp_ms(token.latest)
        .with_token_id(wire(id))
        .with_hmac(Bytes::from(secret));
    if version < 3 {
        return response;
    }
    let (requester_type, requester) = parts(&token.requester);
    response
        .with_token_requester_principal_type(requester_type)
        .with_token_requester_principal_name(requester)
}
