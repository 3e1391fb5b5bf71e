//! Workers: the threads that match and decode records, so that the threads that serve clients never
//! do.

use std::num::NonZero;
use std::sync::LazyLock;
use std::thread::available_parallelism;

use http_server::Allowance;
use server::scheduling::TenantLimiter;

/// The workers of pages, which have a deadline.
pub(crate) static PAGE_WORKERS: Workers = Workers(TenantLimiter::new(4, 3));

/// The workers of searches without a deadline. They take at most half of the processors.
pub(super) static STREAM_WORKERS: LazyLock<Workers> = LazyLock::new(|| {
    let processors = available_parallelism().map_or(1, NonZero::get);
    let count = (processors / 2).clamp(1, 4);
    Workers(TenantLimiter::new(count, count))
});

/// A limited number of threads, which tenants share round-robin.
#[derive(Debug)]
pub(crate) struct Workers(TenantLimiter);

impl Workers {
    /// Returns `None` if the work panics. The work keeps its permit until it ends, even if its
    /// caller has given up on it.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        user: &Allowance,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let permit = self.0.acquire(user.tenant()).await;
        let work = move || {
            let _permit = permit;
            work()
        };
        tokio::task::spawn_blocking(work).await.ok()
    }
}
