//! The reasons why a tool ends early.

use super::jopt::Parser;
use super::{KAFKA_VERSION, Screen, Thrown};

/// The reason why a tool ends early. In these cases, Kafka's tools call `exit` or throw an exception.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The command line is invalid or help was requested: prints this message and the help page, with exit code 1.
    Usage(String),
    /// `--version` was given.
    Version,
    /// The command line contains options that Kafka has removed: prints the command line to use instead.
    Instead(String),
    /// The tool has already printed everything, and exits with this code.
    Exit(u8),
    /// An exception, which each tool prints in its own way.
    Thrown(Thrown),
}

impl Stop {
    /// Handles the reasons that are common to all tools, and returns the exit code. Exceptions are left to the caller, as `Err`.
    pub fn settle(self, parser: &Parser, screen: &mut Screen) -> Result<u8, Thrown> {
        match self {
            Self::Usage(message) => {
                screen.complain(message);
                screen.complain_text(parser.page());
                Ok(1)
            }
            Self::Version => {
                screen.line(KAFKA_VERSION);
                Ok(0)
            }
            Self::Instead(answer) => {
                screen.complain(answer);
                Ok(1)
            }
            Self::Exit(code) => Ok(code),
            Self::Thrown(thrown) => Err(thrown),
        }
    }

    /// Converts an exception to a usage error, for tools that print its message above the help page.
    pub fn into_usage(self) -> Self {
        match self {
            Self::Thrown(thrown) => Self::Usage(thrown.message().to_owned()),
            other => other,
        }
    }

    /// Like [`Stop::settle`], but also handles an exception by printing only its message. Returns the exit code.
    pub(super) fn end(self, parser: &Parser, screen: &mut Screen) -> u8 {
        self.settle(parser, screen).unwrap_or_else(|thrown| screen.caught(&thrown))
    }
}

impl From<Thrown> for Stop {
    fn from(thrown: Thrown) -> Self {
        Self::Thrown(thrown)
    }
}

impl From<client::error::Error> for Stop {
    fn from(error: client::error::Error) -> Self {
        Self::Thrown(error.into())
    }
}
