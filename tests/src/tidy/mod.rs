//! The tidy test: reads the sources and checks rules that the compiler cannot.
//!
//! The architecture has rules: the inner layers (rings 1 and 2) read no clock, and `group` does not
//! use `txn`. Each module here checks one kind of rule. The checks search the text, with comments,
//! literals and tests blanked out ([`source`]). That is less precise than a parser, but much
//! simpler.
//!
//! A finding names the file, the line and the rule.

pub mod documents;
pub mod imports;
pub mod rings;
pub mod source;
pub mod uncalled;
pub mod unread;
pub mod words;

use std::fmt;

/// A place that breaks a rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// The path of the file, relative to the workspace.
    pub path: String,
    /// The line, from 1.
    pub line: usize,
    /// The rule that it breaks.
    pub what: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.what)
    }
}

/// Panics with a list of the findings if there are any.
#[track_caller]
pub fn assert_none(findings: &[Finding]) {
    let lines: Vec<String> = findings.iter().map(Finding::to_string).collect();
    assert!(findings.is_empty(), "\n{}", lines.join("\n"));
}
