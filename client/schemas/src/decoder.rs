//! Decodes the keys and values that name their schemas, in Confluent's wire format.
//!
//! The data begins with a zero and the schema's id. Newer serializers can put a guid into a header
//! instead.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::consumer::Record;
use client::untrusted::printable_json;
use protocol::ids::TopicName;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use uuid::Uuid;

use crate::model::{Format, Source};
use crate::registry::{Registry, RegistryError, Version, escape};
use crate::schema::Schema;

/// The number of ids at which the cache is emptied.
const IDS_MAX: usize = 1_000;
/// The size of the schemas' texts at which the cache is emptied.
const BYTES_MAX: usize = 4 << 20;
/// The memory of a typical parsed schema, as a multiple of its text.
const PARSED_FACTOR: usize = 8;
/// The number of unknown ids after which a batch asks for no more. Binary data may begin with a
/// zero by chance.
const MISSES_MAX: usize = 20;
/// The time for which the decoder does not repeat a request that has failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Limits the schemas that all decoders of a process parse at once.
static PARSES: Semaphore = Semaphore::const_new(4);

/// The id of a schema.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    /// The number that the registry has assigned.
    Number(i32),
    /// The hash of the schema, as a UUID.
    Guid(String),
}

/// A key or a value, as JSON.
#[derive(Clone, Debug)]
pub struct Decoded {
    /// Its content.
    pub value: Value,
    /// The format of its schema.
    pub format: Format,
    /// The id of its schema.
    pub id: SchemaId,
}

/// Decodes records with the schemas of a registry, which it caches. A clone is cheap.
#[derive(Clone, Debug)]
pub struct Decoder {
    registry: Registry,
    cache: Arc<BTreeMap<Lookup, Cached>>,
    /// See [`Self::guesses`].
    guesses: Arc<BTreeMap<SchemaId, String>>,
    /// The size of the texts in the cache.
    bytes: usize,
    /// The time before which the registry is not asked, because it is absent or unavailable.
    paused_until: Option<Instant>,
    /// The error of the last request, if the registry was unavailable.
    failure: Option<Arc<RegistryError>>,
}

/// An id, with the topic and the part of the record in which it occurs. Each context has its own
/// ids, so their subject determines the schema.
type Lookup = (SchemaId, TopicName, Part);

#[derive(Clone, Debug)]
enum Cached {
    /// The schema, which is registered under the subject of this topic and part.
    Known(Arc<Schema>),
    /// The schema, which only other subjects have.
    OfOtherSubject(Arc<Schema>),
    /// The registry has it, but it cannot be parsed, for this reason.
    Invalid(String),
    /// The registry refused to show it or one of its imports, at this time and for this reason.
    Denied(Instant, String),
    /// The registry did not have it at this time.
    Unknown(Instant),
}

/// A part of a record that can have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Decoder {
    /// Creates a decoder. It sends no request yet.
    pub fn new(registry: Registry) -> Self {
        let (cache, guesses) = Default::default();
        Self { registry, cache, guesses, bytes: 0, paused_until: None, failure: None }
    }

    /// Fetches the schemas that these records name. A record whose schema cannot be fetched is not
    /// decoded.
    pub async fn prepare(&mut self, records: &[Record]) {
        if self.paused_until.is_some_and(|until| Instant::now() < until) {
            return;
        }
        if self.cache.len() >= IDS_MAX || self.bytes >= BYTES_MAX {
            (self.cache, self.guesses, self.bytes) = Default::default();
        }
        self.paused_until = None;
        self.failure = None;
        let mut misses = 0;
        for lookup in self.missing(records) {
            let (id, topic, part) = &lookup;
            let cached = match self.fetch(id, &format!("{topic}-{}", part.name())).await {
                Ok(cached) => cached,
                Err(RegistryError::Refused { status: 401 | 403, message, .. }) => {
                    Cached::Denied(Instant::now(), message)
                }
                Err(RegistryError::Refused { status: 400..500, .. }) => {
                    Cached::Unknown(Instant::now())
                }
                Err(error) => return self.pause(error),
            };
            misses += usize::from(matches!(cached, Cached::Unknown(_) | Cached::Denied(..)));
            Arc::make_mut(&mut self.cache).insert(lookup, cached);
            if misses == MISSES_MAX || self.bytes >= 2 * BYTES_MAX {
                return;
            }
        }
    }

    /// Returns the reason why schemas that the registry may have were not fetched.
    pub fn failure(&self) -> Option<&RegistryError> {
        self.failure.as_deref()
    }

    /// Returns the ids that have different schemas in several contexts, each with the subject whose
    /// schema it uses.
    pub fn guesses(&self) -> &BTreeMap<SchemaId, String> {
        &self.guesses
    }

    /// Returns an estimate of the memory of its schemas, in bytes.
    pub fn memory_bytes(&self) -> usize {
        PARSED_FACTOR * self.bytes
    }

    /// Decodes a record's key. Returns `None` unless it names a known schema, and an error if it
    /// does not match that.
    pub fn key(&self, record: &Record) -> Option<Result<Decoded, String>> {
        self.decode(Part::Key, record)
    }

    /// Like [`Self::key`], for the value.
    pub fn value(&self, record: &Record) -> Option<Result<Decoded, String>> {
        self.decode(Part::Value, record)
    }

    /// Returns the record with JSON text in place of its key and its value, if either of them can
    /// be decoded. The text is on one line, and safe for a terminal.
    pub fn as_json(&self, record: &Record) -> Option<Record> {
        let key = self.part_as_json(Part::Key, record);
        let value = self.part_as_json(Part::Value, record);
        (key.is_some() || value.is_some()).then(|| Record {
            key: key.or_else(|| record.key.clone()),
            value: value.or_else(|| record.value.clone()),
            ..record.clone()
        })
    }

    /// Returns the reason why a key or value that names a schema cannot be decoded. A filter cannot
    /// rule out a match in such a part.
    pub fn why_undecoded(&self, part: Part, record: &Record) -> Option<String> {
        if let Some(decoded) = self.decode(part, record) {
            return decoded.err();
        }
        let (id, payload) = part.unframe(record)?;
        let may_be_long = part.may_be_long(record);
        match self.cache.get(&(id.clone(), record.partition.topic.clone(), part)) {
            Some(Cached::OfOtherSubject(schema)) if schema.decode(&payload.concat()).is_ok() => {
                Some(format!(
                    "its eight bytes may be a number, or have schema {id} of another subject"
                ))
            }
            _ if may_be_long => None,
            Some(Cached::Unknown(_)) => Some(format!("the registry has no schema {id}")),
            Some(_) => None,
            None => Some(format!("its schema cannot be fetched: {}", self.failure()?)),
        }
    }

    fn part_as_json(&self, part: Part, record: &Record) -> Option<Bytes> {
        let Decoded { value, format, .. } = self.decode(part, record)?.ok()?;
        let (_, [_, data]) = part.unframe(record)?;
        // Parsing rounds long numbers, so JSON stays as it was written, unless it has several
        // lines.
        let is_one_line = || !data.contains(&b'\n') && !data.contains(&b'\r');
        let text = if format == Format::Json && is_one_line() {
            String::from_utf8_lossy(data).into_owned()
        } else {
            value.to_string()
        };
        Some(printable_json(text).into())
    }

    fn pause(&mut self, error: RegistryError) {
        self.paused_until = Some(Instant::now() + RETRY_INTERVAL);
        self.failure = (!matches!(error, RegistryError::Absent(_))).then(|| Arc::new(error));
    }

    fn decode(&self, part: Part, record: &Record) -> Option<Result<Decoded, String>> {
        let (id, payload) = part.unframe(record)?;
        match self.cache.get(&(id.clone(), record.partition.topic.clone(), part))? {
            // A long between 2^24 and 2^56 looks like an id and three bytes. Only a schema under
            // the topic's own subject shows that it is an id.
            Cached::OfOtherSubject(_) | Cached::Denied(..) if part.may_be_long(record) => None,
            Cached::Known(schema) | Cached::OfOtherSubject(schema) => {
                let value = schema.decode(&payload.concat());
                Some(value.map(|value| Decoded { value, format: schema.format(), id }))
            }
            Cached::Denied(_, reason) => {
                Some(Err(format!("schema {id} cannot be fetched: {reason}")))
            }
            Cached::Invalid(reason) => Some(Err(format!("schema {id} cannot be parsed: {reason}"))),
            Cached::Unknown(_) => None,
        }
    }

    /// Returns the ids to fetch, in the order of the records.
    fn missing(&self, records: &[Record]) -> Vec<Lookup> {
        let mut seen = BTreeSet::new();
        let mut missing = Vec::new();
        for (record, part) in
            records.iter().flat_map(|record| [(record, Part::Key), (record, Part::Value)])
        {
            let Some((id, _)) = part.unframe(record) else { continue };
            let lookup = (id, record.partition.topic.clone(), part);
            let is_missing = match self.cache.get(&lookup) {
                Some(Cached::Known(_) | Cached::OfOtherSubject(_) | Cached::Invalid(_)) => false,
                Some(Cached::Unknown(at) | Cached::Denied(at, _)) => at.elapsed() >= RETRY_INTERVAL,
                None => true,
            };
            if is_missing && missing.len() < IDS_MAX && seen.insert(lookup.clone()) {
                missing.push(lookup);
            }
        }
        missing
    }

    async fn fetch(&mut self, id: &SchemaId, subject: &str) -> Result<Cached, RegistryError> {
        let version = match id {
            SchemaId::Guid(guid) => self.registry.get(&format!("/schemas/guids/{guid}")).await?,
            SchemaId::Number(number) => self.fetch_by_number(*number, subject).await?,
        };
        let source = self.registry.source(&version).await?;
        // The subject may have a context before it.
        let is_own = version.subject.rsplit(':').next() == Some(subject);
        if let SchemaId::Number(number) = id
            && self.has_conflicting_schema(*number, subject, &version, &source).await?
        {
            Arc::make_mut(&mut self.guesses).insert(id.clone(), version.subject);
        }
        self.bytes += source.bytes();
        // The job owns the permit, because it continues if this future is dropped.
        let permit = PARSES.acquire().await;
        let parse = move || {
            let _permit = permit;
            Schema::parse(&source)
        };
        Ok(match tokio::task::spawn_blocking(parse).await {
            Ok(Ok(schema)) if is_own => Cached::Known(Arc::new(schema)),
            Ok(Ok(schema)) => Cached::OfOtherSubject(Arc::new(schema)),
            Ok(Err(invalid)) => Cached::Invalid(invalid.to_string()),
            Err(panic) => Cached::Invalid(panic.to_string()),
        })
    }

    /// Each context has its own ids, and the subject finds the right one. But a serializer may name
    /// its subjects in another way.
    async fn fetch_by_number(&self, id: i32, subject: &str) -> Result<Version, RegistryError> {
        match self.registry.get(&format!("/schemas/ids/{id}?subject={}", escape(subject))).await {
            Err(RegistryError::Refused { status: 400..500, .. }) => {
                self.registry.get(&format!("/schemas/ids/{id}")).await
            }
            found => found,
        }
    }

    /// Returns whether the subject has the id in another context too, with another schema.
    async fn has_conflicting_schema(
        &self,
        id: i32,
        subject: &str,
        used: &Version,
        source: &Source,
    ) -> Result<bool, RegistryError> {
        let prefix = escape(&format!(":*:{subject}"));
        let target = format!("/subjects?deleted=true&subjectPrefix={prefix}");
        let names: Vec<String> = self.registry.get(&target).await.or_else(empty_if_refused)?;
        let suffix = format!(":{subject}");
        for name in names.iter().filter(|name| name.ends_with(&suffix) && **name != used.subject) {
            let other_schema = self.fetch_by_number(id, name).await.or_else(empty_if_refused)?;
            if other_schema.subject == *name
                && self.registry.source(&other_schema).await.or_else(empty_if_refused)? != *source
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl Part {
    /// Returns whether this part of a record may name a schema.
    pub fn is_framed(self, record: &Record) -> bool {
        self.unframe(record).is_some()
    }

    /// Returns whether the data has the size of a plain long, and no header names its schema.
    fn may_be_long(self, record: &Record) -> bool {
        let data = match self {
            Self::Key => record.key.as_deref(),
            Self::Value => record.value.as_deref(),
        };
        let has_id_inside = |data: &[u8]| {
            self.unframe(record).is_some_and(|(_, [_, payload])| payload.len() < data.len())
        };
        data.is_some_and(|data| data.len() == size_of::<i64>() && has_id_inside(data))
    }

    fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// Returns the id that this part of a record names, and the bytes after it: those in the
    /// header, and those in the data.
    fn unframe(self, record: &Record) -> Option<(SchemaId, [&[u8]; 2])> {
        let (data, header) = match self {
            Self::Key => (record.key.as_deref()?, "__key_schema_id"),
            Self::Value => (record.value.as_deref()?, "__value_schema_id"),
        };
        match record.headers.iter().rfind(|candidate| candidate.key == header) {
            // Protobuf's indexes follow the id, so they are in the header too.
            Some(header) => {
                let (id, indexes) = split_id(header.value.as_deref()?)?;
                Some((id, [indexes, data]))
            }
            None if data.first() == Some(&0) => split_id(data).map(|(id, rest)| (id, [&[], rest])),
            None => None,
        }
    }
}

fn empty_if_refused<T: Default>(error: RegistryError) -> Result<T, RegistryError> {
    match error {
        RegistryError::Refused { status: 400..500, .. } => Ok(T::default()),
        error => Err(error),
    }
}

fn split_id(data: &[u8]) -> Option<(SchemaId, &[u8])> {
    match data.split_first()? {
        (0, rest) => {
            let (id, rest) = rest.split_first_chunk()?;
            Some(i32::from_be_bytes(*id))
                .filter(|id| *id > 0)
                .map(|id| (SchemaId::Number(id), rest))
        }
        (1, rest) => rest
            .split_first_chunk()
            .map(|(id, rest)| (SchemaId::Guid(Uuid::from_bytes(*id).to_string()), rest)),
        _ => None,
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(id) => id.fmt(f),
            Self::Guid(id) => id.fmt(f),
        }
    }
}

/// Puts the id of a schema before the bytes that it has encoded.
pub fn frame(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), payload].concat()
}
