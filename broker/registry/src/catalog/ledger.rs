//! The keys, the owners and the sizes of the records that compaction keeps.

use std::sync::Arc;

use bytes::Bytes;
use engine::metadata::ChunkedMap;

use super::Slot;
use crate::record::Entry;

/// Knows the records behind each slot.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordIndex {
    receipts: ChunkedMap<Slot, Arc<RecordInfo>>,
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
        self.receipts.get(slot).map(|it| it.keys.clone()).unwrap_or_default()
    }

    pub(super) fn owner(&self, slot: &Slot) -> Option<Arc<str>> {
        self.receipts.get(slot)?.owner.clone()
    }

    pub(super) fn orphans(&self) -> impl Iterator<Item = &Slot> {
        self.orphans.iter().map(|(slot, ())| slot)
    }

    /// Notes a record that sets a slot, and charges its owner instead of the previous one.
    pub(super) fn fill(&mut self, slot: Slot, entry: &Entry, bytes: usize) {
        let mut keys = self.refund(&slot);
        if !keys.contains(&entry.key) {
            keys.reserve_exact(1);
            keys.push(Bytes::copy_from_slice(&entry.key));
        }
        self.bytes += bytes;
        if let Some(owner) = &entry.owner {
            self.owners.insert(owner.clone(), self.bytes_of(owner) + bytes);
        }
        self.orphans.remove(&slot);
        self.receipts
            .insert(slot, Arc::new(RecordInfo { keys, owner: entry.owner.clone(), bytes }));
    }

    /// Notes a record that has no effect on its filled slot, but must be deleted with it.
    pub(super) fn add_key(&mut self, slot: &Slot, key: &Bytes) {
        if let Some(receipt) = self.receipts.get_mut(slot)
            && !receipt.keys.contains(key)
        {
            Arc::make_mut(receipt).keys.push(Bytes::copy_from_slice(key));
        }
    }

    /// Notes that a record with this key has emptied a slot.
    pub(super) fn empty(&mut self, slot: &Slot, key: &Bytes) {
        let mut keys = self.refund(slot);
        keys.retain(|it| it != key);
        if keys.is_empty() {
            self.orphans.remove(slot);
        } else {
            self.orphans.insert(slot.clone(), ());
            self.receipts
                .insert(slot.clone(), Arc::new(RecordInfo { keys, ..RecordInfo::default() }));
        }
    }

    /// Removes a slot's receipt, and returns its keys.
    fn refund(&mut self, slot: &Slot) -> Vec<Bytes> {
        let receipt = self.receipts.remove(slot).map(Arc::unwrap_or_clone).unwrap_or_default();
        self.bytes -= receipt.bytes;
        if let Some(owner) = receipt.owner {
            match self.bytes_of(&owner) - receipt.bytes {
                0 => self.owners.remove(&owner),
                rest => self.owners.insert(owner, rest),
            };
        }
        receipt.keys
    }
}
