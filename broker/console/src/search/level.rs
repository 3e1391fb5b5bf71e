//! The level of a log event.

use std::sync::LazyLock;

use memchr::memmem::Finder;

/// The length of the beginning of a line of text, in which its level is expected.
const HEAD_BYTES: usize = 100;

/// The words for each level in common loggers and in syslog.
const WORDS: [(Level, &[&str]); 4] = [
    (Level::Info, &["info", "notice", "information"]),
    (Level::Debug, &["debug", "trace"]),
    (Level::Warning, &["warn", "warning"]),
    (
        Level::Error,
        &["error", "err", "fatal", "crit", "critical", "severe", "alert", "emerg", "panic"],
    ),
];

/// The ends of the names of JSON fields that hold a level, such as `log.level`, `logLevel` and
/// `severity`.
static NAME_ENDS: LazyLock<[Finder<'static>; 3]> =
    LazyLock::new(|| ["evel\"", "everity\"", "levelname\""].map(Finder::new));

/// A level, the most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    Error,
    Warning,
    Info,
    Debug,
    /// The record is not a log event, or its level is unknown.
    Other,
}

impl Level {
    pub(crate) const ALL: [Self; 5] =
        [Self::Error, Self::Warning, Self::Info, Self::Debug, Self::Other];

    /// Recognizes the level in the value of a record. This runs for every match of a search, so it
    /// does not parse JSON.
    pub(crate) fn of(value: Option<&[u8]>) -> Self {
        let value = value.unwrap_or_default();
        let level = if value.starts_with(b"{") { in_json(value) } else { in_text(value) };
        level.unwrap_or(Self::Other)
    }

    /// Returns the level that a word stands for, in any case.
    pub(crate) fn named(word: &[u8]) -> Option<Self> {
        let is_word = |known: &&str| known.as_bytes().eq_ignore_ascii_case(word);
        WORDS.iter().find(|(_, words)| words.iter().any(is_word)).map(|(level, _)| *level)
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Other => "other",
        }
    }
}

/// Finds `"level": "error"` at any depth. Text in a string cannot be mistaken for it, because its
/// quotes are escaped.
fn in_json(json: &[u8]) -> Option<Level> {
    let after_name = |rest: &[u8]| {
        let value = rest.trim_ascii_start().strip_prefix(b":")?.trim_ascii_start();
        Level::named(value.strip_prefix(b"\"")?.split(|byte| *byte == b'"').next()?)
    };
    NAME_ENDS.iter().find_map(|end| {
        end.find_iter(json).find_map(|at| after_name(&json[at + end.needle().len()..]))
    })
}

/// Finds `ERROR`, `[error]` or `level=error`. A word of a sentence does not count.
fn in_text(text: &[u8]) -> Option<Level> {
    let head = &text[..text.len().min(HEAD_BYTES)];
    head.split(|byte| matches!(byte, b' ' | b'\t' | b'|' | b':' | b']')).find_map(|word| {
        let marked = word.strip_prefix(b"[").or_else(|| word.strip_prefix(b"level="));
        Level::named(marked.or(word.iter().all(u8::is_ascii_uppercase).then_some(word))?)
    })
}
