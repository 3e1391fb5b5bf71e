//! A quick test for Confluent's framing, so that a search does no work for schemas unless its
//! records name one.

use client::consumer::Record;
use schemas::Part;

/// The parts of a record that a search must see as JSON.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Parts {
    pub(crate) key: bool,
    pub(crate) value: bool,
}

impl Parts {
    pub(crate) const BOTH: Self = Self { key: true, value: true };

    /// Returns whether one of these parts may name a schema.
    pub(crate) fn may_be_framed(self, record: &Record) -> bool {
        (self.key && Part::Key.is_framed(record)) || (self.value && Part::Value.is_framed(record))
    }
}
