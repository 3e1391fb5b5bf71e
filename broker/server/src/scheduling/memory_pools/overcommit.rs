//! The time limit of an overcommit outside a connection, which has no periodic check.

use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

use super::{MemoryPool, Reservation};

/// The time for which an overcommit may keep another tenant waiting. Clients give up after 30
/// seconds, and lose their position in the queue.
pub(crate) const OVERCOMMIT_TIME_SLICE: Duration = Duration::from_secs(10);

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The limit of the overcommit that a reservation has, if it has one. It does not borrow the
/// reservation, so the work may own that.
#[derive(Debug)]
pub(crate) struct OvercommitLimit {
    memory_pool: MemoryPool,
    ticket: Option<u64>,
}

impl OvercommitLimit {
    /// Returns the limit of a reservation that has just been resized.
    pub(crate) fn of(reservation: &Reservation) -> Self {
        Self { memory_pool: reservation.memory_pool.clone(), ticket: reservation.ticket }
    }

    /// Runs the work, but drops it if the overcommit has lasted a whole time slice and another
    /// tenant waits. The caller must then drop the reservation.
    pub(crate) async fn run<T>(self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        loop {
            match timeout(CHECK_INTERVAL, &mut work).await {
                Ok(result) => return Some(result),
                Err(_) if self.is_exceeded() => return None,
                Err(_) => {}
            }
        }
    }

    fn is_exceeded(&self) -> bool {
        let queue = self.memory_pool.0.memory_pools.queue.lock();
        self.ticket.is_some()
            && queue.overcommit == self.ticket
            && queue.overcommitted_at.is_some_and(|at| at.elapsed() >= OVERCOMMIT_TIME_SLICE)
            && queue.has_other_tenant(&self.memory_pool)
    }
}
