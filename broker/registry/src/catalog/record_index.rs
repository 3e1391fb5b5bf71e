//! The keys, the owners and the sizes of the records that compaction keeps.

use std::sync::Arc;

use bytes::Bytes;
use engine::metadata::ChunkedMap;

use super::Slot;
use crate::record::Entry;

/// The records that define each slot (an item of the catalog), and the sums of their sizes.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordIndex {
    records: ChunkedMap<Slot, Arc<RecordInfo>>,
    /// The slots that were emptied under only some of their keys. Compaction would fill them again.
    orphans: ChunkedMap<Slot, ()>,
    owners: ChunkedMap<Arc<str>, usize>,
    bytes: usize,
}

#[derive(Clone, Debug, Default)]
struct RecordInfo {
    /// Each spelling of the slot's key whose last record has a value.
    keys: Vec<Bytes>,
    owner: Option<Arc<str>>,
    bytes: usize,
}

impl RecordIndex {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn bytes_of(&self, owner: &str) -> usize {
        self.owners.get(owner).copied().unwrap_or(0)
    }

    /// Returns the keys that a deletion of a slot must name.
    pub(super) fn keys(&self, slot: &Slot) -> Vec<Bytes> {
        self.records.get(slot).map(|info| info.keys.clone()).unwrap_or_default()
    }

    pub(super) fn owner(&self, slot: &Slot) -> Option<Arc<str>> {
        self.records.get(slot)?.owner.clone()
    }

    pub(super) fn orphans(&self) -> impl Iterator<Item = &Slot> {
        self.orphans.iter().map(|(slot, ())| slot)
    }

    /// Registers a record that sets a slot, and charges its owner instead of the previous one.
    pub(super) fn fill(&mut self, slot: Slot, entry: &Entry, bytes: usize) {
        let mut keys = self.remove(&slot);
        if !keys.contains(&entry.key) {
            keys.reserve_exact(1);
            keys.push(Bytes::copy_from_slice(&entry.key));
        }
        self.bytes += bytes;
        if let Some(owner) = &entry.owner {
            self.owners.insert(owner.clone(), self.bytes_of(owner) + bytes);
        }
        self.orphans.remove(&slot);
        self.records.insert(slot, Arc::new(RecordInfo { keys, owner: entry.owner.clone(), bytes }));
    }

    /// Registers a record that has no effect on its filled slot, but must be deleted with it.
    pub(super) fn add_key(&mut self, slot: &Slot, key: &Bytes) {
        if let Some(info) = self.records.get_mut(slot)
            && !info.keys.contains(key)
        {
            Arc::make_mut(info).keys.push(Bytes::copy_from_slice(key));
        }
    }

    /// Records that a record with this key has emptied a slot.
    pub(super) fn empty(&mut self, slot: &Slot, key: &Bytes) {
        let mut keys = self.remove(slot);
        keys.retain(|known| known != key);
        if keys.is_empty() {
            self.orphans.remove(slot);
        } else {
            self.orphans.insert(slot.clone(), ());
            self.records
                .insert(slot.clone(), Arc::new(RecordInfo { keys, ..RecordInfo::default() }));
        }
    }

    /// Removes a slot, subtracts its size, and returns its keys.
    fn remove(&mut self, slot: &Slot) -> Vec<Bytes> {
        let info = self.records.remove(slot).map(Arc::unwrap_or_clone).unwrap_or_default();
        self.bytes -= info.bytes;
        if let Some(owner) = info.owner {
            match self.bytes_of(&owner) - info.bytes {
                0 => self.owners.remove(&owner),
                rest => self.owners.insert(owner, rest),
            };
        }
        info.keys
    }
}
