//! Counts by key, which an image keeps up to date so that nothing has to scan it.

use crate::metadata::map::ChunkedMap;

/// A count for each key. A key with the count 0 is absent, so equal counts have equal maps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Counts<K: Ord + Clone>(ChunkedMap<K, usize>);

impl<K: Ord + Clone> Counts<K> {
    pub(super) fn of(&self, key: &K) -> usize {
        self.0.get(key).copied().unwrap_or(0)
    }

    /// Returns the keys whose counts are above 0.
    pub(super) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.iter().map(|(key, _)| key)
    }

    pub(super) fn set(&mut self, key: &K, count: usize) {
        match count {
            0 => self.0.remove(key),
            _ => self.0.insert(key.clone(), count),
        };
    }

    pub(super) fn add(&mut self, key: &K, change: isize) {
        let count = self.of(key).checked_add_signed(change);
        self.set(key, count.expect("only what was counted is subtracted"));
    }
}

impl<K: Ord + Clone> Default for Counts<K> {
    fn default() -> Self {
        Self(ChunkedMap::default())
    }
}
