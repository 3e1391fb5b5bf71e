//! Scripts: text files of commands, and the records and replies that they are expected to cause.
//!
//! A script consists of blocks, separated by blank lines. A block has one command per line, then
//! `---`, then the results. Lines that begin with `#` are comments. [`check`] plays a script and
//! compares the results; with `UPDATE_SCRIPTS=1` in the environment it writes the actual results to
//! the file instead, for the author to review.
//!
//! ```text
//! # A heartbeat from an unknown member.
//! heartbeat a id=ghost
//! ---
//! 0ns a: heartbeat UNKNOWN_MEMBER_ID
//! ```

use std::fmt::Write as _;
use std::path::Path;

mod group;

/// A line of a script: a name, words, and settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command {
    /// The first word.
    pub(crate) name: String,
    /// The words without `=`.
    pub(crate) words: Vec<String>,
    /// The words with `=`.
    pub(crate) settings: Vec<(String, String)>,
}

impl Command {
    fn parse(line: &str) -> Option<Self> {
        let mut parts = line.split_whitespace();
        let name = parts.next()?.to_owned();
        let mut words = Vec::new();
        let mut settings = Vec::new();
        for part in parts {
            match part.split_once('=') {
                Some((key, value)) => settings.push((key.to_owned(), value.to_owned())),
                None => words.push(part.to_owned()),
            }
        }
        Some(Self { name, words, settings })
    }

    /// Returns the word at this index.
    pub(crate) fn word(&self, at: usize) -> Result<&str, String> {
        self.words.get(at).map(String::as_str).ok_or_else(|| format!("{} is too short", self.name))
    }

    /// Returns the value of a setting.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.settings.iter().find(|(known, _)| known == key).map(|(_, value)| value.as_str())
    }

    /// Returns the value of a setting, or `default`.
    pub(crate) fn or<'a>(&'a self, key: &str, default: &'a str) -> &'a str {
        self.get(key).unwrap_or(default)
    }
}

/// Plays the commands of a script.
pub(crate) trait Player {
    /// Plays one command, and returns its results as lines. An error means that the script is
    /// invalid.
    fn play(&mut self, command: &Command) -> Result<Vec<String>, String>;
}

/// Plays the script and compares the results. The error shows the differences.
pub(crate) fn check(path: &Path, player: &mut impl Player) -> Result<(), String> {
    let expected =
        std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let actual = play(&expected, player).map_err(|error| format!("{}: {error}", path.display()))?;
    if actual == expected {
        return Ok(());
    }
    if std::env::var_os("UPDATE_SCRIPTS").is_some() {
        return std::fs::write(path, actual).map_err(|error| error.to_string());
    }
    Err(format!("{} has other results:\n{}", path.display(), difference(&expected, &actual)))
}

/// Plays the script, and returns it with the actual results.
fn play(script: &str, player: &mut impl Player) -> Result<String, String> {
    let mut actual = String::new();
    for block in script.split("\n\n") {
        let block = block.trim_matches('\n');
        let commands = block.split("\n---").next().unwrap_or_default();
        if !actual.is_empty() {
            actual.push('\n');
        }
        let mut is_comment_only = true;
        let mut results = Vec::new();
        for line in commands.lines() {
            writeln!(actual, "{line}").expect("write to a string");
            if line.starts_with('#') {
                continue;
            }
            if let Some(command) = Command::parse(line) {
                is_comment_only = false;
                results.extend(player.play(&command).map_err(|error| format!("{line}: {error}"))?);
            }
        }
        if !is_comment_only {
            actual.push_str("---\n");
            for result in &results {
                writeln!(actual, "{result}").expect("write to a string");
            }
        }
    }
    Ok(actual)
}

fn difference(expected: &str, actual: &str) -> String {
    let mut expected = expected.lines();
    let mut actual = actual.lines();
    let mut text = String::new();
    loop {
        match (expected.next(), actual.next()) {
            (None, None) => return text,
            (Some(one), Some(two)) if one == two => writeln!(text, "  {one}"),
            (one, two) => {
                writeln!(text, "- {}\n+ {}", one.unwrap_or_default(), two.unwrap_or_default())
            }
        }
        .expect("write to a string");
    }
}
