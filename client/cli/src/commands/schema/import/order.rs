//! The order in which versions are registered.

use std::collections::{BTreeMap, BTreeSet};

use super::snapshot::VersionKey;
use crate::commands::schema::stored::StoredSchema;

/// Sorts versions so that each follows its references and the earlier versions of its subject.
pub(super) fn references_first(versions: &BTreeMap<VersionKey, StoredSchema>) -> Vec<&VersionKey> {
    let mut waiting: BTreeSet<&VersionKey> = versions.keys().collect();
    let mut order = Vec::new();
    while !waiting.is_empty() {
        let sorted = order.len();
        let mut blocked_subject = None;
        for key in waiting.clone() {
            let must_wait = blocked_subject == Some(&key.subject)
                || key.references(&versions[key]).any(|to| waiting.contains(&to));
            if must_wait {
                blocked_subject = Some(&key.subject);
            } else {
                waiting.remove(key);
                order.push(key);
            }
        }
        if order.len() == sorted {
            // The references form a cycle, which the target will report.
            order.extend(std::mem::take(&mut waiting));
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::schema::stored::Reference;

    /// Sorts versions, each of which may refer to version 1 of a subject.
    fn sorted(versions: &[(&str, i32, Option<&str>)]) -> String {
        let entry = |&(subject, version, to): &(&str, i32, Option<&str>)| {
            let reference =
                |to: &str| Reference { name: to.into(), subject: to.into(), version: 1 };
            let references = Some(Vec::from_iter(to.map(reference)));
            (
                VersionKey { subject: subject.into(), version },
                StoredSchema { references, ..StoredSchema::default() },
            )
        };
        let versions = versions.iter().map(entry).collect();
        let order = references_first(&versions).into_iter();
        Vec::from_iter(order.map(|key| format!("{}{}", key.subject, key.version))).join(" ")
    }

    #[test]
    fn a_version_follows_its_references_and_its_predecessors() {
        let versions = [("a", 1, Some("b")), ("a", 2, None), ("b", 1, Some("c")), ("c", 1, None)];
        assert_eq!(sorted(&versions), "c1 b1 a1 a2");
    }

    #[test]
    fn cycles_and_missing_references_lose_no_version() {
        let versions = [("a", 1, Some("b")), ("b", 1, Some("a")), ("c", 1, Some("gone"))];
        assert_eq!(sorted(&versions), "c1 a1 b1");
    }
}
