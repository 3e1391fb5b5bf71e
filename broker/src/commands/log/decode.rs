//! Decodes keys and values for display, either as text or as coordinator records.

use bytes::Bytes;
use client::coordinator_topics::CoordinatorTopic;
use protocol::batch::Record;
use serde_json::{Value, json};

/// The decoder for keys and values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decoder {
    /// As text; invalid UTF-8 is replaced.
    Text,
    /// As records of a coordinator.
    Coordinator(CoordinatorTopic),
}

impl Decoder {
    /// Returns the key and the value as JSON, with null for a missing one.
    pub(super) fn json(self, record: &Record) -> (Value, Value) {
        match self {
            Self::Text => (text(record.key.as_ref()), text(record.value.as_ref())),
            Self::Coordinator(topic) => decode_coordinator_record(topic, record),
        }
    }
}

fn text(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Null, |bytes| json!(String::from_utf8_lossy(bytes)))
}

/// Decodes a coordinator's record. If that fails, returns the error and the value as text.
fn decode_coordinator_record(topic: CoordinatorTopic, record: &Record) -> (Value, Value) {
    let key = record.key.as_deref().unwrap_or_default();
    match topic.decode(key, record.value.as_deref()) {
        Ok(decoded) => {
            let decoded = decoded.with_consumer_protocol();
            (decoded.key, decoded.value.map(|(_, fields)| fields).unwrap_or_default())
        }
        Err(error) => (json!({"undecodable": error.to_string()}), text(record.value.as_ref())),
    }
}
