//! A node of a document, which knows its path so that errors can say where they are.

use serde_json::{Map, Value};

use super::state::Values;
use crate::failure::Failure;

/// The number up to which floating point represents every whole number: 2⁵³.
pub(super) const EXACT_MAX: f64 = (1u64 << 53) as f64;

/// A value and its path, such as `topics[2].partitions`.
#[derive(Debug)]
pub(super) struct Node<'a> {
    value: &'a Value,
    path: String,
}

impl<'a> Node<'a> {
    /// Returns the root of a document.
    pub(super) fn root(value: &'a Value) -> Self {
        Self { value, path: String::new() }
    }

    /// Creates the failure for a mistake in this node.
    pub(super) fn invalid(&self, reason: impl Into<String>) -> Failure {
        match self.path.as_str() {
            "" => Failure::usage(reason),
            path => Failure::usage(path).because(reason),
        }
    }

    /// Creates the failure for a word that is not among `known`.
    pub(super) fn unknown(&self, kind: &str, word: &str, known: &[&str]) -> Failure {
        self.invalid(format!("unknown {kind} {word:?}"))
            .advise(format!("use one of {}", known.join(", ")))
            .suggest(word, known.iter().copied())
    }

    /// Checks that this is a map without other keys than `known`.
    pub(super) fn check_keys(&self, known: &[&str]) -> Result<(), Failure> {
        match self.map()?.keys().find(|key| !known.contains(&key.as_str())) {
            Some(key) => Err(self.unknown("key", key, known)),
            None => Ok(()),
        }
    }

    /// Parses a field of this map. Returns `None` if it is absent or null.
    pub(super) fn optional<T>(
        &self,
        key: &str,
        parse: impl FnOnce(&Self) -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        let value = self.map()?.get(key).filter(|value| !value.is_null());
        value.map(|value| parse(&self.child(key, value))).transpose()
    }

    /// Parses a field that this map must have.
    pub(super) fn required<T>(
        &self,
        key: &str,
        parse: impl FnOnce(&Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.optional(key, parse)?.ok_or_else(|| self.invalid(format!("{key} is missing")))
    }

    /// Returns the keys and values of this map.
    pub(super) fn fields(&self) -> Result<Vec<(&'a str, Self)>, Failure> {
        Ok(self.map()?.iter().map(|(key, value)| (key.as_str(), self.child(key, value))).collect())
    }

    /// Returns the items of this list.
    pub(super) fn items(&self) -> Result<Vec<Self>, Failure> {
        let items = self.value.as_array().ok_or_else(|| self.invalid("it must be a list"))?;
        let item = |(at, value)| Self { value, path: format!("{}[{at}]", self.path) };
        Ok(items.iter().enumerate().map(item).collect())
    }

    /// Parses the items of this list, which must not be empty.
    pub(super) fn some<T>(
        &self,
        parse: impl Fn(&Self) -> Result<T, Failure>,
    ) -> Result<Vec<T>, Failure> {
        match self.items()?.as_slice() {
            [] => Err(self.invalid("the list is empty")),
            items => items.iter().map(parse).collect(),
        }
    }

    /// Returns this string. A number is not accepted, because YAML reads `007` as 7.
    pub(super) fn text(&self) -> Result<&'a str, Failure> {
        match self.value {
            Value::String(text) if text.len() <= TEXT_BYTES_MAX => Ok(text),
            Value::String(_) => {
                Err(self.invalid(format!("it is longer than {TEXT_BYTES_MAX} bytes")))
            }
            Value::Number(_) | Value::Bool(_) => {
                Err(self.invalid("it must be a string").advise("put it in quotes"))
            }
            _ => Err(self.invalid("it must be a string")),
        }
    }

    /// Returns this string, which must not be empty.
    pub(super) fn name(&self) -> Result<String, Failure> {
        match self.text()? {
            "" => Err(self.invalid("it is empty")),
            name => Ok(name.to_owned()),
        }
    }

    /// Returns this number, which must be whole and from 1 to `max`.
    pub(super) fn count<T: TryFrom<i64> + std::fmt::Display + Copy>(
        &self,
        max: T,
    ) -> Result<T, Failure> {
        let text = setting_text("", self.value).ok().flatten();
        let number = text.and_then(|text| text.parse::<i64>().ok()).filter(|number| *number > 0);
        number.and_then(|number| number.try_into().ok()).ok_or_else(|| {
            self.invalid(format!("{} is not a whole number from 1 to {max}", self.value))
        })
    }

    /// Returns the settings in this map. Null is an empty map.
    pub(super) fn values(&self) -> Result<Values, Failure> {
        if self.value.is_null() {
            return Ok(Values::new());
        }
        let setting = |(key, value): (&String, &Value)| {
            let value = setting_text(key, value).map_err(|reason| self.invalid(reason))?;
            Ok((key.clone(), value.map(|value| client::quantity::without_unit(key, &value))))
        };
        self.map()?.iter().map(setting).collect()
    }

    fn map(&self) -> Result<&'a Map<String, Value>, Failure> {
        self.value.as_object().ok_or_else(|| self.invalid("expected a map of keys and values"))
    }

    fn child(&self, key: &str, value: &'a Value) -> Self {
        let separator = if self.path.is_empty() { "" } else { "." };
        Self { value, path: format!("{}{separator}{key}", self.path) }
    }
}

/// The maximum length of a string in Kafka's protocol.
const TEXT_BYTES_MAX: usize = i16::MAX as usize;

/// Returns the text of a setting's value, or `None` for null.
fn setting_text(key: &str, value: &Value) -> Result<Option<String>, String> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text.clone())),
        Value::Bool(_) | Value::Number(_) => {
            // Templates such as Helm's write 604800000 as 6.048e+08.
            let whole =
                value.as_f64().filter(|number| number.fract() == 0.0 && number.abs() < EXACT_MAX);
            Ok(Some(whole.map_or_else(|| value.to_string(), |number| number.to_string())))
        }
        Value::Array(_) | Value::Object(_) => {
            Err(format!("the value of \"{key}\" must be a string or a number"))
        }
    }
}
