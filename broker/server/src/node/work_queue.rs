//! A queue for work that keeps a processor busy for too long to run on a connection's thread.

use std::sync::Arc;

use platform::Workers;
use tokio::sync::Semaphore;

/// Runs jobs on the blocking pool, in order of arrival, and on at most half of the processors.
#[derive(Debug)]
pub(crate) struct WorkQueue {
    permits: Arc<Semaphore>,
    workers: Workers,
}

impl WorkQueue {
    pub(super) fn new(workers: &Workers) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self { permits: Arc::new(Semaphore::new(processors.div_ceil(2))), workers: workers.clone() }
    }

    /// Waits for a turn, and runs the job.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        // The job owns the permit, because it continues if the client disconnects.
        let done = self.workers.run(move || {
            let _permit = permit;
            job()
        });
        done.await.expect("a job does not panic")
    }
}
