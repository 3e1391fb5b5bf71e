//! The state of the registry: the result of applying the records of `_schemas` in order.
//!
//! # Invariants
//!
//! - **No id is assigned twice.** A new id lies above the greatest that its context has seen. If no
//!   version holds that id any longer, a [placeholder] holds a greater one.
//! - **Compaction does not change the state.** Other registries spell keys differently, so the
//!   [ledger] remembers each spelling, and a [`Draft`] deletes them all.

mod annotations;
mod apply;
mod content;
mod draft;
mod key;
mod ledger;
mod parsed;
mod placeholder;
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
pub(crate) use self::key::{Place, Slot};
use self::ledger::RecordIndex;
pub(crate) use self::parsed::Parsed;
use self::placeholder::Placeholder;
pub(crate) use self::settings::{Config, Level, Mode};
pub(crate) use self::version::Version;

/// All subjects, schemas and settings. A clone takes constant time. It never parses a schema.
#[derive(Clone, Debug, Default)]
pub(crate) struct Catalog {
    versions: ChunkedMap<Place, Arc<Version>>,
    /// The id, the context, the rank and the place of each version.
    ids: ChunkedMap<(i32, Arc<str>, i64, Place), ()>,
    /// The guid, the rank and the place of each version.
    guids: ChunkedMap<(Uuid, i64, Place), ()>,
    /// The target and the origin of each reference.
    references: ChunkedMap<(Place, Place), ()>,
    configs: ChunkedMap<Arc<str>, Arc<Config>>,
    modes: ChunkedMap<Arc<str>, Mode>,
    contexts: ChunkedMap<Arc<str>, ()>,
    /// The greatest id that each context has seen, even if it is deleted.
    greatest_ids: ChunkedMap<Arc<str>, i32>,
    placeholders: ChunkedMap<Arc<str>, Placeholder>,
    ledger: RecordIndex,
    /// The greatest offset of an unreadable record.
    unreadable: Option<i64>,
    next_offset: i64,
}

impl Catalog {
    /// Returns a version, even if it is soft-deleted.
    pub(crate) fn version(&self, place: &Place) -> Option<&Version> {
        self.versions.get(place).map(Arc::as_ref)
    }

    /// Returns all versions of a subject, oldest first.
    pub(crate) fn versions(&self, subject: &str) -> impl Iterator<Item = &Version> {
        self.versions.range(move |place| (*place.subject).cmp(subject)).map(|(_, it)| &**it)
    }

    /// Returns the principal that has registered a version, unless it was an administrator.
    pub(crate) fn owner_of(&self, version: &Version) -> Option<Arc<str>> {
        self.ledger.owner(&Slot::Version(version.place.clone()))
    }

    /// Returns whether a subject has a version, even a soft-deleted one.
    pub(crate) fn has_subject(&self, subject: &str) -> bool {
        self.versions(subject).next().is_some()
    }

    /// Returns the newest version of a subject that is not deleted.
    pub(crate) fn latest(&self, subject: &str) -> Option<&Version> {
        self.versions(subject).filter(|it| !it.is_deleted).last()
    }

    /// Returns the versions of all subjects that begin with `prefix`, sorted by place.
    pub(crate) fn versions_below(&self, prefix: &str) -> impl Iterator<Item = &Version> {
        let found = self.versions.range(move |place| {
            if place.subject.starts_with(prefix) {
                std::cmp::Ordering::Equal
            } else {
                (*place.subject).cmp(prefix)
            }
        });
        found.map(|(_, it)| &**it)
    }

    /// Returns the versions of a subject, or those of all subjects if `scope` is a context.
    pub(crate) fn versions_in(&self, scope: &str) -> impl Iterator<Item = &Version> {
        self.versions_below(scope)
            .filter(move |it| *it.place.subject == *scope || it.context() == scope)
    }

    /// Returns the versions that have an id in a context. The first one defines the id.
    pub(crate) fn holders(&self, context: &str, id: i32) -> impl Iterator<Item = &Version> {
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
        self.holders(context, id).next().map(|it| &it.content)
    }

    /// Returns the id that stands for a schema in a context.
    pub(crate) fn id_of(&self, context: &str, content: &Content) -> Option<i32> {
        let twins = self.with_guid(content.guid()).filter(|it| it.context() == context);
        twins.map(|it| it.id).find(|&id| self.content_of(context, id) == Some(content))
    }

    /// Returns the versions that refer to a version.
    pub(crate) fn referrers(&self, target: &Place) -> impl Iterator<Item = &Version> {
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

    /// Returns the size for which the registry's limit counts.
    pub(crate) fn bytes(&self) -> usize {
        self.ledger.bytes()
    }

    /// Returns the share of that size for which a principal pays.
    pub(crate) fn bytes_of(&self, owner: &str) -> usize {
        self.ledger.bytes_of(owner)
    }

    /// Returns the offset of the last unreadable record, unless an administrator has accepted it.
    pub(crate) fn unaccepted(&self) -> Option<i64> {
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
