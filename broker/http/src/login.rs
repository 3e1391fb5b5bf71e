//! Logins over HTTP: the cluster's users with basic authentication (RFC 7617), and OAuth tokens
//! (RFC 6750).

use std::sync::Arc;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::http::HeaderValue;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine::metadata::ScramCredential;
use protocol::ids::TimestampMs;
use server::Broker;
use server::access::audit::ANONYMOUS;
use server::access::auth::{Issuer, is_password};
use tracing::debug;

use crate::connection::HttpConnection;

/// An attempt to log in.
#[derive(Clone, Copy, Debug)]
pub struct Login<'a> {
    /// The broker whose users and throttle apply.
    pub broker: &'a Broker,
    /// The connection on which the credentials have arrived.
    pub from: &'a HttpConnection,
    /// The name of the port in the audit log.
    pub listener: &'static str,
}

/// The reason why a login has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The credentials are malformed or wrong.
    Wrong,
    /// Too many logins of this user from this address have failed.
    Throttled,
}

/// An `Authorization` header that has been verified. Verifying it again would take a millisecond
/// for each request.
#[derive(Debug)]
pub(crate) struct Verified {
    /// It is marked as sensitive, so it is never printed.
    header: HeaderValue,
    user: String,
    validity: Validity,
}

/// The condition under which a verified header stays valid.
#[derive(Debug)]
enum Validity {
    /// The user's stored credential at that time. Passwords in the configuration do not change.
    Password(Option<Arc<ScramCredential>>),
    /// A token that expires at this time.
    Token(TimestampMs),
}

impl Login<'_> {
    /// Returns the principal of a `Basic` header, if the password is right.
    pub async fn with_password(self, header: &HeaderValue) -> Result<Arc<str>, Rejection> {
        let (user, password) = credentials(header).ok_or(Rejection::Wrong)?;
        self.check_password(&user, &password).await?;
        Ok(self.admit(&user))
    }

    /// Returns the principal of a `Basic` or `Bearer` header. The connection remembers the header
    /// while it stays valid.
    pub async fn with_any(
        self,
        header: &HeaderValue,
        issuers: &[Arc<Issuer>],
    ) -> Result<Arc<str>, Rejection> {
        if let Some(user) = self.remembered(header) {
            return Ok(self.admit(&user));
        }
        let (user, validity) = match parameter(header, "Bearer") {
            Some(token) => self.check_token(token, issuers).await?,
            None => {
                let (user, password) = credentials(header).ok_or(Rejection::Wrong)?;
                // This is read first, so that a change during the check invalidates the result.
                let validity = Validity::Password(self.stored_credential(&user));
                self.check_password(&user, &password).await?;
                (user, validity)
            }
        };
        let principal = self.admit(&user);
        // A clone would keep the connection's whole buffer alive.
        let mut header = HeaderValue::from_bytes(header.as_bytes()).expect("it was a header");
        header.set_sensitive(true);
        *self.from.verified.lock() = Some(Verified { header, user, validity });
        Ok(principal)
    }

    fn remembered(self, header: &HeaderValue) -> Option<String> {
        let verified = self.from.verified.lock();
        let verified = verified.as_ref()?;
        verify_slices_are_equal(verified.header.as_bytes(), header.as_bytes()).ok()?;
        let is_valid = match &verified.validity {
            Validity::Password(credential) => *credential == self.stored_credential(&verified.user),
            Validity::Token(until) => self.broker.platform().clock.now().wall < *until,
        };
        is_valid.then(|| verified.user.clone())
    }

    fn stored_credential(self, user: &str) -> Option<Arc<ScramCredential>> {
        self.broker.image().users().newest(user).map(|(_, credential)| Arc::clone(credential))
    }

    async fn check_password(self, user: &str, password: &str) -> Result<(), Rejection> {
        let image = self.broker.image();
        let config = self.broker.config();
        // The hash takes a millisecond of the connection's time slice. Handing the thread's tasks
        // over for each request would start a hundred threads, and the allocator keeps megabytes
        // for each.
        let verify = || {
            let listeners = config.cluster.listeners.iter();
            // A broker's controller listener is private, and its password usually a super user's.
            let is_broker = listeners.clone().any(|listener| !listener.for_controllers);
            let public = listeners.filter(|listener| !(is_broker && listener.for_controllers));
            let logins = public.filter_map(|listener| listener.logins.as_ref());
            is_password(logins, image.users(), user, password).then_some(())
        };
        self.attempt("Basic", Some(user), verify).await
    }

    async fn check_token(
        self,
        token: &str,
        issuers: &[Arc<Issuer>],
    ) -> Result<(String, Validity), Rejection> {
        let check = |issuer: &Arc<Issuer>| {
            issuer
                .check(token)
                .inspect_err(|reason| debug!(%reason, "rejected an OAuth token"))
                .ok()
        };
        let bearer = self.attempt("Bearer", None, || issuers.iter().find_map(check)).await?;
        Ok((bearer.user, Validity::Token(bearer.until)))
    }

    /// Verifies credentials at the rate that the broker allows, and records a failure.
    async fn attempt<T>(
        self,
        scheme: &str,
        user: Option<&str>,
        verify: impl FnOnce() -> Option<T>,
    ) -> Result<T, Rejection> {
        let access = self.broker.access();
        let now = self.broker.platform().clock.instant();
        let attempt = access.logins.attempt((self.from.address(), user), now, || {
            verify().ok_or_else(|| {
                let client = self.from.client(ANONYMOUS.into());
                access.record_failed_login(&client, self.listener, scheme, user);
                Rejection::Wrong
            })
        });
        let (verified, delay) = attempt.ok_or(Rejection::Throttled)?;
        tokio::time::sleep(delay).await;
        verified
    }

    fn admit(self, user: &str) -> Arc<str> {
        let principal = Arc::from(format!("User:{user}"));
        self.record(&principal);
        principal
    }

    /// Makes this the principal of the connection. Every request has credentials, but only a change
    /// is audited as a login.
    pub fn record(self, principal: &Arc<str>) {
        if self.from.change_principal(principal) {
            let client = self.from.client(Arc::clone(principal));
            self.broker.access().record_login(&client, self.listener, true);
        }
    }
}

/// Parses the user and password from a `Basic …` header.
fn credentials(header: &HeaderValue) -> Option<(String, String)> {
    let credentials = String::from_utf8(STANDARD.decode(parameter(header, "Basic")?).ok()?).ok()?;
    credentials.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
}

/// Returns the rest of a header that begins with this scheme.
fn parameter<'a>(header: &'a HeaderValue, scheme: &str) -> Option<&'a str> {
    let (name, rest) = header.to_str().ok()?.split_once(' ')?;
    name.eq_ignore_ascii_case(scheme).then(|| rest.trim())
}
