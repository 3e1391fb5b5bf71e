//! The input and the result of one step of a SASL exchange, for all mechanisms.

use std::sync::Arc;

use bytes::Bytes;
use config::Secret;
use engine::machine::Now;
use engine::metadata::Image;
use uuid::Uuid;

use super::session::Credential;

/// The context that a login is checked against.
#[derive(Clone, Copy, Debug)]
pub struct LoginContext<'a> {
    /// The metadata image, with the cluster's users and delegation tokens.
    pub image: &'a Image,
    /// The key from which the secrets of delegation tokens are derived, if they are enabled.
    pub token_key: Option<&'a Secret>,
    /// A value that has never been used before, for nonces and salts.
    pub unique: Uuid,
    /// The current time.
    pub now: Now,
}

/// The result of handling a token.
#[derive(Debug)]
pub(super) enum Step {
    /// The client must answer this challenge.
    Challenge(Bytes),
    /// The client has authenticated as this user. Holds the credential that proved it, and the last
    /// message to the client.
    Authenticated(Arc<str>, Credential, Bytes),
}
