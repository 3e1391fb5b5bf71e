//! A row: a parsed line of a file in `tests/scripts/kafka-tools`.

use sapwood_tests::fixtures::command_line::words;

/// A row, split into words.
pub(super) enum Row {
    /// Creates a file with this name and text.
    File(String, String),
    /// Runs a `sapwood` command with this input, to prepare for later rows.
    Set(Vec<String>, String),
    /// Starts a group member.
    Member(Vec<String>),
    /// Lets a member join this streams group, with this source topic.
    Streams(String, String),
    /// Stops all group members.
    Leave,
    /// Runs a command whose results are compared.
    Command(Vec<String>),
}

/// Parses a row. Returns `None` for comments and empty lines.
pub(super) fn row(line: &str) -> Option<Row> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    let unescaped = |text: &str| text.replace("\\n", "\n").replace("\\t", "\t");
    if let Some(rest) = line.strip_prefix("file ") {
        let (name, text) = rest.split_once(' ').unwrap_or((rest, ""));
        return Some(Row::File(name.into(), unescaped(text)));
    }
    if let Some(rest) = line.strip_prefix("set sapwood ") {
        let (command, input) = rest.split_once(" << ").unwrap_or((rest, ""));
        return Some(Row::Set(words(command), unescaped(input)));
    }
    if let Some(command) = line.strip_prefix("member ") {
        return Some(Row::Member(words(command)));
    }
    if let Some((group, topic)) =
        line.strip_prefix("streams ").and_then(|rest| rest.split_once(' '))
    {
        return Some(Row::Streams(group.into(), topic.into()));
    }
    Some(if line == "leave" { Row::Leave } else { Row::Command(words(line)) })
}
