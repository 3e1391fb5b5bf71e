//! The results of checks.

use client::health::{self, Severity};
use client::warnings::Warning;

use crate::commands::topic::compression::CompressionAdvice;

/// The detail of a passed check that has nothing to add to its name.
pub(super) const PASSED: &str = "yes";

/// The name of the finding that the user may not inspect the cluster.
pub(super) const PERMISSIONS: &str = "permissions";

/// The status of a check, in order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CheckStatus {
    /// There is no problem.
    Ok,
    /// It works, but may cause problems later.
    Warning,
    /// It does not work.
    Error,
}

impl CheckStatus {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

/// The result of a check, with advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    /// The subject of the check.
    pub(super) check: String,
    pub(super) status: CheckStatus,
    /// The details of the result.
    pub(super) detail: String,
    /// The advice, if there is any.
    pub(super) advice: Option<String>,
    /// True if its texts are whole sentences, as those of [`client::health`] are.
    pub(super) has_sentences: bool,
}

impl Finding {
    pub(super) fn ok(check: impl Into<String>, detail: impl Into<String>) -> Self {
        let check = check.into();
        let detail = detail.into();
        Self { check, status: CheckStatus::Ok, detail, advice: None, has_sentences: false }
    }

    pub(super) fn warning(
        check: impl Into<String>,
        detail: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        let advice = Some(advice.into());
        Self { status: CheckStatus::Warning, advice, ..Self::ok(check, detail) }
    }

    /// Converts the result of a rule of [`client::health`].
    pub(super) fn of_rule(check: &str, found: health::Finding) -> Self {
        let status = match found.severity {
            Severity::Notice => CheckStatus::Ok,
            Severity::Warning => CheckStatus::Warning,
            Severity::Error => CheckStatus::Error,
        };
        Self { status, has_sentences: true, ..Self::warning(check, found.cause, found.advice) }
    }

    /// Creates the finding of a check whose request failed.
    pub(super) fn failed(check: &str, error: &client::error::Error) -> Self {
        Self::error(check, error.to_string(), error.advice())
    }

    pub(super) fn error(
        check: impl Into<String>,
        detail: impl Into<String>,
        advice: Option<String>,
    ) -> Self {
        Self { status: CheckStatus::Error, advice, ..Self::ok(check, detail) }
    }
}

impl From<Warning> for Finding {
    fn from(Warning { subject, detail, advice, is_critical }: Warning) -> Self {
        let status = if is_critical { CheckStatus::Error } else { CheckStatus::Warning };
        Self { status, ..Self::warning(subject, detail, advice) }
    }
}

impl From<CompressionAdvice> for Finding {
    /// Creates a note, which changes no exit code.
    fn from(CompressionAdvice { subject, detail, advice }: CompressionAdvice) -> Self {
        Self { advice: Some(advice), ..Self::ok(subject, detail) }
    }
}
