//! The access control lists in an image. The entries for one resource or one principal are found
//! without scanning the others.

use std::cmp::Ordering;
use std::ops::Bound;
use std::sync::Arc;

use protocol::acl::{ANY, Operation, PatternType, ResourceType};

use crate::metadata::acl_filter::AclFilter;
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{AclRecord, Record};
use crate::metadata::security::{AclEntry, ResourcePattern};

/// All entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    by_pattern: ChunkedMap<ResourcePattern, Arc<Entries>>,
    /// The same entries, by principal and operation.
    by_principal: ChunkedMap<(Arc<str>, Operation, ResourcePattern, AclEntry), ()>,
}

impl Acls {
    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.by_pattern.is_empty()
    }

    /// Returns the entries of a pattern.
    pub fn of(&self, pattern: &ResourcePattern) -> Option<&Arc<Entries>> {
        self.by_pattern.get(pattern)
    }

    /// Returns all entries, by pattern.
    pub fn iter(&self) -> impl Iterator<Item = (&ResourcePattern, &Arc<Entries>)> {
        self.by_pattern.iter()
    }

    /// Returns the entries that name exactly this principal and this operation, for one type of
    /// resource.
    pub fn naming(
        &self,
        principal: &str,
        operation: Operation,
        resource: ResourceType,
    ) -> impl Iterator<Item = (&ResourcePattern, &AclEntry)> {
        let wanted = (principal, operation, resource);
        let found =
            self.by_principal.range(move |key| (&*key.0, key.1, key.2.resource).cmp(&wanted));
        found.map(|((_, _, pattern, entry), ())| (pattern, entry))
    }

    /// Returns the patterns that apply to a resource, with their entries: its name, `*`, and every
    /// prefix of its name.
    pub fn applicable_to(
        &self,
        resource: ResourceType,
        name: &str,
    ) -> impl Iterator<Item = (&ResourcePattern, &Arc<Entries>)> {
        let wildcard = (name != ANY).then(|| self.literal(resource, ANY)).flatten();
        let exact = self.literal(resource, name).into_iter().chain(wildcard);
        exact.chain(self.prefix_entries(resource, name))
    }

    fn literal(
        &self,
        resource: ResourceType,
        name: &str,
    ) -> Option<(&ResourcePattern, &Arc<Entries>)> {
        let wanted = (resource, PatternType::Literal, name);
        self.by_pattern
            .range(move |key| (key.resource, key.pattern, &*key.name).cmp(&wanted))
            .next()
    }

    /// Returns the entries for the prefixes of a name. The search starts at the last pattern that
    /// sorts at or before the name. If a pattern does not match, the search skips back to the
    /// longest prefix that the pattern shares with the name. The number of steps depends on the
    /// distinct prefixes, not on the number of patterns.
    fn prefix_entries(
        &self,
        resource: ResourceType,
        name: &str,
    ) -> Vec<(&ResourcePattern, &Arc<Entries>)> {
        let mut found = Vec::new();
        let mut from = Bound::Included(ResourcePattern::prefixed(resource, name));
        while let Some((pattern, entries)) = self.by_pattern.last_below(&from) {
            if (pattern.resource, pattern.pattern) != (resource, PatternType::Prefixed) {
                break;
            }
            from = if name.starts_with(&*pattern.name) {
                found.push((pattern, entries));
                Bound::Excluded(pattern.clone())
            } else {
                Bound::Included(ResourcePattern::prefixed(resource, common(name, &pattern.name)))
            };
        }
        found
    }

    /// Returns the entries that match a filter, sorted. Only a filter without a name and a
    /// principal scans all patterns.
    pub fn matching(&self, filter: &AclFilter) -> Vec<(ResourcePattern, AclEntry)> {
        let types = ResourceType::ALL.iter().copied();
        let types = types.filter(|kind| filter.resource.is_none_or(|wanted| wanted == *kind));
        let principal = filter.principal.as_deref();
        let mut candidates: Vec<(&ResourcePattern, &AclEntry)> = Vec::new();
        for resource in types {
            let patterns = match (filter.name.as_deref(), principal) {
                (Some(name), _) => Vec::from_iter(self.applicable_to(resource, name)),
                (None, None) => {
                    Vec::from_iter(self.by_pattern.range(|key| key.resource.cmp(&resource)))
                }
                (None, Some(principal)) => {
                    for operation in Operation::ALL {
                        candidates.extend(self.naming(principal, *operation, resource));
                    }
                    continue;
                }
            };
            for (pattern, entries) in patterns {
                if filter.matches_pattern(pattern) {
                    candidates.extend(entries.range(principal).map(|entry| (pattern, entry)));
                }
            }
        }
        candidates.retain(|(pattern, entry)| {
            filter.matches_pattern(pattern) && filter.matches_entry(entry)
        });
        candidates.sort();
        candidates.into_iter().map(|(pattern, entry)| (pattern.clone(), entry.clone())).collect()
    }

    pub(super) fn fold(&mut self, record: &AclRecord) {
        let AclRecord { pattern, entry, is_present } = record;
        let key = (Arc::clone(&entry.principal), entry.operation, pattern.clone(), entry.clone());
        self.by_principal.set_present(key, *is_present);
        self.by_pattern
            .update(pattern, |entries| entries.0.set_present(entry.clone(), *is_present));
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (pattern, entries) in self.iter() {
            let to_record = |entry: &AclEntry| {
                AclRecord { pattern: pattern.clone(), entry: entry.clone(), is_present: true }
                    .into()
            };
            records.extend(entries.iter().map(to_record));
        }
    }
}

/// The entries of one pattern, sorted by principal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entries(ChunkedMap<AclEntry, ()>);

impl Entries {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether this entry exists.
    pub fn contains(&self, entry: &AclEntry) -> bool {
        self.0.get(entry).is_some()
    }

    /// Returns all entries.
    pub fn iter(&self) -> impl Iterator<Item = &AclEntry> {
        self.0.iter().map(|(entry, ())| entry)
    }

    /// Returns the entries that name exactly this principal, or all entries for `None`.
    pub fn range(&self, principal: Option<&str>) -> impl Iterator<Item = &AclEntry> {
        let compare = move |entry: &AclEntry| {
            principal.map_or(Ordering::Equal, |wanted| str::cmp(&entry.principal, wanted))
        };
        self.0.range(compare).map(|(entry, ())| entry)
    }
}

/// Returns the common prefix of two names.
fn common<'a>(one: &'a str, other: &str) -> &'a str {
    let same = one.char_indices().zip(other.chars()).find(|((_, one), other)| one != other);
    let end = same.map_or(one.len().min(other.len()), |((at, _), _)| at);
    &one[..end]
}
