//! A chunked map: sorted, immutable when shared, and cheap to modify.
//!
//! The entries are in sorted chunks of at most `CHUNK_ENTRIES_MAX`. Each chunk is behind an `Arc`,
//! and so is the list of chunks. A clone is one reference; a change copies one chunk and the list
//! of chunks. With 100,000 topics that takes a few microseconds, while a shared `BTreeMap` would
//! copy all entries. [`changes`](ChunkedMap::changes) between two versions skips chunks that they
//! share.
//!
//! # Invariants
//!
//! Keys are in strictly ascending order, within a chunk and across chunks. No chunk is empty, and
//! none is too large.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

/// The maximum number of entries in a chunk. A larger one is split in two.
pub(super) const CHUNK_ENTRIES_MAX: usize = 128;

/// The number of entries by which a chunk's allocation grows. Doubling would leave most of a map
/// empty.
const CHUNK_GROWTH: usize = 16;

type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// A sorted map that shares its unchanged parts with its clones.
#[derive(Clone)]
pub struct ChunkedMap<K, V> {
    chunks: Arc<Vec<Chunk<K, V>>>,
    len: usize,
}

impl<K: Ord + Clone, V: Clone> ChunkedMap<K, V> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (chunk, at) = self.find(key).ok()?;
        Some(&self.chunks[chunk][at].1)
    }

    /// Returns a mutable reference to the value of `key`. Copies the parts that other maps share.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (chunk, at) = self.find(key).ok()?;
        Some(&mut self.chunk_mut(chunk)[at].1)
    }

    /// Sets the value of `key`, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok((chunk, at)) => Some(std::mem::replace(&mut self.chunk_mut(chunk)[at].1, value)),
            Err((chunk, at)) => {
                self.insert_at(chunk, at, key, value);
                None
            }
        }
    }

    /// Removes the entry of `key`, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (chunk, at) = self.find(key).ok()?;
        let (_, value) = self.chunk_mut(chunk).remove(at);
        self.len -= 1;
        self.merge_if_small(chunk);
        Some(value)
    }

    /// Returns all entries, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter().map(|(key, value)| (key, value)))
    }

    /// Returns the entries starting at `key`, sorted by key.
    pub fn iter_from<Q: Ord + ?Sized>(&self, key: &Q) -> impl Iterator<Item = (&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (first, at) = self.find(key).unwrap_or_else(|position| position);
        self.iter_at(first, at)
    }

    /// Returns the entries for which `compare` returns `Equal`. It must return `Less` for all keys
    /// before them, and `Greater` for the rest.
    pub fn range(&self, compare: impl Fn(&K) -> Ordering) -> impl Iterator<Item = (&K, &V)> {
        let is_before = |entry: &(K, V)| compare(&entry.0).is_lt();
        let first = self.chunks.partition_point(|chunk| chunk.last().is_some_and(is_before));
        let at = self.chunks.get(first).map_or(0, |chunk| chunk.partition_point(is_before));
        self.iter_at(first, at).take_while(move |&(key, _)| compare(key).is_eq())
    }

    /// Returns the entries starting at position `at` of the chunk `first`.
    fn iter_at(&self, first: usize, at: usize) -> impl Iterator<Item = (&K, &V)> {
        self.chunks[first..].iter().enumerate().flat_map(move |(nth, chunk)| {
            let from = if nth == 0 { at } else { 0 };
            chunk[from..].iter().map(|(key, value)| (key, value))
        })
    }

    /// Returns the last entry within the upper bound `bound`.
    pub fn last_below(&self, bound: &Bound<K>) -> Option<(&K, &V)> {
        let (chunk, at) = match bound {
            Bound::Unbounded => (self.chunks.len(), 0),
            Bound::Included(key) => match self.find(key) {
                Ok((chunk, at)) => (chunk, at + 1),
                Err(position) => position,
            },
            Bound::Excluded(key) => self.find(key).unwrap_or_else(|position| position),
        };
        let before = match at {
            0 => self.chunks.get(chunk.checked_sub(1)?)?.last(),
            _ => self.chunks.get(chunk)?.get(at - 1),
        };
        before.map(|(key, value)| (key, value))
    }

    /// Returns all values, sorted by key.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the changes that turn `old` into this map, sorted by key. `same` compares two values
    /// of one key; it is not called for entries in shared chunks.
    pub fn changes<'a>(
        &'a self,
        old: &'a Self,
        same: impl Fn(&V, &V) -> bool,
    ) -> Vec<Change<'a, K, V>> {
        if Arc::ptr_eq(&self.chunks, &old.chunks) {
            return Vec::new();
        }
        let mut before = Cursor::new(old);
        let mut after = Cursor::new(self);
        let mut changes = Vec::new();
        loop {
            if before.shares_chunk_with(&after) {
                before.skip_chunk();
                after.skip_chunk();
                continue;
            }
            match order(before.peek(), after.peek()) {
                None => return changes,
                Some(Ordering::Less) => {
                    changes.extend(before.next().map(|(key, value)| Change::Removed(key, value)))
                }
                Some(Ordering::Greater) => {
                    changes.extend(after.next().map(|(key, value)| Change::Added(key, value)))
                }
                Some(Ordering::Equal) => {
                    if let (Some((key, was)), Some((_, is))) = (before.next(), after.next())
                        && !same(was, is)
                    {
                        changes.push(Change::Changed(key, was, is));
                    }
                }
            }
        }
    }

    /// Returns the position of `key`, or the one where it would be inserted.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<(usize, usize), (usize, usize)>
    where
        K: Borrow<Q>,
    {
        let after = self.chunks.partition_point(|chunk| chunk[0].0.borrow() <= key);
        let Some(chunk) = after.checked_sub(1) else {
            return Err((0, 0));
        };
        match self.chunks[chunk].binary_search_by(|(held, _)| held.borrow().cmp(key)) {
            Ok(at) => Ok((chunk, at)),
            Err(at) => Err((chunk, at)),
        }
    }

    fn chunk_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        Arc::make_mut(&mut Arc::make_mut(&mut self.chunks)[chunk])
    }

    fn insert_at(&mut self, chunk: usize, at: usize, key: K, value: V) {
        self.len += 1;
        if self.chunks.is_empty() {
            Arc::make_mut(&mut self.chunks).push(Arc::new(vec![(key, value)]));
            return;
        }
        let entries = self.chunk_mut(chunk);
        if entries.len() == entries.capacity() {
            entries.reserve_exact(CHUNK_GROWTH);
        }
        entries.insert(at, (key, value));
        if entries.len() > CHUNK_ENTRIES_MAX {
            let upper = entries.split_off(CHUNK_ENTRIES_MAX / 2);
            entries.shrink_to_fit();
            Arc::make_mut(&mut self.chunks).insert(chunk + 1, Arc::new(upper));
        }
    }

    /// Removes a chunk that has become empty, and merges one that has become small with the next.
    fn merge_if_small(&mut self, chunk: usize) {
        let len = self.chunks[chunk].len();
        if len == 0 {
            Arc::make_mut(&mut self.chunks).remove(chunk);
            return;
        }
        let joined = self.chunks.get(chunk + 1).map(|next| len + next.len());
        if joined.is_some_and(|joined| joined <= CHUNK_ENTRIES_MAX / 2) {
            let next = Arc::make_mut(&mut self.chunks).remove(chunk + 1);
            self.chunk_mut(chunk).extend(next.iter().cloned());
        }
    }
}

impl<K: Ord + Clone, V: Clone + Default + PartialEq> ChunkedMap<K, Arc<V>> {
    /// Changes the collection stored under `key`. A missing collection starts empty, and one that
    /// ends up empty is removed.
    pub(super) fn update<R>(&mut self, key: &K, change: impl FnOnce(&mut V) -> R) {
        if self.get(key).is_none() {
            self.insert(key.clone(), Arc::default());
        }
        // Only the first of many changes copies the collection.
        let values = Arc::make_mut(self.get_mut(key).expect("the key has a value"));
        change(values);
        if *values == V::default() {
            self.remove(key);
        }
    }
}

impl<K: Ord + Clone> ChunkedMap<K, ()> {
    /// Adds a key to this set, or removes it.
    pub(super) fn set_present(&mut self, key: K, is_present: bool) {
        if is_present {
            self.insert(key, ())
        } else {
            self.remove(&key)
        };
    }
}

/// The difference between two maps for one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change<'a, K, V> {
    /// Only the new map has the key.
    Added(&'a K, &'a V),
    /// Both maps have the key, with different values: first the old one, then the new one.
    Changed(&'a K, &'a V, &'a V),
    /// Only the old map has the key.
    Removed(&'a K, &'a V),
}

/// Compares the next two keys; `None` if both maps are at their end. The end of a map comes after
/// every key.
fn order<K: Ord, V>(before: Option<&(K, V)>, after: Option<&(K, V)>) -> Option<Ordering> {
    match (before, after) {
        (None, None) => None,
        (Some(_), None) => Some(Ordering::Less),
        (None, Some(_)) => Some(Ordering::Greater),
        (Some((before, _)), Some((after, _))) => Some(before.cmp(after)),
    }
}

/// A position in a map, while its entries are read.
struct Cursor<'a, K, V> {
    chunks: &'a [Chunk<K, V>],
    at: usize,
}

impl<'a, K, V> Cursor<'a, K, V> {
    fn new(map: &'a ChunkedMap<K, V>) -> Self {
        Self { chunks: &map.chunks, at: 0 }
    }

    fn peek(&self) -> Option<&'a (K, V)> {
        self.chunks.first()?.get(self.at)
    }

    fn next(&mut self) -> Option<(&'a K, &'a V)> {
        let (key, value) = self.peek()?;
        self.at += 1;
        if self.chunks.first().is_some_and(|chunk| chunk.len() == self.at) {
            self.skip_chunk();
        }
        Some((key, value))
    }

    fn shares_chunk_with(&self, other: &Self) -> bool {
        match (self.chunks.first(), other.chunks.first()) {
            (Some(ours), Some(theirs)) => {
                self.at == 0 && other.at == 0 && Arc::ptr_eq(ours, theirs)
            }
            _ => false,
        }
    }

    fn skip_chunk(&mut self) {
        self.chunks = &self.chunks[1..];
        self.at = 0;
    }
}

impl<K, V> Default for ChunkedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Arc::default(), len: 0 }
    }
}

/// Maps are equal if they have the same entries, regardless of how the entries are divided into
/// chunks.
impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for ChunkedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.chunks, &other.chunks)
            || (self.len == other.len && self.changes(other, V::eq).is_empty())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for ChunkedMap<K, V> {}

impl<K: Ord + Clone + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for ChunkedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn check(map: &ChunkedMap<u16, u32>) {
        let keys: Vec<u16> = map.iter().map(|(key, _)| *key).collect();
        assert!(keys.is_sorted_by(|a, b| a < b), "keys must ascend: {keys:?}");
        assert_eq!(keys.len(), map.len());
        for chunk in map.chunks.iter() {
            assert!((1..=CHUNK_ENTRIES_MAX).contains(&chunk.len()));
        }
    }

    #[test]
    fn a_growing_map_has_little_spare_capacity() {
        let mut map = ChunkedMap::default();
        for key in 0..1000u16 {
            map.insert(key, 0u32);
            assert!(map.chunks.iter().all(|chunk| chunk.capacity() - chunk.len() < CHUNK_GROWTH));
        }
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_map_and_its_clones_never_change(
            steps in prop::collection::vec((any::<bool>(), 0u16..600, any::<u32>()), 0..1500),
            from in 0u16..600,
        ) {
            let mut map = ChunkedMap::default();
            let mut model = BTreeMap::new();
            let mut kept = (map.clone(), model.clone());
            for (nth, (insert, key, value)) in steps.into_iter().enumerate() {
                if insert {
                    prop_assert_eq!(map.insert(key, value), model.insert(key, value));
                } else {
                    prop_assert_eq!(map.remove(&key), model.remove(&key));
                }
                if nth == 700 {
                    kept = (map.clone(), model.clone());
                }
            }
            check(&map);
            prop_assert!(map.iter().eq(model.iter()));
            prop_assert!(kept.0.iter().eq(kept.1.iter()));
            prop_assert!(map.iter_from(&from).eq(model.range(from..)));
            let block = from / 200;
            prop_assert!(map.range(|key| (*key / 200).cmp(&block)).eq(model.range(block * 200..block * 200 + 200)));
            prop_assert_eq!(map.last_below(&Bound::Included(from)), model.range(..=from).next_back());
            prop_assert_eq!(map.last_below(&Bound::Excluded(from)), model.range(..from).next_back());

            let mut rebuilt = kept.1.clone();
            for change in map.changes(&kept.0, u32::eq) {
                match change {
                    Change::Added(key, value) => prop_assert_eq!(rebuilt.insert(*key, *value), None),
                    Change::Changed(key, was, is) => prop_assert_eq!(rebuilt.insert(*key, *is), Some(*was)),
                    Change::Removed(key, was) => prop_assert_eq!(rebuilt.remove(key), Some(*was)),
                }
            }
            prop_assert_eq!(rebuilt, model);
        }
    }

    #[test]
    fn a_range_compares_few_keys_outside_it() {
        let mut map = ChunkedMap::default();
        for key in 0..10_000u32 {
            map.insert(key, ());
        }
        let compared = std::cell::Cell::new(0);
        let found = map.range(|key| {
            compared.set(compared.get() + 1);
            (*key / 2).cmp(&2_500)
        });
        assert_eq!(found.count(), 2);
        assert!(compared.get() <= 30, "{} keys compared", compared.get());
    }

    #[test]
    fn a_diff_skips_chunks_that_both_maps_share() {
        let mut old = ChunkedMap::default();
        for key in 0..10_000u32 {
            old.insert(key, key);
        }
        let mut new = old.clone();
        new.insert(5_000, 0);
        let compared = std::cell::Cell::new(0);
        let changes = new.changes(&old, |was, is| {
            compared.set(compared.get() + 1);
            was == is
        });
        assert_eq!(changes, [Change::Changed(&5_000, &5_000, &0)]);
        assert!(compared.get() <= CHUNK_ENTRIES_MAX, "{} values compared", compared.get());
    }
}
