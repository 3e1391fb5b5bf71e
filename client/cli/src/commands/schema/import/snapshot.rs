//! The contents of a registry.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures::{StreamExt, stream};
use schemas::RegistryError;

use crate::commands::schema::endpoint::{Endpoint, READS_AT_ONCE, none_if_not_found};
use crate::commands::schema::setting::{Fields, Setting};
use crate::commands::schema::stored::StoredSchema;
use crate::commands::schema::subject::{VersionArg, context_of, referenced};
use crate::failure::Failure;

/// The versions and settings of a registry. It may change while they are read; the next pass
/// catches up.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// All versions, including the soft-deleted ones.
    pub(super) versions: BTreeMap<VersionKey, StoredSchema>,
    pub(super) deleted: BTreeSet<VersionKey>,
    /// The settings of subjects and contexts, and the global ones that differ from those of a new
    /// registry.
    pub(super) settings: BTreeMap<(Setting, Option<String>), Fields>,
}

/// A subject and the number of a version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct VersionKey {
    pub(super) subject: String,
    pub(super) version: i32,
}

impl Snapshot {
    /// Reads the global settings, and these subjects and contexts.
    pub(super) async fn read(
        endpoint: &Endpoint,
        scopes: &BTreeSet<String>,
    ) -> Result<Self, Failure> {
        let scopes = scopes.iter().map(|scope| Some(scope.as_str())).chain([None]);
        let reads = stream::iter(scopes).map(|scope| Self::read_scope(endpoint, scope));
        let mut parts = reads.buffer_unordered(READS_AT_ONCE);
        let mut whole = Self::default();
        while let Some(part) = parts.next().await {
            let part = part.map_err(|error| read_failure(endpoint, error))?;
            whole.versions.extend(part.versions);
            whole.deleted.extend(part.deleted);
            whole.settings.extend(part.settings);
        }
        Ok(whole)
    }

    /// Drops the modes of the subjects if all of them have the global one. Some registries report
    /// that as each subject's own.
    pub(super) fn without_inherited_modes(mut self) -> Self {
        let initial = Setting::Mode.initial();
        let global = self.settings.get(&(Setting::Mode, None)).unwrap_or(&initial);
        let live = self.versions.keys().filter(|key| !self.deleted.contains(key));
        let keys = BTreeSet::from_iter(live.map(|key| (Setting::Mode, Some(key.subject.clone()))));
        if keys.iter().all(|key| self.settings.get(key) == Some(global)) {
            self.settings.retain(|key, _| !keys.contains(key));
        }
        self
    }

    async fn read_scope(endpoint: &Endpoint, scope: Option<&str>) -> Result<Self, RegistryError> {
        let mut part = Self::default();
        for setting in [Setting::Compatibility, Setting::Mode] {
            let fields = setting.read(endpoint, scope, false).await?;
            if let Some(fields) =
                fields.filter(|fields| scope.is_some() || !is_initial(setting, fields))
            {
                part.settings.insert((setting, scope.map(str::to_owned)), fields);
            }
        }
        if let Some(subject) = scope.filter(|scope| is_subject(scope)) {
            part.read_versions(endpoint, subject).await?;
        }
        Ok(part)
    }

    async fn read_versions(
        &mut self,
        endpoint: &Endpoint,
        subject: &str,
    ) -> Result<(), RegistryError> {
        // In the other order, a version that is registered in between would seem deleted.
        let Some(all) = none_if_not_found(endpoint.versions(subject, true).await)? else {
            return Ok(());
        };
        let live = none_if_not_found(endpoint.versions(subject, false).await)?.unwrap_or_default();
        for version in all {
            let stored = StoredSchema::read(endpoint, subject, VersionArg::Number(version)).await;
            let Some(stored) = none_if_not_found(stored)? else { continue };
            let key = VersionKey { subject: subject.to_owned(), version };
            if !live.contains(&version) {
                self.deleted.insert(key.clone());
            }
            self.versions.insert(key, stored);
        }
        Ok(())
    }
}

impl VersionKey {
    /// Returns the versions to which the schema of this version refers.
    pub(super) fn references(&self, stored: &StoredSchema) -> impl Iterator<Item = Self> {
        let references = stored.references().iter();
        references
            .map(|to| Self { subject: referenced(&self.subject, &to.subject), version: to.version })
    }
}

impl fmt::Display for VersionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {} of \"{}\"", self.version, self.subject)
    }
}

/// Lists the contexts of a registry, and its subjects, including the soft-deleted ones.
pub(super) async fn scopes(endpoint: &Endpoint) -> Result<BTreeSet<String>, Failure> {
    let read_failure = |error| read_failure(endpoint, error);
    let mut scopes = endpoint.subjects(None, true).await.map_err(read_failure)?;
    let contexts =
        none_if_not_found(endpoint.get::<Vec<String>>("/contexts").await).map_err(read_failure)?;
    for context in contexts.into_iter().flatten().filter(|context| context != ".") {
        let prefix = format!(":{context}:");
        scopes.extend(endpoint.subjects(Some(&prefix), true).await.map_err(read_failure)?);
        scopes.insert(prefix);
    }
    Ok(scopes)
}

/// Returns whether a scope is a subject, and not a context.
pub(super) fn is_subject(scope: &str) -> bool {
    context_of(scope) != scope
}

/// Returns whether a global setting is that of a new registry. Some registries list their options
/// as `false`.
fn is_initial(setting: Setting, fields: &Fields) -> bool {
    let initial = setting.initial();
    fields.iter().all(|(key, value)| *value == false || initial.get(key) == Some(value))
}

fn read_failure(endpoint: &Endpoint, error: RegistryError) -> Failure {
    Failure::from(error).context(format!("cannot read the schemas of the {}", endpoint.name))
}
