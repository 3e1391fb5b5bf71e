//! Helpers for the codecs of the coordinators' records. The layouts are in
//! [`protocol::coordinator`].

use std::time::Duration;

use bytes::Bytes;
use protocol::coordinator::RecordValue;
use protocol::fields::FieldError;

/// The encoded key and value of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    /// The key. Compaction keeps the last record of each key.
    pub key: Bytes,
    /// The value. `None` is a tombstone.
    pub value: Option<Bytes>,
}

impl Encoded {
    /// Encodes a record. The value is paired with its version.
    pub(crate) fn new<V: RecordValue>(key: &V::Key, value: Option<(i16, V)>) -> Self {
        Self { key: V::encode_key(key), value: value.map(|(version, value)| value.encode(version)) }
    }
}

/// The maximum length of a string in a record. Requests can contain longer ones, which the
/// coordinator rejects.
pub const TEXT_BYTES_MAX: usize = i16::MAX as usize;

/// Decodes and converts a value, unless it is a tombstone.
pub(crate) fn decode<V: RecordValue, T>(
    value: Option<Bytes>,
    convert: impl FnOnce(V) -> Result<T, FieldError>,
) -> Result<Option<T>, FieldError> {
    value.map(|bytes| convert(V::decode(bytes)?.1)).transpose()
}

/// Converts a timeout to Kafka's format. Timeouts come from an `i32` of milliseconds, so they fit.
pub(crate) fn millis(timeout: Duration) -> i32 {
    i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX)
}

/// Converts a stored timeout. A negative one becomes zero.
pub(crate) fn duration(millis: i32) -> Duration {
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}
