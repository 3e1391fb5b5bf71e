//! Failed operations, and their messages.

use std::fmt::Display;

use platform::{StoreError, StoreErrorKind};

/// The reason why an operation has failed, with the remedy.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) kind: StoreErrorKind,
    reason: String,
}

/// A method of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Put,
    Get,
    List,
    Delete,
}

impl Failure {
    pub(crate) fn not_found() -> Self {
        Self { kind: StoreErrorKind::NotFound, reason: "the object does not exist".to_owned() }
    }

    pub(crate) fn refused(reason: impl Into<String>) -> Self {
        Self { kind: StoreErrorKind::Refused, reason: reason.into() }
    }

    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self { kind: StoreErrorKind::Unavailable, reason: reason.into() }
    }

    /// Adds the operation, and the URL of the key in the store at `url`.
    pub(crate) fn into_error(
        self,
        operation: Operation,
        url: impl Display,
        key: &str,
    ) -> StoreError {
        let verb = match operation {
            Operation::Put => "write",
            Operation::Get => "read",
            Operation::List => "list",
            Operation::Delete => "delete",
        };
        let message = format!("cannot {verb} {url}/{key}: {}", self.reason);
        StoreError { kind: self.kind, message }
    }
}
