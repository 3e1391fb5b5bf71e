//! DescribeDelegationToken (key 41): lists the delegation tokens that a client owns or may describe
//! (KIP-48).

use std::collections::BTreeSet;

use bytes::Bytes;
use config::Secret;
use engine::metadata::DelegationToken;
use protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use protocol::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};

use super::tokens::{may_use_tokens, parts};
use crate::access::auth::delegation;
use crate::api::prelude::*;

impl Api for DescribeDelegationTokenRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const NEEDS: &str =
        "Describe on DelegationToken or DescribeTokens on User, to see the tokens of others";

    shape!(error_code);

    /// The handler lists only the tokens that the client may see.
    fn authorize(&mut self, _: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeDelegationTokenResponse> {
        let response = DescribeDelegationTokenResponse::default();
        let config = call.broker.config();
        let refused = |code: ErrorCode| Stage::Ready(response.clone().with_error_code(code.code()));
        let Some(key) = &config.delegation.delegation_token_secret_key else {
            return refused(ErrorCode::DelegationTokenAuthDisabled);
        };
        if !may_use_tokens(call.peer) {
            return refused(ErrorCode::DelegationTokenRequestNotAllowed);
        }
        // Kafka's own script sends no owners when it lists the current user's tokens.
        let requested = request.owners.unwrap_or_default();
        let requested: BTreeSet<String> = requested
            .iter()
            .map(|owner| format!("{}:{}", owner.principal_type, owner.principal_name))
            .collect();
        let image = call.broker.image();
        let permissions = &call.permissions;
        let principal = call.peer.principal();
        let may_see = |id: &str, token: &DelegationToken| {
            delegation::is_owner_or_renewer(token, &principal)
                || permissions.may_see(Operation::Describe, ResourceType::DelegationToken, id)
                || permissions.may_see(Operation::DescribeTokens, ResourceType::User, &token.owner)
        };
        let tokens = image.tokens().iter().filter(|(id, token)| {
            let matches_filter = requested.is_empty()
                || delegation::holders(token).any(|holder| requested.contains(holder));
            matches_filter && may_see(id, token)
        });
        let version = call.version();
        let tokens = tokens.map(|(id, token)| described(id, token, key, version));
        Stage::Ready(response.clone().with_tokens(tokens.collect()))
    }
}

fn described(
    id: &str,
    token: &DelegationToken,
    key: &Secret,
    version: i16,
) -> DescribedDelegationToken {
    let (owner_type, owner) = parts(&token.owner);
    let renewers = token.renewers.iter().map(|renewer| {
        let (kind, name) = parts(renewer);
        DescribedDelegationTokenRenewer::default()
            .with_principal_type(kind)
            .with_principal_name(name)
    });
    let described = DescribedDelegationToken::default()
        .with_principal_type(owner_type)
        .with_principal_name(owner)
        .with_issue_timestamp(token.issued)
        .with_expiry_timestamp(token.until)
        .with_max_timestamp(token.latest)
        .with_token_id(wire(id))
        .with_hmac(Bytes::from(delegation::secret(key, id)))
        .with_renewers(renewers.collect());
    if version < 3 {
        return described;
    }
    let (requester_type, requester) = parts(&token.requester);
    described
        .with_token_requester_principal_type(requester_type)
        .with_token_requester_principal_name(requester)
}
