//! SASL authentication, the first step on a new connection.

mod jaas;
mod tokens;

use std::time::Duration;

use bytes::Bytes;
use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::{ErrorCode, StrBytes};

use crate::connection::Connection;
use crate::error::Error;
use crate::platform::Random;
use scram::{BadScram, ScramHash};

pub use jaas::{BadJaas, Jaas};
pub use protocol::sasl::{Mechanism, User, scram};
pub use tokens::Tokens;

/// The credentials of a client, and the mechanism to use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Login {
    /// Sends a user name and password.
    Plain(User),
    /// Proves knowledge of a password.
    Scram(ScramHash, User),
    /// Sends a token.
    Bearer(Tokens),
}

impl Login {
    /// Creates a login with a user name and password. Returns `None` if the mechanism does not use
    /// them.
    pub fn of_user(mechanism: Mechanism, user: User) -> Option<Self> {
        match mechanism {
            Mechanism::Plain => Some(Self::Plain(user)),
            Mechanism::Scram(hash) => Some(Self::Scram(hash, user)),
            Mechanism::OauthBearer | Mechanism::Gssapi => None,
        }
    }

    /// The mechanism.
    pub const fn mechanism(&self) -> Mechanism {
        match self {
            Self::Plain(_) => Mechanism::Plain,
            Self::Scram(hash, _) => Mechanism::Scram(*hash),
            Self::Bearer(_) => Mechanism::OauthBearer,
        }
    }

    /// Describes the user in error messages.
    fn describe_user(&self) -> String {
        match self {
            Self::Plain(user) | Self::Scram(_, user) => format!("{:?}", user.name),
            Self::Bearer(tokens) => format!("the owner of a token from {}", tokens.from),
        }
    }
}

/// Authenticates on a new connection, after ApiVersions. Returns the session lifetime, if it is
/// limited (KIP-368).
pub(crate) async fn log_in(
    connection: &Connection,
    login: &Login,
) -> Result<Option<Duration>, Error> {
    let operation = || format!("log in as {} at {}", login.describe_user(), connection.address());
    let mechanism = login.mechanism().name();
    let handshake =
        SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(mechanism));
    let response = connection.call(&handshake).await?;
    let others = || {
        let names: Vec<&str> = response.mechanisms.iter().map(StrBytes::as_str).collect();
        format!("the listener does not support {mechanism}, only {}", names.join(", "))
    };
    let is_other = response.error_code == ErrorCode::UnsupportedSaslMechanism.code();
    Error::check(response.error_code, is_other.then(others).as_deref(), operation)?;
    let refused = |reason: String| {
        Error::refused(operation(), ErrorCode::SaslAuthenticationFailed, Some(&reason))
    };
    match login {
        Login::Plain(user) => {
            let token = format!("\0{}\0{}", user.name, user.password);
            Ok(send_token(connection, token, operation).await?.lifetime)
        }
        Login::Bearer(tokens) => {
            let token = tokens.get().await.map_err(|error| refused(error.to_string()))?;
            let reply =
                send_token(connection, format!("n,,\x01auth=Bearer {token}\x01\x01"), operation)
                    .await?;
            if reply.token.is_empty() {
                return Ok(reply.lifetime);
            }
            // The response contains an error, and the client must send a final message (RFC 7628,
            // section 3.2.3).
            Ok(send_token(connection, "\x01".into(), operation).await?.lifetime)
        }
        Login::Scram(hash, user) => {
            let refused = |reason: BadScram| refused(reason.to_string());
            // The nonce must be unpredictable, even in a simulation.
            let nonce = Random::system().text();
            let mut client = scram::Client::new(*hash, user, nonce);
            let challenge = send_token(connection, client.first(), operation).await?;
            let proof = client.prove(&challenge.token).map_err(refused)?;
            let last = send_token(connection, proof, operation).await?;
            client.check(&last.token).map_err(refused)?;
            Ok(last.lifetime)
        }
    }
}

/// The broker's response to a token.
struct AuthResponse {
    token: Bytes,
    /// The session lifetime, if authentication has succeeded and the session expires.
    lifetime: Option<Duration>,
}

/// Sends an authentication token, and returns the response.
async fn send_token(
    connection: &Connection,
    token: String,
    operation: impl FnOnce() -> String,
) -> Result<AuthResponse, Error> {
    let request = SaslAuthenticateRequest::default().with_auth_bytes(token.into_bytes().into());
    let response = connection.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_deref(), operation)?;
    let lifetime = u64::try_from(response.session_lifetime_ms).ok().filter(|millis| *millis > 0);
    Ok(AuthResponse { token: response.auth_bytes, lifetime: lifetime.map(Duration::from_millis) })
}
