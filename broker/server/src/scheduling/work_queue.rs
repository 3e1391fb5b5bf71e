//! A queue for work that takes too long to run on a connection's thread.

use platform::Workers;

use super::{Tenant, TenantLimiter};

/// Runs jobs on the blocking pool, on at most half of the processors. Tenants are served fairly,
/// however many jobs each of them has.
#[derive(Debug)]
pub struct WorkQueue {
    limiter: TenantLimiter,
    workers: Workers,
}

impl WorkQueue {
    /// Creates a queue for jobs that need a processor, of which `jobs_max` fit into memory.
    pub(crate) fn new(workers: &Workers, jobs_max: usize) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::with_concurrency(workers, processors.div_ceil(2).min(jobs_max))
    }

    /// Creates a queue for jobs that wait for a device, of which `concurrency` may run at once.
    pub(crate) fn with_concurrency(workers: &Workers, concurrency: usize) -> Self {
        Self::with_tenant_limit(workers, concurrency, concurrency)
    }

    /// Creates a queue in which `concurrency` jobs run at once, but only `per_tenant` of one
    /// tenant. The long jobs of one tenant then do not hold up the others.
    pub fn with_tenant_limit(workers: &Workers, concurrency: usize, per_tenant: usize) -> Self {
        Self { limiter: TenantLimiter::new(concurrency, per_tenant), workers: workers.clone() }
    }

    /// Waits for a permit, and runs the job.
    pub async fn run<T: Send + 'static>(
        &self,
        tenant: &Tenant,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let permit = self.limiter.acquire(tenant).await;
        // The job owns the permit, because it continues if the client disconnects.
        let done = self.workers.run(move || {
            let _permit = permit;
            job()
        });
        done.await.expect("a job does not panic")
    }
}
