//! The memory of converted responses. Unlike other fetch responses, they are copies, and a client that does not read keeps them alive.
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

/// Limits the memory held by fetch responses that were converted to an old format.
#[derive(Debug)]
pub(crate) struct ConvertedMemory {
    budget: usize,
    /// The bytes that each address holds.
    held: Mutex<BTreeMap<IpAddr, usize>>,
    metrics: Arc<Metrics>,
}

impl ConvertedMemory {
    pub(super) fn new(budget: usize, metrics: &Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self { budget, held: Mutex::default(), metrics: Arc::clone(metrics) })
    }

    /// Returns the same bytes, which the address holds until they are sent or dropped.
    pub(crate) fn counted(self: &Arc<Self>, address: IpAddr, bytes: Bytes) -> Bytes {
        *self.held.lock().entry(address).or_default() += bytes.len();
        self.metrics.totals.converted_bytes.add(bytes.len() as i64);
        Bytes::from_owner(Counted { bytes, address, memory: Arc::clone(self) })
    }

    /// Returns whether the responses to this address must be small.
    pub(crate) fn is_scarce(&self, address: IpAddr) -> bool {
        let (held, share) = (self.held.lock(), self.budget / SHARES);
        let has_full_share = held.get(&address).is_some_and(|bytes| *bytes >= share);
        let counted_max = if has_full_share { usize::MAX } else { share };
        held.values().map(|bytes| counted_max.min(*bytes)).sum::<usize>() >= self.budget
    }
}

struct Counted {
    bytes: Bytes,
    address: IpAddr,
    memory: Arc<ConvertedMemory>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.memory.metrics.totals.converted_bytes.add(-(self.bytes.len() as i64));
        let mut held = self.memory.held.lock();
        let left = held.remove(&self.address).unwrap_or(0) - self.bytes.len();
        if left > 0 {
            held.insert(self.address, left);
        }
    }
}
