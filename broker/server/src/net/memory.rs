//! The memory budget: limits how many bytes of partly received requests the whole broker may hold.
//!
//! A connection is charged for its receive buffer beyond a small free allowance, as the bytes arrive, not by a frame's declared size.
//! When the budget is used up, a connection stops reading until another one releases memory; its client sees that as TCP
//! backpressure. While the budget is scarce, a half-sent request has a deadline, so that stalled clients cannot hold memory forever.
//!
//! Many clients that have each sent half a request could use up the whole budget together, and none could finish. So
//! one connection at a time may exceed it: the total is limited to the budget plus one request.
//!
//! Connections that have not authenticated have a small budget of their own, so that they cannot delay authenticated connections.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Context;

use parking_lot::Mutex;
use std::sync::Arc;
use std::task::Waker;

use super::permit::is_scarce;
use crate::telemetry::Metrics;

/// The budget of all connections that have not authenticated, in bytes. Most logins fit into the free allowance.
const UNAUTHENTICATED_BYTES_MAX: usize = 8 << 20;

/// The budget, which all connections share.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    authenticated: Arc<Pool>,
    unauthenticated: Arc<Pool>,
}

impl MemoryBudget {
    pub(crate) fn new(limit: usize, metrics: Arc<Metrics>) -> Arc<Self> {
        let unauthenticated = Pool::new(limit.min(UNAUTHENTICATED_BYTES_MAX), Arc::clone(&metrics));
        Arc::new(Self { authenticated: Pool::new(limit, metrics), unauthenticated })
    }
}

/// The memory for one kind of connection.
#[derive(Debug)]
struct Pool {
    limit: usize,
    used: AtomicUsize,
    /// True while a connection exceeds the limit to finish a request.
    is_overdrawn: AtomicBool,
    waiting: Mutex<Vec<Waker>>,
    metrics: Arc<Metrics>,
}

impl Pool {
    fn new(limit: usize, metrics: Arc<Metrics>) -> Arc<Self> {
        let (used, waiting) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        Arc::new(Self { limit, used, is_overdrawn: AtomicBool::new(false), waiting, metrics })
    }

    #[cfg(test)]
    fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    fn try_take(&self, bytes: usize) -> bool {
        let take = |used: usize| used.checked_add(bytes).filter(|&sum| sum <= self.limit);
        let taken = self.used.fetch_update(Ordering::AcqRel, Ordering::Acquire, take).is_ok();
        if taken {
            self.metrics.totals.queued_request_bytes.add(bytes as i64);
        }
        taken
    }

    fn take_beyond(&self, bytes: usize) {
        self.used.fetch_add(bytes, Ordering::AcqRel);
        self.metrics.totals.queued_request_bytes.add(bytes as i64);
    }

    fn release(&self, bytes: usize) {
        let before = self.used.fetch_sub(bytes, Ordering::AcqRel);
        assert!(before >= bytes, "more memory released than reserved");
        self.metrics.totals.queued_request_bytes.add(-(bytes as i64));
        for waker in std::mem::take(&mut *self.waiting.lock()) {
            waker.wake();
        }
    }
}

/// The memory that is charged to one connection. It is released on drop.
#[derive(Debug)]
pub(crate) struct Reservation {
    pool: Arc<Pool>,
    /// The pool to switch to once the client has authenticated.
    next_pool: Option<Arc<Pool>>,
    taken: usize,
    /// True if this is the connection that exceeds the limit.
    overdraws: bool,
}

impl Reservation {
    /// Creates the reservation of a connection that has not authenticated yet.
    pub(crate) fn new(budget: &MemoryBudget) -> Self {
        let next_pool = Some(Arc::clone(&budget.authenticated));
        Self { pool: Arc::clone(&budget.unauthenticated), next_pool, taken: 0, overdraws: false }
    }

    /// Moves to the budget of authenticated connections, with a size of zero. Further calls have no effect.
    pub(super) fn authenticate(&mut self) {
        if let Some(pool) = self.next_pool.take() {
            self.shrink(0);
            self.pool = pool;
        }
    }

    /// Changes the size of the reservation to `bytes`. Returns `false` if the budget is used up; then `cx` is woken when memory is released.
    pub(crate) fn poll_resize(&mut self, bytes: usize, cx: &mut Context<'_>) -> bool {
        if bytes <= self.taken {
            self.shrink(bytes);
            return true;
        }
        let more = bytes - self.taken;
        if !self.pool.try_take(more) {
            self.pool.waiting.lock().push(cx.waker().clone());
            // Memory may have been released between the first attempt and the registration of the waker.
            if !self.pool.try_take(more) && !self.overdraw(more) {
                self.pool.metrics.totals.reads_paused.increment();
                return false;
            }
        }
        self.taken = bytes;
        true
    }

    /// Returns whether any memory is charged.
    pub(super) fn is_held(&self) -> bool {
        self.taken > 0
    }

    /// Returns whether the connection holds memory while the budget is scarce.
    pub(super) fn is_contended(&self) -> bool {
        self.is_held() && is_scarce(self.pool.used.load(Ordering::Relaxed), self.pool.limit)
    }

    /// Lets this connection exceed the limit, if it has begun a request and no other connection is over the limit.
    fn overdraw(&mut self, more: usize) -> bool {
        let may = || !self.pool.is_overdrawn.swap(true, Ordering::AcqRel);
        if self.taken == 0 || !(self.overdraws || may()) {
            return false;
        }
        self.overdraws = true;
        self.pool.take_beyond(more);
        true
    }

    /// Releases the memory beyond `bytes`.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        if bytes < self.taken {
            if std::mem::take(&mut self.overdraws) {
                self.pool.is_overdrawn.store(false, Ordering::Release);
            }
            self.pool.release(self.taken - bytes);
            self.taken = bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.shrink(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn authenticated(budget: &MemoryBudget) -> Reservation {
        let mut memory = Reservation::new(budget);
        memory.authenticate();
        memory
    }

    #[test]
    fn a_spent_budget_makes_others_wait_and_a_dropped_reservation_is_returned() {
        let budget = MemoryBudget::new(100, Arc::default());
        let mut cx = Context::from_waker(Waker::noop());
        let mut first = authenticated(&budget);
        let mut second = authenticated(&budget);
        assert!(first.poll_resize(80, &mut cx));
        assert!(!second.poll_resize(21, &mut cx));
        assert!(second.poll_resize(20, &mut cx));
        drop(first);
        assert_eq!(budget.authenticated.used(), 20);
        assert!(second.poll_resize(100, &mut cx));
    }

    #[test]
    fn partial_requests_that_fill_the_budget_are_completed_one_at_a_time() {
        let budget = MemoryBudget::new(100, Arc::default());
        let mut cx = Context::from_waker(Waker::noop());
        let mut shares = [(); 3].map(|()| authenticated(&budget));
        let [first, second, late] = &mut shares;
        assert!(first.poll_resize(50, &mut cx) && second.poll_resize(50, &mut cx));
        assert!(!late.poll_resize(1, &mut cx), "an empty reservation must wait");
        assert!(first.poll_resize(80, &mut cx));
        assert!(!second.poll_resize(80, &mut cx), "one at a time");
        assert!(first.poll_resize(90, &mut cx), "until it is complete");
        first.shrink(0);
        assert!(second.poll_resize(80, &mut cx));
        drop(shares);
        assert_eq!(budget.authenticated.used(), 0);
    }
}
