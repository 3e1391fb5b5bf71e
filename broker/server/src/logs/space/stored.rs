//! The bytes that live topics take on this broker, for each storage quota.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use engine::metadata::QuotaEntity;

/// The last measurements, which requests read without a lock. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredBytes(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    by_entity: ArcSwap<BTreeMap<QuotaEntity, AtomicU64>>,
    changes: AtomicU64,
}

impl StoredBytes {
    /// Returns the bytes that count against the quota of an entity, if they have been measured.
    pub(crate) fn of(&self, entity: &QuotaEntity) -> Option<u64> {
        self.0.by_entity.load().get(entity).map(|bytes| bytes.load(Ordering::Relaxed))
    }

    /// Returns all measurements.
    pub(crate) fn all(&self) -> BTreeMap<QuotaEntity, u64> {
        let all = self.0.by_entity.load();
        all.iter().map(|(entity, bytes)| (entity.clone(), bytes.load(Ordering::Relaxed))).collect()
    }

    /// Returns a number that grows after each change.
    pub(super) fn changes(&self) -> u64 {
        self.0.changes.load(Ordering::Acquire)
    }

    /// Replaces all measurements.
    pub(super) fn replace(&self, all: impl Iterator<Item = (QuotaEntity, u64)>) {
        let all = all.map(|(entity, bytes)| (entity, AtomicU64::new(bytes)));
        self.0.by_entity.store(Arc::new(all.collect()));
        self.0.changes.fetch_add(1, Ordering::Release);
    }

    /// Changes the measurement of an entity that has one.
    pub(super) fn update(&self, entity: &QuotaEntity, bytes: u64) {
        let all = self.0.by_entity.load();
        if all.get(entity).is_some_and(|known| known.swap(bytes, Ordering::Relaxed) != bytes) {
            self.0.changes.fetch_add(1, Ordering::Release);
        }
    }
}
