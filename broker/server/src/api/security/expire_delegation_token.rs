//! ExpireDelegationToken (key 40): expires a token, either immediately or after a given period
//! (KIP-48).

use std::sync::Arc;

use engine::controller::{ChangeToken, TokenChange};
use protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use super::tokens::{change_token, may_use_tokens};
use crate::access::auth::delegation;
use crate::api::prelude::*;

impl Api for ExpireDelegationTokenRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;

    shape!(error_code);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<ExpireDelegationTokenResponse> {
        let period = Some(request.expiry_time_period_ms).filter(|period| *period >= 0);
        set_expiry(&call, &request.hmac, period, |code, until| {
            ExpireDelegationTokenResponse::default()
                .with_error_code(code.code())
                .with_expiry_timestamp_ms(until)
        })
    }
}

/// Sets the token with this secret to expire `period` milliseconds from now, or immediately if
/// `period` is `None`. Only its owner, requester and renewers may do this.
pub(super) fn set_expiry<R: Send + 'static>(
    call: &Call<'_>,
    secret: &[u8],
    period: Option<i64>,
    respond: impl FnOnce(ErrorCode, i64) -> R + Send + 'static,
) -> Stage<R> {
    let broker = Arc::clone(call.broker);
    let principal = call.peer.principal();
    let found = match &broker.config().delegation.delegation_token_secret_key {
        None => Err(ErrorCode::DelegationTokenAuthDisabled),
        Some(_) if !may_use_tokens(call.peer) => Err(ErrorCode::DelegationTokenRequestNotAllowed),
        Some(key) => broker
            .access
            .tokens
            .lock()
            .find(&broker.image(), key, secret)
            .ok_or(ErrorCode::DelegationTokenNotFound)
            .and_then(|(id, token)| {
                let is_allowed = delegation::is_owner_or_renewer(&token, &principal);
                let allowed = call.permissions.record(
                    Operation::Alter,
                    ResourceType::DelegationToken,
                    &id,
                    is_allowed,
                );
                allowed.map(|()| id).map_err(|_| ErrorCode::DelegationTokenOwnerMismatch)
            }),
    };
    let id = match found {
        Ok(id) => id,
        Err(code) => return Stage::Ready(respond(code, 0)),
    };
    let now = broker.node.platform.clock.wall().get();
    let change = match period {
        Some(period) => TokenChange::RenewUntil(now.saturating_add(period)),
        None => TokenChange::Expire,
    };
    Stage::running(async move {
        match change_token(&broker, ChangeToken { id, change }).await {
            Ok(until) => respond(ErrorCode::None, until),
            Err(code) => respond(code, 0),
        }
    })
}
