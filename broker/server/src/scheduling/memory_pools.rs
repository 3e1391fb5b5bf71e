//! Memory pools: the memory that each tenant keeps alive, within one budget for the broker
//! (docs/internals/memory-pools.md).
//!
//! Everything that a client keeps alive holds a [`Reservation`], which is released when it is
//! dropped. Admission uses a dynamic threshold: a tenant may hold as much as is still free
//! (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches",
//! 1998). One tenant therefore gets half of the budget, `n` greedy ones get `1 / (n + 1)` each, and
//! the same amount stays free for the others. When the budget is short, the largest holder is the
//! first that must wait, or release memory.
//!
//! A reservation that does not fit waits in a queue, ordered by tickets. One waiter at a time may
//! *overcommit*, which guarantees progress for a request that could never fit. The check for
//! headroom and the reservation are separate steps without a lock, so concurrent requests can
//! exceed the threshold by their own sizes.
//!
//! State that logs keep is counted here too, but has a budget and a rule of its own
//! (`stored_state.rs`).

mod overcommit;
mod oversize;
mod warnings;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use platform::SharedMutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

pub(crate) use self::overcommit::{OVERCOMMIT_TIME_SLICE, OvercommitLimit};
use self::oversize::{BROKER_UNITS, TENANT_UNITS, WeightedSemaphore};
pub(crate) use self::oversize::{OversizePermit, PermitSlot};
use self::warnings::Warnings;
use super::Tenant;
use super::limit_refusals::LimitRefusals;
use crate::telemetry::choices::MemoryCategory;
use crate::telemetry::{Choice, Metrics};

/// The number of queries that a tenant may have in progress. Their memory is unknown until they
/// end, so it cannot be reserved.
const QUERIES_MAX: usize = 8;

/// The number of waiters that a release examines. The others notice free headroom when their
/// connections poll again, within a second.
const WAITERS_EXAMINED: usize = 256;

/// A waiter for the overcommit lets one later waiter pass for each multiple of this size that it
/// needs.
const BYTES_PER_POSITION: usize = 1 << 20;

/// The largest budget with which no calculation overflows.
const BUDGET_MAX: usize = usize::MAX / 8;

/// The budget, and the memory pools that share it.
#[derive(Debug)]
pub struct MemoryPools {
    budget: AtomicUsize,
    /// The sum of all memory pools. One counts for at most half of the budget, so that its excess
    /// takes no headroom from the others.
    used: AtomicUsize,
    /// The same sum for retained state, such as sessions: without requests and responses.
    retained: AtomicUsize,
    /// The sum of the stored state, which is in neither of those.
    stored: AtomicUsize,
    /// The sum of the responses, with any excess.
    responses: AtomicUsize,
    oversize: WeightedSemaphore,
    refusals: Arc<LimitRefusals>,
    pools: SharedMutex<BTreeMap<Tenant, Weak<PoolState>>>,
    queue: SharedMutex<WaitQueue>,
    /// False if the queue is empty, which spares its lock.
    has_waiters: AtomicBool,
    warnings: Warnings,
    metrics: Arc<Metrics>,
}

/// The memory pool of one tenant. Clones share it, and it is closed when the last clone and the
/// last reservation are gone.
#[derive(Clone, Debug)]
pub struct MemoryPool(Arc<PoolState>);

#[derive(Debug)]
struct PoolState {
    memory_pools: Arc<MemoryPools>,
    tenant: Tenant,
    /// The total without stored state.
    total: Subtotal,
    /// The same without requests and responses.
    retained: Subtotal,
    by_category: [AtomicUsize; MemoryCategory::ALL.len()],
    /// The number in the queue at which its last overcommit ended. None of its reservations has an
    /// earlier position.
    overcommit_ended_at: AtomicU64,
    queries: Arc<Semaphore>,
    dead_letter_permit: Arc<Semaphore>,
    oversize: WeightedSemaphore,
}

/// The bytes of one memory pool in a sum over all memory pools.
#[derive(Debug, Default)]
struct Subtotal {
    bytes: AtomicUsize,
    /// The part that the sum includes. It is stored, because its limit changes with the budget.
    counted: AtomicUsize,
}

/// A tenant's permission for one query, until this is dropped.
#[derive(Debug)]
pub(crate) struct QueryPermit {
    _permit: OwnedSemaphorePermit,
    _memory_pool: MemoryPool,
}

/// Bytes that a memory pool holds until this is dropped.
#[derive(Debug)]
pub struct Reservation {
    memory_pool: MemoryPool,
    category: MemoryCategory,
    bytes: usize,
    /// Its number in the queue, while it waits or overcommits.
    ticket: Option<u64>,
    /// Its size before it overcommitted the memory pool.
    overcommitted_from: Option<usize>,
}

/// The reservations that wait for headroom.
#[derive(Debug, Default)]
struct WaitQueue {
    last_ticket: u64,
    waiters: BTreeMap<u64, Waiter>,
    /// The ticket of the one reservation that may exceed the limit of its memory pool.
    overcommit: Option<u64>,
    /// The time at which a reservation has last begun to overcommit.
    overcommitted_at: Option<Instant>,
}

#[derive(Debug)]
struct Waiter {
    memory_pool: MemoryPool,
    more: usize,
    waker: Waker,
}

impl MemoryPools {
    /// Creates a budget of this many bytes.
    pub fn new(budget: usize, metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self {
            budget: AtomicUsize::new(budget.min(BUDGET_MAX)),
            used: AtomicUsize::new(0),
            retained: AtomicUsize::new(0),
            stored: AtomicUsize::new(0),
            responses: AtomicUsize::new(0),
            oversize: WeightedSemaphore::new(BROKER_UNITS),
            refusals: LimitRefusals::new(Arc::clone(&metrics)),
            pools: SharedMutex::default(),
            queue: SharedMutex::default(),
            has_waiters: AtomicBool::new(false),
            warnings: Warnings::default(),
            metrics,
        })
    }

    /// Returns the budget, in bytes.
    pub(crate) fn budget(&self) -> usize {
        self.budget.load(Relaxed)
    }

    /// Changes the budget. A lower one frees nothing, but tenants get no more until they fit.
    pub(crate) fn set_budget(&self, budget: usize) {
        self.budget.store(budget.min(BUDGET_MAX), Relaxed);
        self.wake_waiters();
    }

    /// Returns the recent refusals of the tenants that share this budget.
    pub(crate) fn refusals(&self) -> &Arc<LimitRefusals> {
        &self.refusals
    }

    /// Returns the bytes of stored state of all tenants.
    pub(super) fn stored(&self) -> usize {
        self.stored.load(Relaxed)
    }

    /// Returns the memory pool of a tenant. This takes a lock of the whole broker, so a connection
    /// keeps the result.
    pub fn of(self: &Arc<Self>, tenant: &Tenant) -> MemoryPool {
        let mut pools = self.pools.lock();
        if let Some(state) = pools.get(tenant).and_then(Weak::upgrade) {
            return MemoryPool(state);
        }
        let state = Arc::new(PoolState {
            memory_pools: Arc::clone(self),
            tenant: tenant.clone(),
            total: Subtotal::default(),
            retained: Subtotal::default(),
            by_category: Default::default(),
            overcommit_ended_at: AtomicU64::new(0),
            queries: Arc::new(Semaphore::new(QUERIES_MAX)),
            dead_letter_permit: Arc::new(Semaphore::new(1)),
            oversize: WeightedSemaphore::new(TENANT_UNITS),
        });
        pools.insert(tenant.clone(), Arc::downgrade(&state));
        MemoryPool(state)
    }

    /// Returns the open memory pools.
    pub fn list(&self) -> Vec<MemoryPool> {
        self.pools.lock().values().filter_map(Weak::upgrade).map(MemoryPool).collect()
    }

    /// Returns the part of the budget that no tenant holds.
    pub(crate) fn free(&self) -> usize {
        self.free_after(&self.used)
    }

    /// Returns the budget minus one of the sums.
    fn free_after(&self, sum: &AtomicUsize) -> usize {
        // Concurrent changes can reach the sum out of order, so it may be negative for a moment.
        let used = sum.load(SeqCst).cast_signed().max(0).cast_unsigned();
        self.budget().saturating_sub(used)
    }

    /// Wakes the oldest waiters that fit together. One that does not fit holds up no other.
    fn wake_waiters(&self) {
        if !self.has_waiters.load(SeqCst) {
            return;
        }
        let mut queue = self.queue.lock();
        queue.grant_overcommit();
        // A woken waiter reserves its bytes only when it is polled. Adding them up here avoids
        // waking more waiters than fit.
        let mut woken_bytes = 0_usize;
        for waiter in queue.waiters.values().take(WAITERS_EXAMINED) {
            let with_waiter = woken_bytes.saturating_add(waiter.more);
            if waiter.memory_pool.has_headroom(with_waiter) {
                woken_bytes = with_waiter;
                waiter.waker.wake_by_ref();
            }
        }
    }
}

impl WaitQueue {
    fn has_other_tenant(&self, memory_pool: &MemoryPool) -> bool {
        self.waiters.values().any(|waiter| waiter.memory_pool.tenant() != memory_pool.tenant())
    }

    fn new_ticket(&mut self) -> u64 {
        self.last_ticket += 1;
        self.last_ticket
    }

    /// Grants a free overcommit to the waiter with the lowest [position](Waiter::position).
    /// Deciding here, and not when the waiter is polled, keeps a later request from overtaking it.
    fn grant_overcommit(&mut self) {
        if self.overcommit.is_some() {
            return;
        }
        let next = self.waiters.iter().min_by_key(|(ticket, waiter)| waiter.position(**ticket));
        if let Some((ticket, waiter)) = next {
            self.overcommit = Some(*ticket);
            waiter.waker.wake_by_ref();
        }
    }
}

impl Waiter {
    /// Returns its position in the order for the overcommit, which is first come, first served,
    /// with two corrections.
    fn position(&self, ticket: u64) -> u64 {
        // A tenant moves to the back when its overcommit ends, which serves tenants round robin.
        let arrival = ticket.max(self.memory_pool.0.overcommit_ended_at.load(Relaxed));
        // A large waiter lets some smaller ones pass, but only a limited number, so it cannot
        // starve.
        let size_penalty = (self.more / BYTES_PER_POSITION) as u64;
        arrival + size_penalty
    }
}

impl MemoryPool {
    /// Returns whether it shares the budget of `memory_pools`.
    pub(crate) fn belongs_to(&self, memory_pools: &Arc<MemoryPools>) -> bool {
        Arc::ptr_eq(&self.0.memory_pools, memory_pools)
    }

    /// Returns the tenant that owns the pool.
    pub fn tenant(&self) -> &Tenant {
        &self.0.tenant
    }

    /// Returns the bytes that it holds in one category.
    pub fn held(&self, category: MemoryCategory) -> usize {
        self.0.by_category[category.index()].load(Relaxed)
    }

    /// Reserves memory that exists already, even without headroom. The tenant then waits longer
    /// before it gets more.
    pub fn reserve(&self, category: MemoryCategory, bytes: usize) -> Reservation {
        let memory_pool = self.clone();
        let mut reservation =
            Reservation { memory_pool, category, bytes: 0, ticket: None, overcommitted_from: None };
        reservation.resize(bytes);
        reservation
    }

    /// Reserves memory for state that outlives its request, such as a session. Returns `None` if it
    /// would take the last of the tenant's headroom.
    pub fn try_retain(&self, category: MemoryCategory, bytes: usize) -> Option<Reservation> {
        if !self.can_retain_with_margin(category, bytes) {
            return None;
        }
        Some(self.reserve(category, bytes))
    }

    /// Returns whether the tenant may hold this many more bytes.
    pub fn has_headroom(&self, more: usize) -> bool {
        let held_after = self.total().saturating_add(more);
        let free_after = self.0.memory_pools.free().saturating_sub(more);
        held_after <= free_after
    }

    /// Returns how many bytes of records the tenant may fetch. They stop at two thirds of the free
    /// memory, so that slow consumers leave headroom for the requests of its producers.
    pub fn headroom_for_records(&self) -> usize {
        // The largest `n` for which `total + n <= 2 / 3 * (free - n)`.
        (2 * self.0.memory_pools.free()).saturating_sub(self.total().saturating_mul(3)) / 5
    }

    /// Returns whether the tenant may get small responses although it has no headroom. Each
    /// connection can keep one, so they too need a limit.
    pub(crate) fn may_get_small_responses(&self) -> bool {
        let memory_pools = &self.0.memory_pools;
        self.held(MemoryCategory::Responses) < memory_pools.budget() / 4 * 3
            && memory_pools.responses.load(Relaxed) < memory_pools.budget() / 2 * 3
    }

    /// Returns whether the tenant may retain this many more bytes beyond a request. Such state gets
    /// half of its headroom, so that its requests can still pass. No tenant's requests and
    /// responses count, so a burst does not cause a session to be refused.
    pub fn can_retain(&self, more: usize) -> bool {
        let (retained, free) = self.retained_and_free(more);
        retained <= free / 2
    }

    /// Returns the bytes of the tenant's retained state and those left in the budget, after adding
    /// `more` to that state.
    fn retained_and_free(&self, more: usize) -> (usize, usize) {
        let mut retained = more;
        for category in MemoryCategory::ALL {
            if category.is_lasting() {
                retained = retained.saturating_add(self.held(*category));
            }
        }
        let memory_pools = &self.0.memory_pools;
        (retained, memory_pools.free_after(&memory_pools.retained).saturating_sub(more))
    }

    /// Like [`Self::can_retain`], but a quarter of the tenant's bytes in `category` must remain as
    /// a margin. State that can wait, or is only a cache, then cannot keep the tenant's consumers
    /// from opening sessions.
    pub(crate) fn can_retain_with_margin(&self, category: MemoryCategory, more: usize) -> bool {
        self.can_retain(more.saturating_add(self.held(category) / 4))
    }

    /// Waits until the tenant may start another query.
    pub(crate) async fn query_permit(self) -> QueryPermit {
        let permit = Arc::clone(&self.0.queries).acquire_owned().await;
        QueryPermit { _permit: permit.expect("the semaphore is never closed"), _memory_pool: self }
    }

    /// Waits until no other share-partition of the tenant prepares dead-letter records.
    pub(crate) async fn dead_letter_permit(&self) -> OwnedSemaphorePermit {
        let permit = Arc::clone(&self.0.dead_letter_permit).acquire_owned().await;
        permit.expect("the semaphore is never closed")
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.0.memory_pools.metrics
    }

    /// Returns the bytes that it holds, without stored state.
    pub(crate) fn total(&self) -> usize {
        self.0.total.bytes.load(SeqCst)
    }

    /// Returns the bytes of its stored state.
    pub(super) fn stored(&self) -> usize {
        self.held(MemoryCategory::Coordinators) + self.held(MemoryCategory::Producers)
    }

    /// Changes the counters for a reservation whose size changes from `from` to `to` bytes.
    pub(super) fn change(&self, category: MemoryCategory, from: usize, to: usize) {
        let PoolState { memory_pools, total, retained, by_category, .. } = &*self.0;
        // In two's complement, adding the wrapped difference also works for a decrease.
        let delta = to.wrapping_sub(from);
        let held_before = by_category[category.index()].fetch_add(delta, Relaxed);
        debug_assert!(held_before >= from, "a category includes each of its reservations");
        memory_pools.metrics.totals.memory_pool_bytes.of(category).add(delta as i64);
        if category.is_stored() {
            memory_pools.stored.fetch_add(delta, Relaxed);
            return;
        }
        // No tenant is granted more than half, and its excess must not take headroom from others.
        let counted_max = memory_pools.budget() / 2;
        total.add(delta, counted_max, &memory_pools.used);
        match category {
            MemoryCategory::Requests => {}
            MemoryCategory::Responses => {
                memory_pools.responses.fetch_add(delta, Relaxed);
            }
            _ => retained.add(delta, counted_max, &memory_pools.retained),
        }
    }
}

impl Subtotal {
    /// Adds a wrapping difference, and updates `sum`, in which it counts for at most `counted_max`.
    fn add(&self, delta: usize, counted_max: usize, sum: &AtomicUsize) {
        let mut bytes = self.bytes.fetch_add(delta, SeqCst).wrapping_add(delta);
        loop {
            let counted = bytes.min(counted_max);
            let before = self.counted.swap(counted, SeqCst);
            sum.fetch_add(counted.wrapping_sub(before), SeqCst);
            // The swap may have overwritten the newer value of another thread.
            let latest = self.bytes.load(SeqCst);
            if latest == bytes {
                return;
            }
            bytes = latest;
        }
    }
}

impl Drop for PoolState {
    fn drop(&mut self) {
        let mut pools = self.memory_pools.pools.lock();
        // The tenant may have a new memory pool already.
        if pools.get(&self.tenant).is_some_and(|state| state.strong_count() == 0) {
            pools.remove(&self.tenant);
        }
    }
}

impl Reservation {
    /// Returns the memory pool in which it counts.
    pub fn memory_pool(&self) -> &MemoryPool {
        &self.memory_pool
    }

    /// Returns its size in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether it is the one reservation that may exceed the headroom of its memory pool.
    pub fn is_overcommitted(&self) -> bool {
        self.overcommitted_from.is_some()
    }

    /// Returns whether it is overcommitted while other reservations wait.
    pub(crate) fn blocks_others(&self) -> bool {
        self.is_overcommitted() && self.memory_pool.0.memory_pools.has_waiters.load(SeqCst)
    }

    /// Returns whether it holds bytes while a reservation of another tenant waits.
    pub(crate) fn blocks_other_tenants(&self) -> bool {
        self.bytes > 0
            && self.memory_pool.0.memory_pools.queue.lock().has_other_tenant(&self.memory_pool)
    }

    /// Returns whether the tenant's other reservations in the same category exceed the most that
    /// any tenant may hold.
    pub(crate) fn is_surplus(&self) -> bool {
        let others = self.memory_pool.held(self.category).saturating_sub(self.bytes);
        others > self.memory_pool.0.memory_pools.budget() / 2
    }

    /// Changes its size, even without headroom.
    pub fn resize(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes != before {
            self.memory_pool.change(self.category, before, bytes);
        }
        // A partial release must not end the overcommit, or the remainders would add up without
        // a limit.
        let ends_overcommit = match self.overcommitted_from {
            Some(from) => bytes <= from || self.memory_pool.has_headroom(0),
            None => false,
        };
        if ends_overcommit {
            self.leave_queue();
        }
        if ends_overcommit || bytes < before {
            self.memory_pool.0.memory_pools.wake_waiters();
        }
    }

    /// Changes the size of state that outlives its request. Returns false, and changes nothing, if
    /// the tenant cannot retain that much.
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        let fits = bytes <= self.bytes || self.memory_pool.can_retain(bytes - self.bytes);
        if fits {
            self.resize(bytes);
        }
        fits
    }

    /// Changes its size as soon as the tenant has headroom.
    ///
    /// A request may be larger than that headroom, or need more once it has arrived. So one
    /// reservation of the broker at a time may overcommit its memory pool, until it has released
    /// the excess.
    pub fn poll_resize(&mut self, bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        if self.is_overcommitted() {
            debug_assert!(self.ticket.is_some(), "an overcommit keeps its ticket");
            self.resize(bytes);
            return Poll::Ready(());
        }
        let more = bytes.saturating_sub(self.bytes);
        if more == 0 || self.memory_pool.has_headroom(more) {
            // It may have been granted the overcommit meanwhile, which now goes to another waiter.
            if self.leave_queue() {
                self.memory_pool.0.memory_pools.wake_waiters();
            }
        } else if self.must_wait(more, cx) {
            return Poll::Pending;
        }
        self.resize(bytes);
        Poll::Ready(())
    }

    /// Returns the same bytes, which keep this reservation alive.
    pub fn attach(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBytes { bytes, _reservation: self })
    }

    /// Queues the reservation and returns `true`, unless it gets the overcommit.
    fn must_wait(&mut self, more: usize, cx: &Context<'_>) -> bool {
        debug_assert!(!self.is_overcommitted(), "an overcommitted reservation never waits");
        let memory_pools = &self.memory_pool.0.memory_pools;
        let mut queue = memory_pools.queue.lock();
        // A waiter that is polled again keeps its ticket, and so its position.
        let ticket = self.ticket.unwrap_or_else(|| queue.new_ticket());
        self.ticket = Some(ticket);
        let waiter =
            Waiter { memory_pool: self.memory_pool.clone(), more, waker: cx.waker().clone() };
        queue.waiters.insert(ticket, waiter);
        queue.grant_overcommit();
        let is_granted = queue.overcommit == Some(ticket);
        if is_granted {
            queue.waiters.remove(&ticket);
            queue.overcommitted_at = Some(Instant::now());
            self.overcommitted_from = Some(self.bytes);
        }
        memory_pools.has_waiters.store(!queue.waiters.is_empty(), SeqCst);
        // A release since the caller's test for headroom has not seen this waiter.
        if !is_granted && self.memory_pool.has_headroom(more) {
            cx.waker().wake_by_ref();
        }
        !is_granted
    }

    /// Removes it from the queue, or ends its overcommit. Returns `false` if it had neither.
    fn leave_queue(&mut self) -> bool {
        let Some(ticket) = self.ticket.take() else { return false };
        self.overcommitted_from = None;
        let memory_pools = &self.memory_pool.0.memory_pools;
        let mut queue = memory_pools.queue.lock();
        queue.waiters.remove(&ticket);
        if queue.overcommit == Some(ticket) {
            queue.overcommit = None;
            // Move the whole tenant behind all present waiters.
            self.memory_pool.0.overcommit_ended_at.store(queue.new_ticket(), Relaxed);
        }
        memory_pools.has_waiters.store(!queue.waiters.is_empty(), SeqCst);
        true
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.bytes > 0 || self.ticket.is_some() {
            self.memory_pool.change(self.category, self.bytes, 0);
            self.leave_queue();
            self.memory_pool.0.memory_pools.wake_waiters();
        }
    }
}

struct ReservedBytes {
    bytes: Bytes,
    _reservation: Reservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests;
