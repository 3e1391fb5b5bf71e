//! Decodes the keys and values of records for display.

use std::time::Duration;

use bytes::Bytes;
use client::consumer::Record;
use client::coordinator_topics::CoordinatorTopic;
use client::filter;
use http_server::Allowance;
use protocol::ids::{TimestampMs, TopicName};
use schemas::{Decoded, Schema, SchemaId};
use serde_json::Value;
use tokio::time::Instant;

use super::log_event::{LogEvent, without_syslog_escapes};
use super::query::ClusterQuery;
use super::schema_cache::TOO_SLOW;
use super::search::{self, Level, PAGE_WORKERS};
use super::text::{as_text, hex_dump, indent, indented, readable, truncate};

/// The maximum number of characters of a key or value that are shown in a list of records.
pub(crate) const LISTED_CHARS: usize = 2000;
/// The maximum number of headers of a record that are shown.
const HEADERS_MAX: usize = 100;
/// The maximum number of elements of an array that are shown in a column.
const ELEMENTS_MAX: usize = 100;
/// The number of copies of a record that decoding may make.
const COPIES: usize = 4;
/// The time for which the values of one page are decoded.
const DECODE_TIME: Duration = Duration::from_secs(1);
/// The time for which a page waits for the schemas of its records.
const LOOKUP_TIME: Duration = Duration::from_secs(1);
/// The format label of a value that is plain JSON.
const JSON: &str = "JSON";

/// The name of the registered schema that has decoded a value, or the reason why it could not.
type Origin = Result<String, String>;

/// The way in which values are shown.
#[derive(Debug)]
pub(crate) enum Format {
    /// Registered schemas, JSON, Avro container files and text are recognized. Anything else is
    /// shown in hexadecimal.
    Auto,
    Text,
    Json,
    Hex,
    /// Avro, with the writer's schema unless the values are container files or name a registered
    /// schema.
    Avro(Option<Schema>),
    /// Text or hexadecimal, because the page has run out of time.
    Undecoded,
}

/// Turns records into text.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(crate) format: Format,
    /// The number of characters after which a key or value is truncated.
    pub(crate) chars_max: usize,
    /// The JSON fields and headers that get columns of their own.
    pub(crate) columns: Vec<String>,
}

/// A record, formatted for display.
#[derive(Clone, Debug)]
pub(crate) struct DisplayRecord {
    pub(crate) topic: TopicName,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) time: TimestampMs,
    pub(crate) key: Option<String>,
    pub(crate) value: Option<String>,
    /// The format in which the value is shown, or the reason why it is not in the chosen one.
    pub(crate) format_label: String,
    /// True if the value is shown as the JSON that filters see.
    pub(crate) has_fields: bool,
    pub(crate) headers: Vec<(String, Option<String>)>,
    /// The number of headers, including those that are not shown.
    pub(crate) header_count: usize,
    pub(crate) level: Level,
    /// The message and stack traces, if the value is a log event in its automatic format.
    pub(crate) event: Option<LogEvent>,
    /// The cell for each of the decoder's columns.
    pub(crate) columns: Vec<Cell>,
    /// The size of the key, value and headers.
    pub(crate) bytes: usize,
}

/// The text of a JSON field or a header in its column.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    pub(crate) name: String,
    pub(crate) text: String,
    /// True if the text is exactly one value, so that a filter can ask for it.
    pub(crate) is_whole: bool,
}

impl Decoder {
    /// Decodes records on a thread where it delays nothing else. Records that it has no time for
    /// are shown without decoding.
    pub(crate) async fn decode_all(
        mut self,
        cluster_query: &ClusterQuery,
        user: &Allowance,
        records: Vec<Record>,
    ) -> Vec<DisplayRecord> {
        let registered = registered(cluster_query, user, &records).await;
        let allowance = user.clone();
        let decode = move || {
            let _reservation = allowance
                .reserve_for_step(COPIES * records.iter().map(search::size).sum::<usize>());
            let deadline = Instant::now() + DECODE_TIME;
            let mut shown = Vec::new();
            for record in &records {
                if Instant::now() > deadline {
                    self.format = Format::Undecoded;
                }
                let registered = registered.as_ref().filter(|_| Instant::now() <= deadline);
                let (plain, origin) = unframe(record, registered);
                let _plain =
                    origin.is_some().then(|| allowance.reserve_for_step(search::size(&plain)));
                shown.push(self.decode(record, &plain, origin, deadline));
            }
            shown
        };
        PAGE_WORKERS.run(user, decode).await.unwrap_or_default()
    }

    /// Formats a record, given the results of [`unframe`]. Columns stay empty after the deadline,
    /// since each one reads the whole value.
    fn decode(
        &self,
        record: &Record,
        plain: &Record,
        origin: Option<Origin>,
        deadline: Instant,
    ) -> DisplayRecord {
        let is_wanted = matches!(self.format, Format::Auto | Format::Json | Format::Avro(None));
        let origin = origin.filter(|_| is_wanted);
        let is_registered = matches!(origin, Some(Ok(_)));
        let value = match origin {
            Some(origin) => plain.value.as_deref().map(|value| self.framed_value(value, origin)),
            None => record.value.as_deref().map(|value| self.value(value)),
        };
        let (value, format_label) = value.unzip();
        let short =
            |data: &[u8]| truncate(&readable(data, self.chars_max / 10), self.chars_max / 10);
        let headers = record.headers.iter().take(HEADERS_MAX);
        let headers =
            headers.map(|header| (short(&header.key), header.value.as_deref().map(short)));
        let key = plain.key.as_deref().map(|key| readable(key, self.chars_max));
        let (key, mut value, format_label) = match self.of_coordinator(record) {
            Some((key, value)) => (Some(key), value, None),
            None => (key, value, format_label),
        };
        let has_fields = is_registered || format_label.as_deref() == Some(JSON);
        let mut event = None;
        if has_fields
            && matches!(self.format, Format::Auto)
            && let Some((texts, shortened)) = LogEvent::read(plain, self.chars_max)
        {
            event = Some(texts);
            value = Some(indent(&shortened, self.chars_max));
        }
        let column = |name: &String| {
            let texts = if Instant::now() > deadline {
                Vec::new()
            } else {
                filter::texts(name, plain, ELEMENTS_MAX)
            };
            let text = truncate(&texts.join(", "), self.chars_max / 4);
            Cell {
                name: name.clone(),
                is_whole: !text.is_empty() && texts == [text.as_str()],
                text,
            }
        };
        DisplayRecord {
            columns: self.columns.iter().map(column).collect(),
            topic: record.partition.topic.clone(),
            partition: record.partition.partition.get(),
            offset: record.offset.get(),
            time: record.timestamp,
            key: key.map(|key| truncate(&key, self.chars_max)),
            value: value.map(|value| truncate(&value, self.chars_max)),
            has_fields,
            format_label: format_label.unwrap_or_default(),
            headers: headers.collect(),
            header_count: record.headers.len(),
            level: Level::of(plain.value.as_deref()),
            event,
            bytes: search::size(record),
        }
    }

    /// Decodes the key and value of a record in a coordinator's topic to JSON.
    fn of_coordinator(&self, record: &Record) -> Option<(String, Option<String>)> {
        let topic = CoordinatorTopic::named(&record.partition.topic);
        let topic = topic.filter(|_| matches!(self.format, Format::Auto))?;
        let decoded = topic.decode(record.key.as_deref()?, record.value.as_deref()).ok()?;
        let decoded = decoded.with_consumer_protocol();
        Some((decoded.key.to_string(), decoded.value.map(|(_, fields)| fields.to_string())))
    }

    /// Like [`Self::value`], for a value that names a registered schema.
    fn framed_value(&self, plain: &[u8], origin: Origin) -> (String, String) {
        match origin {
            Ok(schema) => (indent(&String::from_utf8_lossy(plain), self.chars_max), schema),
            Err(reason) => (
                readable(plain, self.chars_max),
                format!("not decoded: {}", truncate(&reason, 200)),
            ),
        }
    }

    /// Returns the text of a value, and the label of its format.
    fn value(&self, data: &[u8]) -> (String, String) {
        let chars = self.chars_max;
        let avro = |schema| {
            let (value, framing) = decode_avro(data, schema).map_err(|reason| ("Avro", reason))?;
            Ok((indent(&value.to_string(), chars), framing))
        };
        let decoded = match &self.format {
            Format::Auto if schemas::is_container(data) => avro(None),
            Format::Auto => Ok(match (indented(data, chars), as_text(data)) {
                (Ok(json), _) => (json, JSON.into()),
                (_, Some(text)) => (truncate(&without_syslog_escapes(text), chars), "text".into()),
                (_, None) => (readable(data, chars), "binary".into()),
            }),
            Format::Text => {
                let shown = &data[..data.len().min(4 * (chars + 1))];
                Ok((String::from_utf8_lossy(shown).into_owned(), "text".into()))
            }
            Format::Json => indented(data, chars)
                .map(|json| (json, JSON.into()))
                .map_err(|error| (JSON, error.to_string())),
            Format::Hex => Ok((hex_dump(data, chars), "hex".into())),
            Format::Avro(schema) => avro(schema.as_ref()),
            Format::Undecoded => Err(("decoded", "the page ran out of time".into())),
        };
        decoded.unwrap_or_else(|(format, reason): (&str, String)| {
            (readable(data, chars), format!("not {format}: {}", truncate(&reason, 200)))
        })
    }
}

/// Returns a decoder for the registered schemas of these records. Leaves a note if the registry is
/// too slow.
pub(crate) async fn registered(
    cluster_query: &ClusterQuery,
    user: &Allowance,
    records: &[Record],
) -> Option<schemas::Decoder> {
    let decoder = cluster_query.schemas.decoder_for(records, user, LOOKUP_TIME).await;
    if decoder.is_none() {
        cluster_query.add_note(TOO_SLOW.into());
    }
    decoder
}

/// Returns a record as filters see it, with JSON in the place of a key or value that has a
/// registered schema, and the origin of its value.
fn unframe(record: &Record, registered: Option<&schemas::Decoder>) -> (Record, Option<Origin>) {
    let mut plain = record.clone();
    let Some(registered) = registered else { return (plain, None) };
    if let Some(Ok(key)) = registered.key(record) {
        plain.key = Some(Bytes::from(key.value.to_string()));
    }
    let origin = registered.value(record).map(|decoded| {
        let Decoded { value, format, id } = decoded?;
        plain.value = Some(Bytes::from(value.to_string()));
        Ok(match (&id, registered.guesses().get(&id)) {
            (_, Some(subject)) => {
                format!("{format}, schema id {id} of {subject}, which differs in another context")
            }
            (SchemaId::Number(id), None) => format!("{format}, schema id {id}"),
            (SchemaId::Guid(guid), None) => format!("{format}, schema {guid}"),
        })
    });
    (plain, origin)
}

/// Decodes a container file, or a datum with the writer's schema. Returns the value and the name of
/// its framing.
fn decode_avro(data: &[u8], schema: Option<&Schema>) -> Result<(Value, String), String> {
    if schemas::is_container(data) {
        return Ok((schemas::decode_container(data)?, "Avro container".into()));
    }
    let schema = schema.ok_or(
        "the value needs a writer schema, because it is not a container file and has no known schema id",
    )?;
    // A plain datum may begin with a zero too. The framing that accounts for every byte is the
    // right one.
    if let [0, a, b, c, d, datum @ ..] = data
        && let Ok(value) = schema.decode(datum)
    {
        return Ok((value, format!("Avro, schema id {}", u32::from_be_bytes([*a, *b, *c, *d]))));
    }
    Ok((schema.decode(data)?, "Avro".into()))
}
