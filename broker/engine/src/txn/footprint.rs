//! The footprint of a transactional id: an estimate of its memory, which the host charges to a tenant. It decides nothing in the machine.

use super::ids::TransactionalId;
use super::input::Request;
use super::machine::Coordinator;

/// The memory of an id without its text. The partitions of a transaction do not count, because its timeout frees them.
const ID_BYTES: usize = 384;

impl Coordinator {
    /// Returns the bytes that an id takes, or 0 if it is unknown.
    pub fn footprint(&self, id: &TransactionalId) -> usize {
        if self.stored.contains_key(id) { ID_BYTES + id.len() } else { 0 }
    }

    /// Returns the bytes that a client's request may add.
    pub fn growth(&self, request: &Request) -> usize {
        match request {
            Request::InitProducer(it) if !self.stored.contains_key(&it.id) => {
                ID_BYTES + it.id.len()
            }
            _ => 0,
        }
    }
}
