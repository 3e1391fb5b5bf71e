//! The parts of SASL that clients and brokers share: the mechanisms, and the messages and keys of
//! SCRAM.

mod mechanism;
pub mod scram;

use std::fmt;

pub use mechanism::Mechanism;

/// A user with a password.
#[derive(Clone, PartialEq, Eq)]
pub struct User {
    /// The user name.
    pub name: String,
    /// The password.
    pub password: String,
    /// True if these are the id and secret of a delegation token (KIP-48).
    pub is_token: bool,
}

impl fmt::Debug for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("User").field("name", &self.name).finish_non_exhaustive()
    }
}
