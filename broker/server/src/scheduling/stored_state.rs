//! Stored state: groups, transactional ids and producers. Logs keep it, so it outlives its clients
//! (docs/internals/stored-state.md).
//!
//! Unlike a request, such state is not released when another tenant needs headroom. So the budget
//! is partitioned statically: a tenant gets a fixed half, which one other tenant cannot shrink.
//!
//! Kafka's records name no principal. One memory pool therefore inherits the state that this broker
//! has loaded or copied. Without it, each restart would give a tenant new headroom, until the
//! broker could no longer load its logs.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::extension::Limit;
use tokio::sync::Notify;

use super::limit_refusals::{TENANTS_MAX, Usage};
use super::{MemoryPool, MemoryPools, Tenant};
use crate::telemetry::choices::MemoryCategory;

/// The owner of inherited state. No client has this name, because a principal begins with its type.
const INHERITED: &str = "(inherited)";
/// The fraction of the budget that only existing groups and ids may use.
const MARGIN_DIVISOR: usize = 32;
/// A tenant counts as small up to this fraction of the budget.
const SMALL_TENANT_DIVISOR: usize = 100;
/// The reserve beyond the budget that only small tenants may use, as a fraction of the budget.
const SMALL_TENANT_RESERVE_DIVISOR: usize = 16;
/// The state of all tenants counts as large beyond this fraction of the budget.
const LARGE_DIVISOR: usize = 16;
/// The share of its limit from which a tenant loses idle producer ids, in percent.
const EVICTION_PERCENT: usize = 80;
/// The share from which the operator is warned. Eviction keeps producer ids below it.
const WARNING_PERCENT: usize = 85;

/// Decides whether a tenant may add stored state.
#[derive(Debug)]
pub(crate) struct StoredState {
    memory_pools: Arc<MemoryPools>,
    inherited: MemoryPool,
    /// The tenants that should lose idle producer ids.
    under_pressure: Mutex<BTreeSet<Tenant>>,
    pressure_added: Notify,
}

/// Stored bytes that a memory pool holds until this is dropped. Every id has one, so it lacks the
/// fields with which a [`Reservation`](super::Reservation) waits.
#[derive(Debug)]
pub(crate) struct StoredReservation {
    memory_pool: MemoryPool,
    category: MemoryCategory,
    bytes: usize,
}

impl StoredState {
    pub(crate) fn new(memory_pools: &Arc<MemoryPools>) -> Arc<Self> {
        Arc::new(Self {
            memory_pools: Arc::clone(memory_pools),
            inherited: memory_pools.of(&Tenant::Principal(INHERITED.into())),
            under_pressure: Mutex::default(),
            pressure_added: Notify::new(),
        })
    }

    /// Returns the memory pool of a tenant.
    pub(crate) fn memory_pool(&self, tenant: &Tenant) -> MemoryPool {
        self.memory_pools.of(tenant)
    }

    /// Reserves memory for state whose tenant is unknown.
    pub(crate) fn inherit(&self, category: MemoryCategory, bytes: usize) -> StoredReservation {
        StoredReservation::new(&self.inherited, category, bytes)
    }

    /// Returns whether this is the memory pool of inherited state.
    pub(crate) fn is_inherited(&self, memory_pool: &MemoryPool) -> bool {
        memory_pool.tenant() == self.inherited.tenant()
    }

    /// Returns whether a tenant may add a group, an id or a producer. These leave a margin, so that
    /// its other state can still grow.
    pub(crate) fn admits_new(&self, memory_pool: &MemoryPool, bytes: usize) -> bool {
        self.admits(memory_pool, bytes, self.budget() / MARGIN_DIVISOR)
    }

    /// Returns whether a tenant may add to a group or an id that exists. Its ordinary work, such as
    /// a rebalance, needs that.
    pub(crate) fn admits_growth(&self, memory_pool: &MemoryPool, more: usize) -> bool {
        self.admits(memory_pool, more, 0)
    }

    /// Returns the tenant's bytes, and the size at which it gets no new state.
    pub(crate) fn usage(&self, memory_pool: &MemoryPool) -> Usage {
        Usage {
            limit: Limit::StoredState,
            tenant: memory_pool.tenant().clone(),
            used: memory_pool.stored(),
            max: self.limit(memory_pool, self.budget() / MARGIN_DIVISOR),
            setting: self.memory_pools.budget(),
        }
    }

    /// Returns the bytes of all tenants, and of inherited state.
    pub(crate) fn total(&self) -> usize {
        self.memory_pools.stored()
    }

    /// Returns whether the state is so large that only one copy of it should exist at a time.
    pub(crate) fn is_large(&self) -> bool {
        self.total() > self.budget() / LARGE_DIVISOR
    }

    /// Returns the tenants that are about to be refused, the largest first.
    pub(crate) fn near_limit(&self) -> Vec<Usage> {
        let mut near = Vec::new();
        for memory_pool in self.memory_pools.list() {
            let mut usage = self.usage(&memory_pool);
            if self.is_inherited(&memory_pool) {
                // It is never refused, but it leaves less to the others.
                usage.max = self.budget();
            }
            if usage.used > 0 && usage.reaches(WARNING_PERCENT) {
                near.push(usage);
            }
        }
        near.sort_by_key(|usage| std::cmp::Reverse(usage.used));
        near.truncate(TENANTS_MAX);
        near
    }

    /// Asks for the eviction of idle producer ids, if the tenant is short of headroom.
    pub(crate) fn check_pressure(&self, memory_pool: &MemoryPool) {
        if memory_pool.held(MemoryCategory::Producers) > 0
            && self.usage(memory_pool).reaches(EVICTION_PERCENT)
        {
            self.under_pressure.lock().insert(memory_pool.tenant().clone());
            self.pressure_added.notify_one();
        }
    }

    /// Waits until tenants are short of headroom, and returns them.
    pub(crate) async fn next_under_pressure(&self) -> BTreeSet<Tenant> {
        self.pressure_added.notified().await;
        std::mem::take(&mut *self.under_pressure.lock())
    }

    /// Returns the budget for the stored state of all tenants: 1.5 times `client.memory.max.bytes`.
    fn budget(&self) -> usize {
        self.memory_pools.budget() / 2 * 3
    }

    /// Returns whether the tenant may add `more` bytes, and records a refusal if not.
    fn admits(&self, memory_pool: &MemoryPool, more: usize, margin: usize) -> bool {
        self.check_pressure(memory_pool);
        let fits = memory_pool.stored().saturating_add(more) <= self.limit(memory_pool, margin);
        if !fits {
            self.memory_pools.refusals().record(self.usage(memory_pool));
        }
        fits
    }

    /// Returns the size up to which the tenant's state may grow, if `margin` bytes must stay free.
    fn limit(&self, memory_pool: &MemoryPool, margin: usize) -> usize {
        let budget = self.budget();
        // Inherited state cannot be refused. Its excess must not take the reserve of small tenants.
        let excess = self.inherited.stored().saturating_sub(budget);
        let used_by_others =
            self.memory_pools.stored().saturating_sub(memory_pool.stored() + excess);
        // A restart must not give a tenant the half that was meant for the others.
        let inherited = if self.is_inherited(memory_pool) { 0 } else { self.inherited.stored() };
        let half = budget.saturating_sub(inherited) / 2;
        let available = budget.saturating_sub(used_by_others);
        let regular_limit = half.min(available).saturating_sub(margin);

        // A small tenant is admitted even if others have used up the budget.
        // It gets half of the remaining reserve, so that a few cannot use that up.
        let reserve =
            (budget + budget / SMALL_TENANT_RESERVE_DIVISOR).saturating_sub(used_by_others) / 2;
        let small_tenant_limit = reserve.min(budget / SMALL_TENANT_DIVISOR);
        regular_limit.max(small_tenant_limit)
    }
}

impl StoredReservation {
    /// Reserves memory for state that exists already, even without headroom.
    pub(crate) fn new(memory_pool: &MemoryPool, category: MemoryCategory, bytes: usize) -> Self {
        assert!(category.is_stored(), "only stored state needs no wake-up when it is released");
        let mut reservation = Self { memory_pool: memory_pool.clone(), category, bytes: 0 };
        reservation.resize(bytes);
        reservation
    }

    /// Returns the memory pool in which it counts.
    pub(crate) fn memory_pool(&self) -> &MemoryPool {
        &self.memory_pool
    }

    /// Returns its size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes its size, even without headroom.
    pub(crate) fn resize(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes != before {
            self.memory_pool.change(self.category, before, bytes);
        }
    }
}

impl Drop for StoredReservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a budget of 96,000 bytes for stored state, and three tenants.
    fn tenants() -> (Arc<StoredState>, [MemoryPool; 3]) {
        let stored = StoredState::new(&MemoryPools::new(64_000, Arc::default()));
        let users = ["eve", "ada", "bob"].map(|name| Tenant::Principal(name.into()));
        let memory_pools = users.map(|user| stored.memory_pool(&user));
        (stored, memory_pools)
    }

    #[test]
    fn one_tenant_cannot_shrink_the_limit_of_another() {
        let (stored, [eve, ada, _]) = tenants();
        let alone = stored.usage(&ada).max;
        assert!(stored.admits_growth(&eve, 48_000) && !stored.admits_growth(&eve, 48_001));
        let _all = StoredReservation::new(&eve, MemoryCategory::Coordinators, 48_000);
        assert_eq!((alone, stored.usage(&ada).max), (45_000, 45_000));
    }

    #[test]
    fn a_tenant_that_fills_its_headroom_again_after_a_restart_leaves_as_much_to_another() {
        let (stored, [eve, ada, _]) = tenants();
        let _loaded = stored.inherit(MemoryCategory::Coordinators, 48_000);
        assert!(stored.admits_growth(&eve, 24_000) && !stored.admits_growth(&eve, 24_001));
        let _all = StoredReservation::new(&eve, MemoryCategory::Coordinators, 24_000);
        assert!(stored.admits_growth(&ada, 24_000));
    }

    #[test]
    fn a_small_tenant_has_headroom_beside_full_ones_and_after_any_restart() {
        let (stored, [eve, ada, bob]) = tenants();
        let full = [&eve, &ada]
            .map(|tenant| StoredReservation::new(tenant, MemoryCategory::Coordinators, 48_000));
        assert!(stored.admits_new(&bob, 960) && !stored.admits_new(&bob, 961));
        drop(full);
        let _loaded = stored.inherit(MemoryCategory::Coordinators, 500_000);
        assert!(stored.admits_new(&bob, 960) && !stored.admits_new(&bob, 961));
    }
}
