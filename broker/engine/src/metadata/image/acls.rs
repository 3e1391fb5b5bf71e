//! The access control lists in an image. All entries for one resource are found without scanning the others.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use protocol::acl::{ANY, PatternType, ResourceType};

use crate::metadata::acl_filter::AclFilter;
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{AclRecord, Record};
use crate::metadata::security::{AclEntry, ResourcePattern};

/// The entries of one pattern.
pub type Entries = BTreeSet<AclEntry>;

/// All entries, by pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls(ChunkedMap<ResourcePattern, Arc<Entries>>);

impl Acls {
    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the entries of a pattern.
    pub fn of(&self, pattern: &ResourcePattern) -> Option<&Arc<Entries>> {
        self.0.get(pattern)
    }

    /// Returns all entries, by pattern.
    pub fn iter(&self) -> impl Iterator<Item = (&ResourcePattern, &Arc<Entries>)> {
        self.0.iter()
    }

    /// Returns all entries that apply to a resource: those for its name, for `*`, and for every prefix of its name.
    pub fn applicable_to(
        &self,
        resource: ResourceType,
        name: &str,
    ) -> impl Iterator<Item = &AclEntry> {
        let literal = |name: &str| self.of(&ResourcePattern::literal(resource, name));
        let exact = literal(name).into_iter().chain((name != ANY).then(|| literal(ANY)).flatten());
        exact.chain(self.prefix_entries(resource, name)).flat_map(|entries| entries.iter())
    }

    /// Returns the entries for the prefixes of a name. The search starts at the last pattern that sorts at or before the name. If a pattern
    /// does not match, the search skips back to the longest prefix that the pattern shares with the name. The number of steps depends on
    /// the distinct prefixes, not on the number of patterns.
    fn prefix_entries(&self, resource: ResourceType, name: &str) -> Vec<&Arc<Entries>> {
        let mut found = Vec::new();
        let mut from = Bound::Included(ResourcePattern::prefixed(resource, name));
        while let Some((pattern, entries)) = self.0.last_below(&from) {
            if (pattern.resource, pattern.pattern) != (resource, PatternType::Prefixed) {
                break;
            }
            from = match name.starts_with(&*pattern.name) {
                true => {
                    found.push(entries);
                    Bound::Excluded(pattern.clone())
                }
                false => Bound::Included(ResourcePattern::prefixed(
                    resource,
                    common(name, &pattern.name),
                )),
            };
        }
        found
    }

    /// Returns the entries that match a filter.
    pub fn matching(&self, filter: &AclFilter) -> Vec<(ResourcePattern, AclEntry)> {
        let meant = self.iter().filter(|(pattern, _)| filter.matches_pattern(pattern));
        let rows = meant.flat_map(|(pattern, entries)| {
            let entries = entries.iter().filter(|entry| filter.matches_entry(entry));
            entries.map(|entry| (pattern.clone(), entry.clone()))
        });
        rows.collect()
    }

    pub(super) fn fold(&mut self, record: &AclRecord) {
        self.0.update(&record.pattern, |entries| match record.is_present {
            true => entries.insert(record.entry.clone()),
            false => entries.remove(&record.entry),
        });
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (pattern, entries) in self.iter() {
            let row = |entry: &AclEntry| {
                AclRecord { pattern: pattern.clone(), entry: entry.clone(), is_present: true }
                    .into()
            };
            records.extend(entries.iter().map(row));
        }
    }
}

/// Returns the common prefix of two names.
fn common<'a>(one: &'a str, other: &str) -> &'a str {
    let same = one.char_indices().zip(other.chars()).find(|((_, one), other)| one != other);
    let end = same.map_or(one.len().min(other.len()), |((at, _), _)| at);
    &one[..end]
}
