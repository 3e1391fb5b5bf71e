//! Reading JSON files for tools, with Kafka's error messages.

use protocol::ids::{PartitionIndex, TopicPartition};
use serde_json::Value;

use super::JavaException;
use super::java::topic_name;

/// Returns the content of a file.
pub(super) fn file(path: &str) -> Result<String, JavaException> {
    std::fs::read_to_string(path).map_err(|_| {
        JavaException::new("java.io.IOException", format!("Unable to read file {path}"))
    })
}

/// Returns a field of an object, or `None` if it is missing.
pub(super) fn optional<'a>(
    object: &'a Value,
    name: &str,
) -> Result<Option<&'a Value>, JavaException> {
    let fields = object
        .as_object()
        .ok_or_else(|| mapping(format!("Expected JSON object, received {object}")))?;
    Ok(fields.get(name))
}

/// Returns a field of an object. Fails if it is missing.
pub(super) fn field<'a>(object: &'a Value, name: &str) -> Result<&'a Value, JavaException> {
    optional(object, name)?.ok_or_else(|| mapping(format!("No such field exists: `{name}`")))
}

/// Returns the items of an array.
pub(super) fn array(value: &Value) -> Result<&[Value], JavaException> {
    let items = value.as_array().map(Vec::as_slice);
    items.ok_or_else(|| mapping(format!("Expected JSON array, received {value}")))
}

/// Converts the items of an array.
pub(super) fn list<T>(
    value: &Value,
    item: impl Fn(&Value) -> Result<T, JavaException>,
) -> Result<Vec<T>, JavaException> {
    let items = value.as_array().ok_or_else(|| unexpected("JSON array", value))?;
    items.iter().map(item).collect()
}

/// Returns a string.
pub(super) fn text(value: &Value) -> Result<String, JavaException> {
    value.as_str().map(str::to_owned).ok_or_else(|| unexpected("String", value))
}

/// Returns a 32-bit integer.
pub(super) fn integer(value: &Value) -> Result<i32, JavaException> {
    let number = value.as_i64().and_then(|number| i32::try_from(number).ok());
    number.ok_or_else(|| unexpected("Integer", value))
}

/// Returns a 64-bit integer.
pub(super) fn long(value: &Value) -> Result<i64, JavaException> {
    value.as_i64().ok_or_else(|| unexpected("Long", value))
}

/// Returns the partition in the fields `topic` and `partition`.
pub(super) fn partition(object: &Value) -> Result<TopicPartition, JavaException> {
    let topic = text(field(object, "topic")?)?;
    let partition = PartitionIndex(integer(field(object, "partition")?)?);
    Ok(TopicPartition { topic: topic_name(&topic)?, partition })
}

fn unexpected(kind: &str, value: &Value) -> JavaException {
    mapping(format!("Expected `{kind}` value, received {value}"))
}

fn mapping(message: String) -> JavaException {
    JavaException::new("com.fasterxml.jackson.databind.JsonMappingException", message)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn error_message<T: std::fmt::Debug>(read: Result<T, JavaException>) -> String {
        read.expect_err("it is wrong").message().to_owned()
    }

    #[test]
    fn errors_are_worded_as_in_kafka() {
        assert_eq!(error_message(field(&json!([]), "x")), "Expected JSON object, received []");
        assert_eq!(error_message(field(&json!({}), "x")), "No such field exists: `x`");
        assert_eq!(error_message(array(&json!({}))), "Expected JSON array, received {}");
        assert_eq!(error_message(text(&json!(1))), "Expected `String` value, received 1");
        let large = json!(1_i64 << 40);
        assert_eq!(
            error_message(integer(&large)),
            "Expected `Integer` value, received 1099511627776"
        );
        assert_eq!(
            error_message(list(&large, integer)).split(',').next(),
            Some("Expected `JSON array` value")
        );
        assert_eq!(long(&large), Ok(1 << 40));
    }
}
