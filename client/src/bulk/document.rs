//! Documents: records as the two lines of a bulk request.
//!
//! The bulk API separates its lines with line feeds. A value with one of its own could add an
//! action, such as deleting a document of another index. So a value is only ever sent as a
//! validated JSON object on one line, or inside a JSON string.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::str::FromStr;

use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicId, TopicName};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use crate::cluster::ClusterView;
use crate::consumer::Record;

/// The header in which a dead letter keeps the [`Origin`] of its record.
pub const ORIGIN_HEADER: &str = "__dlq.errors.origin";

/// The reason why writing to a `Vec` is not checked.
const INFALLIBLE: &str = "a vector accepts every write";

/// Turns the records of some topics into documents.
#[derive(Debug)]
pub struct Encoder {
    topics: BTreeMap<TopicName, TopicEncoder>,
}

/// Turns the records of one topic into documents.
#[derive(Debug)]
pub struct TopicEncoder {
    /// The topic's id when the command started; zero before Kafka 2.8.
    id: TopicId,
    /// The text that identifies the topic in the ids of documents.
    label: String,
    /// The action line up to the id.
    action_prefix: String,
}

/// The place where a record was first written, and its timestamp there.
#[derive(Debug, PartialEq, Eq)]
pub struct Origin<'a> {
    topic_label: &'a str,
    partition: PartitionIndex,
    offset: Offset,
    timestamp: TimestampMs,
}

/// The only top-level field of an event that matters here.
#[derive(Deserialize)]
struct Event {
    #[serde(rename = "@timestamp", default, deserialize_with = "is_present")]
    has_timestamp: bool,
}

impl Encoder {
    /// `index` is the name of the index, in which `{topic}` stands for a topic's name.
    pub fn new(index: &str, topics: &[TopicName], view: &ClusterView) -> Self {
        let mut encoders = BTreeMap::new();
        for topic in topics {
            encoders.insert(topic.clone(), TopicEncoder::new(index, topic, view.topic_id(topic)));
        }
        Self { topics: encoders }
    }

    /// Returns the encoder of a topic, which must be one of those given to [`Encoder::new`].
    pub fn topic(&self, topic: &TopicName) -> &TopicEncoder {
        &self.topics[topic]
    }

    /// Returns whether a topic is one of those given to [`Encoder::new`].
    pub fn has_topic(&self, topic: &TopicName) -> bool {
        self.topics.contains_key(topic)
    }

    /// Returns a topic that has been deleted and created again since the command started.
    pub fn recreated_topic(&self, view: &ClusterView) -> Option<&TopicName> {
        for (topic, encoder) in &self.topics {
            let id = view.topic_id(topic);
            if id != encoder.id && id != TopicId::ZERO && encoder.id != TopicId::ZERO {
                return Some(topic);
            }
        }
        None
    }
}

impl TopicEncoder {
    fn new(index: &str, topic: &TopicName, id: TopicId) -> Self {
        let label = if id == TopicId::ZERO { topic.to_string() } else { id.to_string() };
        // The index never depends on a record's content or headers, which any producer can set.
        let index = serde_json::Value::from(index.replace("{topic}", topic));
        Self { id, label, action_prefix: format!(r#"{{"create":{{"_index":{index},"_id":""#) }
    }

    /// Returns the origin of a record. A dead letter keeps that of its record, so that two dead
    /// letters of one record become one document.
    pub fn origin<'a>(&'a self, record: &'a Record) -> Origin<'a> {
        let header = record.headers.iter().rfind(|header| header.key == ORIGIN_HEADER);
        let kept = header.and_then(|header| Origin::parse(header.value.as_deref()?));
        kept.unwrap_or(Origin {
            topic_label: &self.label,
            partition: record.partition.partition,
            offset: record.offset,
            timestamp: record.timestamp,
        })
    }

    /// Appends the two lines for a record whose value, after any decoding, is `text`.
    pub(super) fn encode(&self, record: &Record, text: &str, now: TimestampMs, body: &mut Vec<u8>) {
        let Origin { topic_label, partition, offset, timestamp } = self.origin(record);
        // A restore or an unclean election reuses offsets. With the checksum, a new record does not
        // pass as a duplicate of the lost one.
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(&timestamp.get().to_be_bytes());
        checksum.update(record.value.as_deref().unwrap_or_default());
        let checksum = checksum.finalize();
        body.extend_from_slice(self.action_prefix.as_bytes());
        body.extend_from_slice(topic_label.as_bytes());
        writeln!(body, "-{}-{}-{checksum:08x}\"}}}}", partition.get(), offset.get())
            .expect(INFALLIBLE);

        let start = body.len();
        // Records of the oldest format have the timestamp -1, and a producer can send any number.
        let is_valid = (0..=jiff::Timestamp::MAX.as_millisecond()).contains(&timestamp.get());
        write_source(text, if is_valid { timestamp } else { now }, body);
        // Valid JSON has line feeds only between its tokens, where a space means the same.
        let source = &mut body[start..];
        if memchr::memchr(b'\n', source).is_some() {
            for byte in source.iter_mut().filter(|byte| **byte == b'\n') {
                *byte = b' ';
            }
        }
        body.push(b'\n');
    }
}

impl<'a> Origin<'a> {
    /// Parses the text that `Display` writes.
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut parts = str::from_utf8(bytes).ok()?.split(':');
        let topic_label = parts.next()?;
        // Any producer can set the header, and the label goes into the action line unescaped.
        if TopicId::from_str(topic_label).is_err() && TopicName::new(topic_label).is_err() {
            return None;
        }
        let partition = PartitionIndex(parts.next()?.parse().ok()?);
        let offset = Offset(parts.next()?.parse().ok()?);
        let timestamp = TimestampMs(parts.next()?.parse().ok()?);
        Some(Self { topic_label, partition, offset, timestamp })
    }
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { topic_label, partition, offset, timestamp } = self;
        write!(f, "{topic_label}:{}:{}:{}", partition.get(), offset.get(), timestamp.get())
    }
}

/// Returns a value as text, or the reason why it is not text. Replacing its invalid bytes would
/// lose them for good.
pub(super) fn as_text(value: &[u8]) -> Result<&str, String> {
    // A zero byte marks a value with a schema, and such values are often valid UTF-8 by chance.
    if value.starts_with(&[0]) {
        return Err("the value is binary, and no schema decodes it".to_owned());
    }
    str::from_utf8(value).map_err(|error| format!("the value is not UTF-8: {error}"))
}

/// Appends a JSON object with a `@timestamp`: the text itself if it is an object, or else one that
/// has it as `message`.
fn write_source(text: &str, timestamp: TimestampMs, body: &mut Vec<u8>) {
    let trimmed = text.trim_ascii();
    // The parser would also accept an array for a struct.
    let is_braced = trimmed.starts_with('{');
    let event = if is_braced { serde_json::from_str::<Event>(trimmed).ok() } else { None };
    match event {
        Some(Event { has_timestamp: true }) => body.extend_from_slice(trimmed.as_bytes()),
        Some(Event { has_timestamp: false }) => {
            write_opening(timestamp, body);
            let fields = trimmed[1..].trim_ascii_start();
            if fields != "}" {
                body.push(b',');
            }
            body.extend_from_slice(fields.as_bytes());
        }
        None => {
            write_opening(timestamp, body);
            body.extend_from_slice(br#","message":"#);
            serde_json::to_writer(&mut *body, text).expect(INFALLIBLE);
            body.push(b'}');
        }
    }
}

/// Appends the opening brace and the field `@timestamp`.
fn write_opening(timestamp: TimestampMs, body: &mut Vec<u8>) {
    let time = jiff::Timestamp::from_millisecond(timestamp.get()).unwrap_or_default();
    write!(body, r#"{{"@timestamp":"{time:.3}""#).expect(INFALLIBLE);
}

fn is_present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    IgnoredAny::deserialize(deserializer).map(|_| true)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use protocol::batch::{Header, TimestampType};
    use protocol::ids::{LeaderEpoch, TopicPartition};
    use serde_json::{Value, json};

    use super::*;

    fn record(value: &str) -> Record {
        let topic = TopicName::new("logs").expect("a valid name");
        Record {
            partition: TopicPartition { topic, partition: PartitionIndex(2) },
            offset: Offset(7),
            leader_epoch: LeaderEpoch(0),
            timestamp: TimestampMs(1_500),
            timestamp_type: TimestampType::CreateTime,
            key: None,
            value: Some(value.to_owned().into()),
            headers: Vec::new(),
        }
    }

    /// Returns the action and the source, and checks that they are all that is sent.
    fn encoded(record: &Record) -> (Value, String) {
        let encoder = TopicEncoder::new("i-{topic}", &record.partition.topic, TopicId::ZERO);
        let text = str::from_utf8(record.value.as_deref().unwrap_or_default()).expect("text");
        let mut body = Vec::new();
        encoder.encode(record, text, TimestampMs(0), &mut body);
        let body = String::from_utf8(body).expect("text");
        let lines: Vec<&str> = body.split('\n').collect();
        let [action, source, ""] = lines[..] else { panic!("not two lines: {body:?}") };
        assert!(serde_json::from_str::<Event>(source).expect("an object").has_timestamp);
        (serde_json::from_str(action).expect("JSON"), source.to_owned())
    }

    #[test]
    fn an_object_is_kept_and_anything_else_becomes_a_message() {
        let time = r#"{"@timestamp":"1970-01-01T00:00:01.500Z""#;
        for (value, expected) in [
            (r#"{"@timestamp":1,"n":1.10}"#, r#"{"@timestamp":1,"n":1.10}"#.to_owned()),
            (r#"{"@timestamp":null}"#, r#"{"@timestamp":null}"#.to_owned()),
            (" {\n\"a\":1\n}\n", format!(r#"{time},"a":1 }}"#)),
            (r#"{"a":{"@timestamp":1}}"#, format!(r#"{time},"a":{{"@timestamp":1}}}}"#)),
            ("{ }", format!("{time}}}")),
            ("", format!(r#"{time},"message":""}}"#)),
            ("[1]", format!(r#"{time},"message":"[1]"}}"#)),
            ("{cut", format!(r#"{time},"message":"{{cut"}}"#)),
            ("{}\n{}", format!(r#"{time},"message":"{{}}\n{{}}"}}"#)),
        ] {
            assert_eq!(encoded(&record(value)).1, expected, "{value:?}");
        }
    }

    #[test]
    fn another_record_at_the_same_offset_has_another_id() {
        let first = record("a");
        let later = Record { timestamp: TimestampMs(9), ..first.clone() };
        let action = encoded(&first).0;
        assert_eq!(action["create"]["_index"], "i-logs");
        assert!(action["create"]["_id"].as_str().expect("an id").starts_with("logs-2-7-"));
        assert_ne!(encoded(&record("b")).0, action);
        assert_ne!(encoded(&later).0, action);
    }

    #[test]
    fn a_forged_origin_cannot_change_the_action() {
        let mut forged = record("a");
        let origin = r#"x"}}
{"delete:1:1:1"#;
        forged.headers.push(Header::new(ORIGIN_HEADER, Some(origin)));
        assert_eq!(encoded(&forged), encoded(&record("a")));
    }

    proptest! {
        #[test]
        fn no_value_adds_a_line_or_loses_content(
            value in r#"(\{|\}|\n|\r|\x0c| |,|:|"a"|"|\\|1|\[|\]|"@timestamp"|é){0,10}"#,
            timestamp: i64,
        ) {
            let record = Record { timestamp: TimestampMs(timestamp), ..record(&value) };
            let source: Value = serde_json::from_str(&encoded(&record).1).expect("JSON");
            if source["message"] != json!(value) {
                let original: Value = serde_json::from_str(value.trim_ascii()).expect("JSON");
                for (name, field) in original.as_object().expect("an object") {
                    prop_assert_eq!(&source[name], field);
                }
            }
        }
    }
}
