//! A cached value that is slow to compute, and that concurrent requests share (request coalescing).

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// The time for which a value is used without computing it again.
const FRESH: Duration = Duration::from_secs(1);

/// The time for which a value is still used if the next one is late.
const USABLE: Duration = Duration::from_secs(30);

/// At most one computation runs at a time, so a hung disk blocks one thread, however often a page
/// is reloaded.
#[derive(Debug)]
pub struct Cached<T> {
    latest: Arc<Mutex<Option<Computed<T>>>>,
    /// Locked during a computation.
    running: Arc<tokio::sync::Mutex<()>>,
}

type Computed<T> = (Instant, Arc<T>);

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self { latest: Arc::default(), running: Arc::default() }
    }
}

impl<T: Send + Sync + 'static> Cached<T> {
    /// Returns a fresh value. If that takes longer than `wait`, returns a recent one or `None`, and
    /// the computation continues.
    pub async fn get<F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        wait: Duration,
        compute: impl FnOnce() -> F,
    ) -> Option<Arc<T>> {
        if let Some(fresh) = self.newer_than(FRESH) {
            return Some(fresh);
        }
        if let Ok(running) = Arc::clone(&self.running).try_lock_owned() {
            let latest = Arc::clone(&self.latest);
            let compute = compute();
            tokio::spawn(async move {
                let value = compute.await;
                *latest.lock() = value.map(|value| (Instant::now(), Arc::new(value)));
                drop(running);
            });
        }
        drop(timeout(wait, self.running.lock()).await);
        self.newer_than(USABLE)
    }

    /// Drops the value, so that the next request computes it again.
    pub fn clear(&self) {
        *self.latest.lock() = None;
    }

    fn newer_than(&self, age: Duration) -> Option<Arc<T>> {
        let latest = self.latest.lock();
        latest.as_ref().filter(|(at, _)| at.elapsed() < age).map(|(_, value)| Arc::clone(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn requests_share_one_computation_and_do_not_wait_for_a_late_one() {
        let cached = Cached::default();
        let get = async |value: u8, seconds: u64| {
            let compute = move || async move {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                Some(value)
            };
            cached.get(Duration::from_secs(5), compute).await.map(|value| *value)
        };
        assert_eq!(tokio::join!(biased; get(1, 2), get(2, 2)), (Some(1), Some(1)));
        tokio::time::sleep(FRESH).await;
        assert_eq!(get(3, 1_000).await, Some(1), "the previous value is still usable");
        tokio::time::sleep(USABLE).await;
        assert_eq!(get(4, 0).await, None, "the hung computation is not repeated");
    }
}
