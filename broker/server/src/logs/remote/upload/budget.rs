//! The budget of memory and bandwidth that remote segments and incremental segments share. It does
//! not count against any tenant's memory pool.

use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio::time::sleep;

use super::TICK;
use crate::logs::Partitions;
use crate::scheduling::throttle::Throttle;

/// The size of the objects in memory. A larger object reserves all of it.
const BUDGET_BYTES: u32 = 64 << 20;

/// A memory limit and a rate limit, both first come, first served.
#[derive(Debug)]
pub(super) struct Budget {
    memory: Semaphore,
    /// Locked by the upload at the head of the queue.
    throttle: Mutex<Throttle>,
}

impl Default for Budget {
    fn default() -> Self {
        Self { memory: Semaphore::new(BUDGET_BYTES as usize), throttle: Mutex::default() }
    }
}

impl Budget {
    /// Waits until an object of this size may be read and written.
    pub(super) async fn reserve(&self, partitions: &Partitions, bytes: u64) -> SemaphorePermit<'_> {
        self.wait_for_rate_limit(partitions, bytes).await;
        self.reserve_memory(bytes).await
    }

    /// Waits until an object of this size fits into the memory.
    pub(super) async fn reserve_memory(&self, bytes: u64) -> SemaphorePermit<'_> {
        let reserved = self.memory.acquire_many(bytes.min(BUDGET_BYTES.into()) as u32).await;
        reserved.expect("the semaphore is never closed")
    }

    /// Waits until `remote.log.manager.copy.max.bytes.per.second` allows more bytes.
    async fn wait_for_rate_limit(&self, partitions: &Partitions, bytes: u64) {
        let throttle = self.throttle.lock().await;
        loop {
            let rate = partitions.config().remote.copy_max_bytes_per_second.max(1) as f64;
            let now = partitions.node.platform.clock.instant();
            let wait = throttle.delay(rate, now);
            if wait.is_zero() {
                throttle.record(bytes as usize, rate, now);
                return;
            }
            // The rate may be raised meanwhile.
            sleep(wait.min(TICK)).await;
        }
    }
}
