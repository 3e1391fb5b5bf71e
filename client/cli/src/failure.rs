//! Failures of commands: a message for the user and an exit code.

use std::fmt;
use std::io;
use std::process::ExitCode;

use client::address::InvalidAddress;
use client::admin::PartialList;
use client::error::{Error, Kind};
use client::nearest;
use client::settings::InvalidSetting;
use client::untrusted::printable_lines;

use crate::terminal::print_error;

/// The exit code of a command, for scripts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded.
    Done = 0,
    /// The command failed.
    Failed = 1,
    /// The command line is invalid.
    Usage = 2,
    /// Something does not exist, or already exists.
    Existence = 3,
    /// The user is not authorized.
    Denied = 4,
    /// No broker was reachable, or none responded in time.
    Unreachable = 5,
    /// The cluster responded, but has a problem.
    Unhealthy = 10,
}

impl Exit {
    /// `cluster diff` found a difference. That command reports invalid usage as [`Exit::Failed`]
    /// instead.
    pub(super) const DIFFERENT: Self = Self::Usage;
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

/// A failure: what failed, why, and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    what: String,
    reason: Option<String>,
    advice: Option<String>,
    exit: Exit,
}

impl Failure {
    fn new(what: impl Into<String>, exit: Exit) -> Self {
        Self { what: what.into(), reason: None, advice: None, exit }
    }

    /// Creates a failure for an invalid command line.
    pub fn usage(what: impl Into<String>) -> Self {
        Self::new(what, Exit::Usage)
    }

    /// Creates a failure for something that does not exist.
    pub fn missing(what: impl Into<String>) -> Self {
        Self::new(what, Exit::Existence)
    }

    /// Creates a failure for something that already exists.
    pub(super) fn existing(what: impl Into<String>) -> Self {
        Self::missing(what)
    }

    /// Creates a failure for an unhealthy cluster.
    pub(super) fn unhealthy(what: impl Into<String>) -> Self {
        Self::new(what, Exit::Unhealthy)
    }

    /// Creates a failure for output that lacks a part because of `cause`.
    pub(super) fn incomplete(cause: impl Into<Self>) -> Self {
        let mut failure: Self = cause.into();
        failure.advice.get_or_insert_with(|| "`sapwood cluster health` shows the problems".into());
        failure.context("the output is incomplete")
    }

    /// Creates a failure for output that lacks the end offset of a partition.
    pub(super) fn unknown_end(partition: &protocol::ids::TopicPartition) -> Self {
        Self::incomplete(Self::unhealthy(format!("no leader has reported the end of {partition}")))
    }

    /// Creates a failure without a separate cause.
    pub fn failed(what: impl Into<String>) -> Self {
        Self::new(what, Exit::Failed)
    }

    /// Creates a failure from a local error, such as an I/O error. The message is "cannot" followed
    /// by `operation`.
    pub fn other(operation: &str, error: &dyn std::error::Error) -> Self {
        Self::failed(format!("cannot {operation}")).because(error.to_string())
    }

    /// Creates an outcome that has an exit code, but no message.
    pub(super) fn silent(exit: Exit) -> Self {
        Self::new("", exit)
    }

    /// Returns whether there is no message to print.
    pub(super) fn is_silent(&self) -> bool {
        self.what.is_empty()
    }

    /// Changes the exit code.
    pub(super) fn with_exit(self, exit: Exit) -> Self {
        Self { exit, ..self }
    }

    /// Adds the cause.
    pub fn because(mut self, reason: impl Into<String>) -> Self {
        self.reason = Some(reason.into());
        self
    }

    /// Turns this failure into the cause of another one.
    pub fn context(self, what: impl Into<String>) -> Self {
        let cause = match &self.reason {
            Some(reason) => format!("{}: {reason}", self.what),
            None => self.what,
        };
        Self { what: what.into(), reason: Some(cause), ..self }
    }

    /// Sets the advice.
    pub fn advise(mut self, advice: impl Into<String>) -> Self {
        self.advice = Some(advice.into());
        self
    }

    /// Adds a suggestion of the names most similar to `typed`, if there are any.
    pub(super) fn suggest<'a>(self, typed: &str, names: impl Iterator<Item = &'a str>) -> Self {
        match nearest::question(&nearest::nearest(typed, names)) {
            Some(question) => self.advise(question),
            None => self,
        }
    }

    /// Converts an error to a failure. If something does not exist, suggests the names most similar
    /// to `typed`.
    pub(super) async fn with_nearest(
        error: Error,
        typed: &str,
        known: impl Future<Output = Result<Vec<String>, Error>>,
    ) -> Self {
        let not_found = error.kind() == Kind::NotFound;
        let failure = Self::from(error);
        if !not_found {
            return failure;
        }
        // Report the failure even if the names are not available.
        let names = known.await.unwrap_or_default();
        failure.suggest(typed, names.iter().map(String::as_str))
    }

    /// The exit code.
    pub fn exit(&self) -> Exit {
        self.exit
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let exit = match error.kind() {
            Kind::NotFound | Kind::AlreadyExists => Exit::Existence,
            Kind::Denied => Exit::Denied,
            Kind::Unreachable => Exit::Unreachable,
            Kind::Invalid => Exit::Usage,
            Kind::Failed => Exit::Failed,
        };
        let advice = crate::denials::advice(&error).or_else(|| error.advice());
        Self { what: error.what(), reason: error.reason(), advice, exit }
    }
}

impl From<InvalidAddress> for Failure {
    fn from(error: InvalidAddress) -> Self {
        Self::usage(error.to_string())
    }
}

impl From<InvalidSetting> for Failure {
    fn from(error: InvalidSetting) -> Self {
        let question = match &error {
            InvalidSetting::Unknown { nearest, .. } => nearest::question(nearest),
            _ => None,
        };
        Self { advice: question, ..Self::usage(error.to_string()) }
    }
}

impl From<io::Error> for Failure {
    /// Converts an error from writing to standard output. It is not a failure if the reader closed
    /// the pipe, as `head` does.
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::silent(Exit::Done),
            _ => Self::other("write to standard output", &error),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}", printable_lines(&self.what))?;
        if let Some(reason) = &self.reason {
            write!(f, "\n  why: {}", printable_lines(reason))?;
        }
        if let Some(advice) = &self.advice {
            write!(f, "\n  try: {}", printable_lines(advice))?;
        }
        Ok(())
    }
}

/// The outcome of a command that handles several items. The command returns the first failure, and
/// later ones are printed as they occur.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    first: Option<Failure>,
}

impl Outcome {
    /// Adds a failure. Prints it immediately unless it is the first, which the command returns.
    pub(super) fn failed(&mut self, failure: Failure) {
        match &self.first {
            None => self.first = Some(failure),
            Some(_) => print_error(failure),
        }
    }

    /// Returns the value if `result` is `Ok`. Otherwise, adds the failure and returns `None`.
    pub(super) fn record<T>(&mut self, result: Result<T, impl Into<Failure>>) -> Option<T> {
        result.map_err(|failure| self.failed(failure.into())).ok()
    }

    /// Returns the known items of a list, and adds a failure if there may be more.
    pub(super) fn record_partial<T>(&mut self, list: PartialList<T>) -> Vec<T> {
        if let Some(error) = list.error {
            self.failed(Failure::incomplete(error));
        }
        list.items
    }

    /// Returns the result of the command.
    pub(super) fn done(self) -> Result<(), Failure> {
        self.first.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use protocol::ErrorCode;

    use super::*;

    #[test]
    fn a_failure_has_three_parts_and_an_exit_code() {
        let code = ErrorCode::TopicAlreadyExists;
        let failure = Failure::from(Error::refused("create topic \"logs\"", code, None));
        assert_eq!(failure.exit(), Exit::Existence);
        assert_eq!(
            failure.to_string(),
            "error: cannot create topic \"logs\"\n  \
             why: a topic with this name already exists (TOPIC_ALREADY_EXISTS, 36)\n  \
             try: --if-not-exists ignores existing topics"
        );
    }

    #[test]
    fn unreachable_brokers_and_denied_operations_have_their_own_exit_codes() {
        let cause = "connection refused".into();
        let error = Error::Unreachable { address: "127.0.0.1:1".into(), cause };
        assert_eq!(Failure::from(error).exit(), Exit::Unreachable);
        let error = Error::refused("x", ErrorCode::TopicAuthorizationFailed, None);
        assert_eq!(Failure::from(error).exit(), Exit::Denied);
    }

    #[test]
    fn a_closed_pipe_is_not_a_failure() {
        let error = io::Error::from(io::ErrorKind::BrokenPipe);
        assert_eq!(Failure::from(error).exit(), Exit::Done);
    }
}
