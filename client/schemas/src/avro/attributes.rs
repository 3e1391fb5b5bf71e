//! The attributes of the JSON objects in a schema.

use serde_json::Value;

use super::types::Properties;
use crate::model::Invalid;

pub(super) fn attribute<'a>(json: &'a Value, key: &str) -> Result<&'a Value, Invalid> {
    json.get(key).ok_or_else(|| malformed(format!("\"{key}\" is missing")))
}

pub(super) fn text<'a>(json: &'a Value, key: &str) -> Result<&'a str, Invalid> {
    attribute(json, key)?.as_str().ok_or_else(|| malformed(format!("\"{key}\" must be a string")))
}

pub(super) fn list<'a>(json: &'a Value, key: &str) -> Result<&'a Vec<Value>, Invalid> {
    attribute(json, key)?.as_array().ok_or_else(|| malformed(format!("\"{key}\" must be a list")))
}

/// Returns a list of strings, which is empty if it is absent.
pub(super) fn texts<'a>(json: &'a Value, key: &str) -> Result<Vec<&'a str>, Invalid> {
    if json.get(key).is_none() {
        return Ok(Vec::new());
    }
    let texts: Option<_> = list(json, key)?.iter().map(Value::as_str).collect();
    texts.ok_or_else(|| malformed(format!("\"{key}\" must be a list of strings")))
}

/// Returns all attributes except the `reserved` ones.
pub(super) fn properties(json: &Value, reserved: &[&str]) -> Properties {
    let all = json.as_object().into_iter().flatten();
    let others = all.filter(|(key, _)| !reserved.contains(&key.as_str()));
    others.map(|(key, value)| (key.clone(), value.clone())).collect()
}

pub(super) fn malformed(reason: impl Into<String>) -> Invalid {
    Invalid::Malformed(reason.into())
}

/// Adds the location to an error.
pub(super) fn within(error: Invalid, part: &str, name: &str) -> Invalid {
    match error {
        Invalid::Malformed(reason) => malformed(format!("in {part} \"{name:.200}\": {reason}")),
        Invalid::TooLarge(_) => error,
    }
}
