//! Authentication: the login state of a connection.
//!
//! | state | accepts | next state |
//! |---|---|---|
//! | [`Login::NotRequired`] | everything | the same: the listener requires no authentication |
//! | [`Login::Pending`] | the name of a mechanism | the same, with the mechanism chosen |
//! | [`Login::Pending`], chosen | a token | the same (after a challenge), [`Login::Authenticated`] or [`Login::Failed`] |
//! | [`Login::Authenticated`] | everything else | the same, or [`Login::Pending`] when the client reauthenticates (KIP-368) |
//! | [`Login::Failed`] | nothing | the connection is closed |

mod authorizer;
mod bearer;
pub(crate) mod delegation;
mod issuer;
#[cfg(feature = "gssapi")]
mod kerberos;
mod listener_auth;
mod scram;
mod session;
mod step;
#[cfg(test)]
mod tests;

use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::sasl::Mechanism;
use protocol::sasl::scram::{Keys, ScramHash};

pub use authorizer::{Authorizer, Requester};
pub use issuer::{Bearer, Issuer};
pub use listener_auth::ListenerAuth;
pub use session::Session;
pub use step::LoginContext;

use config::Logins;
use engine::metadata::{ScramCredential, Users};

use session::Credential;
use step::Step;

/// The principal of a connection, set once it has authenticated.
pub type PrincipalCell = Arc<OnceLock<Arc<str>>>;

/// The login state of a connection.
#[derive(Debug, Default)]
pub enum Login {
    /// The listener requires no authentication.
    #[default]
    NotRequired,
    /// The client must authenticate, or reauthenticate.
    Pending {
        /// The authentication settings of the listener.
        auth: Arc<ListenerAuth>,
        /// The mechanism that the client has chosen, and the state of its exchange.
        chosen: Option<(Framing, Mechanism, Exchange)>,
        /// The previous session, if the client reauthenticates.
        before: Option<Session>,
    },
    /// The client has authenticated.
    Authenticated {
        /// The authentication settings of the listener.
        auth: Arc<ListenerAuth>,
        /// The client's session.
        session: Session,
    },
    /// The client failed to authenticate.
    Failed,
}

/// The framing of SASL tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// In `SaslAuthenticate` requests (KIP-152).
    Requests,
    /// As raw frames, after a version 0 `SaslHandshake`.
    Bare,
}

/// The state of a login, by mechanism.
#[derive(Debug)]
pub enum Exchange {
    /// PLAIN: a single token with the password.
    Plain,
    /// SCRAM: the client proves that it knows the password.
    Scram(scram::Exchange),
    /// OAUTHBEARER: the client sends a token signed by an issuer.
    Bearer(bearer::Exchange),
    /// GSSAPI: the client sends a Kerberos ticket.
    #[cfg(feature = "gssapi")]
    Kerberos(kerberos::Exchange),
}

impl Login {
    /// Creates the login state of a new connection to a listener that requires authentication.
    pub fn required(auth: Arc<ListenerAuth>) -> Self {
        Self::Pending { auth, chosen: None, before: None }
    }

    /// Returns whether the connection may send requests.
    pub fn is_accepted(&self) -> bool {
        matches!(self, Self::NotRequired | Self::Authenticated { .. })
    }

    /// Returns the session, if the client has authenticated.
    pub fn session(&self) -> Option<&Session> {
        match self {
            Self::Authenticated { session, .. } => Some(session),
            _ => None,
        }
    }

    /// Returns whether the next frame is a raw token rather than a request.
    pub fn expects_bare_token(&self) -> bool {
        matches!(self, Self::Pending { chosen: Some((Framing::Bare, ..)), .. })
    }

    /// Returns the mechanisms that the client may choose from.
    pub fn mechanisms(&self) -> &[Mechanism] {
        match self {
            Self::Pending { auth, .. } | Self::Authenticated { auth, .. } => {
                &auth.logins.mechanisms
            }
            _ => &[],
        }
    }

    /// Starts a login with this mechanism. A client whose session has an expiry time may
    /// reauthenticate with the same mechanism (KIP-368).
    pub fn choose(&mut self, mechanism: &str, framing: Framing) -> Result<(), ErrorCode> {
        if let Self::Authenticated { auth, session } = self
            && session.expires()
        {
            let auth = Arc::clone(auth);
            let before = Some(session.clone());
            *self = Self::Pending { auth, chosen: None, before };
        }
        let Self::Pending { auth, chosen: chosen @ None, before } = self else {
            return Err(ErrorCode::IllegalSaslState);
        };
        let is_legal = |mechanism: &Mechanism| {
            before.as_ref().is_none_or(|before| before.mechanism == *mechanism)
        };
        let known = auth.logins.mechanisms.iter().find(|known| known.name() == mechanism);
        let mechanism = known.copied().filter(is_legal);
        let mechanism = mechanism.ok_or(ErrorCode::UnsupportedSaslMechanism)?;
        let exchange = match mechanism {
            Mechanism::Plain => Exchange::Plain,
            Mechanism::Scram(hash) => Exchange::Scram(scram::Exchange::new(hash)),
            Mechanism::OauthBearer => Exchange::Bearer(bearer::Exchange::default()),
            #[cfg(feature = "gssapi")]
            Mechanism::Gssapi => Exchange::Kerberos(kerberos::Exchange::default()),
            #[cfg(not(feature = "gssapi"))]
            Mechanism::Gssapi => return Err(ErrorCode::UnsupportedSaslMechanism),
        };
        *chosen = Some((framing, mechanism, exchange));
        Ok(())
    }

    /// Returns the mechanism of the exchange in progress, and the user name that the client claims
    /// in this token.
    pub fn claim(&self, token: &[u8]) -> Option<(Mechanism, Option<String>)> {
        let Self::Pending { chosen: Some((_, mechanism, exchange)), .. } = self else {
            return None;
        };
        let user = match exchange {
            // A malformed token may have the password in place of the user name.
            Exchange::Plain => match token.split(|byte| *byte == 0).take(4).collect::<Vec<_>>()[..]
            {
                [_, user, _] => Some(String::from_utf8_lossy(user).into_owned()),
                _ => None,
            },
            Exchange::Scram(exchange) => exchange.user().map(str::to_owned),
            _ => None,
        };
        Some((*mechanism, user))
    }

    /// Returns whether the listener's configuration or the cluster has a user of this name. Call it
    /// before the login has failed.
    pub(crate) fn knows_user(&self, user: &str, users: &Users) -> bool {
        self.has_configured_user(user) || users.get(user).is_some()
    }

    /// Returns whether the configuration of the listener has this user. Only a pending login knows
    /// that.
    pub(crate) fn has_configured_user(&self, user: &str) -> bool {
        matches!(self, Self::Pending { auth, .. } if auth.logins.password(user).is_some())
    }

    /// Returns whether [`Self::evaluate`] may take milliseconds for this token, because it hashes a
    /// password or reads a keytab.
    pub(crate) fn is_slow(&self, token: &[u8]) -> bool {
        let Self::Pending { auth, chosen: Some((_, _, exchange)), .. } = self else { return false };
        match exchange {
            Exchange::Plain => {
                let mut parts = std::str::from_utf8(token).unwrap_or_default().split('\0').skip(1);
                let configured = parts.next().and_then(|user| auth.logins.password(user));
                let both = configured.zip(parts.next());
                !both.is_some_and(|(known, given)| are_equal(known.as_bytes(), given.as_bytes()))
            }
            Exchange::Scram(_) => scram::names_delegation_token(token),
            Exchange::Bearer(_) => false,
            #[cfg(feature = "gssapi")]
            Exchange::Kerberos(_) => true,
        }
    }

    /// Handles a token from the client, and returns the server's token.
    pub fn evaluate(
        &mut self,
        token: &[u8],
        context: LoginContext<'_>,
    ) -> Result<Bytes, ErrorCode> {
        let Self::Pending { auth, chosen: Some((_, mechanism, exchange)), before } = self else {
            return Err(ErrorCode::IllegalSaslState);
        };
        let step = match exchange {
            Exchange::Plain => plain(&auth.logins, context.image.users(), token),
            Exchange::Scram(exchange) => exchange.evaluate(token, context),
            Exchange::Bearer(exchange) => exchange.evaluate(token, auth.issuer.as_deref()),
            #[cfg(feature = "gssapi")]
            Exchange::Kerberos(exchange) => exchange.evaluate(token, &auth.logins.kerberos),
        };
        match step {
            Some(Step::Challenge(challenge)) => return Ok(challenge),
            Some(Step::Authenticated(user, source, last)) => {
                let session = Session::new(auth, &user, *mechanism, source, context.now);
                // A client must reauthenticate as the same principal.
                // SCRAM's credential may have been revoked since the challenge.
                if before.as_ref().is_none_or(|before| before.principal == session.principal)
                    && !session.is_revoked(context.image)
                {
                    *self = Self::Authenticated { auth: Arc::clone(auth), session };
                    return Ok(last);
                }
            }
            None => {}
        }
        *self = Self::Failed;
        Err(ErrorCode::SaslAuthenticationFailed)
    }
}

/// Checks a PLAIN token (RFC 4616): authorization identity, user and password, separated by zero
/// bytes. The identity must be empty or equal to the user name. The password may be in the
/// configuration, or the cluster may have a SCRAM credential for it.
fn plain(logins: &Logins, users: &Users, token: &[u8]) -> Option<Step> {
    let mut parts = std::str::from_utf8(token).ok()?.split('\0');
    let authzid = parts.next()?;
    let user = parts.next()?;
    let password = parts.next()?;
    let is_well_formed = parts.next().is_none() && !user.is_empty() && !password.is_empty();
    let is_same_user = authzid.is_empty() || authzid == user;
    let is_correct = is_password(std::iter::once(logins), users, user, password);
    let source = match logins.password(user) {
        Some(_) => Credential::Configuration,
        None if logins.rejects_stored_users => return None,
        None => Credential::User(user.into(), Arc::clone(users.newest(user)?.1)),
    };
    (is_well_formed && is_same_user && is_correct)
        .then(|| Step::Authenticated(user.into(), source, Bytes::new()))
}

/// Returns whether this is the user's password, according to the configuration or the user's newest
/// SCRAM credential.
pub fn is_password<'a>(
    mut logins: impl Iterator<Item = &'a Logins>,
    users: &Users,
    user: &str,
    password: &str,
) -> bool {
    let configured = logins.find_map(|logins| logins.password(user));
    if configured.is_some_and(|known| are_equal(known.as_bytes(), password.as_bytes())) {
        return true;
    }
    let known = users.newest(user);
    // Unknown users take as long to check as known ones, so that timing does not reveal which users
    // exist.
    let missing = || (ScramHash::Sha256, Arc::new(scram::decoy(ScramHash::Sha256, user, users)));
    let (hash, credential) = known.map_or_else(missing, |(hash, known)| (hash, Arc::clone(known)));
    matches_password(&credential, hash, password) && configured.is_none()
}

fn matches_password(credential: &ScramCredential, hash: ScramHash, password: &str) -> bool {
    let iterations = NonZeroU32::new(credential.iterations).unwrap_or(NonZeroU32::MIN);
    let keys = Keys::of(hash, &hash.salt(password, &credential.salt, iterations));
    are_equal(&keys.stored, &credential.keys.stored)
}

/// Compares in constant time.
fn are_equal(one: &[u8], other: &[u8]) -> bool {
    aws_lc_rs::constant_time::verify_slices_are_equal(one, other).is_ok()
}
