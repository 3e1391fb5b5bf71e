//! A concurrency limiter that is fair to tenants: a shared semaphore behind one for each tenant.
//!
//! A request first waits for one of its tenant's permits, and only then for a shared one. Both
//! queues are FIFO, so a tenant with many requests has no more of them in the shared queue than
//! any other tenant.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Tenant;

/// Limits the requests that run at once, in total and for each tenant.
#[derive(Debug)]
pub struct TenantLimiter {
    total: usize,
    per_tenant: usize,
    /// Created on first use, so that a limiter can be a `static`.
    shared: OnceLock<Arc<Semaphore>>,
    /// Each semaphore lives as long as its tenant holds or awaits a permit.
    tenants: Mutex<BTreeMap<Tenant, Weak<Semaphore>>>,
}

/// The right to wait for a shared permit, until this is dropped.
#[derive(Debug)]
pub struct TenantPermit {
    _permit: OwnedSemaphorePermit,
}

/// The right to run, until this is dropped.
#[derive(Debug)]
pub struct Permit {
    _shared: OwnedSemaphorePermit,
    _tenant: TenantPermit,
}

impl TenantLimiter {
    /// Creates a limiter with `total` permits, of which one tenant may hold `per_tenant`.
    pub const fn new(total: usize, per_tenant: usize) -> Self {
        Self { total, per_tenant, shared: OnceLock::new(), tenants: Mutex::new(BTreeMap::new()) }
    }

    /// Waits for a permit. A cancelled call leaves both queues, and holds nothing.
    pub async fn acquire(&self, tenant: &Tenant) -> Permit {
        let tenant_permit = self.acquire_tenant(tenant).await;
        self.acquire_shared(tenant_permit).await
    }

    /// The first step of [`Self::acquire`]. A delay after it holds up only this tenant.
    pub async fn acquire_tenant(&self, tenant: &Tenant) -> TenantPermit {
        let permit = self.semaphore_of(tenant).acquire_owned().await;
        TenantPermit { _permit: permit.expect("the semaphore is never closed") }
    }

    /// The second step of [`Self::acquire`].
    pub async fn acquire_shared(&self, tenant_permit: TenantPermit) -> Permit {
        let shared = self.shared.get_or_init(|| Arc::new(Semaphore::new(self.total)));
        let permit = Arc::clone(shared).acquire_owned().await;
        Permit { _shared: permit.expect("the semaphore is never closed"), _tenant: tenant_permit }
    }

    fn semaphore_of(&self, tenant: &Tenant) -> Arc<Semaphore> {
        let mut tenants = self.tenants.lock();
        if let Some(semaphore) = tenants.get(tenant).and_then(Weak::upgrade) {
            return semaphore;
        }
        // Idle tenants are removed whenever one is added, so the map cannot grow without bound.
        tenants.retain(|_, semaphore| semaphore.strong_count() > 0);
        let semaphore = Arc::new(Semaphore::new(self.per_tenant));
        tenants.insert(tenant.clone(), Arc::downgrade(&semaphore));
        semaphore
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn tenants() -> [Tenant; 3] {
        ["a", "b", "c"].map(|name| Tenant::Principal(name.into()))
    }

    #[test]
    fn both_limits_apply() {
        let limiter = TenantLimiter::new(2, 1);
        let [a, b, c] = tenants();
        let _of_a = limiter.acquire(&a).now_or_never().expect("a free permit");
        assert!(limiter.acquire(&a).now_or_never().is_none());
        let _of_b = limiter.acquire(&b).now_or_never().expect("a free permit");
        assert!(limiter.acquire(&c).now_or_never().is_none());
    }

    #[test]
    fn a_quiet_tenant_overtakes_the_backlog_of_a_busy_one() {
        let limiter = TenantLimiter::new(1, 1);
        let [busy, quiet, _] = tenants();
        let running = limiter.acquire(&busy).now_or_never().expect("a free permit");
        let mut earlier = Box::pin(limiter.acquire(&busy));
        let mut later = Box::pin(limiter.acquire(&quiet));
        assert!(earlier.as_mut().now_or_never().is_none());
        assert!(later.as_mut().now_or_never().is_none());
        drop(running);
        assert!(earlier.as_mut().now_or_never().is_none());
        drop(later.now_or_never().expect("the quiet tenant is next"));
        assert!(earlier.now_or_never().is_some());
    }

    #[test]
    fn a_cancelled_request_holds_nothing_and_idle_tenants_are_removed() {
        let limiter = TenantLimiter::new(1, 1);
        let [a, b, c] = tenants();
        let running = limiter.acquire(&a).now_or_never().expect("a free permit");
        assert!(limiter.acquire(&b).now_or_never().is_none());
        drop(running);
        let _of_c = limiter.acquire(&c).now_or_never().expect("a free permit");
        assert_eq!(Vec::from_iter(limiter.tenants.lock().keys().cloned()), [c]);
    }
}
