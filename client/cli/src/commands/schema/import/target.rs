//! The registry that an import writes to.

use std::collections::BTreeMap;

use schemas::RegistryError;
use serde_json::json;

use super::snapshot::{Snapshot, VersionKey, is_subject};
use crate::commands::schema::endpoint::{Endpoint, none_if_not_found};
use crate::commands::schema::setting::{Fields, Setting};
use crate::commands::schema::stored::StoredSchema;
use crate::commands::schema::subject::{subject_path, version_path};
use crate::failure::Failure;

/// The mode in which a client chooses ids and versions.
const IMPORT: &str = "IMPORT";

/// The reason why the target has refused one change. The other changes may still succeed.
pub(super) type Refusal = Option<String>;

/// Makes the changes of an import, unless it is a dry run.
///
/// Only the subjects that change get the mode IMPORT, so the clients of the others notice nothing.
#[derive(Debug)]
pub(super) struct Target {
    endpoint: Endpoint,
    is_dry_run: bool,
    /// The modes of the subjects at the beginning of the pass.
    modes: BTreeMap<String, Fields>,
    /// The subjects that may be in the mode IMPORT because of an import, with their earlier modes.
    in_import_mode: BTreeMap<String, Option<Fields>>,
}

impl Target {
    pub(super) fn new(endpoint: Endpoint, is_dry_run: bool) -> Self {
        Self { endpoint, is_dry_run, modes: BTreeMap::new(), in_import_mode: BTreeMap::new() }
    }

    pub(super) fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Remembers the modes to restore. An import that was killed has left subjects in the mode
    /// IMPORT, which is not their own.
    pub(super) fn record_modes(&mut self, wanted: &Snapshot, present: &mut Snapshot) {
        self.modes.clear();
        present.settings.retain(|key, fields| {
            let (Setting::Mode, Some(scope)) = key else { return true };
            let is_left_over = is_subject(scope)
                && Setting::Mode.value(fields) == Some(IMPORT)
                && wanted.settings.get(key) != Some(fields);
            if !is_left_over {
                self.modes.insert(scope.clone(), fields.clone());
            } else if !self.is_dry_run {
                self.in_import_mode.entry(scope.clone()).or_default();
            }
            !is_left_over
        });
    }

    /// Gives each subject its earlier mode again.
    pub(super) async fn restore_modes(&mut self) -> Result<(), Failure> {
        while let Some((subject, mode)) = self.in_import_mode.first_key_value() {
            self.write(Setting::Mode, Some(subject), mode.as_ref()).await.map_err(|error| {
                Failure::from(error)
                    .context(format!(
                        "subjects such as \"{subject}\" may be left in the mode IMPORT"
                    ))
                    .advise("run the import again, which ends that mode")
            })?;
            self.in_import_mode.pop_first();
        }
        Ok(())
    }

    /// Registers a version with its id.
    pub(super) async fn register(
        &mut self,
        key: &VersionKey,
        stored: &StoredSchema,
    ) -> Result<Refusal, Failure> {
        if self.is_dry_run {
            return Ok(None);
        }
        self.enter_import_mode(&key.subject).await?;
        let target = format!("{}/versions", subject_path(&key.subject));
        if let Err(error) = self.endpoint.call("POST", &target, Some(&json!(stored))).await {
            return refusal(error);
        }
        // A registry that already has the schema may answer with its own id and version.
        let path = version_path(&key.subject, key.version);
        let copy: Option<StoredSchema> = none_if_not_found(self.endpoint.get(&path).await)?;
        let is_kept = copy.is_some_and(|copy| copy.id == stored.id);
        Ok((!is_kept).then(|| "the target has the schema with another id or version".into()))
    }

    /// Soft-deletes a version.
    pub(super) async fn delete(&mut self, key: &VersionKey) -> Result<Refusal, Failure> {
        if self.is_dry_run {
            return Ok(None);
        }
        self.enter_import_mode(&key.subject).await?;
        let path = version_path(&key.subject, key.version);
        none_if_not_found(self.endpoint.call("DELETE", &path, None).await)
            .map_or_else(refusal, |_| Ok(None))
    }

    /// Sets a setting, or removes it.
    pub(super) async fn set(
        &mut self,
        setting: Setting,
        scope: Option<&str>,
        fields: Option<&Fields>,
    ) -> Result<Refusal, Failure> {
        if self.is_dry_run {
            return Ok(None);
        }
        // The config of a read-only subject cannot change.
        if let Some(subject) = scope.filter(|scope| is_subject(scope) && setting != Setting::Mode) {
            self.enter_import_mode(subject).await?;
        }
        self.write(setting, scope, fields).await.map_or_else(refusal, |()| Ok(None))
    }

    /// Puts a subject into the mode IMPORT.
    async fn enter_import_mode(&mut self, subject: &str) -> Result<(), Failure> {
        if self.in_import_mode.contains_key(subject) {
            return Ok(());
        }
        // Record it first: the request may take effect even if its response never arrives.
        self.in_import_mode.insert(subject.to_owned(), self.modes.get(subject).cloned());
        let mode = Setting::Mode.fields(IMPORT);
        let written = self.write(Setting::Mode, Some(subject), Some(&mode)).await;
        if let Err(RegistryError::Refused { status: 400..500, .. }) = written {
            self.in_import_mode.remove(subject);
        }
        let what = format!("cannot put \"{subject}\" into the mode IMPORT");
        written.map_err(|error| Failure::from(error).context(what))
    }

    async fn write(
        &self,
        setting: Setting,
        scope: Option<&str>,
        fields: Option<&Fields>,
    ) -> Result<(), RegistryError> {
        let Some(fields) = fields else { return setting.unset(&self.endpoint, scope).await };
        // Without `force`, the mode IMPORT would erase the soft-deleted versions.
        setting.write(&self.endpoint, scope, fields.clone(), setting == Setting::Mode).await
    }
}

/// Distinguishes the refusal of one change from an error that ends the pass.
fn refusal(error: RegistryError) -> Result<Refusal, Failure> {
    match error {
        RegistryError::Refused { status: 404 | 409 | 413 | 422, code, message, .. } => {
            Ok(Some(format!("{message} (error {code})")))
        }
        other => Err(other.into()),
    }
}
