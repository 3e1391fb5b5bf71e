//! Properties, for looking up values by key.

use std::collections::BTreeMap;

use super::{MalformedEscape, decode, parse};

/// Keys with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties(BTreeMap<String, String>);

impl Properties {
    /// Parses the bytes of a file. For a repeated key, the last value wins.
    pub fn parse(bytes: &[u8]) -> Result<Self, MalformedEscape> {
        let all = parse(&decode(bytes))?;
        Ok(Self(all.into_iter().map(|property| (property.key, property.value)).collect()))
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// Sets a key.
    pub fn set(&mut self, key: &str, value: impl Into<String>) {
        self.0.insert(key.into(), value.into());
    }

    /// Iterates over all keys and values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_value_of_a_key_wins() {
        let properties = Properties::parse(b"a=1\nb : 2\na 9\n").expect("well formed");
        assert_eq!(properties.iter().collect::<Vec<_>>(), [("a", "9"), ("b", "2")]);
        assert_eq!(properties.get("c"), None);
    }
}
