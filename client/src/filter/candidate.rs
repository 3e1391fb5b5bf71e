//! A record while a filter tests it, and the prefilter.

use std::cell::OnceCell;
use std::sync::LazyLock;

use memchr::memmem::Finder;

use crate::consumer::Record;

/// A record, with the work that the tests of a filter share.
pub(super) struct Candidate<'a> {
    pub(super) record: &'a Record,
    lowercase: OnceCell<Vec<u8>>,
    has_escaped_ascii: OnceCell<bool>,
}

/// The longest part of a search text that JSON encoders write unchanged, whatever their spacing and
/// escaping, in lower case.
#[derive(Clone, Debug)]
pub(super) struct RequiredLiteral {
    finder: Finder<'static>,
    has_letters: bool,
}

impl<'a> Candidate<'a> {
    pub(super) fn new(record: &'a Record) -> Self {
        Self { record, lowercase: OnceCell::new(), has_escaped_ascii: OnceCell::new() }
    }

    pub(super) fn value(&self) -> &'a [u8] {
        self.record.value.as_deref().unwrap_or_default()
    }

    /// Returns the value with its ASCII letters in lower case. The copy and a search in it both use
    /// vector instructions, which a search that ignores case could not.
    pub(super) fn lowercase_value(&self) -> &[u8] {
        self.lowercase.get_or_init(|| self.value().to_ascii_lowercase())
    }

    /// Returns false if the text of the literal is certainly not in the value.
    pub(super) fn may_contain(&self, literal: &RequiredLiteral) -> bool {
        // Encoders do not escape letters, but a record must not be able to hide from a search.
        static ESCAPED_ASCII: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("\\u00"));
        let value = if literal.has_letters { self.lowercase_value() } else { self.value() };
        literal.finder.find(value).is_some()
            || *self.has_escaped_ascii.get_or_init(|| ESCAPED_ASCII.find(self.value()).is_some())
    }
}

impl RequiredLiteral {
    pub(super) fn of(text: &str) -> Self {
        let parts = text.split(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c));
        let longest = parts.max_by_key(|part| part.len()).unwrap_or_default().to_ascii_lowercase();
        Self {
            has_letters: longest.contains(|c: char| c.is_ascii_alphabetic()),
            finder: Finder::new(&longest).into_owned(),
        }
    }
}
