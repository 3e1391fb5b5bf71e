//! Filters, which select records by their text, their JSON fields, their headers and their time.
//! The commands and the web console share them.
//!
//! A filter may see every record of a large topic, so it builds no tree of a JSON value. As a
//! prefilter, it looks for a literal that every match contains. Only a value with that literal is
//! parsed, and only as far as the field.

mod conditions;
mod json;
mod number;
mod text;
mod time_range;

use std::ops::Range;

pub use conditions::{Conditions, texts};
pub use text::Text;
pub use time_range::TimeRange;

use crate::consumer::Record;

/// The conditions that a record must all meet. The default filter accepts every record.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The text that the key must contain.
    pub key: Text,
    /// The text that the value must contain. The spaces and escapes of JSON do not matter.
    pub value: Text,
    /// The conditions on JSON fields and headers.
    pub conditions: Conditions,
    /// The timestamps to accept.
    pub times: TimeRange,
}

impl Filter {
    /// Returns whether a record passes all tests.
    pub fn matches(&self, record: &Record) -> bool {
        self.times.contains(record.timestamp)
            && self.key.is_in(record.key.as_deref().unwrap_or_default())
            && self.value.is_in_value(record.value.as_deref().unwrap_or_default())
            && self.conditions.hold_for(record)
    }

    /// Returns the byte ranges in the text of a field that the filter looks for. They are in no
    /// order, and may overlap.
    pub fn marks_in_field(&self, name: &str, text: &str) -> Vec<Range<usize>> {
        [self.value.marks(text), self.conditions.marks(name, text)].concat()
    }
}

#[cfg(test)]
mod tests;
