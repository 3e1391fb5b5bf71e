//! Copying the versions of subjects, and their soft deletions.

use std::collections::BTreeSet;

use schemas::RegistryError;
use serde_json::json;

use super::journal::Journal;
use super::order::references_first;
use super::snapshot::{Place, Snapshot};
use super::target::Target;
use crate::commands::schema::stored::Stored;
use crate::commands::schema::subject::subject_path;
use crate::failure::Failure;

/// The copy of all versions, in one round.
pub(super) struct Versions<'a, 'out> {
    wanted: &'a Snapshot,
    present: &'a Snapshot,
    target: &'a mut Target,
    journal: &'a mut Journal<'out>,
    /// The subjects that have another history in the target. The import leaves them alone.
    diverged: BTreeSet<String>,
    /// The versions that the target lacks because of a conflict.
    missing: BTreeSet<&'a Place>,
}

impl<'a, 'out> Versions<'a, 'out> {
    pub(super) fn new(
        wanted: &'a Snapshot,
        present: &'a Snapshot,
        target: &'a mut Target,
        journal: &'a mut Journal<'out>,
    ) -> Self {
        let (diverged, missing) = Default::default();
        Self { wanted, present, target, journal, diverged, missing }
    }

    /// Copies the versions, and returns the subjects that have another history in the target.
    pub(super) async fn copy(mut self) -> Result<BTreeSet<String>, Failure> {
        let order = references_first(&self.wanted.versions);
        for place in &order {
            self.compare(place).await?;
        }
        for place in &order {
            self.register(place).await?;
        }
        // A version cannot be deleted while another one refers to it.
        for place in order.iter().rev() {
            self.delete(place).await?;
        }
        Ok(self.diverged)
    }

    /// Reports a version that differs in the target.
    async fn compare(&mut self, place: &'a Place) -> Result<(), Failure> {
        let wanted = &self.wanted.versions[place];
        let Some(present) = self.present.versions.get(place) else { return Ok(()) };
        if present.id != wanted.id {
            let why = format!("its id is {}, but {} in the target", wanted.id, present.id);
            self.diverge(place, &why);
        } else if !self.is_same_schema(place, wanted, present).await? {
            self.diverge(place, "the target has another schema");
        } else if self.present.deleted.contains(place) && !self.wanted.deleted.contains(place) {
            self.journal.conflict(&place.to_string(), "it is soft-deleted only in the target");
        }
        Ok(())
    }

    async fn is_same_schema(
        &self,
        place: &Place,
        wanted: &Stored,
        present: &Stored,
    ) -> Result<bool, RegistryError> {
        if wanted.schema == present.schema {
            let has_same_references = place.references(wanted).eq(place.references(present));
            return Ok(has_same_references && wanted.format() == present.format());
        }
        // Registries write the same schema in different ways, so the target must decide.
        let lookup = format!("{}?deleted=true", subject_path(&place.subject));
        match self.target.endpoint().call("POST", &lookup, Some(&json!(wanted))).await {
            Ok(known) => Ok(known["id"] == wanted.id),
            Err(RegistryError::Refused { status: 404 | 422, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn diverge(&mut self, place: &'a Place, why: &str) {
        self.journal.conflict(&place.to_string(), &format!("{why}, so the subject is left out"));
        self.diverged.insert(place.subject.clone());
        self.missing.insert(place);
    }

    async fn register(&mut self, place: &'a Place) -> Result<(), Failure> {
        if self.present.versions.contains_key(place) {
            return Ok(());
        }
        if self.diverged.contains(&place.subject) {
            self.missing.insert(place);
            return Ok(());
        }
        let stored = &self.wanted.versions[place];
        let refusal = match place.references(stored).find(|to| self.missing.contains(to)) {
            Some(to) => Some(format!("it refers to {to}, which was not copied")),
            None => self.target.register(place, stored).await?,
        };
        let what = format!("{place} with id {}", stored.id);
        let Some(why) = refusal else { return Ok(self.journal.copied(&what)?) };
        self.journal.conflict(&what, &why);
        self.missing.insert(place);
        Ok(())
    }

    async fn delete(&mut self, place: &Place) -> Result<(), Failure> {
        let is_due = self.wanted.deleted.contains(place) && !self.present.deleted.contains(place);
        if !is_due || self.missing.contains(place) || self.diverged.contains(&place.subject) {
            return Ok(());
        }
        let what = format!("the soft deletion of {place}");
        match self.target.delete(place).await? {
            None => self.journal.copied(&what)?,
            Some(why) => self.journal.conflict(&what, &why),
        }
        Ok(())
    }
}
