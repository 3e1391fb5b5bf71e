//! Regular expressions. Schemas have them in Java's dialect, which is larger than Rust's.

use regex::{Regex, RegexBuilder};
use regex_syntax::ast::ErrorKind;
use regex_syntax::ast::parse::Parser;

use super::text::excerpt;
use crate::model::{Invalid, Steps};

/// A longer pattern is accepted, but not evaluated.
const BYTES_MAX: usize = 2000;
/// The sizes of automata that compilation tries in turn, so that a small one costs few steps.
const SIZES: [usize; 3] = [16 << 10, 128 << 10, 1 << 20];
/// Compilation recurses over groups.
const DEPTH_MAX: u32 = 40;

/// A pattern that Rust can evaluate.
#[derive(Debug)]
pub(super) struct Pattern {
    pub(super) regex: Regex,
    /// An upper bound of its automaton's size, in bytes.
    pub(super) size: usize,
}

impl Pattern {
    /// Compiles a pattern. Returns `None` if it is huge, or needs Java's features, such as look-
    /// around.
    pub(super) fn compile(java: &str, steps: &mut Steps) -> Result<Option<Self>, Invalid> {
        if java.len() > BYTES_MAX {
            return Ok(None);
        }
        let rust = translate(java);
        for size in SIZES {
            steps.take(size / 100 + java.len() * steps_per_byte(java))?;
            match RegexBuilder::new(&rust)
                .size_limit(size)
                .dfa_size_limit(size)
                .nest_limit(DEPTH_MAX)
                .build()
            {
                Ok(regex) => return Ok(Some(Self { regex, size })),
                Err(regex::Error::CompiledTooBig(_)) => {}
                Err(_) => break,
            }
        }
        Ok(None)
    }

    /// Returns the steps that a search may take. At worst, it visits each state for each byte.
    pub(super) fn steps_for(&self, text: &str) -> usize {
        1 + text.len().saturating_mul(self.size / SIZES[0]) / 4
    }
}

/// Refuses a pattern that is invalid in Java too.
pub(super) fn check_syntax(java: &str) -> Result<(), String> {
    use ErrorKind::{ClassRangeInvalid, GroupUnclosed, GroupUnopened, RepetitionCountInvalid};
    let error = (java.len() <= BYTES_MAX).then(|| Parser::new().parse(java).err()).flatten();
    match error.as_ref().map(|error| error.kind()) {
        Some(
            kind @ (ClassRangeInvalid | GroupUnclosed | GroupUnopened | RepetitionCountInvalid),
        ) => Err(format!("the pattern '{}' is invalid: {kind}", excerpt(java))),
        Some(ErrorKind::ClassUnclosed) if !java.contains(']') => {
            Err(format!("the pattern '{}' lacks a ']'", excerpt(java)))
        }
        _ => Ok(()),
    }
}

/// Unicode's classes are slow to build, above all with a flag that ignores case.
fn steps_per_byte(java: &str) -> usize {
    let mut flags = java.split("(?").skip(1).filter_map(|rest| rest.split([':', ')', '<']).next());
    if flags.any(|flags| flags.contains('i')) {
        500
    } else if java.contains(r"\p") || java.contains(r"\P") {
        20
    } else {
        1
    }
}

/// Rewrites the escapes that have another meaning in Rust. Java's classes contain only ASCII.
fn translate(java: &str) -> String {
    let mut rust = String::new();
    let mut characters = java.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            rust.push(character);
            continue;
        }
        match characters.next() {
            Some('d') => rust.push_str("[0-9]"),
            Some('D') => rust.push_str("[^0-9]"),
            Some('w') => rust.push_str("[0-9A-Za-z_]"),
            Some('W') => rust.push_str("[^0-9A-Za-z_]"),
            Some('s') => rust.push_str(r"[\t-\r ]"),
            Some('S') => rust.push_str(r"[^\t-\r ]"),
            Some('a') => rust.push_str(r"\x07"),
            Some(plain @ ('<' | '>')) => rust.push(plain),
            other => rust.extend(['\\'].into_iter().chain(other)),
        }
    }
    rust
}
