//! Cells as a terminal shows them, with units and tones.
//!
//! The key of a field ends with its unit, for programs. A terminal moves the unit into the cell.

use client::untrusted::printable;
use client::wording::grouped;
use protocol::ids::TimestampMs;
use serde_json::Value;

use super::cell::Cell;
use super::paint::{Tone, paint};
use super::size;
use super::states::tone_of;
use super::units::duration;

/// A cell on a terminal.
#[derive(Clone, Debug)]
pub(super) struct TerminalCell {
    /// The text, without control characters.
    pub(super) text: String,
    pub(super) tone: Option<Tone>,
    /// True for a number, a time or a list of numbers, which must not be shortened.
    pub(super) is_number: bool,
}

impl TerminalCell {
    /// Formats the cell of the field with this key.
    pub(super) fn of(key: &str, cell: &Cell) -> Self {
        let text = cell.own_terminal_text().map(str::to_owned);
        let text =
            text.or_else(|| format_value(key, cell.value())).map_or_else(|| cell.text(), printable);
        let is_number = match cell.value() {
            Value::Array(items) => items.iter().any(Value::is_number),
            value => value.is_number(),
        };
        Self { tone: cell.tone().or_else(|| tone_of(key, &text)), text, is_number }
    }

    /// Returns whether the cell shows a problem.
    pub(super) fn shows_problem(&self) -> bool {
        matches!(self.tone, Some(Tone::Warning | Tone::Bad))
    }

    /// Returns whether the cell has no value to show.
    pub(super) fn is_blank(&self) -> bool {
        matches!(self.text.as_str(), "-" | "") && !self.shows_problem()
    }

    /// Returns the text, or a part of it, in the tone of the cell.
    pub(super) fn paint(&self, part: &str) -> String {
        self.tone.map_or_else(|| part.to_owned(), |tone| paint(tone, part))
    }
}

/// Returns a key as words, without the unit that its cells show.
pub(super) fn label(key: &str) -> String {
    let words = match key.strip_suffix("_bytes_s").or_else(|| key.strip_suffix("_s")) {
        Some(rate) => format!("{rate}/s"),
        None => {
            let units = ["_bytes", "_ms", "_ms_ago", "_us", "_percent"];
            units.iter().find_map(|unit| key.strip_suffix(unit)).unwrap_or(key).to_owned()
        }
    };
    match words.strip_suffix("_count") {
        Some(noun) => format!("{noun}s"),
        None => words.replace('_', " "),
    }
}

/// Returns a list of names with spaces at which it can wrap, or a number with the unit of its key.
fn format_value(key: &str, value: &Value) -> Option<String> {
    if let Value::Array(items) = value {
        let names: Vec<&str> = items.iter().map(Value::as_str).collect::<Option<_>>()?;
        return if names.is_empty() { None } else { Some(names.join(", ")) };
    }
    let number = value.as_u64()?;
    match key.rsplit('_').next()? {
        "bytes" => Some(size(number)),
        "ms" => Some(duration(number)),
        "ago" => Some(format!("{} ago", duration(to_seconds_if_long(number)))),
        "us" => Some(format!("{} µs", grouped(number))),
        "percent" => Some(format!("{number}%")),
        "timestamp" => Some(Cell::time(value.as_i64().map(TimestampMs)).text()),
        // Offsets and ids stay as they are, since users copy them into other commands.
        "lag" | "unread" | "lost" | "requests" => Some(grouped(number)),
        _ => None,
    }
}

fn to_seconds_if_long(ms: u64) -> u64 {
    if ms < 1000 { ms } else { ms - ms % 1000 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unit_moves_from_the_key_into_the_cell() {
        for (key, cell, expected) in [
            ("in_bytes_s", Cell::bytes(Some(2048)), ["in/s", "2.0 KiB"]),
            ("request_bytes", 2048.into(), ["request", "2.0 KiB"]),
            ("last_fetch_ms_ago", 61_200.into(), ["last fetch", "1m 1s ago"]),
            ("used_percent", 12.into(), ["used", "12%"]),
            ("lag", 1_234_567.into(), ["lag", "1,234,567"]),
            ("end_offset", 1_234_567.into(), ["end offset", "1234567"]),
            ("member_count", 2.into(), ["members", "2"]),
        ] {
            assert_eq!([label(key), TerminalCell::of(key, &cell).text], expected);
        }
    }
}
