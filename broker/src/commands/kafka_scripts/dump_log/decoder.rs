//! The decoders for keys and values.

use bytes::Bytes;
use cli::kafka_scripts::{JavaException, Parsed, double};
use client::coordinator_topics::{CoordinatorTopic, Undecodable};
use protocol::batch::Record;
use protocol::kraft::MetadataRecord;
use serde_json::json;

use super::options;

const PACKAGE: &str = "org.apache.kafka.tools.api.";

/// The decoder for records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decoder {
    Coordinator(CoordinatorTopic),
    /// The records of Apache Kafka's metadata log.
    ClusterMetadata,
    Data {
        key: Data,
        value: Data,
    },
}

/// The decoders that come with Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Data {
    Text,
    Integer,
    Long,
    /// Raw bytes. Java prints a byte array as `[B@` and a hash code, not as its content.
    Bytes,
}

impl Decoder {
    pub(super) fn of(parsed: &Parsed) -> Result<Self, JavaException> {
        // If several decoder options are given, the first one checked here applies.
        if parsed.has(options::OFFSETS) {
            return Ok(Self::Coordinator(CoordinatorTopic::Offsets));
        }
        if parsed.has(options::TRANSACTION_LOG) {
            return Ok(Self::Coordinator(CoordinatorTopic::Transactions));
        }
        if parsed.has(options::CLUSTER_METADATA) {
            return Ok(Self::ClusterMetadata);
        }
        if parsed.has(options::REMOTE_METADATA) {
            let message = format!(
                "--{}: decoding these records is not supported",
                options::REMOTE_METADATA.name
            );
            return Err(JavaException::new("java.lang.UnsupportedOperationException", message));
        }
        if parsed.has(options::SHARE_STATE) {
            return Ok(Self::Coordinator(CoordinatorTopic::ShareStates));
        }
        // Kafka creates the value decoder before the key decoder.
        let value = Data::of(&parsed.value(options::VALUE_DECODER)?.unwrap_or_default())?;
        let key = Data::of(&parsed.value(options::KEY_DECODER)?.unwrap_or_default())?;
        Ok(Self::Data { key, value })
    }

    /// Returns the key and the value as they are printed.
    pub(super) fn decode(
        self,
        record: &Record,
    ) -> Result<(Option<String>, Option<String>), JavaException> {
        match self {
            Self::Coordinator(topic) => decode_coordinator_record(topic, record),
            Self::ClusterMetadata => Ok((None, Some(cluster_metadata(record)))),
            Self::Data { key, value } => Ok((
                record.key.as_ref().map(|bytes| key.show(bytes)),
                record.value.as_ref().map(|bytes| value.show(bytes)),
            )),
        }
    }
}

impl Data {
    fn of(class: &str) -> Result<Self, JavaException> {
        match class.strip_prefix(PACKAGE) {
            Some("StringDecoder") => Ok(Self::Text),
            Some("IntegerDecoder") => Ok(Self::Integer),
            Some("LongDecoder") => Ok(Self::Long),
            Some("DefaultDecoder") => Ok(Self::Bytes),
            _ => Err(JavaException::new(
                "java.lang.RuntimeException",
                "Failed to load decoder class",
            )),
        }
    }

    fn show(self, bytes: &Bytes) -> String {
        match self {
            Self::Text => String::from_utf8_lossy(bytes).into_owned(),
            Self::Integer => match bytes.first_chunk() {
                Some(bytes) => i32::from_be_bytes(*bytes).to_string(),
                None => "null".into(),
            },
            Self::Long => match bytes.first_chunk() {
                Some(bytes) => i64::from_be_bytes(*bytes).to_string(),
                None => "null".into(),
            },
            Self::Bytes => "[B@0".into(),
        }
    }
}

fn cluster_metadata(record: &Record) -> String {
    match MetadataRecord::decode(&record.value.clone().unwrap_or_default()) {
        Ok((decoded, version)) => {
            let json = decoded.to_json(version).to_string();
            let MetadataRecord::ClientQuota(quota) = decoded else { return json };
            // Java prints large numbers with an exponent. The quotes keep the pattern from matching
            // inside a name.
            let field = |number: String| format!(r#""value":{number},"#);
            let value = quota.value.get();
            json.replace(&field(json!(value).to_string()), &field(double(value)))
        }
        Err(error) => format!("Error at {}, skipping. {error}", record.offset),
    }
}

fn decode_coordinator_record(
    topic: CoordinatorTopic,
    record: &Record,
) -> Result<(Option<String>, Option<String>), JavaException> {
    let Some(key) = &record.key else {
        let message = format!(
            "Failed to decode message at offset {} using the specified decoder (message had a missing key)",
            record.offset
        );
        return Err(JavaException::new("java.lang.RuntimeException", message));
    };
    let decoded = match topic.decode(key, record.value.as_deref()) {
        Ok(decoded) => decoded.with_consumer_protocol(),
        Err(error) => return Ok((Some(skipped(record, &error)), None)),
    };
    let key = json!({"type": decoded.kind.to_string(), "data": decoded.key});
    let value = match decoded.value {
        None => "<DELETE>".to_owned(),
        Some((layout, fields)) => {
            json!({"version": layout.to_string(), "data": fields}).to_string()
        }
    };
    Ok((Some(key.to_string()), Some(value)))
}

/// Returns the text that is printed in place of the key.
fn skipped(record: &Record, error: &Undecodable) -> String {
    let offset = record.offset;
    let reason = match error {
        Undecodable::Kind(kind) => {
            return format!("Unknown record type {kind} at offset {offset}, skipping.");
        }
        Undecodable::Layout { layout, kind } => {
            format!("Found an unknown record version {layout} for {kind} type")
        }
        Undecodable::Malformed(error) => error.to_string(),
    };
    format!("Error at offset {offset}, skipping. {reason}")
}
