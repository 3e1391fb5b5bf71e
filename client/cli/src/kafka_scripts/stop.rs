//! The reasons why a tool ends early.

use super::jopt::Parser;
use super::{JavaException, KAFKA_VERSION, Output};

/// The reason why a tool ends early. In these cases, Kafka's tools call `exit` or throw an
/// exception.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The command line is invalid or help was requested: prints this message and the help page,
    /// with exit code 1.
    Usage(String),
    /// `--version` was given.
    Version,
    /// The command line contains options that Kafka has removed: prints the command line to use
    /// instead.
    RemovedOption(String),
    /// The tool has already printed everything, and exits with this code.
    Exit(u8),
    /// An exception, which each tool prints in its own way.
    JavaException(JavaException),
}

impl Stop {
    /// Handles the reasons that are common to all tools, and returns the exit code. Exceptions are
    /// left to the caller, as `Err`.
    pub fn handle_common(self, parser: &Parser, output: &mut Output) -> Result<u8, JavaException> {
        match self {
            Self::Usage(message) => {
                output.error(message);
                output.error_text(parser.page());
                Ok(1)
            }
            Self::Version => {
                output.line(KAFKA_VERSION);
                Ok(0)
            }
            Self::RemovedOption(message) => {
                output.error(message);
                Ok(1)
            }
            Self::Exit(code) => Ok(code),
            Self::JavaException(exception) => Err(exception),
        }
    }

    /// Converts an exception to a usage error, for tools that print its message above the help
    /// page.
    pub fn into_usage(self) -> Self {
        match self {
            Self::JavaException(exception) => Self::Usage(exception.message().to_owned()),
            other => other,
        }
    }

    /// Like [`Stop::handle_common`], but also handles an exception by printing only its message.
    /// Returns the exit code.
    pub(super) fn end(self, parser: &Parser, output: &mut Output) -> u8 {
        self.handle_common(parser, output).unwrap_or_else(|exception| output.caught(&exception))
    }
}

impl From<JavaException> for Stop {
    fn from(exception: JavaException) -> Self {
        Self::JavaException(exception)
    }
}

impl From<client::error::Error> for Stop {
    fn from(error: client::error::Error) -> Self {
        Self::JavaException(error.into())
    }
}
