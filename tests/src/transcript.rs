//! Transcripts: what a user types and what the terminal shows, in one text file.
//!
//! ```text
//! # Comments are for the reader.
//! $ sapwood topic create logs -p 3
//! created topic "logs" with 3 partitions
//! $ sapwood topic describe lgos
//! ! error: cannot find topic "lgos"
//! ? 3
//! ```
//!
//! A line that begins with `$` is run by `sh`, with our binary in `PATH` and `SAPWOOD_BROKERS` set.
//! It is followed by standard output, standard error with the prefix `! `, and a nonzero exit code
//! with the prefix `? `. A dot stands for an empty line of output. Text that differs between runs
//! is replaced by placeholders: `{broker}`, `{dir}`, `{id}` (topic and cluster ids), `{member}`,
//! `{ms}` (times). Column padding around a placeholder is reduced to two spaces, as it depends on
//! the width of the original text. With `UPDATE_SCRIPTS=1`, the actual output is written to the
//! file.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, ensure};
use regex::{Captures, Regex};
use tempfile::TempDir;

use crate::process::{Sapwood, binary};

/// Stands for an empty line of output, which would otherwise look like a blank line between the
/// transcript's commands.
const EMPTY: &str = ".";
/// The time limit for a command, in seconds. One that takes longer counts as hung.
const LINE_LIMIT_SECONDS: &str = "60";

/// The environment of a transcript: its own broker, and an empty directory as home and working
/// directory.
#[derive(Debug)]
pub struct TranscriptRunner {
    broker: Sapwood,
    dir: TempDir,
    bin: TempDir,
    placeholders: Vec<(Regex, &'static str)>,
}

impl TranscriptRunner {
    /// Starts the broker.
    pub fn start() -> Result<Self> {
        let dir = TempDir::new()?;
        let bin = TempDir::new()?;
        std::os::unix::fs::symlink(binary()?, bin.path().join("sapwood"))?;
        let broker = Sapwood::start()?;
        let placeholders = placeholders(&broker, dir.path())?;
        Ok(Self { broker, dir, bin, placeholders })
    }

    /// Plays the transcript in `path` and compares the output, or updates the file.
    pub fn play(&self, path: &Path) -> Result<()> {
        let expected = std::fs::read_to_string(path).with_context(|| path.display().to_string())?;
        let actual = self.actual(&expected)?;
        if std::env::var_os("UPDATE_SCRIPTS").is_some() {
            return Ok(std::fs::write(path, actual)?);
        }
        let first_difference =
            expected.lines().zip(actual.lines()).position(|(expected, actual)| expected != actual);
        let line = first_difference
            .unwrap_or_else(|| expected.lines().count().min(actual.lines().count()));
        ensure!(expected == actual, "{} line {}; actual:\n{actual}", path.display(), line + 1);
        Ok(())
    }

    /// Plays the transcript, and returns it with the actual output.
    fn actual(&self, script: &str) -> Result<String> {
        let mut actual = String::new();
        for line in script.lines() {
            if line.starts_with('#') || line.is_empty() {
                writeln!(actual, "{line}")?;
            } else if let Some(command) = line.strip_prefix("$ ") {
                writeln!(actual, "{line}")?;
                self.run(command, &mut actual)?;
            }
        }
        Ok(actual)
    }

    fn run(&self, command: &str, actual: &mut String) -> Result<()> {
        let path = std::env::var("PATH").unwrap_or_default();
        let mut shell = Command::new("timeout");
        shell
            .args([LINE_LIMIT_SECONDS, "sh", "-c", command])
            .current_dir(self.dir.path())
            .env_clear()
            .env("PATH", format!("{}:{path}", self.bin.path().display()))
            .env("HOME", self.dir.path())
            .env("TZ", "UTC")
            .env("TMPDIR", self.dir.path())
            .env("DIR", self.dir.path())
            .env("LOG_DIR", self.broker.properties().log_dir())
            .env("SAPWOOD_BROKERS", self.broker.address().to_string())
            .stdin(Stdio::null());
        let Output { status, stdout, stderr } =
            shell.output().with_context(|| command.to_owned())?;
        let text = String::from_utf8_lossy(&stdout);
        let errors = String::from_utf8_lossy(&stderr);
        for line in text.lines() {
            let line = self.with_placeholders(line);
            writeln!(actual, "{}", if line.is_empty() { EMPTY } else { &line })?;
        }
        for line in errors.lines() {
            writeln!(actual, "{}", self.with_placeholders(&format!("! {line}")).trim_end())?;
        }
        match status.code() {
            Some(0) => {}
            Some(code) => writeln!(actual, "? {code}")?,
            None => writeln!(actual, "? killed")?,
        }
        Ok(())
    }

    /// Replaces text that differs between runs with placeholders. Padding of two or more spaces
    /// around it becomes two spaces.
    fn with_placeholders(&self, line: &str) -> String {
        let mut line = line.to_owned();
        for (pattern, name) in &self.placeholders {
            let replaced = |found: &Captures<'_>| {
                let blanks = |group| if found.get(group).is_some() { "  " } else { "" };
                format!("{}{name}{}", blanks(1), blanks(2))
            };
            line = pattern.replace_all(&line, replaced).into_owned();
        }
        // YAML quotes some ids, such as one that resembles a number.
        line.replace(r#"id: "{id}""#, "id: {id}")
    }
}

/// Patterns for text that differs between runs, with their placeholders. Longer matches come first.
fn placeholders(broker: &Sapwood, dir: &Path) -> Result<Vec<(Regex, &'static str)>> {
    let address = broker.address();
    let patterns = [
        (regex::escape(&broker.properties().log_dir().display().to_string()), "{log_dir}"),
        (regex::escape(&address.to_string()), "{broker}"),
        (format!(r"\b{}\b", address.port()), "{port}"),
        (r"127\.0\.0\.1:[0-9]{4,5}".into(), "{local}"),
        (regex::escape(&dir.display().to_string()), "{dir}"),
        (r"[A-Za-z0-9._-]+-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}".into(), "{member}"),
        // Base64 for URLs: an id may begin or end with a dash.
        (r"(?:\b\w|\B-)[A-Za-z0-9_-]{20}(?:\w\b|-\B)".into(), "{id}"),
        (r"\b1[0-9]{12}\b".into(), "{ms}"),
        (r"\b[0-9]{4}-[0-9-]{5}T[0-9:]{8}(?:\.[0-9]+)?Z".into(), "{time}"),
    ];
    let with_padding = |(pattern, name): (String, &'static str)| {
        Ok((Regex::new(&format!(r"( {{2,}})?(?:{pattern})( {{2,}})?"))?, name))
    };
    patterns.into_iter().map(with_padding).collect()
}
