//! The names of types.

use std::fmt;

use crate::model::Invalid;

/// The maximum length of a name, with its namespace.
const NAME_BYTES_MAX: usize = 1024;

/// The full name of a type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(String);

impl Name {
    /// Qualifies a name that appears within `namespace`.
    pub(super) fn new(name: &str, namespace: &str) -> Result<Self, Invalid> {
        let (namespace, name) = name.rsplit_once('.').unwrap_or((namespace, name));
        let full = match namespace {
            "" => name.to_owned(),
            _ => format!("{namespace}.{name}"),
        };
        check_length(&full).map(|()| Self(full))
    }

    pub(super) fn full(&self) -> &str {
        &self.0
    }

    pub(super) fn short(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(_, short)| short)
    }

    pub(super) fn namespace(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    /// Returns the shortest text that refers to it from `namespace`.
    pub(super) fn within(&self, namespace: &str) -> &str {
        const TYPES: [&str; 14] = [
            "null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map",
            "union", "record", "enum", "fixed",
        ];
        if self.namespace() == namespace && !TYPES.contains(&self.short()) {
            self.short()
        } else {
            self.full()
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

pub(super) fn check_length(name: &str) -> Result<(), Invalid> {
    if name.len() > NAME_BYTES_MAX {
        let reason = format!("the name \"{name:.40}…\" is longer than {NAME_BYTES_MAX} bytes");
        return Err(Invalid::TooLarge(reason));
    }
    Ok(())
}

/// Checks a field's name, a symbol, or a part of a type's name.
pub(super) fn check_spelling(word: &str) -> Result<(), Invalid> {
    let has_valid_start = word.starts_with(|first: char| !first.is_ascii_digit());
    if !has_valid_start
        || !word.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
    {
        return Err(Invalid::Malformed(format!(
            "\"{word}\" is not a valid name. Use only A-Z, a-z, 0-9 and _, and do not begin with a \
             digit"
        )));
    }
    Ok(())
}
