//! The model: the guarantees that the registry has made to its clients.

use std::collections::{BTreeMap, BTreeSet};

/// The acknowledged changes. Each schema is a record with one field, whose name identifies it.
#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    /// The field of each id that a broker has returned.
    pub(super) fields: BTreeMap<i64, String>,
    /// The subjects and ids of the registrations that no client tries to delete.
    pub(super) kept: BTreeSet<(String, i64)>,
    /// The subjects that are deleted permanently, and never registered again.
    pub(super) purged: BTreeSet<String>,
}

impl Model {
    /// Returns numbers for the statistics, because a run without changes proves nothing.
    pub(super) fn counts(&self) -> [(&'static str, u32); 2] {
        let count = |len: usize| u32::try_from(len).expect("a run is short");
        [("kept schemas", count(self.kept.len())), ("purged subjects", count(self.purged.len()))]
    }
}
