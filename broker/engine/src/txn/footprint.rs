//! The footprint of a transactional id: an estimate of its memory, which the host charges to a
//! tenant. It decides nothing in the machine.

use std::collections::BTreeSet;

use super::ids::TransactionalId;
use super::input::Request;
use super::machine::Coordinator;

/// The memory of an id, with its entry in the host's charges, but without its text.
const ID_BYTES: usize = 304;
/// The memory of a partition in a transaction.
const PARTITION_BYTES: usize = 96;

impl Coordinator {
    /// Returns the bytes that an id takes, or 0 if it is unknown.
    pub fn footprint(&self, id: &TransactionalId) -> usize {
        let known = self.stored.get(id);
        known.map_or(0, |known| ID_BYTES + id.len() + known.partitions.len() * PARTITION_BYTES)
    }

    /// Returns the ids whose footprints may have changed since the last call, or since the replay.
    pub fn take_resized(&mut self) -> BTreeSet<TransactionalId> {
        std::mem::take(&mut self.resized)
    }

    /// Returns the bytes that a client's request may add.
    pub fn growth(&self, request: &Request) -> usize {
        match request {
            Request::InitProducer(it) if !self.stored.contains_key(&it.id) => {
                ID_BYTES + it.id.len()
            }
            Request::AddPartitions(it) => {
                self.transaction_of(&it.id, it.producer).map_or(0, |known| {
                    it.partitions.difference(&known.partitions).count() * PARTITION_BYTES
                })
            }
            _ => 0,
        }
    }
}
