//! The comparison of a new schema with a subject's versions.

use schemas::Incompatibility;
use serde::Serialize;

use super::call::Call;
use super::candidate::Candidate;
use super::checks::Purpose;
use super::failure::{Failure, Outcome};
use super::imports::intern_stored;
use crate::catalog::{Level, Version};

/// The maximum number of reasons in a response.
const REASONS_MAX: usize = 100;

/// The reasons why a schema may not follow some versions.
#[derive(Debug)]
pub(super) struct Comparison {
    level: Level,
    pub(super) reasons: Vec<Reason>,
}

/// An incompatibility with one version.
#[derive(Debug, Serialize)]
pub(super) struct Reason {
    version: i32,
    kind: &'static str,
    path: String,
    description: String,
}

impl Comparison {
    /// Compares a valid schema with those of `versions` that its level and its group select. They
    /// are sorted, oldest first.
    pub(super) fn of(call: &mut Call<'_>, new: &Candidate, versions: &[&Version]) -> Outcome<Self> {
        let level = new.config.level();
        let group = new.config.compatibility_group.as_deref();
        let peers = versions.iter().rev().filter(|old| {
            group.is_none_or(|name| old.content.property(name) == new.inherited.property(name))
        });
        let count = match level {
            Level::None => 0,
            _ if level.is_transitive() => usize::MAX,
            _ => 1,
        };
        let mut comparison = Self { level, reasons: Vec::new() };
        for old in peers.take(count) {
            comparison.add(call, new, old)?;
            if comparison.reasons.len() >= REASONS_MAX {
                comparison.reasons.truncate(REASONS_MAX);
                break;
            }
        }
        Ok(comparison)
    }

    /// Returns the reasons in the notation of Confluent's `messages`.
    pub(super) fn messages(&self) -> Vec<String> {
        let mut messages = Vec::new();
        for reasons in self.reasons.chunk_by(|a, b| a.version == b.version) {
            messages.extend(reasons.iter().map(|Reason { kind, description, path, .. }| {
                format!(
                    "{{errorType:'{kind}', description:'{description}', additionalInfo:'{path}'}}"
                )
            }));
            messages.push(format!("{{oldSchemaVersion: {}}}", reasons[0].version));
        }
        if !messages.is_empty() {
            messages.push(format!("{{compatibility: '{}'}}", self.level.name()));
        }
        messages
    }

    fn add(&mut self, call: &mut Call<'_>, new: &Candidate, old: &Version) -> Outcome<()> {
        let version = old.subject_version.version;
        let failed = |error| {
            Failure::invalid(
                format_args!("The schema cannot be compared with version {version}"),
                &error,
            )
        };
        let stored = intern_stored(call, old, Purpose::Needed).map_err(failed)?;
        let policy = new.config.policy();
        if self.level.is_backward() {
            let found = call.checks.compare(new.strict, stored, policy)?.map_err(failed)?;
            self.reasons
                .extend(found.into_iter().map(|reason| Reason::new(version, reason, "new", "old")));
        }
        if self.level.is_forward() {
            let found = call.checks.compare(stored, new.strict, policy)?.map_err(failed)?;
            self.reasons
                .extend(found.into_iter().map(|reason| Reason::new(version, reason, "old", "new")));
        }
        Ok(())
    }
}

impl Reason {
    fn new(version: i32, found: Incompatibility, reader: &str, writer: &str) -> Self {
        let description = found.description.replace("{reader}", reader).replace("{writer}", writer);
        Self { version, kind: found.kind, path: found.path, description }
    }
}
