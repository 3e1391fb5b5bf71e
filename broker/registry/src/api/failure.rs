//! The ways in which a request fails.

use std::fmt::Display;

use protocol::extension::RegistryReply;
use schemas::Invalid;

use super::{Unchecked, error_reply};

/// The result of a handler, or of one of its steps.
pub(super) type Outcome<T = RegistryReply> = Result<T, Failure>;

/// The reason why a handler stops early.
#[derive(Debug)]
pub(super) enum Failure {
    /// The caller gets this error.
    Refused(RegistryReply),
    /// The handler needs a check that is not cached, and the checks are frozen.
    Unchecked,
}

/// Confluent's error codes. Those with three digits are plain HTTP statuses.
#[derive(Clone, Copy, Debug)]
pub(super) enum Code {
    BadRequest = 400,
    UnknownPath = 404,
    UnknownMethod = 405,
    InvalidBody = 422,
    Denied = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoOwnConfig = 40408,
    NoOwnMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    InvalidRules = 42210,
    ContextNotEmpty = 42211,
}

impl Code {
    pub(super) fn reply(self, message: impl Display) -> RegistryReply {
        error_reply(self as i32, message)
    }

    pub(super) fn because(self, message: impl Display) -> Failure {
        Failure::Refused(self.reply(message))
    }
}

impl Failure {
    pub(super) fn subject_not_found(subject: &str) -> Self {
        Code::SubjectNotFound.because(format!("Subject '{subject}' not found."))
    }

    pub(super) fn schema_not_found() -> Self {
        Code::SchemaNotFound.because("Schema not found")
    }

    /// Returns the error for an invalid schema. `prefix` says which schema it is.
    pub(super) fn invalid(prefix: impl Display, invalid: &Invalid) -> Self {
        let code = match invalid {
            Invalid::Malformed(_) => Code::InvalidSchema,
            Invalid::TooLarge(_) => Code::TooLarge,
        };
        code.because(format!("{prefix}: {invalid}"))
    }
}

impl From<Unchecked> for Failure {
    fn from(_: Unchecked) -> Self {
        Self::Unchecked
    }
}
