//! SaslAuthenticate (key 36): authenticates a client. See [`crate::access::auth`].

use std::time::Duration;

use bytes::Bytes;
use protocol::ApiKey;
use protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};

use crate::Broker;
use crate::access::LoginThrottle;
use crate::access::audit::Interface;
use crate::access::auth::{Login, LoginContext, Session};
use crate::access::refusals::FailedLogin;
use crate::api::ClientConnection;
use crate::api::prelude::*;

impl Api for SaslAuthenticateRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ON_CONTROLLERS: bool = true;
    const BEFORE_AUTHENTICATION: bool = true;

    shape!(error_code, error_message);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<SaslAuthenticateResponse> {
        let response = SaslAuthenticateResponse::default();
        let client = call.head.client_id.as_deref().unwrap_or_default();
        let Some((answer, delay)) = log_in(call.broker, call.peer, client, &request.auth_bytes)
        else {
            return Stage::Close(LoginThrottle::TOO_MANY.into());
        };
        let code = match answer {
            Ok(token) => {
                let session = call.peer.login.session();
                let left = session.and_then(|session| {
                    session.time_left(call.broker.node.platform.clock.instant())
                });
                let left = left.map_or(0, |left| i64::try_from(left.as_millis()).unwrap_or(0));
                let response = response.with_auth_bytes(token).with_session_lifetime_ms(left);
                return Stage::Ready(response).delayed(delay);
            }
            Err(code) => code,
        };
        let message = match (code, &call.peer.login) {
            (ErrorCode::SaslAuthenticationFailed, _) => {
                "Authentication failed: Invalid username or password".into()
            }
            (_, Login::NotRequired) => {
                format!("Listener {} does not use SASL.", call.peer.listener)
            }
            _ => "No SASL exchange is in progress: send SaslHandshake first.".into(),
        };
        let response = response
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_string(message)));
        Stage::Ready(response).delayed(delay)
    }
}

/// Evaluates a SASL token from the client, and returns the server's token as the result of
/// [`LoginThrottle::attempt`].
pub(in crate::api) fn log_in(
    broker: &Broker,
    peer: &mut ClientConnection,
    client: &str,
    token: &[u8],
) -> Option<(Result<Bytes, ErrorCode>, Duration)> {
    let image = broker.image();
    let config = broker.config();
    let context = LoginContext {
        image: &image,
        token_key: config.delegation.delegation_token_secret_key.as_ref(),
        unique: broker.node.platform.random.uuid(),
        now: broker.node.platform.clock.now(),
    };
    let claim = peer.login.claim(token);
    let claimed = (peer.address.ip(), claim.as_ref().and_then(|(_, user)| user.as_deref()));
    let known_user = claimed.1.filter(|user| peer.login.knows_user(user, image.users()));
    let is_configured_user = known_user.is_some_and(|user| peer.login.has_configured_user(user));
    let (answer, delay) = broker.access.logins.attempt(claimed, context.now.instant, || {
        // Each `block_in_place` may start a thread, so a flood of quick logins must not call it.
        let is_slow = peer.login.is_slow(token);
        broker
            .node
            .platform
            .workers
            .block_in_place_if(is_slow, || peer.login.evaluate(token, context))
    })?;
    peer.record_principal();
    let mut client = peer.client(client, Interface::Api(ApiKey::SaslAuthenticate));
    client.login = peer.login.session().map(Session::method);
    match (&claim, &answer) {
        (Some((mechanism, user)), Err(code)) => {
            let failure = match (known_user, user) {
                (Some(_), _) => "wrong password",
                (None, Some(_)) => "unknown user",
                (None, None) => "invalid credentials",
            };
            let reason = &format!("{failure} for {}", mechanism.name());
            let login = FailedLogin {
                address: client.address,
                client_id: &client.id,
                user: known_user,
                is_configured_user,
                code: *code,
                reason,
            };
            broker.access.refusals.record_failed_login(login, context.now.instant);
            broker.access.record_failed_login(
                &client,
                &peer.listener,
                mechanism.name(),
                user.as_deref(),
            );
        }
        (_, Ok(_)) if peer.login.session().is_some() => {
            broker.access.refusals.record_login(&client);
            broker.access.record_login(&client, &peer.listener, true);
        }
        _ => {}
    }
    Some((answer, delay))
}
