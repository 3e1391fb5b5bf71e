//! The effect of each record on the catalog.

use std::sync::Arc;

use serde::Deserialize;

use super::annotations::tree_bytes;
use super::key::Key;
use super::parsed::Parsed;
use super::placeholder::Placeholder;
use super::{Catalog, Config, Mode, Slot, SubjectVersion, Version, subject};
use crate::record::Entry;

/// The memory that a slot takes besides its key and its value.
const SLOT_BYTES: usize = 512;

/// The memory that a reference takes besides its names.
const REFERENCE_BYTES: usize = 160;

#[derive(Deserialize)]
struct ModeValue {
    mode: String,
}

#[derive(Deserialize)]
struct DeleteSubjectValue {
    version: Option<i32>,
}

impl Catalog {
    /// Applies the record at `offset`. It accepts anything, and copies the bytes that it keeps.
    pub(crate) fn apply(&mut self, offset: i64, entry: &Entry) {
        self.apply_parsed(Parsed::new(offset, entry.clone()));
    }

    /// Like [`Self::apply`], for a record that has been read.
    pub(crate) fn apply_parsed(&mut self, record: Parsed) {
        let offset = record.offset;
        self.next_offset = offset.saturating_add(1);
        if self.apply_readable(record).is_none() {
            self.record_unreadable(offset);
        }
    }

    /// Records a damaged batch, or a record without a key. Either may have held an id.
    pub(crate) fn record_unreadable(&mut self, offset: i64) {
        self.unreadable = self.unreadable.max(Some(offset));
    }

    /// Returns `None` if the record is unreadable.
    fn apply_readable(&mut self, record: Parsed) -> Option<()> {
        let Parsed { offset, ref entry, key, version } = record;
        // Old releases of Karapace delete with an empty value, and restored backups have JSON for
        // it.
        let value =
            entry.value.as_deref().filter(|value| !matches!(*value, b"" | b"\"\"" | b"null"));
        match (key?, value) {
            (Key::Slot { slot, sequence }, Some(value)) => {
                let is_late = sequence.is_some_and(|expected| expected != offset);
                let effect = match version {
                    Some(version) => self.fill_version(version, offset, value.len(), is_late),
                    None => self.fill_setting(&slot, value)?,
                };
                match effect {
                    Effect::Filled { bytes } => {
                        self.record_index.fill(slot, entry, SLOT_BYTES + entry.key.len() + bytes);
                    }
                    Effect::Ignored => self.record_index.add_key(&slot, &entry.key),
                }
            }
            (Key::Slot { slot, .. }, None) => self.empty(&slot, entry),
            (Key::DeleteSubject(subject), Some(value)) => {
                let value: DeleteSubjectValue = serde_json::from_slice(value).ok()?;
                self.soft_delete(&subject, value.version.unwrap_or(i32::MAX));
            }
            (Key::ClearSubject(scope), Some(_)) => self.clear(&scope, entry),
            (Key::DeleteSubject(_) | Key::ClearSubject(_), None) | (Key::Other, _) => {}
        }
        Some(())
    }

    fn fill_setting(&mut self, slot: &Slot, value: &[u8]) -> Option<Effect> {
        match slot {
            Slot::Version(_) => None,
            Slot::Config(scope) => {
                let mut config: Config = serde_json::from_slice(value).ok()?;
                config.other.retain(|name, value| name != "subject" && !value.is_null());
                self.configs.insert(scope.clone(), Arc::new(config));
                Some(Effect::Filled { bytes: tree_bytes(value) })
            }
            Slot::Mode(scope) => {
                let value: ModeValue = serde_json::from_slice(value).ok()?;
                self.modes
                    .insert(scope.clone(), Mode::named(&value.mode).unwrap_or(Mode::ReadOnly));
                Some(Effect::Filled { bytes: 0 })
            }
            Slot::Context(context) if context.is_empty() => Some(Effect::Ignored),
            Slot::Context(context) => {
                self.contexts.insert(context.clone(), ());
                Some(Effect::Filled { bytes: 0 })
            }
        }
    }

    fn fill_version(
        &mut self,
        mut version: Version,
        offset: i64,
        value_bytes: usize,
        is_late: bool,
    ) -> Effect {
        let (context, name) = subject::split(&version.subject_version.subject);
        if version.id > self.greatest_id(context) {
            self.greatest_ids.insert(context.into(), version.id);
        }
        if name == subject::PLACEHOLDER {
            self.placeholders.insert(context.into(), Placeholder::read(&version));
            return Effect::Filled { bytes: value_bytes };
        }
        // If two of Redpanda's nodes write the same version at once, the first one wins.
        let differs = |old: &Version| old.id != version.id || old.content != version.content;
        if let Some(old) = self.version(&version.subject_version) {
            if is_late && differs(old) {
                return Effect::Ignored;
            }
            // Unless the record states a rank, the version keeps that of its first record.
            if old.id == version.id && version.rank == offset {
                version.rank = old.rank;
            }
            self.remove_version(&version.subject_version);
        }
        let annotation_bytes = version.content.annotation_memory();
        let bytes =
            value_bytes + annotation_bytes + REFERENCE_BYTES * version.content.references.len();
        self.insert_version(version);
        Effect::Filled { bytes }
    }

    fn empty(&mut self, slot: &Slot, entry: &Entry) {
        match slot {
            // A placeholder stays in memory: its id stays used even if its record is deleted.
            Slot::Version(subject_version) => self.remove_version(subject_version),
            Slot::Config(scope) => _ = self.configs.remove(scope),
            Slot::Mode(scope) => _ = self.modes.remove(scope),
            Slot::Context(context) => _ = self.contexts.remove(context),
        }
        self.record_index.empty(slot, &entry.key);
    }

    fn insert_version(&mut self, version: Version) {
        let subject_version = &version.subject_version;
        self.ids.insert(
            (version.id, version.context().into(), version.rank, subject_version.clone()),
            (),
        );
        self.guids.insert((version.guid, version.rank, subject_version.clone()), ());
        for target in version.targets() {
            self.references.insert((target, subject_version.clone()), ());
        }
        self.versions.insert(subject_version.clone(), Arc::new(version));
    }

    fn remove_version(&mut self, subject_version: &SubjectVersion) {
        let Some(version) = self.versions.remove(subject_version) else { return };
        self.ids.remove(&(
            version.id,
            version.context().into(),
            version.rank,
            subject_version.clone(),
        ));
        self.guids.remove(&(version.guid, version.rank, subject_version.clone()));
        for target in version.targets() {
            self.references.remove(&(target, subject_version.clone()));
        }
    }

    fn soft_delete(&mut self, subject: &str, last: i32) {
        let live = self
            .versions(subject)
            .filter(|version| !version.is_deleted && version.subject_version.version <= last);
        let subject_versions: Vec<SubjectVersion> =
            live.map(|version| version.subject_version.clone()).collect();
        for subject_version in &subject_versions {
            if let Some(version) = self.versions.get_mut(subject_version) {
                Arc::make_mut(version).is_deleted = true;
            }
        }
    }

    fn clear(&mut self, scope: &str, entry: &Entry) {
        let deleted = self.versions_in(scope).filter(|version| version.is_deleted);
        let slots: Vec<Slot> =
            deleted.map(|version| Slot::Version(version.subject_version.clone())).collect();
        for slot in &slots {
            self.empty(slot, entry);
        }
    }
}

/// The effect of a readable record with a value.
enum Effect {
    /// It has set its slot, whose value now takes this much memory.
    Filled {
        bytes: usize,
    },
    Ignored,
}
