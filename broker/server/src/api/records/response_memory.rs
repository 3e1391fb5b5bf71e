//! The memory of fetch responses, which a client that does not read keeps alive.
//!
//! The memory is counted by client address. An address that holds a full share of the budget gets small responses once the budget is
//! used up. For any other address, only one share of each address counts, so a single client cannot affect it.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::telemetry::Metrics;

/// The number of shares in the budget.
const SHARES: usize = 4;

/// The maximum size of a response while memory is scarce. A larger first batch is returned anyway.
pub(crate) const SCARCE_BYTES_MAX: usize = 128 << 10;

/// Limits the memory held by fetch responses.
#[derive(Debug)]
pub(crate) struct ResponseMemory {
    budget: usize,
    /// The bytes that each address holds.
    held: Mutex<BTreeMap<IpAddr, usize>>,
    metrics: Arc<Metrics>,
    /// Changes the gauge of this memory.
    gauge: fn(&Metrics, i64),
}

impl ResponseMemory {
    pub(super) fn new(
        budget: usize,
        metrics: &Arc<Metrics>,
        gauge: fn(&Metrics, i64),
    ) -> Arc<Self> {
        Arc::new(Self { budget, held: Mutex::default(), metrics: Arc::clone(metrics), gauge })
    }

    /// Returns the same bytes, which the address holds until they are sent or dropped.
    pub(crate) fn counted(self: &Arc<Self>, address: IpAddr, bytes: Bytes) -> Bytes {
        self.reserve(address, bytes.len()).attach(bytes)
    }

    /// Counts bytes that are still to be read.
    pub(crate) fn reserve(self: &Arc<Self>, address: IpAddr, size: usize) -> Reservation {
        *self.held.lock().entry(address).or_default() += size;
        (self.gauge)(&self.metrics, size as i64);
        Reservation { bytes: Bytes::new(), size, address, memory: Arc::clone(self) }
    }

    /// Returns whether the responses to this address must be small.
    pub(crate) fn is_scarce(&self, address: IpAddr) -> bool {
        let held = self.held.lock();
        let share = self.budget / SHARES;
        let has_full_share = held.get(&address).is_some_and(|bytes| *bytes >= share);
        let counted_max = if has_full_share { usize::MAX } else { share };
        held.values().map(|bytes| counted_max.min(*bytes)).sum::<usize>() >= self.budget
    }
}

/// Memory that an address holds until this is dropped.
pub(crate) struct Reservation {
    bytes: Bytes,
    size: usize,
    address: IpAddr,
    memory: Arc<ResponseMemory>,
}

impl Reservation {
    /// Returns the same bytes, which keep this reservation alive.
    pub(crate) fn attach(mut self, bytes: Bytes) -> Bytes {
        self.bytes = bytes;
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Reservation {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        (self.memory.gauge)(&self.memory.metrics, -(self.size as i64));
        let mut held = self.memory.held.lock();
        let left = held.remove(&self.address).unwrap_or(0) - self.size;
        if left > 0 {
            held.insert(self.address, left);
        }
    }
}
