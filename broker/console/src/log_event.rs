//! Log events as shippers write them: their usual fields, their message, and their stack traces.

use std::borrow::Cow;
use std::sync::LazyLock;

use client::consumer::Record;
use client::filter;
use regex::Regex;

use super::text::truncate;

/// The fields that hold the message: those of Filebeat and Logstash, of rsyslog, of Docker and
/// Fluent Bit, and of OpenTelemetry's JSON encoding.
const MESSAGE_FIELDS: [&str; 4] =
    ["message", "msg", "log", "resourceLogs.scopeLogs.logRecords.body.stringValue"];
/// The columns that follow the message. Each line lists the names that shippers have for one.
const EVENT_COLUMNS: [&[&str]; 3] = [
    &["log.level", "level", "severity", "syslogseverity-text"],
    &["host.name", "host.hostname", "host", "hostname"],
    &["service.name", "service", "app", "programname"],
];
/// The columns for the metrics of collectd.
const COLLECTD_COLUMNS: [&str; 6] =
    ["host", "plugin", "plugin_instance", "type", "type_instance", "values"];

/// The maximum number of messages of a record that are shown. OpenTelemetry puts many into one.
const MESSAGES_MAX: usize = 100;
/// The number of characters that an event's message and stack traces may always have together.
const TEXT_CHARS: usize = 16_000;
/// The maximum number of stack traces of an event.
const TRACES_MAX: usize = 4;
/// The number of characters that the JSON keeps of a text that is shown in full above it.
const EXCERPT_CHARS: usize = 80;

/// The texts of a log event that are shown as lines, above its fields.
#[derive(Clone, Debug)]
pub(crate) struct LogEvent {
    /// The field that holds the message.
    pub(crate) field: &'static str,
    pub(crate) message: String,
    /// The other strings with several lines, whatever their fields are called.
    pub(crate) traces: Vec<String>,
}

impl LogEvent {
    /// Reads a record whose value is valid JSON. Returns `None` if it has no message.
    ///
    /// Also returns the JSON with excerpts in the place of the event's texts, which would otherwise
    /// crowd out its other fields.
    pub(crate) fn read(record: &Record, chars_max: usize) -> Option<(Self, String)> {
        static STRING: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r#""(?:[^"\\]|\\.)*""#).expect("the pattern is valid"));
        let json = str::from_utf8(record.value.as_deref()?).ok()?;
        let (field, message) = message_of(record)?;
        let chars_max = chars_max.max(TEXT_CHARS);
        let mut event = Self { field, message: as_lines(&message, chars_max), traces: Vec::new() };
        let mut chars_left = chars_max.saturating_sub(event.message.chars().count());
        let mut shortened = String::new();
        let mut done = 0;
        for string in STRING.find_iter(json) {
            if string.len() <= EXCERPT_CHARS && !string.as_str().contains("\\n") {
                continue;
            }
            let Ok(text) = serde_json::from_str::<String>(string.as_str()) else { continue };
            // Logstash repeats the message in `event.original`, and rsyslog in `rawmsg`.
            let is_in_message =
                text == message || (message.len() > EXCERPT_CHARS && text.ends_with(&message));
            if !is_in_message {
                let has_space = chars_left > 0 && event.traces.len() < TRACES_MAX;
                if !has_space || !text.trim_end().contains('\n') {
                    continue;
                }
                let trace = as_lines(&text, chars_left);
                chars_left = chars_left.saturating_sub(trace.chars().count());
                event.traces.push(trace);
            }
            shortened.push_str(&json[done..string.start()]);
            shortened.push_str(&serde_json::to_string(&truncate(&text, EXCERPT_CHARS)).ok()?);
            done = string.end();
        }
        shortened.push_str(&json[done..]);
        Some((event, shortened))
    }
}

/// Returns whether a column is that of the message.
pub(crate) fn is_message(column: &str) -> bool {
    MESSAGE_FIELDS.contains(&column)
}

/// Chooses the columns for a sample of records. There are none unless it has log events, or metrics
/// of collectd.
pub(crate) fn usual_columns(sample: &[Record]) -> Vec<String> {
    let has = |name: &str| {
        let mut texts = sample.iter().flat_map(|record| filter::texts(name, record, 1));
        texts.any(|text| !text.starts_with('{'))
    };
    let Some((field, _)) = sample.iter().find_map(message_of) else {
        if COLLECTD_COLUMNS.into_iter().all(has) {
            return COLLECTD_COLUMNS.map(str::to_owned).into();
        }
        return Vec::new();
    };
    let mut columns = vec![field.to_owned()];
    for names in EVENT_COLUMNS {
        if let Some(name) = names.iter().copied().find(|name| has(name)) {
            columns.push(name.to_owned());
        }
    }
    columns
}

/// Restores the line breaks that rsyslog has escaped: as `#012` in a message from a socket, whose
/// tabs become `#011`, and as `\n` in one from a file. It takes an indented line as the proof, so
/// that texts such as `order #0123` and `C:\new` stay as they are.
pub(crate) fn without_syslog_escapes(text: &str) -> Cow<'_, str> {
    for line_break in ["#012", "\\n"] {
        let mut later_lines = text.split(line_break).skip(1);
        if later_lines.any(|line| ["#011", "\t", "  "].iter().any(|tab| line.starts_with(*tab))) {
            return Cow::Owned(text.replace(line_break, "\n").replace("#011", "\t"));
        }
    }
    Cow::Borrowed(text)
}

/// Splits a line after the timestamp with which it begins. The first part is empty if it has none,
/// or nothing else.
pub(crate) fn split_timestamp(line: &str) -> (&str, &str) {
    static TIMESTAMP: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"^\[?[0-9]{4}[-/][0-9]{2}[-/][0-9]{2}[T ][0-9:.,+Z-]{8,30}\]?[ \t]+";
        Regex::new(pattern).expect("the pattern is valid")
    });
    let length = TIMESTAMP.find(line).map_or(0, |timestamp| timestamp.end());
    line.split_at(if length < line.len() { length } else { 0 })
}

fn message_of(record: &Record) -> Option<(&'static str, String)> {
    for field in MESSAGE_FIELDS {
        let message = filter::texts(field, record, MESSAGES_MAX).join("\n");
        // In the Elastic Common Schema, `log` is an object that describes the file.
        let is_object = field == "log" && message.starts_with('{');
        if !message.is_empty() && !is_object {
            return Some((field, message));
        }
    }
    None
}

fn as_lines(text: &str, chars_max: usize) -> String {
    truncate(without_syslog_escapes(text).trim(), chars_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_restored_only_if_a_line_is_indented() {
        for (text, expected) in [
            ("failed#012cause#012#011at A", "failed\ncause\n\tat A"),
            ("failed\\ncause\\n\tat A", "failed\ncause\n\tat A"),
            ("Traceback:\\n  File", "Traceback:\n  File"),
            ("order #0123 in C:\\new", "order #0123 in C:\\new"),
        ] {
            assert_eq!(without_syslog_escapes(text), expected);
        }
    }

    #[test]
    fn a_timestamp_is_split_off_only_before_other_text() {
        for (line, rest) in [
            ("2026-01-31 14:30:00,123 ERROR x", "ERROR x"),
            ("2026-01-31T14:30:00.123456+00:00 web-1 x", "web-1 x"),
            ("[2026/01/31 14:30:00] x", "x"),
            ("2026-01-31T14:30:00Z ", "2026-01-31T14:30:00Z "),
            ("at 2026-01-31 14:30:00 x", "at 2026-01-31 14:30:00 x"),
        ] {
            assert_eq!(split_timestamp(line).1, rest);
        }
    }
}
