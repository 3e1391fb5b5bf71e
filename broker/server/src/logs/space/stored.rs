//! The bytes that live topics use on this broker, for each storage quota.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use engine::metadata::{ChunkedMap, QuotaEntity};

/// The last measurements, which requests read without a lock. Clones share them, and one task
/// writes them.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredBytes(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    by_entity: ArcSwap<ChunkedMap<QuotaEntity, Arc<AtomicU64>>>,
    changes: AtomicU64,
    passes: AtomicU64,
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

    /// Returns the number of passes of measurements that have ended.
    pub(super) fn passes(&self) -> u64 {
        self.0.passes.load(Ordering::Acquire)
    }

    /// Ends a pass, once all of its measurements are stored.
    pub(super) fn end_pass(&self) {
        self.0.passes.fetch_add(1, Ordering::Release);
    }

    /// Replaces all measurements.
    pub(super) fn replace(&self, all: impl Iterator<Item = (QuotaEntity, u64)>) {
        let mut next = ChunkedMap::default();
        for (entity, bytes) in all {
            next.insert(entity, Arc::new(AtomicU64::new(bytes)));
        }
        self.0.by_entity.store(Arc::new(next));
        self.0.changes.fetch_add(1, Ordering::Release);
    }

    /// Sets or removes the measurement of an entity.
    pub(super) fn update(&self, entity: &QuotaEntity, bytes: Option<u64>) {
        if self.of(entity) == bytes {
            return;
        }
        let all = self.0.by_entity.load_full();
        if let Some((known, bytes)) = all.get(entity).zip(bytes) {
            known.store(bytes, Ordering::Relaxed);
        } else {
            let mut next = ChunkedMap::clone(&all);
            match bytes {
                Some(bytes) => next.insert(entity.clone(), Arc::new(AtomicU64::new(bytes))),
                None => next.remove(entity),
            };
            self.0.by_entity.store(Arc::new(next));
        }
        self.0.changes.fetch_add(1, Ordering::Release);
    }
}
