//! Text that a key or value must contain.

use std::ops::Range;
use std::sync::LazyLock;

use memchr::memchr;
use memchr::memmem::{self, Finder};

use super::json::Json;

/// A case-sensitive search text. The empty text matches everything.
#[derive(Clone, Debug, Default)]
pub struct Text(Option<Box<Needle>>);

#[derive(Clone, Debug)]
struct Needle {
    whole: Finder<'static>,
    literal: RequiredLiteral,
    /// The text without the spaces around its punctuation, if it has both.
    compacted: Option<Vec<u8>>,
}

/// The longest part of a search text that JSON encoders write unchanged, whatever their spacing and
/// escaping. It serves as a prefilter.
#[derive(Clone, Debug)]
pub(super) struct RequiredLiteral(Finder<'static>);

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        let bytes = text.as_bytes();
        let is_spaced =
            bytes.iter().any(u8::is_ascii_whitespace) && bytes.iter().any(is_punctuation);
        let needle = || Needle {
            whole: Finder::new(bytes).into_owned(),
            literal: RequiredLiteral::of(text),
            compacted: is_spaced.then(|| compacted(bytes)),
        };
        Self((!text.is_empty()).then(needle).map(Box::new))
    }
}

impl Text {
    /// Returns the byte ranges at which the text occurs literally.
    pub fn marks(&self, text: &str) -> Vec<Range<usize>> {
        let Some(needle) = &self.0 else { return Vec::new() };
        let length = needle.whole.needle().len();
        needle.whole.find_iter(text.as_bytes()).map(|at| at..at + length).collect()
    }

    pub(super) fn is_in(&self, bytes: &[u8]) -> bool {
        self.0.as_ref().is_none_or(|needle| needle.whole.find(bytes).is_some())
    }

    /// Like [`Self::is_in`], but also finds text that was copied from JSON as it is displayed:
    /// indented, and without escapes.
    pub(super) fn is_in_value(&self, value: &[u8]) -> bool {
        let Some(needle) = &self.0 else { return true };
        if !needle.literal.may_be_in(value) {
            return false;
        }
        let is_displayed = |json: Json<'_>| {
            let is_in_compacted = |part: &Vec<u8>| memmem::find(&compacted(value), part).is_some();
            let is_in_string = |string: Json<'_>| self.is_in(&string.text());
            needle.compacted.as_ref().is_some_and(is_in_compacted)
                || (memchr(b'\\', value).is_some() && json.strings().any(is_in_string))
        };
        self.is_in(value) || Json::document(value).is_some_and(is_displayed)
    }
}

impl RequiredLiteral {
    pub(super) fn of(text: &str) -> Self {
        let parts = text.split(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c));
        Self(Finder::new(parts.max_by_key(|part| part.len()).unwrap_or_default()).into_owned())
    }

    /// Returns false if the text is certainly not in this JSON.
    pub(super) fn may_be_in(&self, json: &[u8]) -> bool {
        // Encoders do not escape letters, but a record must not be able to hide from a search.
        static ESCAPED_ASCII: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("\\u00"));
        self.0.find(json).is_some() || ESCAPED_ASCII.find(json).is_some()
    }
}

fn is_punctuation(byte: &u8) -> bool {
    matches!(byte, b'{' | b'}' | b'[' | b']' | b':' | b',')
}

/// Removes the white space around JSON's punctuation.
fn compacted(text: &[u8]) -> Vec<u8> {
    let mut kept = Vec::with_capacity(text.len());
    for byte in text {
        if is_punctuation(byte) {
            kept.truncate(kept.trim_ascii_end().len());
        }
        if !(byte.is_ascii_whitespace() && kept.last().is_some_and(is_punctuation)) {
            kept.push(*byte);
        }
    }
    kept
}
