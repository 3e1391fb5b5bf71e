//! A queue for work that takes too long to run on a connection's thread.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use platform::Workers;
use tokio::sync::Semaphore;

use super::Tenant;

/// Runs jobs on the blocking pool, on at most half of the processors. Tenants take turns, however many jobs each of them has.
#[derive(Debug)]
pub struct WorkQueue {
    /// The maximum number of a tenant's jobs that run at once.
    share: usize,
    permits: Arc<Semaphore>,
    /// For each tenant with jobs, the permits to compete for `permits`.
    tenants: Mutex<BTreeMap<Tenant, Weak<Semaphore>>>,
    workers: Workers,
}

impl WorkQueue {
    /// Creates a queue for jobs that need a processor, of which `jobs_max` fit into memory.
    pub(crate) fn new(workers: &Workers, jobs_max: usize) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::with_width(workers, processors.div_ceil(2).min(jobs_max))
    }

    /// Creates a queue for jobs that wait for a device, of which `width` may run at once.
    pub(crate) fn with_width(workers: &Workers, width: usize) -> Self {
        Self::with_shares(workers, width, width)
    }

    /// Creates a queue in which `width` jobs run at once, but only `share` of one tenant. So a tenant's long jobs make no other wait.
    pub fn with_shares(workers: &Workers, width: usize, share: usize) -> Self {
        let permits = Arc::new(Semaphore::new(width));
        Self { share, permits, tenants: Mutex::default(), workers: workers.clone() }
    }

    /// Waits for a turn, and runs the job.
    pub async fn run<T: Send + 'static>(
        &self,
        tenant: &Tenant,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let own = self.permits_of(tenant).acquire_owned().await;
        let shared = Arc::clone(&self.permits).acquire_owned().await;
        let permits = [shared, own].map(|permit| permit.expect("the semaphores are never closed"));
        // The job owns the permits, because it continues if the client disconnects.
        let done = self.workers.run(move || {
            let _permits = permits;
            job()
        });
        done.await.expect("a job does not panic")
    }

    fn permits_of(&self, tenant: &Tenant) -> Arc<Semaphore> {
        let mut tenants = self.tenants.lock();
        tenants.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            let permits = Arc::new(Semaphore::new(self.share));
            tenants.retain(|_, permits| permits.strong_count() > 0);
            tenants.insert(tenant.clone(), Arc::downgrade(&permits));
            permits
        })
    }
}
