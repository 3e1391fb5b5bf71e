//! The slots of the fair scheduler: the places in which connections are served. Taking and freeing
//! one needs no lock.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use super::Tenant;

/// The value of a slot without a turn.
const FREE: u64 = 0;
/// The bit that a review sets. A slot with only this bit has a turn that counts for no tenant.
const REVIEWED: u64 = 1;

/// Each slot is [`FREE`], or has the [`Tag`] of the tenant whose turn it is.
#[derive(Debug)]
pub(super) struct Slots(Box<[AtomicU64]>);

/// A hash of a tenant. It is even, and never 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tag(u64);

impl Tag {
    pub(super) fn of(tenant: &Tenant) -> Self {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(tenant);
        Self((hash | 2) & !REVIEWED)
    }
}

impl Slots {
    pub(super) fn new(count: usize) -> Self {
        Self((0..count).map(|_| AtomicU64::new(FREE)).collect())
    }

    /// Takes one of the first `among` slots, and returns its index. Callers with different `seed`s
    /// begin their searches at different slots.
    pub(super) fn take(&self, tag: Tag, among: usize, seed: usize) -> Option<usize> {
        let end = among.min(self.0.len());
        let start = seed.checked_rem(end)?;
        (start..end).chain(0..start).find(|index| {
            let slot = &self.0[*index];
            slot.load(SeqCst) == FREE && slot.compare_exchange(FREE, tag.0, SeqCst, SeqCst).is_ok()
        })
    }

    pub(super) fn free(&self, index: usize) {
        self.0[index].store(FREE, SeqCst);
    }

    pub(super) fn has_free(&self) -> bool {
        self.0.iter().any(|slot| slot.load(SeqCst) == FREE)
    }

    /// Returns the number of turns that count for this tenant, and for the others.
    pub(super) fn turns(&self, tag: Tag) -> (usize, usize) {
        let mut own = 0;
        let mut others = 0;
        for slot in &self.0 {
            match slot.load(SeqCst) & !REVIEWED {
                FREE => {}
                holder if holder == tag.0 => own += 1,
                _ => others += 1,
            }
        }
        (own, others)
    }

    /// Stops counting the turns that the last review has seen too.
    pub(super) fn review(&self) {
        let step = |value: u64| match value {
            FREE => None,
            _ if value & REVIEWED == 0 => Some(value | REVIEWED),
            _ => Some(REVIEWED),
        };
        for slot in &self.0 {
            let _ = slot.fetch_update(SeqCst, SeqCst, step);
        }
    }
}
