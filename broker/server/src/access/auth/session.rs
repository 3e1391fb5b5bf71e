//! The session of an authenticated client, and its lifetime.

use std::sync::Arc;
use std::time::Duration;

use engine::machine::{Instant, Now};
use engine::metadata::{Image, ScramCredential};
use protocol::ids::TimestampMs;
use protocol::sasl::Mechanism;

use super::ListenerAuth;

/// The identity of an authenticated client, and the time for which it is valid.
#[derive(Clone, Debug)]
pub struct Session {
    /// The principal, such as `User:ada`.
    pub principal: Arc<str>,
    pub(super) mechanism: Mechanism,
    source: Credential,
    /// The time by which the client must reauthenticate: after `connections.max.reauth.ms`, or when
    /// its token expires (KIP-368).
    until: Option<Instant>,
}

/// The credential that a session depends on. The session ends when the credential is changed, is
/// removed or expires.
#[derive(Clone, Debug)]
pub(super) enum Credential {
    /// A password in the configuration, which stays valid until the broker restarts.
    Configuration,
    /// The SCRAM credential of this user, which is stored in the cluster's metadata.
    User(Arc<str>, Arc<ScramCredential>),
    /// An OAuth token that expires at this time.
    Token(TimestampMs),
    /// A delegation token, with its id and its expiry time.
    Delegation(Arc<str>, TimestampMs),
}

impl Session {
    pub(super) fn new(
        auth: &ListenerAuth,
        user: &str,
        mechanism: Mechanism,
        source: Credential,
        now: Now,
    ) -> Self {
        let lifetime_max = auth.logins.reauth_after.get(&mechanism).copied();
        let token_lifetime = match &source {
            Credential::Token(until) | Credential::Delegation(_, until) => {
                let left = until.get().saturating_sub(now.wall.get());
                Some(Duration::from_millis(u64::try_from(left).unwrap_or(0)))
            }
            Credential::Configuration | Credential::User(..) => None,
        };
        let until = lifetime_max.into_iter().chain(token_lifetime).min();
        let principal = format!("User:{user}").into();
        Self { principal, mechanism, source, until: until.map(|left| now.instant.after(left)) }
    }

    /// Returns the time until the session expires, if it does.
    pub(crate) fn time_left(&self, now: Instant) -> Option<Duration> {
        self.until.map(|until| until.since(now))
    }

    /// Returns why the session is no longer valid, or `None` if it still is.
    pub(crate) fn why_invalid(&self, image: &Image, now: Instant) -> Option<&'static str> {
        if self.until.is_some_and(|until| until <= now) {
            return Some("the client has not reauthenticated in time");
        }
        self.why_revoked(image)
    }

    /// Returns whether the credential of the session has been changed or removed.
    pub(super) fn is_revoked(&self, image: &Image) -> bool {
        self.why_revoked(image).is_some()
    }

    /// Returns the mechanism, and the id of the delegation token if one was used.
    pub(crate) fn method(&self) -> String {
        match &self.source {
            Credential::Delegation(id, _) => format!("{} with token {id}", self.mechanism.name()),
            _ => self.mechanism.name().to_owned(),
        }
    }

    fn why_revoked(&self, image: &Image) -> Option<&'static str> {
        match &self.source {
            Credential::User(user, _) if image.users().get(user).is_none() => {
                Some("user was deleted")
            }
            Credential::User(user, used) => {
                let current = match self.mechanism {
                    Mechanism::Scram(hash) => image.users().credential(user, hash),
                    _ => image.users().newest(user).map(|(_, credential)| credential),
                };
                (current != Some(used)).then_some("the user's password was changed")
            }
            Credential::Delegation(id, until) => {
                let is_valid =
                    image.tokens().get(id).is_some_and(|token| token.until >= until.get());
                (!is_valid).then_some("delegation token has expired, or its lifetime was shortened")
            }
            Credential::Configuration | Credential::Token(_) => None,
        }
    }

    /// Returns whether the client must eventually reauthenticate.
    pub(super) fn expires(&self) -> bool {
        self.until.is_some()
    }

    /// Returns whether the client used a delegation token. Such a client cannot get another token.
    pub(crate) fn uses_delegation_token(&self) -> bool {
        matches!(self.source, Credential::Delegation(..))
    }
}
