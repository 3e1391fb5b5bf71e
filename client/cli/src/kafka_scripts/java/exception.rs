//! Java exceptions, reduced to what the tools print: the class and the message.

use std::fmt;

use protocol::ErrorCode;

use client::error::Error;

/// The exception class and default message of each error code: `code<TAB>class<TAB>message`.
/// Classes without a package are in `org.apache.kafka.common.errors`.
const ERRORS: &str = include_str!("errors.tsv");
const ERRORS_PACKAGE: &str = "org.apache.kafka.common.errors.";

/// A thrown exception.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JavaException {
    class: String,
    message: Option<String>,
}

impl JavaException {
    /// Creates an exception of this fully qualified class.
    pub fn new(class: &str, message: impl Into<String>) -> Self {
        Self { class: class.into(), message: Some(message.into()) }
    }

    /// Creates an exception of this fully qualified class without a message.
    pub fn bare(class: &str) -> Self {
        Self { class: class.into(), message: None }
    }

    /// Creates a `java.lang.IllegalArgumentException`.
    pub fn illegal_argument(message: impl Into<String>) -> Self {
        Self::new("java.lang.IllegalArgumentException", message)
    }

    /// Creates a `java.lang.RuntimeException`.
    pub fn runtime(message: impl Into<String>) -> Self {
        Self::new("java.lang.RuntimeException", message)
    }

    /// Creates a `TerseException`, which Kafka's tools print without a stack trace.
    pub(crate) fn terse(message: impl Into<String>) -> Self {
        Self::new("org.apache.kafka.tools.TerseException", message)
    }

    /// Converts an error and wraps it in an `ExecutionException`, as a future of Kafka's admin
    /// client does.
    pub(crate) fn wrapped(error: Error) -> Self {
        Self::from(error).in_execution()
    }

    /// Creates an exception of the class `name` in the package `org.apache.kafka.common.errors`.
    pub fn kafka(name: &str, message: impl Into<String>) -> Self {
        Self::new(&format!("{ERRORS_PACKAGE}{name}"), message)
    }

    /// Creates the exception for an error code, with the broker's message or Kafka's default.
    pub fn of_code(code: ErrorCode, message: Option<&str>) -> Self {
        let wanted = code.code().to_string();
        let row = ERRORS.lines().map(|row| row.splitn(3, '\t').collect::<Vec<_>>());
        let mut row = row.filter(|row| row.first() == Some(&wanted.as_str()));
        let (class, default) = match row.next().as_deref() {
            Some([_, class, default]) => (*class, *default),
            _ => ("UnknownServerException", ""),
        };
        let package = if class.contains('.') { "" } else { ERRORS_PACKAGE };
        Self::new(&format!("{package}{class}"), message.unwrap_or(default))
    }

    /// The fully qualified class name.
    pub fn class(&self) -> &str {
        &self.class
    }

    /// Returns whether the exception's class name, without its package, is `name`.
    pub fn is_a(&self, name: &str) -> bool {
        self.class.rsplit('.').next() == Some(name)
    }

    /// Returns the result of `getMessage()`, as Java prints it.
    pub fn message(&self) -> &str {
        self.message.as_deref().unwrap_or("null")
    }

    /// Wraps it in an `ExecutionException`, as thrown by futures.
    pub fn in_execution(self) -> Self {
        Self::new("java.util.concurrent.ExecutionException", self.to_string())
    }

    /// Wraps it in a `RuntimeException`.
    pub fn in_runtime(self) -> Self {
        Self::runtime(self.to_string())
    }
}

impl fmt::Display for JavaException {
    /// Writes the result of `toString()`: the class and the message.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.message {
            Some(message) => write!(f, "{}: {message}", self.class),
            None => f.write_str(&self.class),
        }
    }
}

impl From<Error> for JavaException {
    fn from(error: Error) -> Self {
        match &error {
            Error::Refused { code, message, .. } => Self::of_code(*code, message.as_deref()),
            Error::Unreachable { .. } | Error::Advertised { .. } | Error::TimedOut { .. } => {
                Self::kafka("TimeoutException", error.to_string())
            }
            Error::Disconnected { .. } | Error::Closed => {
                Self::kafka("DisconnectException", error.to_string())
            }
            Error::Controller { .. } => {
                Self::kafka("UnsupportedVersionException", "The node does not support METADATA")
            }
            Error::Unsupported { .. } => {
                Self::kafka("UnsupportedVersionException", error.to_string())
            }
            Error::Malformed { .. } | Error::Invalid(_) => {
                Self::new("org.apache.kafka.common.KafkaException", error.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_a_class_and_a_message() {
        for code in ErrorCode::ALL.iter().filter(|code| !code.is_none()) {
            let exception = JavaException::of_code(*code, None);
            assert!(!exception.message().is_empty() && !exception.class().is_empty(), "{code}");
        }
    }

    #[test]
    fn the_brokers_message_replaces_kafkas_default() {
        let code = ErrorCode::UnknownTopicOrPartition;
        let name = "org.apache.kafka.common.errors.UnknownTopicOrPartitionException";
        let message = JavaException::of_code(code, None).to_string();
        assert_eq!(message, format!("{name}: This server does not host this topic-partition."));
        assert_eq!(JavaException::of_code(code, Some("gone")).message(), "gone");
    }
}
