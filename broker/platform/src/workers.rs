//! Workers: run operations that must not block the network threads.
//!
//! On a real machine they are threads, which a slow or hung disk may block. A simulation has one
//! thread: each operation is a task that simulates disk latency by sleeping in virtual time, once
//! before it takes effect and once before it returns.

use std::fmt;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::task::JoinError;

/// Runs blocking operations away from the network threads. Clones share their state.
#[derive(Clone)]
pub struct Workers(Option<Delay>);

/// A function that returns the duration of the next disk operation.
type Delay = Arc<dyn Fn() -> Duration + Send + Sync>;

impl Workers {
    /// Returns workers that use system threads.
    pub fn threads() -> Self {
        Self(None)
    }

    /// Returns workers for a simulation. `delay` is called before and after each operation.
    pub fn simulated(delay: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(delay)))
    }

    /// Returns whether this is a simulation, with one thread and virtual time.
    pub fn are_simulated(&self) -> bool {
        self.0.is_some()
    }

    /// Runs an operation that may block on a disk. It is completed even if the returned future is
    /// dropped. Returns an error if it panicked.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        match &self.0 {
            None => tokio::task::spawn_blocking(work).await,
            Some(_) => {
                let workers = self.clone();
                tokio::spawn(async move { workers.run_inline(work).await }).await
            }
        }
    }

    /// Runs an operation on the current thread, which must be allowed to block (see
    /// [`Workers::spawn_dedicated`]).
    pub async fn run_inline<T>(&self, work: impl FnOnce() -> T) -> T {
        let Some(delay) = &self.0 else { return work() };
        tokio::time::sleep(delay()).await;
        let done = work();
        tokio::time::sleep(delay()).await;
        done
    }

    /// Runs an operation on the current thread. If `is_long` is true, this thread's other tasks
    /// move to another thread.
    pub fn block_in_place_if<T>(&self, is_long: bool, work: impl FnOnce() -> T) -> T {
        if is_long && !self.are_simulated() { tokio::task::block_in_place(work) } else { work() }
    }

    /// Runs a long-lived task on its own thread with a small runtime. Calls `ended` after all tasks
    /// of that runtime have ended.
    pub fn spawn_dedicated<T, F>(
        &self,
        name: &str,
        run: impl FnOnce() -> F + Send + 'static,
        ended: impl FnOnce(T) + Send + 'static,
    ) -> io::Result<()>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send,
        F: 'static,
    {
        if self.are_simulated() {
            let future = run();
            tokio::spawn(async move { ended(future.await) });
            return Ok(());
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let work = move || {
            let outcome = runtime.block_on(run());
            drop(runtime);
            ended(outcome);
        };
        std::thread::Builder::new().name(name.to_owned()).spawn(work).map(drop)
    }

    /// Runs `work` for each item, on several threads, and returns the results in the order of the
    /// items.
    pub fn parallel_map<I: Sync, T: Send>(
        &self,
        items: &[I],
        threads: usize,
        work: impl Fn(&I) -> T + Sync,
    ) -> Vec<T> {
        let threads = threads.min(items.len());
        if self.are_simulated() || threads <= 1 {
            return items.iter().map(work).collect();
        }
        // Each thread takes the next item when it is free, so that a slow item does not delay the
        // remaining items.
        let next = AtomicUsize::new(0);
        let work_on_next = || {
            let index = next.fetch_add(1, Ordering::Relaxed);
            items.get(index).map(|item| (index, work(item)))
        };
        let work_until_done = || std::iter::from_fn(work_on_next).collect::<Vec<_>>();
        let mut results: Vec<_> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..threads).map(|_| scope.spawn(work_until_done)).collect();
            let done = threads.into_iter().map(|thread| thread.join().expect("it does not panic"));
            done.flatten().collect()
        });
        results.sort_unstable_by_key(|(index, _)| *index);
        results.into_iter().map(|(_, result)| result).collect()
    }
}

impl fmt::Debug for Workers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "Workers(simulated)" } else { "Workers(threads)" })
    }
}
