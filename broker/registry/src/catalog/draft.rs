//! The records of one change.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::key::unless_global;
use super::placeholder::Placeholder;
use super::{Catalog, Config, Mode, Slot, Version, subject, to_json};
use crate::part::Leadership;
use crate::record::Entry;

/// The number of ids that a context skips if records with ids may have been lost.
const SKIPPED_IDS: i32 = 100_000;

/// The id from which a context skips at least. An import may have brought ids far above those that
/// remain, such as Confluent Cloud's from 100,001 on, and nothing shows that they were lost.
const FIRST_ID_AFTER_LOSS: i32 = 1_000_000_000;

/// The maximum number of losses for which a context skips ids at once. A link's source may impose
/// any number.
const LOSSES_MAX: i64 = 1_000;

/// The maximum number of other registries' deletions that one change completes.
const ORPHANED_SLOTS_MAX: usize = 500;

/// Collects records for one batch, and applies them to its own copy of the catalog.
#[derive(Debug)]
pub(crate) struct Draft {
    catalog: Catalog,
    entries: Vec<Entry>,
    owner: Option<Arc<str>>,
    /// The contexts whose versions have changed.
    contexts: BTreeSet<String>,
}

impl Draft {
    /// Begins a change that is charged to `owner`. It first deletes the keys that other registries
    /// have left behind when they deleted a slot, because compaction would bring their records
    /// back.
    pub(crate) fn new(catalog: &Catalog, owner: Option<&Arc<str>>) -> Self {
        let mut draft = Self {
            catalog: catalog.clone(),
            entries: Vec::new(),
            owner: owner.cloned(),
            contexts: BTreeSet::new(),
        };
        for slot in catalog.record_index.orphans().take(ORPHANED_SLOTS_MAX) {
            draft.remove(slot);
        }
        draft
    }

    /// Returns an id that the context has never had, in the log of any replica. Returns `None` if
    /// no id is left.
    pub(crate) fn new_id(&mut self, context: &str, leadership: Leadership) -> Option<i32> {
        self.skip_for_losses(context, leadership.losses);
        self.skip_for_elections(context, leadership.elections);
        self.catalog.greatest_id(context).checked_add(1)
    }

    /// Skips the ids that acknowledged records may have had, if any were lost since the last skip.
    fn skip_for_losses(&mut self, context: &str, losses: i64) {
        let accepted = self.catalog.placeholder("").accepted;
        let old = self.catalog.placeholder(context);
        if (old.losses, old.accepted) != (losses, accepted) {
            let new_losses =
                losses.saturating_sub(old.losses).saturating_abs().clamp(1, LOSSES_MAX);
            let ids = SKIPPED_IDS * i32::try_from(new_losses).expect("the maximum fits");
            self.skip_lost(context, ids, Placeholder { losses, accepted, ..old });
        }
    }

    /// Skips one id for each election since the last skip.
    ///
    /// A former leader may have appended a schema that no other replica has. An unclean election
    /// can bring that record back, so its id must not belong to another schema by then. Each leader
    /// leaves at most one such record, because a change is decided only on acknowledged records,
    /// and is appended only directly after them.
    fn skip_for_elections(&mut self, context: &str, elections: i32) {
        let old = self.catalog.placeholder(context);
        // The count begins again if the log was copied from another cluster.
        let has_restarted = elections < old.elections;
        let ids = if has_restarted { elections } else { elections.saturating_sub(old.elections) };
        if ids > 0 {
            self.skip(context, ids, Placeholder { elections, ..old });
        }
    }

    /// Accepts the loss of the unreadable records. The other contexts skip ids when they next need
    /// one.
    pub(crate) fn accept_unreadable(&mut self) {
        let accepted = self.catalog.unreadable;
        let old = self.catalog.placeholder("");
        self.skip_lost("", SKIPPED_IDS, Placeholder { accepted, ..old });
    }

    /// Adds a version, and its context if that is new.
    pub(crate) fn add_version(&mut self, version: &Version) {
        let context = version.context();
        if !context.is_empty() && self.catalog.contexts.get(context).is_none() {
            let value = json!({"tenant": "default", "context": subject::context_name(context)});
            self.set(&Slot::Context(context.into()), to_json(&value));
        }
        self.set(&Slot::Version(version.subject_version.clone()), version.value(false));
        self.contexts.insert(context.into());
    }

    /// Soft-deletes a version. It stays charged to its owner.
    pub(crate) fn delete_version(&mut self, version: &Version) {
        let has_conflict = {
            let holders = self.catalog.versions_with_id(version.context(), version.id);
            let mut same_id_or_guid = holders.chain(self.catalog.with_guid(version.guid));
            same_id_or_guid.any(|other| other.content != version.content)
        };
        let mut deleted = version.clone();
        deleted.is_deleted = true;
        let slot = Slot::Version(version.subject_version.clone());
        let value = deleted.value(has_conflict);
        let owner = self.catalog.record_index.owner(&slot);
        self.push(Entry { key: slot.key().into(), value: Some(value.into()), owner });
    }

    /// Soft-deletes all versions of a subject.
    pub(crate) fn delete_subject(&mut self, subject: &str) {
        // Compaction keeps only this record, so it must also cover the versions of earlier ones.
        let last = self
            .catalog
            .versions(subject)
            .last()
            .map_or(0, |version| version.subject_version.version);
        let key = deletion_key(subject);
        let value = to_json(&json!({"subject": subject, "version": last}));
        self.push(Entry { key: key.into(), value: Some(value.into()), owner: None });
    }

    /// Lets compaction drop the soft deletion of a subject. All its versions must be gone.
    pub(crate) fn forget_deletion(&mut self, subject: &str) {
        self.push(Entry { key: deletion_key(subject).into(), value: None, owner: None });
    }

    pub(crate) fn set_config(&mut self, scope: &str, mut config: Config) {
        if let Some(subject) = unless_global(scope) {
            config.other.insert("subject".into(), Value::from(subject));
        }
        self.set(&Slot::Config(scope.into()), to_json(&config));
    }

    pub(crate) fn set_mode(&mut self, scope: &str, mode: Mode) {
        let value = match unless_global(scope) {
            Some(subject) => json!({"subject": subject, "mode": mode.name()}),
            None => json!({"mode": mode.name()}),
        };
        self.set(&Slot::Mode(scope.into()), to_json(&value));
    }

    /// Deletes a slot permanently, under each spelling of its key.
    pub(crate) fn remove(&mut self, slot: &Slot) {
        for key in self.catalog.record_index.keys(slot) {
            self.push(Entry { key, value: None, owner: None });
        }
        if let Slot::Version(subject_version) = slot {
            self.contexts.insert(subject::split(&subject_version.subject).0.into());
        }
    }

    /// Adds the placeholders that the change needs. Returns the catalog after it, and its records.
    pub(crate) fn finish(mut self) -> (Catalog, Vec<Entry>) {
        for context in std::mem::take(&mut self.contexts) {
            let old = self.catalog.placeholder(&context);
            let greatest = self.catalog.greatest_id(&context);
            let is_held = |id| self.catalog.content_of(&context, id).is_some();
            let would_be_forgotten = greatest != old.id && !is_held(greatest);
            // An import may take the placeholder's id, and other registries must not see it twice.
            let is_displaced = old.id > 0 && is_held(old.id);
            if would_be_forgotten || is_displaced {
                self.skip(&context, 1, old);
            }
        }
        (self.catalog, self.entries)
    }

    /// Like [`Self::skip`], but also past the ids of any lost import.
    fn skip_lost(&mut self, context: &str, ids: i32, placeholder: Placeholder) {
        let below_first =
            FIRST_ID_AFTER_LOSS.saturating_sub(self.catalog.greatest_id(context)).max(0);
        self.skip(context, ids + below_first, placeholder);
    }

    /// Writes `placeholder` with an id that is `ids` above the context's greatest id.
    fn skip(&mut self, context: &str, ids: i32, placeholder: Placeholder) {
        let id = self.catalog.greatest_id(context).saturating_add(ids);
        let version = Placeholder { id, ..placeholder }.version(context);
        self.set(&Slot::Version(version.subject_version.clone()), version.value(false));
    }

    fn set(&mut self, slot: &Slot, value: Vec<u8>) {
        let owner = self.owner.clone();
        self.push(Entry { key: slot.key().into(), value: Some(value.into()), owner });
    }

    fn push(&mut self, entry: Entry) {
        self.catalog.apply(self.catalog.next_offset, &entry);
        self.entries.push(entry);
    }
}

/// Returns the key of the record that soft-deletes a subject.
fn deletion_key(subject: &str) -> Vec<u8> {
    to_json(&json!({"keytype": "DELETE_SUBJECT", "subject": subject, "magic": 0}))
}
