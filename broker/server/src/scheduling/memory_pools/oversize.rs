//! Permits for responses that exceed the headroom of their tenant (docs/internals/memory-pools.md).
//!
//! A fetch must return its first batch at any size. If that does not fit, the fetch waits for a
//! permit before it builds the response, and its connection keeps the permit until the response is
//! sent. Two weighted first-in-first-out semaphores bound the sum: one for the tenant, and one for
//! the broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::MemoryPool;

/// The units of the broker's semaphore. They stand for the whole budget, which can change.
pub(super) const BROKER_UNITS: u32 = 1024;

/// The units of a tenant's semaphore. A larger response takes all of them.
pub(super) const TENANT_UNITS: u32 = BROKER_UNITS / 4;

/// The time after which a fetch returns without records. Clients give up after 30 seconds, which
/// must also suffice for the transfer.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// A semaphore whose permits have different weights, and which counts its waiters.
#[derive(Debug)]
pub(super) struct WeightedSemaphore {
    semaphore: Arc<Semaphore>,
    waiters: AtomicUsize,
}

/// The permission for one response beyond the headroom, until this is dropped.
#[derive(Debug)]
pub(crate) struct OversizePermit {
    memory_pool: MemoryPool,
    bytes: usize,
    _units: [OwnedSemaphorePermit; 2],
}

/// Passes the permit of a response from its handler to its connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct PermitSlot(Arc<Mutex<Option<Box<OversizePermit>>>>);

/// Counts a waiter until it is dropped.
struct Waiter<'a>(&'a AtomicUsize);

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl WeightedSemaphore {
    pub(super) fn new(units: u32) -> Self {
        Self { semaphore: Arc::new(Semaphore::new(units as usize)), waiters: AtomicUsize::new(0) }
    }

    async fn acquire(&self, units: u32) -> OwnedSemaphorePermit {
        self.waiters.fetch_add(1, Ordering::Relaxed);
        let _waiter = Waiter(&self.waiters);
        let permit = Arc::clone(&self.semaphore).acquire_many_owned(units).await;
        permit.expect("the semaphore is never closed")
    }

    fn has_waiters(&self) -> bool {
        self.waiters.load(Ordering::Relaxed) > 0
    }
}

impl MemoryPool {
    /// Waits until the tenant may build a response of `bytes` beyond its headroom. Returns `None`
    /// after a few seconds.
    pub(crate) async fn acquire_oversize_permit(&self, bytes: usize) -> Option<OversizePermit> {
        let memory_pools = &self.0.memory_pools;
        let units = bytes.div_ceil(memory_pools.budget().div_ceil(BROKER_UNITS as usize));
        // One tenant never takes more than half, so it cannot keep another one waiting.
        let units = u32::try_from(units).unwrap_or(u32::MAX).min(BROKER_UNITS / 2);
        let acquire = async {
            // The tenant's semaphore comes first, so that it limits the tenant's requests in the
            // broker's queue.
            let of_tenant = self.0.oversize.acquire(units.min(TENANT_UNITS)).await;
            let of_broker = memory_pools.oversize.acquire(units).await;
            [of_tenant, of_broker]
        };
        let units = timeout(WAIT_MAX, acquire).await.ok()?;
        Some(OversizePermit { memory_pool: self.clone(), bytes, _units: units })
    }
}

impl OversizePermit {
    /// Returns the size of the response that it allows.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether another response waits for a permit.
    pub(crate) fn blocks_others(&self) -> bool {
        self.memory_pool.0.oversize.has_waiters()
            || self.memory_pool.0.memory_pools.oversize.has_waiters()
    }
}

impl PermitSlot {
    /// Stores the permit for the response that its handler is about to return.
    pub(crate) fn put(&self, permit: OversizePermit) {
        *self.0.lock() = Some(Box::new(permit));
    }

    /// Takes the permit of the response that has just completed, if it has one.
    pub(crate) fn take(&self) -> Option<OversizePermit> {
        self.0.lock().take().map(|permit| *permit)
    }
}
