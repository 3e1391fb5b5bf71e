//! Chooses the name by which a text refers to a definition.

use std::collections::BTreeSet;
use std::iter;

use prost_reflect::DescriptorPool;

use crate::protobuf::join;

/// The words that the parser does not take for the beginning of a type's name.
const KEYWORDS: &str = "double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool \
                        string bytes map group optional required repeated stream message enum oneof option extend \
                        extensions reserved";

/// The full names that can hide a definition of an outer scope.
#[derive(Debug)]
pub(super) struct Names(BTreeSet<String>);

impl Names {
    /// Collects the names in a schema and in its imports.
    pub(super) fn of(pool: &DescriptorPool) -> Self {
        let mut names = BTreeSet::new();
        for file in pool.files() {
            names.extend(scopes(file.package_name()).map(str::to_owned));
        }
        names.extend(pool.all_messages().map(|definition| definition.full_name().to_owned()));
        names.extend(pool.all_enums().map(|definition| definition.full_name().to_owned()));
        names.extend(pool.all_extensions().map(|definition| definition.full_name().to_owned()));
        names.extend(pool.services().map(|definition| definition.full_name().to_owned()));
        Self(names)
    }

    /// Returns the shortest name for a type in `scope`. A type of another package keeps its
    /// package.
    pub(super) fn shortest(&self, scope: &str, package: &str, full_name: &str) -> String {
        let bases = scopes(scope).filter(|base| base.len() >= package.len() || base.is_empty());
        let mut candidates = bases.filter_map(|base| Some((base, within(base, full_name)?)));
        let found = candidates.find(|(base, name)| self.is_visible(scope, base, name));
        found.map_or_else(|| format!(".{full_name}"), |(_, name)| name.to_owned())
    }

    /// Returns a full name, with a leading dot only if `scope` needs one.
    pub(super) fn full(&self, scope: &str, full_name: &str) -> String {
        if self.is_visible(scope, "", full_name) {
            full_name.to_owned()
        } else {
            format!(".{full_name}")
        }
    }

    /// Returns true if a search for `name` that begins in `scope` gets as far as `base`.
    fn is_visible(&self, scope: &str, base: &str, name: &str) -> bool {
        let first = name.split('.').next().unwrap_or_default();
        let mut inner = scopes(scope).take_while(|inner| inner.len() > base.len());
        !KEYWORDS.split(' ').any(|keyword| keyword == first)
            && !inner.any(|inner| self.0.contains(&join(inner, first)))
    }
}

/// Returns a scope, and those around it up to the empty one.
fn scopes(scope: &str) -> impl Iterator<Item = &str> {
    iter::once(scope).chain(scope.rmatch_indices('.').map(|(at, _)| &scope[..at])).chain([""])
}

fn within<'a>(scope: &str, full_name: &'a str) -> Option<&'a str> {
    if scope.is_empty() {
        Some(full_name)
    } else {
        full_name.strip_prefix(scope)?.strip_prefix('.')
    }
}
