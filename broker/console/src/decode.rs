//! Decodes the keys and values of records for display.

use std::fmt::Write;
use std::time::Duration;

use client::consumer::Record;
use client::coordinator_topics::CoordinatorTopic;
use client::filter;
use protocol::ids::TimestampMs;
use serde::de::IgnoredAny;
use tokio::time::Instant;

use super::allowance::Allowance;
use super::avro::{self, Schema};
use super::search::{self, Level, PAGE_WORKERS};

/// The maximum number of characters of a key or value that are shown in a list of records.
pub(crate) const LISTED_CHARS: usize = 2000;
/// The maximum number of headers of a record that are shown.
const HEADERS_MAX: usize = 100;
/// The maximum number of elements of an array that are shown in a column.
const ELEMENTS_MAX: usize = 100;
/// The number of copies of a record that decoding may make.
const COPIES: usize = 3;
/// The time for which the values of one page are decoded.
const DECODE_TIME: Duration = Duration::from_secs(1);

/// The way in which values are shown.
#[derive(Debug)]
pub(crate) enum Format {
    /// JSON, Avro container files and text are recognized. Anything else is shown in hexadecimal.
    Auto,
    Text,
    Json,
    Hex,
    /// Avro, with the writer's schema unless the values are container files.
    Avro(Option<Schema>),
    /// Text or hexadecimal, because the page has run out of time.
    Undecoded,
}

/// Turns records into text.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(crate) format: Format,
    /// The number of characters after which a key or value is cut off.
    pub(crate) chars_max: usize,
    /// The JSON fields and headers that get columns of their own.
    pub(crate) columns: Vec<String>,
}

/// A record, formatted for display.
#[derive(Clone, Debug)]
pub(crate) struct DisplayRecord {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) time: String,
    pub(crate) key: Option<String>,
    pub(crate) value: Option<String>,
    /// The format in which the value is shown, or the reason why it is not in the chosen one.
    pub(crate) remark: String,
    pub(crate) headers: Vec<(String, Option<String>)>,
    /// The number of headers, including those that are not shown.
    pub(crate) header_count: usize,
    pub(crate) level: Level,
    /// The cell for each of the decoder's columns.
    pub(crate) columns: Vec<Cell>,
    /// The size of the key, value and headers.
    pub(crate) bytes: usize,
}

/// The text of a JSON field or a header in its column.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    pub(crate) name: String,
    pub(crate) text: String,
    /// True if the text is exactly one value, so that a filter can ask for it.
    pub(crate) is_whole: bool,
}

impl Decoder {
    /// Decodes records on a thread where it delays nothing else. Records that it has no time for are shown without decoding.
    pub(crate) async fn decode_all(
        mut self,
        user: &Allowance,
        records: Vec<Record>,
    ) -> Vec<DisplayRecord> {
        let payer = user.clone();
        let decode = move || {
            let _charge =
                payer.charge_step(COPIES * records.iter().map(search::size).sum::<usize>());
            let deadline = Instant::now() + DECODE_TIME;
            let mut shown = Vec::new();
            for record in &records {
                if Instant::now() > deadline {
                    self.format = Format::Undecoded;
                }
                shown.push(self.decode(record, deadline));
            }
            shown
        };
        PAGE_WORKERS.run(user, decode).await.unwrap_or_default()
    }

    /// Formats a record. Columns stay empty after the deadline, since each one reads the whole value.
    fn decode(&self, record: &Record, deadline: Instant) -> DisplayRecord {
        let (value, remark) = record.value.as_deref().map(|value| self.value(value)).unzip();
        let short = |data: &[u8]| cut(&readable(data, self.chars_max / 10), self.chars_max / 10);
        let headers = record.headers.iter().take(HEADERS_MAX);
        let headers =
            headers.map(|header| (short(&header.key), header.value.as_deref().map(short)));
        let key = record.key.as_deref().map(|key| readable(key, self.chars_max));
        let (key, value, remark) = match self.of_coordinator(record) {
            Some((key, value)) => (Some(key), value, None),
            None => (key, value, remark),
        };
        let column = |name: &String| {
            let texts = match Instant::now() > deadline {
                true => Vec::new(),
                false => filter::texts(name, record, ELEMENTS_MAX),
            };
            let text = cut(&texts.join(", "), self.chars_max / 4);
            Cell {
                name: name.clone(),
                is_whole: !text.is_empty() && texts == [text.as_str()],
                text,
            }
        };
        DisplayRecord {
            columns: self.columns.iter().map(column).collect(),
            partition: record.partition.partition.get(),
            offset: record.offset.get(),
            time: time(record.timestamp),
            key: key.map(|key| cut(&key, self.chars_max)),
            value: value.map(|value| cut(&value, self.chars_max)),
            remark: remark.unwrap_or_default(),
            headers: headers.collect(),
            header_count: record.headers.len(),
            level: Level::of(record.value.as_deref()),
            bytes: search::size(record),
        }
    }

    /// Decodes the key and value of a record in a coordinator's topic to JSON.
    fn of_coordinator(&self, record: &Record) -> Option<(String, Option<String>)> {
        let topic = CoordinatorTopic::named(&record.partition.topic);
        let topic = topic.filter(|_| matches!(self.format, Format::Auto))?;
        let decoded = topic.decode(record.key.as_deref()?, record.value.as_deref()).ok()?;
        let decoded = decoded.with_consumer_protocol();
        Some((decoded.key.to_string(), decoded.value.map(|(_, fields)| fields.to_string())))
    }

    /// Returns the text of a value, and a remark on its format.
    fn value(&self, data: &[u8]) -> (String, String) {
        let chars = self.chars_max;
        let avro = |schema| {
            let (value, framing) = avro::decode(data, schema).map_err(|why| ("Avro", why))?;
            Ok((indent(&value.to_string(), chars), framing))
        };
        let json =
            || serde_json::from_slice::<IgnoredAny>(data).map(|_| String::from_utf8_lossy(data));
        let decoded = match &self.format {
            Format::Auto if avro::is_container(data) => avro(None),
            Format::Auto => Ok(match (json(), as_text(data)) {
                (Ok(json), _) => (indent(&json, chars), "JSON".into()),
                (_, Some(text)) => (cut(text, chars), "text".into()),
                (_, None) => (readable(data, chars), "binary".into()),
            }),
            Format::Text => {
                let shown = &data[..data.len().min(4 * (chars + 1))];
                Ok((String::from_utf8_lossy(shown).into_owned(), "text".into()))
            }
            Format::Json => json()
                .map(|json| (indent(&json, chars), "JSON".into()))
                .map_err(|error| ("JSON", error.to_string())),
            Format::Hex => Ok((hex_dump(data, chars), "hex".into())),
            Format::Avro(schema) => avro(schema.as_ref()),
            Format::Undecoded => Err(("decoded", "the page ran out of time".into())),
        };
        decoded.unwrap_or_else(|(format, why): (&str, String)| {
            (readable(data, chars), format!("not {format}: {}", cut(&why, 200)))
        })
    }
}

fn as_text(data: &[u8]) -> Option<&str> {
    let is_binary = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t' | '\u{1b}');
    str::from_utf8(data).ok().filter(|text| !text.contains(is_binary))
}

/// Returns the beginning of text as it is, and that of binary data as hexadecimal digits.
fn readable(data: &[u8], chars_max: usize) -> String {
    if let Some(text) = as_text(data) {
        return cut(text, chars_max);
    }
    let shown = chars_max / 16;
    let digits: String = data.iter().take(shown).map(|byte| format!("{byte:02x}")).collect();
    format!("0x{digits}{}", if data.len() > shown { "…" } else { "" })
}

fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Formats data like `xxd`. Stops once the text is longer than `chars_max`.
fn hex_dump(data: &[u8], chars_max: usize) -> String {
    let mut text = String::new();
    for (line, bytes) in data.chunks(16).enumerate().take(chars_max / 50) {
        let digits: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let letter = |byte: &u8| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' };
        let letters: String = bytes.iter().map(letter).collect();
        let _ = writeln!(text, "{:04x}  {:47}  {letters}", line * 16, digits.join(" "));
    }
    text
}

/// Indents valid JSON, and stops once the text is longer than `chars_max`. It copies the text instead of parsing it, because a parser
/// would round large numbers and drop repeated keys.
fn indent(json: &str, chars_max: usize) -> String {
    let (mut text, mut depth, mut is_quoted, mut is_escaped) = (String::new(), 0, false, false);
    let mut last = ' ';
    for c in json.chars() {
        if text.len() > chars_max * 4 {
            break;
        }
        if is_quoted {
            (is_quoted, is_escaped) = (is_escaped || c != '"', !is_escaped && c == '\\');
            text.push(c);
            continue;
        }
        if c.is_whitespace() {
            continue;
        }
        let (has_opened, closes) = (matches!(last, '{' | '['), matches!(c, '}' | ']'));
        depth = depth + usize::from(has_opened) - usize::from(closes);
        if last == ',' || has_opened != closes {
            let _ = write!(text, "\n{:1$}", "", depth.min(64) * 2);
        }
        text.push(c);
        text.extend((c == ':').then_some(' '));
        (is_quoted, last) = (c == '"', c);
    }
    text
}

/// Formats a time in UTC, to the millisecond.
fn time(at: TimestampMs) -> String {
    match jiff::Timestamp::from_millisecond(at.get()) {
        Ok(time) if at.get() >= 0 => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
        _ => "no time".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_shown_as_text_and_other_bytes_in_hexadecimal() {
        assert_eq!(readable("größer\n".as_bytes(), 64), "größer\n");
        assert_eq!(readable(&[0, 255], 64), "0x00ff");
        assert_eq!(readable(&[0x80; 5], 64), "0x80808080…");
        assert_eq!(cut("äää", 2), "ää…");
    }

    #[test]
    fn indentation_changes_only_the_white_space_between_tokens() {
        let json = r#"{"a" :[1e400, {}],"a":"\\\"{, "}"#;
        let indented = "{\n  \"a\": [\n    1e400,\n    {}\n  ],\n  \"a\": \"\\\\\\\"{, \"\n}";
        assert_eq!(indent(json, 100), indented);
    }

    #[test]
    fn a_time_is_in_utc() {
        assert_eq!(time(TimestampMs(1_700_000_000_123)), "2023-11-14 22:13:20.123");
        assert_eq!(time(TimestampMs(-1)), "no time");
    }
}
