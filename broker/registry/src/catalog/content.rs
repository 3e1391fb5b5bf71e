//! The content of a schema.

use std::sync::Arc;

use md5::{Digest, Md5};
use schemas::Format;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::annotations::tree_bytes;
use super::{Metadata, RuleSet, SubjectVersion, subject, to_json};

/// Everything that an id stands for. Equal contents have the same id under all subjects of a
/// context.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Content {
    pub(crate) format: Format,
    pub(crate) text: Arc<str>,
    pub(crate) references: Vec<Reference>,
    pub(crate) metadata: Option<Box<Metadata>>,
    pub(crate) rules: Option<Box<RuleSet>>,
}

impl Content {
    /// Returns its guid: the MD5 of its parts, in the order in which Confluent hashes them.
    pub(crate) fn guid(&self) -> Uuid {
        let mut md5 = Md5::new();
        md5.update(self.text.as_bytes());
        for reference in &self.references {
            md5.update(reference.name.as_bytes());
            md5.update(reference.subject.as_bytes());
            md5.update(reference.version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            md5.update([1]);
            metadata.digest(&mut md5);
        }
        if let Some(rules) = &self.rules {
            md5.update([1]);
            rules.digest(&mut md5);
        }
        Uuid::from_bytes(md5.finalize().into())
    }

    /// Returns its field `schemaType`, which Avro omits.
    pub(crate) fn schema_type(&self) -> Option<&'static str> {
        (self.format != Format::Avro).then(|| self.format.name())
    }

    /// Returns a property of its metadata.
    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }

    /// Returns whether both have the same rules and metadata, apart from the version's number.
    pub(crate) fn is_annotated_like(&self, other: &Self) -> bool {
        let no_metadata = Metadata::default();
        let no_rules = RuleSet::default();
        let [own_metadata, other_metadata] =
            [self, other].map(|content| content.metadata.as_deref().unwrap_or(&no_metadata));
        let [own_rules, other_rules] =
            [self, other].map(|content| content.rules.as_deref().unwrap_or(&no_rules));
        own_metadata.eq_ignoring_version(other_metadata) && own_rules == other_rules
    }

    /// Returns the memory that its metadata and its rules take.
    pub(super) fn annotation_memory(&self) -> usize {
        let metadata = self.metadata.as_ref().map_or(0, |metadata| tree_bytes(&to_json(metadata)));
        metadata + self.rules.as_ref().map_or(0, |rules| tree_bytes(&to_json(rules)))
    }

    /// Returns the size of its metadata and its rules as JSON.
    pub(crate) fn annotation_bytes(&self) -> usize {
        let metadata = self.metadata.as_ref().map_or(0, |metadata| to_json(metadata).len());
        metadata + self.rules.as_ref().map_or(0, |rules| to_json(rules).len())
    }
}

/// The name under which a schema uses another one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct Reference {
    pub(crate) name: Arc<str>,
    pub(crate) subject: Arc<str>,
    pub(crate) version: i32,
}

impl Reference {
    /// Returns the version to which it refers from a subject in `context`.
    pub(crate) fn target(&self, context: &str) -> SubjectVersion {
        SubjectVersion {
            subject: subject::qualify(context, &self.subject).into(),
            version: self.version,
        }
    }
}
