//! Copying configs and modes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::reporter::Reporter;
use super::snapshot::Snapshot;
use super::target::Target;
use crate::commands::schema::setting::{Fields, Setting};
use crate::failure::Failure;

/// The values that were last equal in both registries in this run. They distinguish a change of the
/// source from one of the target.
#[derive(Debug, Default)]
pub(super) struct Settings {
    last_synced: BTreeMap<(Setting, Option<String>), Fields>,
}

/// The state of both registries in one pass.
#[derive(Clone, Copy, Debug)]
pub(super) struct Comparison<'a> {
    pub(super) wanted: &'a Snapshot,
    pub(super) present: &'a Snapshot,
    /// The subjects that the import leaves alone.
    pub(super) diverged: &'a BTreeSet<String>,
}

impl Settings {
    /// Copies one setting of all scopes.
    pub(super) async fn copy(
        &mut self,
        setting: Setting,
        comparison: Comparison<'_>,
        target: &mut Target,
        reporter: &mut Reporter<'_>,
    ) -> Result<(), Failure> {
        // The global value comes last, because it may forbid the other changes.
        for scope in self.changed_scopes(setting, comparison).into_iter().rev() {
            let what = describe(setting, scope.as_deref());
            let key = (setting, scope);
            let wanted = comparison.wanted.settings.get(&key);
            let present = comparison.present.settings.get(&key);
            if !has_value(present, wanted) {
                let refusal = if present.is_none() || has_value(present, self.last_synced.get(&key))
                {
                    target.set(setting, key.1.as_deref(), wanted).await?
                } else {
                    Some(format!("it is {}, but {} in the target", json!(wanted), json!(present)))
                };
                if let Some(reason) = refusal {
                    reporter.conflict(&what, &reason);
                    continue;
                }
                reporter.copied(&format!("{what}: {}", shown(setting, wanted)))?;
            }
            match wanted {
                Some(wanted) => self.last_synced.insert(key, wanted.clone()),
                None => self.last_synced.remove(&key),
            };
        }
        Ok(())
    }

    /// Returns the scopes whose value in the source has changed since it was last copied.
    fn changed_scopes(
        &self,
        setting: Setting,
        comparison: Comparison<'_>,
    ) -> BTreeSet<Option<String>> {
        let wanted = &comparison.wanted.settings;
        let keys = wanted.keys().chain(self.last_synced.keys());
        keys.filter(|key| key.0 == setting && wanted.get(key) != self.last_synced.get(key))
            .map(|(_, scope)| scope.clone())
            .filter(|scope| {
                scope.as_ref().is_none_or(|subject| !comparison.diverged.contains(subject))
            })
            .collect()
    }
}

/// Returns whether the target has a value. It may add fields of its own, and leave out those that
/// are `false`.
fn has_value(present: Option<&Fields>, value: Option<&Fields>) -> bool {
    let (Some(present), Some(value)) = (present, value) else { return present == value };
    value
        .iter()
        .all(|(key, field)| present.get(key).map_or(*field == false, |other| other == field))
}

fn describe(setting: Setting, scope: Option<&str>) -> String {
    match scope {
        Some(scope) => format!("the {} of \"{scope}\"", setting.name()),
        None => format!("the global {}", setting.name()),
    }
}

fn shown(setting: Setting, fields: Option<&Fields>) -> &str {
    fields.and_then(|fields| setting.value(fields)).unwrap_or("the default")
}
