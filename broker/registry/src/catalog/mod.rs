//! The state of the registry: the result of applying the records of `_schemas` in order.
//!
//! # Invariants
//!
//! - **No id is assigned twice.** A new id lies above the greatest that its context has seen. If no
//!   version holds that id any longer, a [placeholder] holds a greater one.
//! - **Compaction does not change the state.** Other registries spell keys differently, so the
//!   [record index](record_index) remembers each spelling, and a [`Draft`] deletes them all.

mod annotations;
mod apply;
mod content;
mod draft;
mod key;
mod parsed;
mod placeholder;
mod record_index;
mod settings;
pub(crate) mod subject;
mod version;

use std::sync::Arc;

use engine::metadata::ChunkedMap;
use serde::{Deserialize, Deserializer, Serialize};
use uuid::Uuid;

pub(crate) use self::annotations::{Metadata, RuleSet};
pub(crate) use self::content::{Content, Reference};
pub(crate) use self::draft::Draft;
pub(crate) use self::key::{Slot, SubjectVersion};
pub(crate) use self::parsed::Parsed;
use self::placeholder::Placeholder;
use self::record_index::RecordIndex;
pub(crate) use self::settings::{Config, Level, Mode};
pub(crate) use self::version::Version;

/// All subjects, schemas and settings. A clone takes constant time. It never parses a schema.
#[derive(Clone, Debug, Default)]
pub(crate) struct Catalog {
    versions: ChunkedMap<SubjectVersion, Arc<Version>>,
    /// The id, the context, the rank and the subject version of each version.
    ids: ChunkedMap<(i32, Arc<str>, i64, SubjectVersion), ()>,
    /// The guid, the rank and the subject version of each version.
    guids: ChunkedMap<(Uuid, i64, SubjectVersion), ()>,
    /// The target and the origin of each reference.
    references: ChunkedMap<(SubjectVersion, SubjectVersion), ()>,
    configs: ChunkedMap<Arc<str>, Arc<Config>>,
    modes: ChunkedMap<Arc<str>, Mode>,
    contexts: ChunkedMap<Arc<str>, ()>,
    /// The greatest id that each context has seen, even if it is deleted.
    greatest_ids: ChunkedMap<Arc<str>, i32>,
    placeholders: ChunkedMap<Arc<str>, Placeholder>,
    record_index: RecordIndex,
    /// The greatest offset of an unreadable record.
    unreadable: Option<i64>,
    next_offset: i64,
}

impl Catalog {
    /// Returns a version, even if it is soft-deleted.
    pub(crate) fn version(&self, subject_version: &SubjectVersion) -> Option<&Version> {
        self.versions.get(subject_version).map(Arc::as_ref)
    }

    /// Returns all versions of a subject, oldest first.
    pub(crate) fn versions(&self, subject: &str) -> impl Iterator<Item = &Version> {
        self.versions
            .range(move |subject_version| (*subject_version.subject).cmp(subject))
            .map(|(_, version)| &**version)
    }

    /// Returns the principal that has registered a version, unless it was an administrator.
    pub(crate) fn owner_of(&self, version: &Version) -> Option<Arc<str>> {
        self.record_index.owner(&Slot::Version(version.subject_version.clone()))
    }

    /// Returns whether a subject has a version, even a soft-deleted one.
    pub(crate) fn has_subject(&self, subject: &str) -> bool {
        self.versions(subject).next().is_some()
    }

    /// Returns the newest version of a subject that is not deleted.
    pub(crate) fn latest(&self, subject: &str) -> Option<&Version> {
        self.versions(subject).filter(|version| !version.is_deleted).last()
    }

    /// Returns the versions of all subjects that begin with `prefix`, sorted by subject and
    /// version.
    pub(crate) fn versions_below(&self, prefix: &str) -> impl Iterator<Item = &Version> {
        let found = self.versions.range(move |subject_version| {
            if subject_version.subject.starts_with(prefix) {
                std::cmp::Ordering::Equal
            } else {
                (*subject_version.subject).cmp(prefix)
            }
        });
        found.map(|(_, version)| &**version)
    }

    /// Returns the versions of a subject, or those of all subjects if `scope` is a context.
    pub(crate) fn versions_in(&self, scope: &str) -> impl Iterator<Item = &Version> {
        self.versions_below(scope).filter(move |version| {
            *version.subject_version.subject == *scope || version.context() == scope
        })
    }

    /// Returns the versions that have an id in a context. The first one defines the id.
    pub(crate) fn versions_with_id(
        &self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = &Version> {
        let found = self.ids.range(move |key| (key.0, &*key.1).cmp(&(id, context)));
        found.filter_map(|(key, ())| self.version(&key.3))
    }

    /// Returns the versions that have a guid, in all contexts. The first one defines the guid.
    pub(crate) fn with_guid(&self, guid: Uuid) -> impl Iterator<Item = &Version> {
        let found = self.guids.range(move |key| key.0.cmp(&guid));
        found.filter_map(|(key, ())| self.version(&key.2))
    }

    /// Returns the schema that an id stands for in a context.
    pub(crate) fn content_of(&self, context: &str, id: i32) -> Option<&Content> {
        self.versions_with_id(context, id).next().map(|version| &version.content)
    }

    /// Returns the id that stands for a schema in a context.
    pub(crate) fn id_of(&self, context: &str, content: &Content) -> Option<i32> {
        let same_guid =
            self.with_guid(content.guid()).filter(|version| version.context() == context);
        same_guid
            .map(|version| version.id)
            .find(|&id| self.content_of(context, id) == Some(content))
    }

    /// Returns the versions that refer to a version.
    pub(crate) fn referrers(&self, target: &SubjectVersion) -> impl Iterator<Item = &Version> {
        let found = self.references.range(move |key| key.0.cmp(target));
        found.filter_map(|(key, ())| self.version(&key.1))
    }

    /// Returns the greatest id that a context has seen, or 0.
    pub(crate) fn greatest_id(&self, context: &str) -> i32 {
        self.greatest_ids.get(context).copied().unwrap_or(0)
    }

    /// Returns the prefixes of all contexts except the default one.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = &str> {
        self.contexts.iter().map(|(context, ())| &**context)
    }

    /// Returns the size that counts against `schema.registry.max.bytes`.
    pub(crate) fn bytes(&self) -> usize {
        self.record_index.bytes()
    }

    /// Returns the part of that size that is charged to a principal.
    pub(crate) fn bytes_of(&self, owner: &str) -> usize {
        self.record_index.bytes_of(owner)
    }

    /// Returns the offset of the last unreadable record, unless an administrator has accepted it.
    pub(crate) fn unaccepted_offset(&self) -> Option<i64> {
        self.unreadable.filter(|&offset| Some(offset) > self.placeholder("").accepted)
    }

    fn placeholder(&self, context: &str) -> Placeholder {
        self.placeholders.get(context).copied().unwrap_or_default()
    }
}

/// Reads `null` as the default value. Clients and registries write both for an empty collection.
pub(crate) fn or_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// Writes a value as compact JSON.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("the registry's maps have strings as keys")
}
