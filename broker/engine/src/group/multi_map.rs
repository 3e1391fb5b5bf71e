//! A multimap: an index that finds the members or the groups with some property, without scanning
//! the others.

use std::collections::BTreeSet;

/// A set of pairs. The value is an `Option` only so that `None` can begin the range of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MultiMap<K, V>(BTreeSet<(K, Option<V>)>);

impl<K, V> Default for MultiMap<K, V> {
    fn default() -> Self {
        Self(BTreeSet::new())
    }
}

impl<K: Clone + Ord, V: Clone + Ord> MultiMap<K, V> {
    /// Returns the values of a key, in ascending order.
    pub(super) fn get(&self, key: K) -> impl Iterator<Item = &V> {
        let pairs = self.0.range((key.clone(), None::<V>)..);
        pairs.take_while(move |(other, _)| *other == key).filter_map(|(_, value)| value.as_ref())
    }

    /// Returns the number of pairs.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Removes a value from its `old` keys, and adds it to its `new` ones.
    pub(super) fn replace(
        &mut self,
        value: &V,
        old: impl IntoIterator<Item = K>,
        new: impl IntoIterator<Item = K>,
    ) {
        for key in old {
            self.0.remove(&(key, Some(value.clone())));
        }
        self.0.extend(new.into_iter().map(|key| (key, Some(value.clone()))));
    }
}
