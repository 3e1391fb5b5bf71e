//! The slots in which connections are served: a lock-free counting semaphore that knows which
//! tenant holds each permit.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::Ordering::{Relaxed, SeqCst};

use super::Tenant;
use super::primitives::AtomicU64;

/// The value of a slot that no connection holds.
const FREE: u64 = 0;
/// The bit that [`Slots::age`] sets. A slot with only this bit is held, but counts for no tenant.
const AGED: u64 = 1;

/// Each slot is [`FREE`], or has the [`TenantHash`] of its holder.
#[derive(Debug)]
pub(super) struct Slots(Box<[AtomicU64]>);

/// A hash of a tenant. It is even, and never 0. Tenants with the same hash count as one.
#[derive(Clone, Copy, Debug)]
pub(super) struct TenantHash(u64);

/// The number of slots that count for one tenant, and for all others.
#[derive(Clone, Copy, Debug)]
pub(super) struct SlotCounts {
    pub(super) own: usize,
    pub(super) others: usize,
}

impl TenantHash {
    pub(super) fn of(tenant: &Tenant) -> Self {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(tenant);
        Self((hash | 2) & !AGED)
    }
}

impl Slots {
    pub(super) fn new(count: usize) -> Self {
        Self((0..count).map(|_| AtomicU64::new(FREE)).collect())
    }

    /// Acquires one of the first `among` slots, and returns its index. Callers with different
    /// `seed`s begin their searches at different slots, so they rarely compete for the same one.
    pub(super) fn acquire(&self, tenant: TenantHash, among: usize, seed: usize) -> Option<usize> {
        let end = among.min(self.0.len());
        let start = seed.checked_rem(end)?;
        for index in (start..end).chain(0..start) {
            let slot = &self.0[index];
            // Unlike a failed exchange, a load does not take the cache line from other processors.
            if slot.load(SeqCst) == FREE
                && slot.compare_exchange(FREE, tenant.0, SeqCst, SeqCst).is_ok()
            {
                return Some(index);
            }
        }
        None
    }

    /// Frees a slot that the caller holds.
    pub(super) fn free(&self, index: usize) {
        debug_assert_ne!(self.0[index].load(Relaxed), FREE, "a slot is freed only once");
        self.0[index].store(FREE, SeqCst);
    }

    pub(super) fn has_free(&self) -> bool {
        self.0.iter().any(|slot| slot.load(SeqCst) == FREE)
    }

    pub(super) fn count(&self, tenant: TenantHash) -> SlotCounts {
        let mut counts = SlotCounts { own: 0, others: 0 };
        for slot in &self.0 {
            match slot.load(SeqCst) & !AGED {
                FREE => {}
                holder if holder == tenant.0 => counts.own += 1,
                _ => counts.others += 1,
            }
        }
        counts
    }

    /// Marks the held slots, and stops counting those that are still marked from the last call, as
    /// in second-chance page replacement.
    pub(super) fn age(&self) {
        let aged = |value: u64| match value {
            FREE => None,
            _ if value & AGED == 0 => Some(value | AGED),
            _ => Some(AGED),
        };
        for slot in &self.0 {
            // A plain store could overwrite a concurrent `free`, and leak the slot.
            let _ = slot.try_update(SeqCst, SeqCst, aged);
        }
    }
}
