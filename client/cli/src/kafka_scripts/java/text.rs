//! Parsing and joining strings, throwing the same exceptions as Java and Kafka.

use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::JavaException;

/// Joins items with a separator, like `Collectors.joining`.
pub(crate) fn join<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// Parses a number, like `Integer.parseInt`.
pub(crate) fn parse_int(text: &str) -> Result<i32, JavaException> {
    let message = format!("For input string: \"{text}\"");
    text.parse().map_err(|_| JavaException::new("java.lang.NumberFormatException", message))
}

/// Trims and validates a principal, such as `User:ada`.
pub(crate) fn principal(text: &str) -> Result<String, JavaException> {
    let text = text.trim();
    let message = format!("expected a string in format principalType:principalName but got {text}");
    if text.contains(':') {
        Ok(text.to_owned())
    } else {
        Err(JavaException::illegal_argument(message))
    }
}

/// Validates a topic name. The error is the same one that a broker returns.
pub(crate) fn topic_name(text: &str) -> Result<TopicName, JavaException> {
    TopicName::new(text).map_err(|_| JavaException::of_code(ErrorCode::InvalidTopicException, None))
}
