//! A value in a list, which can be sorted and shown.

use std::cmp::Ordering;
use std::fmt;
use std::time::Duration;

use client::untrusted::printable;

use crate::output::size;

/// The number of characters that a text keeps. A group id can have 32,767.
const TEXT_MAX: usize = 256;

/// A value. Numbers are formatted only when they are drawn, since a list may have 50,000 rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Unknown,
    /// Text without control characters.
    Text(String),
    State(Tone, &'static str),
    Bytes(i64),
    Count(i64),
    Millis(i64),
}

/// The meaning of a state or a message, from the most harmless to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Dim,
    Good,
    Warning,
    Bad,
}

impl Value {
    /// Creates a value from untrusted text. An empty text is unknown.
    pub(crate) fn text(text: &str) -> Self {
        match text.char_indices().nth(TEXT_MAX) {
            _ if text.is_empty() => Self::Unknown,
            Some((end, _)) => Self::Text(printable(&text[..end]) + "…"),
            None => Self::Text(printable(text)),
        }
    }

    pub(crate) fn time(time: Duration) -> Self {
        Self::Millis(i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
    }

    /// Returns the words of a text or a state.
    pub(crate) fn words(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::State(_, name) => Some(name),
            _ => None,
        }
    }

    pub(crate) fn number(&self) -> Option<i64> {
        match self {
            Self::Bytes(number) | Self::Count(number) | Self::Millis(number) => Some(*number),
            _ => None,
        }
    }

    /// Compares two values of one column. An unknown value comes last in both directions.
    pub(super) fn compare(&self, other: &Self, is_descending: bool) -> Ordering {
        let ascending = match (self, other) {
            (Self::Unknown, _) | (_, Self::Unknown) => {
                return (*self == Self::Unknown).cmp(&(*other == Self::Unknown));
            }
            (Self::Text(one), Self::Text(other)) => one.cmp(other),
            (Self::State(one, _), Self::State(other, _)) => one.cmp(other),
            _ => self.number().cmp(&other.number()),
        };
        if is_descending { ascending.reverse() } else { ascending }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("-"),
            Self::Text(text) => f.write_str(text),
            Self::State(_, name) => f.write_str(name),
            Self::Bytes(bytes) => f.write_str(&size(bytes.unsigned_abs())),
            Self::Count(count) => write_count(f, count.unsigned_abs()),
            Self::Millis(ms) => write_time(f, ms.unsigned_abs()),
        }
    }
}

fn write_count(f: &mut fmt::Formatter<'_>, count: u64) -> fmt::Result {
    if count < 1_000 {
        return write!(f, "{count}");
    }
    write_count(f, count / 1_000)?;
    write!(f, ",{:03}", count % 1_000)
}

/// Writes the two largest units, such as `3h 20m`.
fn write_time(f: &mut fmt::Formatter<'_>, ms: u64) -> fmt::Result {
    match ms / 1_000 {
        0 if ms > 0 => write!(f, "{ms}ms"),
        seconds @ ..60 => write!(f, "{seconds}s"),
        seconds @ ..3_600 => write!(f, "{}m {}s", seconds / 60, seconds % 60),
        seconds @ ..86_400 => write!(f, "{}h {}m", seconds / 3_600, seconds / 60 % 60),
        seconds => write!(f, "{}d {}h", seconds / 86_400, seconds / 3_600 % 24),
    }
}
