//! JSON as Java's library Jackson reads and writes it for Avro.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};
use serde_json::{Serializer, Value};

use crate::model::Invalid;

/// Reads JSON that may have comments. serde_json limits its nesting.
pub(super) fn read(text: &str) -> Result<Value, Invalid> {
    serde_json::from_slice(&without_comments(text)).map_err(|error| {
        if error.to_string().starts_with("recursion limit") {
            return super::text::too_deep();
        }
        Invalid::Malformed(format!("the schema is not JSON: {error}"))
    })
}

/// Replaces comments with spaces, so that errors keep their lines and columns.
fn without_comments(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    let mut at = 0;
    let mut is_quoted = false;
    while at < bytes.len() {
        let length = match (&bytes[at..], is_quoted) {
            ([b'\\', ..], true) => 2,
            ([b'"', ..], _) => {
                is_quoted = !is_quoted;
                1
            }
            ([b'/', b'/', ..], false) => {
                let length = text[at..].find('\n').unwrap_or(text.len() - at);
                blank(&mut bytes[at..at + length])
            }
            ([b'/', b'*', ..], false) => match text[at + 2..].find("*/") {
                Some(inner) => blank(&mut bytes[at..at + inner + 4]),
                None => break,
            },
            _ => 1,
        };
        at += length;
    }
    bytes
}

/// Blanks a comment, and returns its length.
fn blank(comment: &mut [u8]) -> usize {
    for byte in comment.iter_mut().filter(|byte| **byte != b'\n') {
        *byte = b' ';
    }
    comment.len()
}

/// Writes JSON without whitespace.
pub(super) fn write(json: &Value) -> String {
    let mut text = Vec::new();
    json.serialize(&mut Serializer::with_formatter(&mut text, Jackson))
        .expect("writing JSON to a vector cannot fail");
    String::from_utf8(text).expect("JSON is UTF-8")
}

struct Jackson;

impl Formatter for Jackson {
    /// Writes a number as Java's `Double.toString` does.
    fn write_f64<W: Write + ?Sized>(&mut self, out: &mut W, number: f64) -> io::Result<()> {
        if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
            return write!(out, "{number:?}");
        }
        match format!("{number:E}") {
            text if text.contains('.') => write!(out, "{text}"),
            text => write!(out, "{}", text.replace('E', ".0E")),
        }
    }

    fn write_char_escape<W: Write + ?Sized>(
        &mut self,
        out: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(out, "\\u{byte:04X}"),
            escape => CompactFormatter.write_char_escape(out, escape),
        }
    }
}
