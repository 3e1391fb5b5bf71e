//! Cells, which hold a raw value for programs and a readable form for users.

use client::untrusted::printable;
use jiff::SignedDuration;
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName,
};
use serde_json::Value;

use super::{Tone, size, units};
use crate::clock;

/// A value for programs, with separate text for users if the plain value is hard to read.
#[derive(Clone, Debug, PartialEq)]
pub struct Cell {
    value: Value,
    shown: Option<String>,
    /// The text on a terminal, if it differs from that in a pipe.
    on_terminal: Option<String>,
    tone: Option<Tone>,
}

impl Cell {
    fn new(value: Value, shown: Option<String>) -> Self {
        Self { value, shown, on_terminal: None, tone: None }
    }

    /// Creates a cell for a size in bytes, which users see with a unit.
    pub fn bytes(bytes: Option<i64>) -> Self {
        let shown = bytes.and_then(|bytes| u64::try_from(bytes).ok()).map(size);
        Self::new(bytes.into(), shown)
    }

    /// Creates a cell for a timestamp: milliseconds since 1970 for programs, local time for users.
    pub fn time(at: Option<TimestampMs>) -> Self {
        Self::new(at.map(TimestampMs::get).into(), at.map(clock::shown))
    }

    /// Creates a cell for a duration: milliseconds for programs; hours, minutes and seconds for
    /// users.
    pub fn duration(ms: Option<i64>) -> Self {
        const DAY: i64 = 86_400;
        let show = |seconds: i64| match seconds / DAY {
            ..2 => format!("{:#}", SignedDuration::from_secs(seconds)),
            days => format!("{days}d {}h", seconds % DAY / 3_600),
        };
        Self::new(ms.into(), ms.map(|ms| show(ms / 1000)))
    }

    /// Creates a value with separate text for users.
    pub fn shown(value: impl Into<Self>, shown: impl Into<String>) -> Self {
        Self::new(value.into().value, Some(shown.into()))
    }

    /// Creates a cell for the value of a setting. A terminal shows it with the unit that `key`
    /// implies.
    pub fn setting(key: &str, value: Option<&str>) -> Self {
        Self { on_terminal: value.and_then(|value| units::setting(key, value)), ..value.into() }
    }

    /// Replaces the text on a terminal. Pipes are not affected.
    pub fn on_terminal(self, text: impl Into<String>) -> Self {
        Self { on_terminal: Some(text.into()), ..self }
    }

    /// Sets the tone, for a condition that the text does not reveal. The tones of states are chosen
    /// automatically.
    pub fn with_tone(self, tone: Option<Tone>) -> Self {
        Self { tone, ..self }
    }

    pub(super) fn tone(&self) -> Option<Tone> {
        self.tone
    }

    /// Returns the text for a terminal, if the command has chosen one.
    pub(super) fn own_terminal_text(&self) -> Option<&str> {
        self.on_terminal.as_deref().or(self.shown.as_deref())
    }

    /// The value for programs.
    pub(super) fn value(&self) -> &Value {
        &self.value
    }

    /// Returns the text for users, which is a dash if the value is unknown.
    pub(super) fn text(&self) -> String {
        printable(match (&self.shown, &self.value) {
            (Some(shown), _) => shown.clone(),
            (None, Value::Null) => "-".into(),
            (None, Value::Array(items)) if items.is_empty() => "-".into(),
            (None, value) => plain(value),
        })
    }

    /// Returns the text for CSV, which is empty if the value is unknown.
    pub(super) fn csv(&self) -> String {
        match &self.value {
            Value::Bool(is) => is.to_string(),
            other => plain(other),
        }
    }
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Bool(true) => "yes".into(),
        Value::Bool(false) => "no".into(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

impl From<Value> for Cell {
    fn from(value: Value) -> Self {
        Self::new(value, None)
    }
}

impl<T: Into<Self>> From<Option<T>> for Cell {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::new(Value::Null, None), Into::into)
    }
}

/// Implements conversions from types that serde_json supports, and from Sapwood's own types.
macro_rules! cells {
    ($($type:ty),*; $($own:ty => $get:expr),*) => {
        $(impl From<$type> for Cell {
            fn from(value: $type) -> Self {
                Value::from(value).into()
            }
        })*
        $(impl From<$own> for Cell {
            fn from(value: $own) -> Self {
                Value::from(($get)(value)).into()
            }
        })*
    };
}

cells!(
    bool, i16, i32, i64, u32, u64, f64, usize, &str, String, Vec<i32>, Vec<String>;
    NodeId => |id: NodeId| id.get(),
    PartitionIndex => |index: PartitionIndex| index.get(),
    Offset => |offset: Offset| offset.get(),
    ProducerId => |id: ProducerId| id.get(),
    ProducerEpoch => |epoch: ProducerEpoch| epoch.get(),
    LeaderEpoch => |epoch: LeaderEpoch| Some(epoch.get()).filter(|epoch| *epoch >= 0),
    &TopicName => |name: &TopicName| name.to_string(),
    &[NodeId] => |ids: &[NodeId]| ids.iter().map(|id| id.get()).collect::<Vec<_>>()
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_show_units_and_dashes_and_csv_plain_values() {
        let cell = Cell::bytes(Some(3 << 20));
        assert_eq!((cell.text().as_str(), cell.csv().as_str()), ("3.0 MiB", "3145728"));
        let nothing = Cell::from(None::<i64>);
        assert_eq!((nothing.text().as_str(), nothing.csv().as_str()), ("-", ""));
        assert_eq!(Cell::from(vec![1, 2]).text(), "1,2");
        assert_eq!(Cell::from(true).text(), "yes");
        assert_eq!(Cell::from(true).csv(), "true");
        assert_eq!(Cell::from(LeaderEpoch::NONE).text(), "-");
        let duration = Cell::duration(Some(3_723_900));
        assert_eq!((duration.text().as_str(), duration.csv().as_str()), ("1h 2m 3s", "3723900"));
        let time = Cell::time(Some(TimestampMs(1_767_225_600_900)));
        assert_eq!(time.text().parse::<jiff::Timestamp>().ok(), "2026-01-01T00:00Z".parse().ok());
        assert_eq!(time.csv(), "1767225600900");
    }
}
