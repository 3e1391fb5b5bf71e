//! SASL on a controller listener, before the node is part of a cluster.
//!
//! Nodes must authenticate in order to form the cluster, so their logins cannot wait for the broker
//! that serves all other requests. Until it exists, only PLAIN with the users from the
//! configuration can succeed.

use std::error::Error;

use bytes::Bytes;
use engine::metadata::Image;
use platform::Platform;
use protocol::codec::{self, ApiBody};
use protocol::header::{self, RequestHead};
use protocol::messages::api_versions_response::ApiVersion;
use protocol::messages::{
    ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use protocol::{ApiKey, ErrorCode};

use super::{ClientConnection, RawResponse};
use crate::access::LoginThrottle;
use crate::access::auth::{Framing, LoginContext};

/// Answers a step of a login. Any other request closes the connection.
pub(crate) fn log_in_node(
    platform: &Platform,
    throttle: &LoginThrottle,
    peer: &mut ClientConnection,
    frame: Bytes,
) -> RawResponse {
    answer(platform, throttle, peer, frame)
        .unwrap_or_else(|error| RawResponse::Close(error.to_string()))
}

fn answer(
    platform: &Platform,
    throttle: &LoginThrottle,
    peer: &mut ClientConnection,
    mut frame: Bytes,
) -> Result<RawResponse, Box<dyn Error>> {
    let head = header::decode_request_head(&mut frame)?;
    match head.supported_key() {
        Some(ApiKey::ApiVersions) => {
            let keys = [ApiKey::SaslHandshake, ApiKey::SaslAuthenticate].map(|key| {
                ApiVersion::default()
                    .with_api_key(key as i16)
                    .with_min_version(1)
                    .with_max_version(1)
            });
            let response = ApiVersionsResponse::default().with_api_keys(keys.into());
            Ok(RawResponse::Ready(encode(&head, &response)?))
        }
        Some(ApiKey::SaslHandshake) => {
            let request: SaslHandshakeRequest = codec::decode_request(head.version, &mut frame)?;
            let code = peer.login.choose(&request.mechanism, Framing::Requests).err();
            let code = code.unwrap_or(ErrorCode::None).code();
            let response = SaslHandshakeResponse::default().with_error_code(code);
            Ok(RawResponse::Ready(encode(&head, &response)?))
        }
        Some(ApiKey::SaslAuthenticate) => {
            let request: SaslAuthenticateRequest = codec::decode_request(head.version, &mut frame)?;
            authenticate(platform, throttle, peer, &head, &request.auth_bytes)
        }
        _ => Err("this controller is not part of a cluster yet".into()),
    }
}

fn authenticate(
    platform: &Platform,
    throttle: &LoginThrottle,
    peer: &mut ClientConnection,
    head: &RequestHead,
    token: &[u8],
) -> Result<RawResponse, Box<dyn Error>> {
    let image = Image::default();
    let now = platform.clock.now();
    let context =
        LoginContext { image: &image, token_key: None, unique: platform.random.uuid(), now };
    let response = SaslAuthenticateResponse::default();
    let user = peer.login.claim(token).and_then(|(_, user)| user);
    let claimed = (peer.address.ip(), user.as_deref());
    let attempt = throttle.attempt(claimed, now.instant, || peer.login.evaluate(token, context));
    let (answer, delay) = attempt.ok_or(LoginThrottle::TOO_MANY)?;
    let response = match answer {
        Ok(token) => {
            peer.record_principal();
            let left = peer.login.session().and_then(|session| session.time_left(now.instant));
            let left = left.map_or(0, |left| i64::try_from(left.as_millis()).unwrap_or(0));
            response.with_auth_bytes(token).with_session_lifetime_ms(left)
        }
        Err(code) => response.with_error_code(code.code()),
    };
    Ok(RawResponse::Ready(encode(head, &response)?).delayed(delay))
}

fn encode<B: ApiBody>(head: &RequestHead, response: &B) -> Result<Vec<Bytes>, Box<dyn Error>> {
    let frame = codec::encode_response(B::KEY, head.version, head.correlation_id, response)?;
    Ok(vec![frame.into_bytes()])
}
