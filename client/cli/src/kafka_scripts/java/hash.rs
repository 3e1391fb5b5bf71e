//! The iteration order of a `java.util.HashMap` with string keys.
//!
//! Several of Kafka's tools print entries in the iteration order of a map, which depends on hash
//! codes. That order is the same in every run, so scripts may rely on it. It is also easy to
//! compute: an entry's bucket is `hash ^ (hash >> 16)` modulo the table size. Within a bucket,
//! entries are in insertion order.

use std::collections::HashSet;
use std::hash::Hash;

use protocol::ids::TopicPartition;

/// The load factor, above which the size of the table is doubled.
const LOAD_FACTOR: (usize, usize) = (3, 4);
/// The default size of a table.
const DEFAULT_CAPACITY: usize = 16;

/// Returns the items in the iteration order of a `HashMap`, after inserting them in the given
/// order. `key` returns the key of an item, which must be unique.
pub fn hash_map_order<T>(items: Vec<T>, key: impl Fn(&T) -> String) -> Vec<T> {
    hash_order(items, |item| string_hash(&key(item)))
}

/// Like [`hash_map_order`], but `hash` returns the hash code of an item's key.
pub fn hash_order<T>(items: Vec<T>, hash: impl Fn(&T) -> u32) -> Vec<T> {
    sized_order(items, DEFAULT_CAPACITY, hash)
}

/// Like [`hash_order`], for a map with this initial capacity.
pub(crate) fn sized_order<T>(items: Vec<T>, capacity: usize, hash: impl Fn(&T) -> u32) -> Vec<T> {
    let mut table = capacity.max(1).next_power_of_two();
    while items.len() > table * LOAD_FACTOR.0 / LOAD_FACTOR.1 {
        table *= 2;
    }
    let mut bucketed: Vec<(usize, T)> =
        items.into_iter().map(|item| (bucket(hash(&item), table), item)).collect();
    // The sort must be stable, since resizing the table preserves the insertion order within
    // buckets.
    bucketed.sort_by_key(|(bucket, _)| *bucket);
    bucketed.into_iter().map(|(_, item)| item).collect()
}

fn bucket(hash: u32, table: usize) -> usize {
    let folded = hash ^ (hash >> 16);
    folded as usize & (table - 1)
}

/// Returns each item that occurs more than once, in the iteration order of a `HashSet`.
pub fn duplicates<T: Clone + Eq + Hash>(items: &[T], hash: impl Fn(&T) -> u32) -> Vec<T> {
    let mut seen = HashSet::new();
    let mut repeated = HashSet::new();
    let again = items.iter().filter(|item| !seen.insert(*item) && repeated.insert(*item));
    let again = again.cloned().collect();
    hash_order(again, hash)
}

/// Returns the `hashCode` of Kafka's `TopicPartition`.
pub fn partition_hash(topic_partition: &TopicPartition) -> u32 {
    let partition = topic_partition.partition.get().cast_unsigned();
    partition.wrapping_add(31).wrapping_mul(31).wrapping_add(string_hash(&topic_partition.topic))
}

/// Returns the `String.hashCode`, which is based on UTF-16.
pub(crate) fn string_hash(text: &str) -> u32 {
    text.encode_utf16().fold(0, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_codes_match_those_of_java() {
        assert_eq!(string_hash(""), 0);
        assert_eq!(string_hash("hello"), 99_162_322);
    }

    #[test]
    fn single_letters_are_ordered_by_their_codes() {
        let letters = vec!["c".to_owned(), "a".into(), "b".into()];
        assert_eq!(hash_map_order(letters, String::clone), ["a", "b", "c"]);
    }
}
