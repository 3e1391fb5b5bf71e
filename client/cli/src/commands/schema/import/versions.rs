//! Copying the versions of subjects, and their soft deletions.

use std::collections::BTreeSet;

use schemas::RegistryError;
use serde_json::json;

use super::order::references_first;
use super::reporter::Reporter;
use super::snapshot::{Snapshot, VersionKey};
use super::target::Target;
use crate::commands::schema::stored::StoredSchema;
use crate::commands::schema::subject::subject_path;
use crate::failure::Failure;

/// The copy of all versions, in one pass.
pub(super) struct Versions<'a, 'out> {
    wanted: &'a Snapshot,
    present: &'a Snapshot,
    target: &'a mut Target,
    reporter: &'a mut Reporter<'out>,
    /// The subjects that have another history in the target. The import leaves them alone.
    diverged: BTreeSet<String>,
    /// The versions that the target lacks because of a conflict.
    missing: BTreeSet<&'a VersionKey>,
}

impl<'a, 'out> Versions<'a, 'out> {
    pub(super) fn new(
        wanted: &'a Snapshot,
        present: &'a Snapshot,
        target: &'a mut Target,
        reporter: &'a mut Reporter<'out>,
    ) -> Self {
        let (diverged, missing) = Default::default();
        Self { wanted, present, target, reporter, diverged, missing }
    }

    /// Copies the versions, and returns the subjects that have another history in the target.
    pub(super) async fn copy(mut self) -> Result<BTreeSet<String>, Failure> {
        let order = references_first(&self.wanted.versions);
        for key in &order {
            self.compare(key).await?;
        }
        for key in &order {
            self.register(key).await?;
        }
        // A version cannot be deleted while another one refers to it.
        for key in order.iter().rev() {
            self.delete(key).await?;
        }
        Ok(self.diverged)
    }

    /// Reports a version that differs in the target.
    async fn compare(&mut self, key: &'a VersionKey) -> Result<(), Failure> {
        let wanted = &self.wanted.versions[key];
        let Some(present) = self.present.versions.get(key) else { return Ok(()) };
        if present.id != wanted.id {
            let reason = format!("its id is {}, but {} in the target", wanted.id, present.id);
            self.diverge(key, &reason);
        } else if !self.is_same_schema(key, wanted, present).await? {
            self.diverge(key, "the target has another schema");
        } else if self.present.deleted.contains(key) && !self.wanted.deleted.contains(key) {
            self.reporter.conflict(&key.to_string(), "it is soft-deleted only in the target");
        }
        Ok(())
    }

    async fn is_same_schema(
        &self,
        key: &VersionKey,
        wanted: &StoredSchema,
        present: &StoredSchema,
    ) -> Result<bool, RegistryError> {
        if wanted.schema == present.schema {
            let has_same_references = key.references(wanted).eq(key.references(present));
            return Ok(has_same_references && wanted.format() == present.format());
        }
        // Registries write the same schema in different ways, so the target must decide.
        let lookup = format!("{}?deleted=true", subject_path(&key.subject));
        match self.target.endpoint().call("POST", &lookup, Some(&json!(wanted))).await {
            Ok(known) => Ok(known["id"] == wanted.id),
            Err(RegistryError::Refused { status: 404 | 422, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn diverge(&mut self, key: &'a VersionKey, reason: &str) {
        self.reporter.conflict(&key.to_string(), &format!("{reason}, so the subject is left out"));
        self.diverged.insert(key.subject.clone());
        self.missing.insert(key);
    }

    async fn register(&mut self, key: &'a VersionKey) -> Result<(), Failure> {
        if self.present.versions.contains_key(key) {
            return Ok(());
        }
        if self.diverged.contains(&key.subject) {
            self.missing.insert(key);
            return Ok(());
        }
        let stored = &self.wanted.versions[key];
        let refusal = match key.references(stored).find(|to| self.missing.contains(to)) {
            Some(to) => Some(format!("it refers to {to}, which was not copied")),
            None => self.target.register(key, stored).await?,
        };
        let what = format!("{key} with id {}", stored.id);
        let Some(reason) = refusal else { return Ok(self.reporter.copied(&what)?) };
        self.reporter.conflict(&what, &reason);
        self.missing.insert(key);
        Ok(())
    }

    async fn delete(&mut self, key: &VersionKey) -> Result<(), Failure> {
        let needs_deletion =
            self.wanted.deleted.contains(key) && !self.present.deleted.contains(key);
        if !needs_deletion || self.missing.contains(key) || self.diverged.contains(&key.subject) {
            return Ok(());
        }
        let what = format!("the soft deletion of {key}");
        match self.target.delete(key).await? {
            None => self.reporter.copied(&what)?,
            Some(reason) => self.reporter.conflict(&what, &reason),
        }
        Ok(())
    }
}
