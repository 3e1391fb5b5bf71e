//! The level of a log event.
//!
//! It is recognized for every match of a search, so JSON is not parsed. A name in quotes is found
//! at any depth, and text in a string cannot be mistaken for it, because its quotes are escaped.

use std::sync::LazyLock;

use memchr::memmem::Finder;

/// The length of the beginning of a line of text, in which its level is expected. A header of
/// syslog may precede the application's own.
const HEAD_BYTES: usize = 128;

/// The words for each level in common loggers and in syslog.
const WORDS: [(Level, &[&str]); 5] = [
    (Level::Info, &["info", "notice", "information", "informational"]),
    (Level::Debug, &["debug", "trace"]),
    (Level::Warning, &["warn", "warning"]),
    (Level::Error, &["error", "err", "fatal", "severe", "panic"]),
    (Level::Error, &["crit", "critical", "alert", "emerg", "emergency"]),
];

/// The ends of the names of fields that hold a level, such as `log.level` and `logLevel`.
static LEVEL_NAMES: LazyLock<[Finder<'static>; 2]> =
    LazyLock::new(|| ["evel\"", "levelname\""].map(Finder::new));
/// The middle of the names of fields that hold a severity.
static SEVERITY: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("everity"));
/// The ends of those names: `severity`, rsyslog's `syslogseverity-text`, Logstash's
/// `severity_label`, and OpenTelemetry's `severityText`.
const SEVERITY_ENDS: [&str; 4] = ["\"", "-text\"", "_label\"", "Text\""];
/// The names of fields whose text may begin with a level.
static MESSAGE_NAMES: LazyLock<[Finder<'static>; 3]> =
    LazyLock::new(|| ["\"message\"", "\"msg\"", "\"log\""].map(Finder::new));

/// A level, the most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

    /// Recognizes the level in the value of a record.
    pub(crate) fn of(value: Option<&[u8]>) -> Self {
        in_value(value.unwrap_or_default()).unwrap_or(Self::Other)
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

    /// Returns the level of a severity or a priority of syslog (RFC 5424, section 6.2.1).
    fn of_syslog(digits: &[u8]) -> Option<Self> {
        let priority: u8 = str::from_utf8(digits).ok()?.parse().ok()?;
        Some(match priority % 8 {
            0..=3 => Self::Error,
            4 => Self::Warning,
            5 | 6 => Self::Info,
            _ => Self::Debug,
        })
    }
}

fn in_value(value: &[u8]) -> Option<Level> {
    let is_json = value.starts_with(b"{");
    if is_json && let Some(level) = strings_of(value, &*LEVEL_NAMES).find_map(named_by_string) {
        return Some(level);
    }
    let severity = if is_json { in_severities(value) } else { in_priority(value) };
    // Syslog gives every line of a file or of a program's output the same severity, `notice` or
    // `info`. The line itself then knows better.
    if severity.is_some_and(|level| level != Level::Info) {
        return severity;
    }
    let in_line = if is_json { in_message(value) } else { in_text(value) };
    in_line.or(severity)
}

/// Returns the most severe of the severities, since OpenTelemetry puts many events into a record.
fn in_severities(json: &[u8]) -> Option<Level> {
    let level_at = |at: usize| {
        let rest = &json[at + SEVERITY.needle().len()..];
        let rest = SEVERITY_ENDS.iter().find_map(|end| rest.strip_prefix(end.as_bytes()))?;
        let string = string_after_name(rest)?;
        // Other scales than that of syslog use numbers too.
        if json[..at].ends_with(b"syslogs") && string.get(1) == Some(&b'"') {
            return Level::of_syslog(&string[..1]);
        }
        named_by_string(string)
    };
    SEVERITY.find_iter(json).filter_map(level_at).min()
}

/// Reads the `<27>` with which a line of syslog may begin.
fn in_priority(text: &[u8]) -> Option<Level> {
    let rest = text.strip_prefix(b"<")?;
    let end = rest.iter().take(4).position(|byte| *byte == b'>')?;
    Level::of_syslog(&rest[..end])
}

/// Looks into the first line of the message, which Filebeat leaves as the application wrote it.
/// That line may be JSON again.
fn in_message(json: &[u8]) -> Option<Level> {
    let mut string = strings_of(json, &*MESSAGE_NAMES).next()?.iter();
    let mut head = [0; HEAD_BYTES];
    let mut length = 0;
    while length < HEAD_BYTES {
        head[length] = match string.next() {
            None | Some(b'"') => break,
            Some(b'\\') => match string.next() {
                None | Some(b'n') => break,
                Some(b'"') => b'"',
                Some(_) => b' ',
            },
            Some(byte) => *byte,
        };
        length += 1;
    }
    // The head has no backslashes, so a message within it has no quotes, and the recursion ends.
    in_value(&head[..length])
}

/// Finds `ERROR`, `[error]`, `[core:error]` or `level=error`. A word of a sentence does not count.
fn in_text(text: &[u8]) -> Option<Level> {
    let is_separator = |byte: &u8| matches!(byte, b' ' | b'\t' | b'|' | b':' | b']');
    let head = &text[..text.len().min(HEAD_BYTES)];
    for part in head.split_inclusive(is_separator) {
        let word = part.split(is_separator).next().unwrap_or_default();
        let marked = word.strip_prefix(b"[").or_else(|| word.strip_prefix(b"level="));
        let stands_out =
            marked.is_some() || part.ends_with(b"]") || word.iter().all(u8::is_ascii_uppercase);
        if stands_out && let Some(level) = Level::named(marked.unwrap_or(word)) {
            return Some(level);
        }
    }
    None
}

/// Returns the text from the content of each string on, whose field has one of these names.
fn strings_of<'a>(json: &'a [u8], names: &'a [Finder<'static>]) -> impl Iterator<Item = &'a [u8]> {
    names.iter().flat_map(move |name| {
        let ends = name.find_iter(json).map(move |at| at + name.needle().len());
        ends.filter_map(move |end| string_after_name(&json[end..]))
    })
}

fn string_after_name(rest: &[u8]) -> Option<&[u8]> {
    rest.trim_ascii_start().strip_prefix(b":")?.trim_ascii_start().strip_prefix(b"\"")
}

fn named_by_string(string: &[u8]) -> Option<Level> {
    Level::named(string.split(|byte| *byte == b'"').next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_is_found_where_shippers_put_it() {
        for (expected, value) in [
            ("error", r#"{"log":{"level":"ERROR"},"message":"INFO"}"#),
            ("info", r#"{"level": "info", "message": "ERROR count is 0"}"#),
            ("error", r#"{"log":{"offset":7},"message":"2026-01-31 14:30:00,123 ERROR [main] x"}"#),
            ("warning", r#"{"message":"2026-01-31T14:30:00Z\tWARN\tslow"}"#),
            ("error", r#"{"message":"{\"level\":\"error\",\"msg\":\"x\"}"}"#),
            ("debug", r#"{"log":"level=debug msg=x\n","stream":"stderr"}"#),
            ("other", r#"{"message":"an error\nERROR","status":"ERROR"}"#),
            ("other", r#"{"message":"","status":" ERROR "}"#),
            ("error", r#"{"msg":" failed","syslogseverity":"3"}"#),
            ("warning", r#"{"syslogseverity-text":"warning","msg":"INFO"}"#),
            ("error", r#"{"severity":"notice","message":"12:00:00 ERROR x"}"#),
            ("info", r#"{"severity_label":"Informational","message":"x"}"#),
            ("other", r#"{"severity":"3"}"#),
            ("error", r#"{"logRecords":[{"severityText":"INFO"},{"severityText":"ERROR"}]}"#),
            ("error", "<27>Jan 31 14:30:00 web-1 sshd[7]: failed"),
            ("warning", "<133>Jan 31 14:30:00 web-1 shop 14:30:00.123 WARN slow"),
            ("error", "[Sat Jan 31 14:30:00.123456 2026] [core:error] [pid 7] x"),
            ("error", "ERROR:root:x"),
            ("other", "<html> an error"),
            ("other", r#"{"message":"\"#),
        ] {
            assert_eq!(Level::of(Some(value.as_bytes())).name(), expected, "{value}");
        }
    }
}
