//! Workers: the threads that match and decode records, so that the threads that serve clients never do.

use std::num::NonZero;
use std::sync::LazyLock;
use std::thread::available_parallelism;

use tokio::sync::Semaphore;

/// The workers of pages, which have a deadline.
pub(crate) static PAGE_WORKERS: Workers = Workers(Semaphore::const_new(4));

/// The workers of searches without a deadline. They take at most half of the processors.
pub(super) static STREAM_WORKERS: LazyLock<Workers> = LazyLock::new(|| {
    let processors = available_parallelism().map_or(1, NonZero::get);
    Workers(Semaphore::new((processors / 2).clamp(1, 4)))
});

/// A limited number of threads, which take work in the order of its arrival.
#[derive(Debug)]
pub(crate) struct Workers(Semaphore);

impl Workers {
    /// Returns `None` if the work panics. The work keeps its place until it ends, even if its caller has given up on it.
    pub(crate) async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let permit = self.0.acquire().await;
        let work = move || {
            let _permit = permit;
            work()
        };
        tokio::task::spawn_blocking(work).await.ok()
    }
}
