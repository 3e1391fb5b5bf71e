//! The health of a log dir. A dir that has failed stays failed until the process ends.
//!
//! A dir fails after a failed sync, a failed rename, or a failed read of metadata. A sync error is
//! fatal whether it is EIO or ENOSPC: the kernel reports a failed page write only once and then
//! marks the page clean, so the next sync succeeds. An append that finds no space does not fail the
//! dir: only the append is refused.

use std::fmt;
use std::io;
use std::sync::{Arc, OnceLock};

/// The health of a log dir, shared by all clones.
#[derive(Clone, Debug, Default)]
pub struct Health(Arc<OnceLock<Failure>>);

/// The reason why a log dir failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The operation that failed, including what it was applied to.
    pub operation: String,
    /// The kind of I/O error.
    pub kind: io::ErrorKind,
    /// The error message.
    pub error: String,
}

impl Health {
    /// Marks the dir as failed. Returns `true` only for the first failure, so that the caller
    /// reports it once.
    pub fn fail(&self, operation: impl Into<String>, error: &io::Error) -> bool {
        let failure =
            Failure { operation: operation.into(), kind: error.kind(), error: error.to_string() };
        self.0.set(failure).is_ok()
    }

    /// Returns the failure, if the dir has failed.
    pub fn failure(&self) -> Option<&Failure> {
        self.0.get()
    }

    /// Checks that the dir has not failed.
    ///
    /// # Errors
    /// The failure. The caller must not use the dir.
    pub fn check(&self) -> Result<(), &Failure> {
        self.failure().map_or(Ok(()), Err)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "could not {}: {}", self.operation, self.error)
    }
}

impl std::error::Error for Failure {}
