//! Text that a key or value must contain.

use std::ops::Range;

use memchr::{memchr, memmem};

use super::candidate::{Candidate, RequiredLiteral};
use super::json::Json;
use super::pattern::{Pattern, Scope};

/// A search text, which is found in any case. The empty text matches everything.
#[derive(Clone, Debug, Default)]
pub struct Text(Option<Box<Needle>>);

#[derive(Clone, Debug)]
struct Needle {
    text: String,
    pattern: Pattern,
    literal: RequiredLiteral,
    /// The text without the spaces around its punctuation, if it has any.
    compacted: Option<Vec<u8>>,
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self::of_parts(&[text])
    }
}

impl Text {
    /// Returns the byte ranges at which the text occurs literally.
    pub fn marks(&self, text: &str) -> Vec<Range<usize>> {
        self.0.as_ref().map_or_else(Vec::new, |needle| needle.pattern.marks(text))
    }

    /// Joins the parts with wildcards.
    pub(super) fn of_parts(parts: &[&str]) -> Self {
        let text = parts.join("*");
        if text.is_empty() {
            return Self(None);
        }
        let bytes = text.as_bytes();
        Self(Some(Box::new(Needle {
            pattern: Pattern::new(parts, Scope::Anywhere),
            literal: RequiredLiteral::of(&text),
            compacted: bytes.iter().any(is_punctuation).then(|| compacted(&folded(bytes))),
            text,
        })))
    }

    pub(super) fn as_str(&self) -> &str {
        self.0.as_ref().map_or("", |needle| &needle.text)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn is_in(&self, bytes: &[u8]) -> bool {
        self.0.as_ref().is_none_or(|needle| needle.pattern.matches(&folded(bytes)))
    }

    /// The prefilter of [`Self::is_in_value`].
    pub(super) fn may_be_in_value(&self, candidate: &Candidate<'_>) -> bool {
        self.0.as_ref().is_none_or(|needle| candidate.may_contain(&needle.literal))
    }

    /// Like [`Self::is_in`], but also finds text that was copied from JSON as it is displayed:
    /// indented, and without escapes.
    pub(super) fn is_in_value(&self, candidate: &Candidate<'_>) -> bool {
        let Some(needle) = &self.0 else { return true };
        if !candidate.may_contain(&needle.literal) {
            return false;
        }
        // Folding the letters outside ASCII is slow, and most searches have none.
        let fully_folded = (!needle.text.is_ascii()).then(|| folded(candidate.value()));
        let value = fully_folded.as_deref().unwrap_or_else(|| candidate.lowercase_value());
        let is_displayed = |json: Json<'_>| {
            let is_in_compacted = |part: &Vec<u8>| memmem::find(&compacted(value), part).is_some();
            let is_in_string =
                |string: Json<'_>| string.has_escapes() && self.is_in(&string.text());
            needle.compacted.as_ref().is_some_and(is_in_compacted)
                || (memchr(b'\\', value).is_some() && json.strings().any(is_in_string))
        };
        needle.pattern.matches(value) || Json::document(value).is_some_and(is_displayed)
    }
}

fn folded(text: &[u8]) -> Vec<u8> {
    let mut folded = Vec::new();
    Scope::Anywhere.prepare(text, &mut folded);
    folded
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
