//! Problems with a configuration.
//!
//! Every problem has three parts, because an operator needs three answers: what is wrong, why, and
//! what to do. Loading collects all problems instead of stopping at the first.

use std::fmt;

/// The severity of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// For information: the key has no effect.
    Info,
    /// Probably a mistake, but the broker starts.
    Warning,
    /// The broker does not start.
    Error,
}

/// A problem with a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The severity.
    pub severity: Severity,
    /// The problem, with the key, its value and its source.
    pub what: String,
    /// The reason.
    pub reason: String,
    /// The remedy, as an instruction.
    pub remedy: String,
}

impl Problem {
    /// Creates a problem that keeps the broker from starting.
    pub fn error(
        what: impl Into<String>,
        reason: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            severity: Severity::Error,
            what: what.into(),
            reason: reason.into(),
            remedy: remedy.into(),
        }
    }

    /// Returns the same problem with another severity.
    pub fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}. {}", self.what, self.reason, self.remedy)
    }
}

/// The problems that keep a broker from starting; at least one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ConfigError {
    /// The problems, in the order of the keys.
    pub problems: Vec<Problem>,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, problem) in self.problems.iter().enumerate() {
            let separator = if at == 0 { "" } else { "\n" };
            write!(f, "{separator}{problem}")?;
        }
        Ok(())
    }
}
