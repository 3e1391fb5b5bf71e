//! Texts with wildcards, which are compared in any case.
//!
//! Each part between two wildcards is taken at its first occurrence after the previous part. That
//! needs no backtracking, so the time is linear.

use std::ops::Range;

use memchr::memmem::Finder;

/// The byte that [`with_boundaries`] puts around each word. UTF-8 never has it.
const BOUNDARY: u8 = 0xff;
/// The maximum number of occurrences of one part that are marked in a text.
const MARKS_MAX: usize = 100;

/// A text in which wildcards stand for any bytes.
#[derive(Clone, Debug)]
pub(super) struct Pattern {
    /// The texts before, between and after the wildcards, as [`Scope::prepare`] makes them.
    parts: Vec<Finder<'static>>,
    scope: Scope,
}

/// The part of a text that a pattern must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    Whole,
    /// A part that neither begins nor ends within a word.
    Words,
    Anywhere,
}

impl Pattern {
    /// Joins the parts with wildcards.
    pub(super) fn new(parts: &[&str], scope: Scope) -> Self {
        assert!(!parts.is_empty(), "even the empty text has a part");
        let mut finders = Vec::new();
        let mut prepared = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            scope.prepare(part.as_bytes(), &mut prepared);
            // A word may go on where a wildcard is.
            let mut needle = prepared.as_slice();
            if index > 0 {
                needle = needle.strip_prefix(&[BOUNDARY]).unwrap_or(needle);
            }
            if index + 1 < parts.len() {
                needle = needle.strip_suffix(&[BOUNDARY]).unwrap_or(needle);
            }
            finders.push(Finder::new(needle).into_owned());
        }
        Self { parts: finders, scope }
    }

    /// Tests a text that [`Scope::prepare`] has made.
    pub(super) fn matches(&self, mut text: &[u8]) -> bool {
        let mut floating = self.parts.as_slice();
        if self.scope == Scope::Whole {
            let [first, between @ .., last] = floating else {
                return text == floating[0].needle();
            };
            let after_first = text.strip_prefix(first.needle());
            let Some(rest) = after_first.and_then(|rest| rest.strip_suffix(last.needle())) else {
                return false;
            };
            text = rest;
            floating = between;
        }
        for part in floating {
            let Some(at) = part.find(text) else { return false };
            text = &text[at + part.needle().len()..];
        }
        true
    }

    /// Returns the byte ranges of the pattern's parts in a text, if that matches.
    pub(super) fn marks(&self, text: &str) -> Vec<Range<usize>> {
        let mut marks = Vec::new();
        let mut prepared = Vec::new();
        self.scope.prepare(text.as_bytes(), &mut prepared);
        if !self.matches(&prepared) {
            return marks;
        }
        if self.scope == Scope::Whole {
            marks.push(0..text.len());
            return marks;
        }
        // The text itself has no boundaries, so they do not count.
        let length = |bytes: &[u8]| bytes.iter().filter(|byte| **byte != BOUNDARY).count();
        for part in self.parts.iter().filter(|part| !part.needle().is_empty()) {
            let mut counted = 0;
            let mut start = 0;
            for at in part.find_iter(&prepared).take(MARKS_MAX) {
                start += length(&prepared[counted..at]);
                counted = at;
                marks.push(start..start + length(part.needle()));
            }
        }
        marks
    }
}

impl Scope {
    /// Returns a text with as many spaces in place of the line breaks and tabs that a logger has
    /// escaped, which would run into the next word. `None` if that can make no difference.
    pub(super) fn with_blank_escapes(self, text: &[u8]) -> Option<String> {
        if self != Self::Words || memchr::memchr2(b'#', b'\\', text).is_none() {
            return None;
        }
        let mut blanked = String::from_utf8_lossy(text).into_owned();
        for escape in ["#011", "#012", "\\n", "\\t"] {
            blanked = blanked.replace(escape, &" ".repeat(escape.len()));
        }
        Some(blanked)
    }

    /// Replaces the content of `prepared` with the text in the form in which patterns compare it.
    pub(super) fn prepare(self, text: &[u8], prepared: &mut Vec<u8>) {
        prepared.clear();
        if self == Self::Words {
            with_boundaries(text, prepared);
        } else {
            prepared.extend_from_slice(text);
        }
        fold_case(prepared);
    }
}

/// Appends a text with a boundary before and after each word, so that a search for a substring
/// finds whole words. Only ASCII makes words, because many other scripts have no spaces.
fn with_boundaries(text: &[u8], out: &mut Vec<u8>) {
    let mut is_in_word = false;
    for &byte in text {
        if is_in_word != (byte.is_ascii_alphanumeric() || byte == b'_') {
            is_in_word = !is_in_word;
            out.push(BOUNDARY);
        }
        out.push(byte);
    }
    if is_in_word {
        out.push(BOUNDARY);
    }
}

/// Turns letters into lower case. The few whose length would change stay as they are, so offsets
/// remain valid, and no other letter becomes an ASCII one.
fn fold_case(text: &mut [u8]) {
    text.make_ascii_lowercase();
    if text.is_ascii() {
        return;
    }
    for at in 0..text.len() {
        // The first byte of a longer character in UTF-8 begins with a one for each of its bytes.
        let length = text[at].leading_ones() as usize;
        if length < 2 {
            continue;
        }
        let encoded = text.get(at..at + length).and_then(|bytes| str::from_utf8(bytes).ok());
        let Some(letter) = encoded.and_then(|encoded| encoded.chars().next()) else { continue };
        // Greek has two small forms of sigma.
        let mut lowercase = if letter == 'ς' { 'σ' } else { letter }.to_lowercase();
        if lowercase.len() == 1
            && let Some(folded) = lowercase.next()
            && folded.len_utf8() == length
        {
            folded.encode_utf8(&mut text[at..]);
        }
    }
}
