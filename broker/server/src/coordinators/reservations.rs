//! The memory reservations for groups and transactional ids. The tenant that has last made one of
//! them grow owns its whole reservation.
//!
//! The coordinators know nothing of this, so their state is never evicted, and always loads. Only a
//! request that would add to it is refused. The reservations are soft state: after a coordinator
//! has moved, a group is *inherited*: it belongs to no client until it grows again.
//!
//! An id is measured again only after its reservation or its state has changed, so abandoned ids
//! cost no time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::coordinator::PartitionMachine;
use engine::group::GroupId;
use engine::txn::TransactionalId;
use parking_lot::{Mutex, MutexGuard};
use protocol::ErrorCode;
use tokio::time::sleep;

use super::Coordinators;
use super::coordinator_map::CoordinatorMap;
use crate::scheduling::{StoredReservation, StoredState, Tenant};
use crate::telemetry::choices::MemoryCategory;

/// The error for a request that finds no headroom. All clients retry it, with a backoff.
pub(super) const NO_HEADROOM: ErrorCode = ErrorCode::CoordinatorLoadInProgress;
const CATEGORY: MemoryCategory = MemoryCategory::Coordinators;
/// The interval at which the reservations follow the state that has expired or was deleted.
const ADJUST_INTERVAL: Duration = Duration::from_secs(10);
/// The number of ids that are measured before the task yields.
const IDS_PER_YIELD: usize = 100;

/// The reservations for the coordinators of one kind.
#[derive(Debug)]
pub(super) struct Reservations {
    stored: Arc<StoredState>,
    by_id: Mutex<BTreeMap<Arc<str>, StoredReservation>>,
    /// The ids whose reservations are estimates.
    estimated: Mutex<BTreeSet<Arc<str>>>,
    /// True if any reservation may be wrong.
    is_stale: AtomicBool,
}

impl Reservations {
    pub(super) fn new(stored: Arc<StoredState>) -> Self {
        Self {
            stored,
            by_id: Mutex::default(),
            estimated: Mutex::default(),
            is_stale: AtomicBool::new(false),
        }
    }

    /// Marks all ids to be measured again. A machine that was dropped or replaced no longer reports
    /// its changes.
    pub(super) fn mark_all_stale(&self) {
        self.is_stale.store(true, Ordering::Release);
    }

    /// Reserves memory for the ids that a coordinator has loaded, unless a tenant still has a
    /// reservation for them.
    pub(super) fn inherit(&self, footprints: Vec<(Arc<str>, usize)>) {
        let mut by_id = self.by_id.lock();
        for (id, bytes) in footprints {
            by_id.entry(id).or_insert_with(|| self.stored.inherit(CATEGORY, bytes));
            // The mutex is not fair: a plain unlock would not let a waiting request in.
            MutexGuard::bump(&mut by_id);
        }
    }

    /// Reserves the growth that a request for `id` may cause. Returns `false` if the request must
    /// be refused.
    pub(super) fn grow(&self, id: &Arc<str>, more: usize, tenant: &Tenant) -> bool {
        if more == 0 {
            return true;
        }
        let memory_pool = self.stored.memory_pool(tenant);
        let mut by_id = self.by_id.lock();
        let known = by_id.get(id);
        let bytes = known.map_or(0, StoredReservation::bytes) + more;
        let fits = match known.map(StoredReservation::memory_pool) {
            _ if self.stored.is_inherited(&memory_pool) => true,
            // The existing bytes already count against this tenant's headroom, even if they are
            // inherited, so only the growth is checked.
            Some(owner) if owner.tenant() == tenant || self.stored.is_inherited(owner) => {
                self.stored.admits_growth(&memory_pool, more)
            }
            _ => self.stored.admits_new(&memory_pool, bytes),
        };
        if fits {
            by_id.insert(Arc::clone(id), StoredReservation::new(&memory_pool, CATEGORY, bytes));
            self.estimated.lock().insert(Arc::clone(id));
        }
        fits
    }

    /// Like [`Self::grow`], for state whose size is known, and which often shrinks again. Without a
    /// tenant, the reservation keeps its owner.
    pub(super) fn grow_to(&self, id: &Arc<str>, bytes: usize, tenant: Option<&Tenant>) -> bool {
        let known =
            self.by_id.lock().get(id).map(|held| (held.bytes(), held.memory_pool().clone()));
        let more = bytes.saturating_sub(known.as_ref().map_or(0, |(reserved, _)| *reserved));
        let owner = tenant.or_else(|| known.as_ref().map(|(_, memory_pool)| memory_pool.tenant()));
        owner.is_none_or(|owner| self.grow(id, more, owner))
    }

    /// Sets each reservation that may be wrong to the footprint of its id, and drops those of ids
    /// that are gone from this broker.
    async fn adjust<M: PartitionMachine + 'static>(
        &self,
        coordinators: &CoordinatorMap<M>,
        footprint: fn(&M, &str) -> usize,
    ) {
        let ids = Vec::from_iter(self.take_estimated(coordinators));
        for ids in ids.chunks(IDS_PER_YIELD) {
            for id in ids {
                let bytes = match coordinators.of(id) {
                    None => Some(0),
                    // Each attempt would block this thread while the disk is slow.
                    Some(coordinator) if coordinator.hosted.monitor().is_hung() => None,
                    Some(coordinator) => coordinator.inspect(|machine| footprint(machine, id)),
                };
                match bytes {
                    Some(bytes) => self.set(id, bytes),
                    None => drop(self.estimated.lock().insert(Arc::clone(id))),
                }
            }
            platform::wakes::yield_now().await;
        }
    }

    fn take_estimated<M: PartitionMachine + 'static>(
        &self,
        coordinators: &CoordinatorMap<M>,
    ) -> BTreeSet<Arc<str>> {
        let mut ids = std::mem::take(&mut *self.estimated.lock());
        if self.is_stale.swap(false, Ordering::AcqRel) {
            ids.extend(self.by_id.lock().keys().cloned());
        }
        let all = coordinators.all();
        let healthy = all.iter().filter(|coordinator| !coordinator.hosted.monitor().is_hung());
        ids.extend(healthy.flat_map(|coordinator| coordinator.take_resized()));
        ids
    }

    fn set(&self, id: &str, bytes: usize) {
        let mut by_id = self.by_id.lock();
        if bytes == 0 {
            by_id.remove(id);
        } else if let Some(reservation) = by_id.get_mut(id) {
            reservation.resize(bytes);
        }
    }
}

/// Adjusts the reservations to the actual size of the state, until it is aborted.
pub(super) async fn run(coordinators: Arc<Coordinators>) {
    let Coordinators { groups, transactions, .. } = &*coordinators;
    // After a panic, the ids that were being measured are forgotten.
    groups.reservations.mark_all_stale();
    transactions.reservations.mark_all_stale();
    loop {
        sleep(ADJUST_INTERVAL).await;
        groups
            .reservations
            .adjust(groups, |machine, id| machine.footprint(&GroupId::new(id)))
            .await;
        transactions
            .reservations
            .adjust(transactions, |machine, id| machine.footprint(&TransactionalId::new(id)))
            .await;
    }
}
