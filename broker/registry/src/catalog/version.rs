//! A version of a subject, and its record.

use std::borrow::Cow;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemas::Format;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use uuid::Uuid;

use super::{Content, Metadata, Reference, RuleSet, SubjectVersion, or_default, subject, to_json};

/// A schema under a subject.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub(crate) subject_version: SubjectVersion,
    pub(crate) id: i32,
    pub(crate) guid: Uuid,
    pub(crate) content: Content,
    /// True after a soft deletion.
    pub(crate) is_deleted: bool,
    /// The offset of its first record. If two schemas have the same id, the one with the lower rank
    /// wins.
    pub(super) rank: i64,
    /// The fields that other registries have written, and that we write back.
    other: Map<String, Value>,
}

/// The value of a `SCHEMA` record.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Fields<'a> {
    #[serde(default, borrow)]
    subject: Cow<'a, str>,
    #[serde(default)]
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<Cow<'a, str>>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Box<Metadata>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<Box<RuleSet>>,
    schema: Arc<str>,
    #[serde(default, deserialize_with = "or_default")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    sapwood_rank: Option<i64>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl Version {
    /// Returns a version that has no record yet.
    pub(crate) fn new(subject_version: SubjectVersion, id: i32, content: Content) -> Self {
        let guid = content.guid();
        Self { subject_version, id, guid, content, is_deleted: false, rank: 0, other: Map::new() }
    }

    /// Returns the prefix of its context.
    pub(crate) fn context(&self) -> &str {
        subject::split(&self.subject_version.subject).0
    }

    /// Returns the versions to which it refers.
    pub(crate) fn targets(&self) -> impl Iterator<Item = SubjectVersion> {
        self.content.references.iter().map(|reference| reference.target(self.context()))
    }

    /// Reads the value of the record at `offset`.
    pub(super) fn read(subject_version: SubjectVersion, value: &[u8], offset: i64) -> Option<Self> {
        let fields: Fields<'_> = serde_json::from_slice(value).ok()?;
        let content = Content {
            format: fields.schema_type.as_deref().map_or(Some(Format::Avro), Format::named)?,
            text: fields.schema,
            references: fields.references,
            metadata: fields.metadata,
            rules: fields.rule_set,
        };
        let guid = recorded_guid(&fields.other).unwrap_or_else(|| content.guid());
        let rank = fields.sapwood_rank.unwrap_or(offset);
        let id = fields.id;
        let is_deleted = fields.deleted;
        let other = fields.other;
        Some(Self { subject_version, id, guid, content, is_deleted, rank, other })
    }

    /// Returns the value of its record. With `keeps_rank`, its rank outlasts its first record.
    pub(super) fn value(&self, keeps_rank: bool) -> Vec<u8> {
        to_json(&Fields {
            subject: Cow::Borrowed(&*self.subject_version.subject),
            version: self.subject_version.version,
            id: self.id,
            schema_type: self.content.schema_type().map(Cow::Borrowed),
            references: self.content.references.clone(),
            metadata: self.content.metadata.clone(),
            rule_set: self.content.rules.clone(),
            schema: self.content.text.clone(),
            deleted: self.is_deleted,
            sapwood_rank: keeps_rank.then_some(self.rank),
            other: self.other.clone(),
        })
    }
}

/// Returns the guid that another registry has computed, and that its clients may have used.
fn recorded_guid(fields: &Map<String, Value>) -> Option<Uuid> {
    let text = |name: &str| fields.get(name).and_then(Value::as_str);
    match text("guid") {
        Some(guid) => Uuid::try_parse(guid).ok(),
        None => Uuid::from_slice(&BASE64_STANDARD.decode(text("md5")?).ok()?).ok(),
    }
}
