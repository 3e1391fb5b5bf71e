//! An offset map: the offset of the last record of each key that a pass has read, in a fixed
//! amount of memory.
//!
//! The map holds a 128-bit hash of each key in an open-addressing table, 24 bytes per key: with the
//! default budget of 128 MiB (`log.cleaner.dedupe.buffer.size`), about five million keys fit into
//! one pass. If two keys had the same hash, one of them would be lost; with five million keys the
//! probability is below 10⁻²⁴. (Kafka does the same with MD5.)

use std::hash::{DefaultHasher, Hasher};

use protocol::ids::Offset;

/// The maximum load of the table in percent, above which probing becomes slow
/// (`log.cleaner.io.buffer.load.factor`).
const LOAD_PERCENT: usize = 90;

/// The last offset of each key.
#[derive(Clone, Debug)]
pub struct OffsetMap {
    slots: Vec<Slot>,
    len: usize,
    end: Offset,
}

/// The map has no capacity for another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MapFull;

#[derive(Clone, Copy, Debug)]
struct Slot {
    hash: [u64; 2],
    /// −1 if the slot is empty.
    offset: i64,
}

impl OffsetMap {
    /// The memory per key, in bytes.
    pub const SLOT_LEN: usize = size_of::<Slot>();

    /// Creates an empty map for at most `records` keys, within `budget` bytes.
    ///
    /// # Panics
    /// If the budget is so small that no pass could make progress.
    pub fn new(records: usize, budget: usize) -> Self {
        let wanted = records.saturating_mul(100) / LOAD_PERCENT + 2;
        let slots = wanted.min(budget / Self::SLOT_LEN);
        assert!(slots >= 4 || slots >= wanted, "{budget} bytes are not enough for a compaction");
        Self { slots: vec![Slot { hash: [0; 2], offset: -1 }; slots], len: 0, end: Offset::ZERO }
    }

    /// Stores `offset` as the last offset of `key`. Call this in offset order.
    ///
    /// # Errors
    /// [`MapFull`]: the pass must end before this record.
    pub fn put(&mut self, key: &[u8], offset: Offset) -> Result<(), MapFull> {
        let hash = hash(key);
        let at = self.find(hash);
        let has_capacity = (self.len + 1) * 100 <= self.slots.len() * LOAD_PERCENT;
        let slot = self.slots.get_mut(at).expect("find stays within the table");
        if slot.offset < 0 {
            if !has_capacity {
                return Err(MapFull);
            }
            self.len += 1;
        }
        *slot = Slot { hash, offset: offset.get() };
        Ok(())
    }

    /// Returns the offset of the last record of `key`, if the pass has read one.
    pub fn get(&self, key: &[u8]) -> Option<Offset> {
        let slot = self.slots.get(self.find(hash(key))).expect("find stays within the table");
        (slot.offset >= 0).then_some(Offset(slot.offset))
    }

    /// Returns the offset up to which the log was read. All records from there on are kept,
    /// whatever their keys.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Sets the offset up to which the log was read.
    pub(super) fn advance_end(&mut self, end: Offset) {
        self.end = end;
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the map has no keys.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the slot with this hash, or the empty slot where it belongs. The table always has an
    /// empty slot.
    fn find(&self, hash: [u64; 2]) -> usize {
        let slots = self.slots.len();
        let [first, _] = hash;
        // Multiplying and taking the high bits maps the hash evenly onto any number of slots.
        let start = usize::try_from((u128::from(first) * slots as u128) >> 64);
        let start = start.expect("below the number of slots");
        // Linear probing, which wraps around at the end of the table.
        let is_match = |at: &usize| {
            let slot = self.slots.get(*at).expect("below the number of slots");
            slot.offset < 0 || slot.hash == hash
        };
        (start..slots).chain(0..start).find(is_match).expect("the table is never full")
    }
}

/// A 128-bit hash: two passes of SipHash with different first bytes.
fn hash(key: &[u8]) -> [u64; 2] {
    [0u8, 1].map(|pass| {
        let mut hasher = DefaultHasher::new();
        hasher.write_u8(pass);
        hasher.write(key);
        hasher.finish()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_full_map_rejects_new_keys_but_updates_known_ones() {
        let mut map = OffsetMap::new(usize::MAX, 10 * OffsetMap::SLOT_LEN);
        let mut put = 0u8;
        while map.put(&[put], Offset(put.into())).is_ok() {
            put += 1;
        }
        assert_eq!((put, map.len()), (9, 9));
        assert_eq!(map.put(&[0], Offset(77)), Ok(()));
        assert_eq!(map.get(&[0]), Some(Offset(77)));
        assert_eq!(map.get(&[put]), None);
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_map_of_whole_keys(
            keys in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..3), 0..300)
        ) {
            let mut map = OffsetMap::new(keys.len(), usize::MAX);
            let mut model = BTreeMap::new();
            for (offset, key) in (0..).map(Offset).zip(&keys) {
                prop_assert_eq!(map.put(key, offset), Ok(()));
                model.insert(key.clone(), offset);
            }
            prop_assert_eq!(map.len(), model.len());
            for key in keys.iter().cloned().chain([vec![9; 4]]) {
                prop_assert_eq!(map.get(&key), model.get(&key).copied());
            }
        }
    }
}
