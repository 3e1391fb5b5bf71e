//! The footprint of a transactional id: an estimate of its memory, which the host reserves from a
//! tenant's memory pool. It does not affect the state machine.

use std::collections::BTreeSet;

use super::ids::TransactionalId;
use super::input::Request;
use super::machine::Coordinator;

/// The memory of an id, with its entry in the host's reservations, but without its text.
const ID_BYTES: usize = 304;
/// The memory of a partition in a transaction.
const PARTITION_BYTES: usize = 96;

impl Coordinator {
    /// Returns the bytes that an id takes, or 0 if it is unknown.
    pub fn footprint(&self, id: &TransactionalId) -> usize {
        let transaction = self.stored.get(id);
        transaction.map_or(0, |transaction| {
            ID_BYTES + id.len() + transaction.partitions.len() * PARTITION_BYTES
        })
    }

    /// Returns the ids whose footprints may have changed since the last call, or since the replay.
    pub fn take_resized(&mut self) -> BTreeSet<TransactionalId> {
        std::mem::take(&mut self.resized)
    }

    /// Returns the bytes that a client's request may add.
    pub fn growth(&self, request: &Request) -> usize {
        match request {
            Request::InitProducer(init) if !self.stored.contains_key(&init.id) => {
                ID_BYTES + init.id.len()
            }
            Request::AddPartitions(add) => {
                let Ok(transaction) = self.transaction_of(&add.id, add.producer) else { return 0 };
                add.partitions.difference(&transaction.partitions).count() * PARTITION_BYTES
            }
            _ => 0,
        }
    }
}
