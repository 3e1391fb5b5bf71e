//! The difference between two versions of a schema, line by line.

use std::time::Duration;

use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use crate::model::Format;

/// The time after which the search for the shortest difference returns a longer one.
const SEARCH_TIME: Duration = Duration::from_millis(200);

/// A line of either version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The versions that have it.
    pub change: Change,
    /// Its text, without the line break.
    pub text: String,
}

/// The change to a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Both versions have it.
    Kept,
    /// Only the new one has it.
    Added,
    /// Only the old one has it.
    Removed,
}

/// Returns the stored text of a schema with line breaks and indentation.
pub fn readable(format: Format, text: &str) -> String {
    let json = (format != Format::Protobuf).then(|| serde_json::from_str::<Value>(text).ok());
    json.flatten().map_or_else(|| text.to_owned(), |json| format!("{json:#}\n"))
}

/// Returns the lines of two readable texts, in order.
pub fn difference(old: &str, new: &str) -> Vec<Line> {
    let lines = TextDiff::configure().timeout(SEARCH_TIME).diff_lines(old, new);
    let line = |line: similar::Change<&str>| Line {
        change: match line.tag() {
            ChangeTag::Equal => Change::Kept,
            ChangeTag::Insert => Change::Added,
            ChangeTag::Delete => Change::Removed,
        },
        text: line.value().trim_end().to_owned(),
    };
    lines.iter_all_changes().map(line).collect()
}
