//! The memory that one connection holds, and its reservations in the tenant's memory pool
//! (docs/internals/memory-pools.md).
//!
//! A connection with earlier requests in progress grows only while its tenant has headroom, and
//! otherwise waits for these requests. They never depend on later ones, so pipelining cannot
//! deadlock. Only a connection with nothing in progress queues for headroom, and may overcommit.

use std::task::Context;

use tokio::time::Instant;

use super::requests::RequestHandler;
use crate::scheduling::{MemoryPool, OVERCOMMIT_TIME_SLICE, Reservation};
use crate::telemetry::choices::MemoryCategory;

/// The bytes of requests, and of responses, that a connection may hold without a reservation.
pub(super) const ALLOWANCE: usize = 64 << 10;

/// The allowance of a connection that has found no full one left, and for responses that are still
/// unsent at a periodic check.
pub(super) const SMALL_ALLOWANCE: usize = 4 << 10;

/// A fetch for a tenant without headroom stays below this size, unless its first batch is larger.
const LARGE_RESPONSE: usize = 256 << 10;

/// The reservations of a connection.
#[derive(Debug)]
pub(super) struct ConnectionMemory {
    /// The memory pool until the client has logged in.
    login_pool: MemoryPool,
    /// The bytes of requests, and of responses, that need no reservation.
    allowance: usize,
    requests: Option<Reservation>,
    responses: Option<Reservation>,
    /// True while `requests` waits for headroom.
    is_queued: bool,
    /// The time at which `requests` has last got the overcommit.
    overcommitted_at: Option<Instant>,
    /// True from a periodic check until the responses have been sent.
    is_allowance_suspended: bool,
    /// True while the unsent responses exceed [`LARGE_RESPONSE`].
    is_large: bool,
    /// The time at which they became so large, if the tenant's other responses had all headroom
    /// then.
    surplus_since: Option<Instant>,
}

impl ConnectionMemory {
    pub(super) fn new(login_pool: MemoryPool, allowance: usize) -> Self {
        Self {
            login_pool,
            allowance,
            requests: None,
            responses: None,
            is_queued: false,
            overcommitted_at: None,
            is_allowance_suspended: false,
            is_large: false,
            surplus_since: None,
        }
    }

    /// Returns the bytes of requests, and of responses, that need no reservation.
    pub(super) fn allowance(&self) -> usize {
        self.allowance
    }

    /// Returns the memory pool for new reservations.
    pub(super) fn memory_pool(&self, handler: &dyn RequestHandler) -> MemoryPool {
        handler.memory_pool().unwrap_or_else(|| self.login_pool.clone())
    }

    /// Returns whether the connection has the overcommit.
    pub(super) fn is_overcommitted(&self) -> bool {
        self.requests.as_ref().is_some_and(Reservation::is_overcommitted)
    }

    /// Returns whether the connection waits for headroom, with nothing in progress.
    pub(super) fn is_queued(&self) -> bool {
        self.is_queued
    }

    /// Reserves this total for requests, if the tenant has headroom for it now.
    pub(super) fn try_grow(&mut self, bytes: usize, handler: &dyn RequestHandler) -> bool {
        let bytes = bytes_to_reserve(bytes, self.allowance);
        if bytes == 0 {
            return true;
        }
        let reservation =
            get_or_reserve(&mut self.requests, MemoryCategory::Requests, handler, &self.login_pool);
        let more = bytes.saturating_sub(reservation.bytes());
        let fits = more == 0 || reservation.memory_pool().has_headroom(more);
        if fits {
            reservation.resize(bytes);
        }
        fits
    }

    /// Reserves this total for requests. Returns `false` if the connection must wait; then `cx` is
    /// woken when it may continue.
    #[inline]
    pub(super) fn poll_grow(
        &mut self,
        bytes: usize,
        handler: &dyn RequestHandler,
        cx: &mut Context<'_>,
    ) -> bool {
        let bytes = bytes_to_reserve(bytes, self.allowance);
        if bytes == 0 && !self.is_queued {
            return true;
        }
        let reservation =
            get_or_reserve(&mut self.requests, MemoryCategory::Requests, handler, &self.login_pool);
        let was_overcommitted = reservation.is_overcommitted();
        self.is_queued = reservation.poll_resize(bytes, cx).is_pending();
        if reservation.is_overcommitted() && !was_overcommitted {
            self.overcommitted_at = Some(Instant::now());
        }
        !self.is_queued
    }

    /// Makes the reservations equal to the memory that exists, even without headroom.
    #[inline]
    pub(super) fn update_reservations(
        &mut self,
        requests: usize,
        responses: usize,
        handler: &dyn RequestHandler,
    ) {
        if requests.max(responses) > self.allowance || self.is_held() || self.is_allowance_suspended
        {
            self.resize(requests, responses, handler);
        }
    }

    fn resize(&mut self, requests: usize, responses: usize, handler: &dyn RequestHandler) {
        self.is_allowance_suspended &= responses > SMALL_ALLOWANCE;
        let mut unsent = bytes_to_reserve(responses, self.allowance);
        if self.is_allowance_suspended {
            unsent = unsent.max(responses);
        }
        let set = |reservation: &mut Option<Reservation>, category, bytes: usize| match bytes {
            0 => *reservation = None,
            bytes => get_or_reserve(reservation, category, handler, &self.login_pool).resize(bytes),
        };
        // An overcommit lasts until its response is sent. Otherwise, each waiting request would add
        // another response beyond the headroom.
        let holds_overcommit_for_response = responses > self.allowance && self.is_overcommitted();
        if !self.is_queued && !holds_overcommit_for_response {
            set(
                &mut self.requests,
                MemoryCategory::Requests,
                bytes_to_reserve(requests, self.allowance),
            );
        }
        set(&mut self.responses, MemoryCategory::Responses, unsent);
        // A response that had headroom when it was built keeps it, whatever the others do later.
        let is_large = responses > LARGE_RESPONSE;
        if is_large != self.is_large {
            let is_surplus =
                is_large && self.responses.as_ref().is_some_and(Reservation::is_surplus);
            self.surplus_since = is_surplus.then(Instant::now);
            self.is_large = is_large;
        }
    }

    /// Reserves the present responses in full from now on. The allowance is only for those that are
    /// sent quickly.
    pub(super) fn end_response_allowance(&mut self) {
        self.is_allowance_suspended = true;
    }

    /// Restarts the time slice of an overcommit, because its request has arrived. Until then, only
    /// its transfer rate was checked.
    pub(super) fn restart_time_slice(&mut self) {
        if self.is_overcommitted() {
            self.overcommitted_at = Some(Instant::now());
        }
    }

    /// Drops the reservations, so that the next ones go to the memory pool of a client that has
    /// just logged in.
    pub(super) fn switch_to_tenant_pool(&mut self) {
        *self = Self::new(self.login_pool.clone(), self.allowance);
    }

    /// Counts a pause for lack of headroom.
    pub(super) fn record_pause(&self) {
        self.login_pool.metrics().totals.reads_paused.increment();
    }

    /// Returns whether any memory is reserved.
    pub(super) fn is_held(&self) -> bool {
        self.requests.is_some() || self.responses.is_some()
    }

    /// Returns whether the connection holds memory beyond its tenant's headroom.
    pub(super) fn is_contended(&self) -> bool {
        self.requests.as_ref().is_some_and(is_excessive) || self.has_excess_responses()
    }

    /// Returns the time since which the connection has the overcommit, if another one waits for
    /// that.
    pub(super) fn blocks_others_since(&self) -> Option<Instant> {
        self.overcommitted_at
            .filter(|_| self.requests.as_ref().is_some_and(Reservation::blocks_others))
    }

    /// Returns whether the connection has had the overcommit for a whole time slice, and another
    /// tenant waits for it.
    pub(super) fn has_exceeded_time_slice(&self, now: Instant) -> bool {
        self.overcommitted_at.is_some_and(|at| at + OVERCOMMIT_TIME_SLICE <= now)
            && self.is_overcommitted()
            && self.keeps_other_tenants_waiting()
    }

    /// Returns whether the connection has a reservation for requests while another tenant waits for
    /// headroom.
    pub(super) fn keeps_other_tenants_waiting(&self) -> bool {
        self.requests.as_ref().is_some_and(Reservation::blocks_other_tenants)
    }

    /// Returns the time since which the connection holds a large response, if the others of its
    /// tenant had used up all headroom before. A JoinGroup can cause that.
    pub(super) fn surplus_response_since(&self) -> Option<Instant> {
        self.surplus_since.filter(|_| self.responses.as_ref().is_some_and(Reservation::is_surplus))
    }

    /// Returns whether the connection holds responses beyond its tenant's headroom.
    pub(super) fn has_excess_responses(&self) -> bool {
        self.responses.as_ref().is_some_and(is_excessive)
    }
}

/// Reservations are rounded up, so that small requests rarely change the counters that all
/// connections share.
fn bytes_to_reserve(bytes: usize, allowance: usize) -> usize {
    if bytes <= allowance { 0 } else { bytes.next_multiple_of(allowance / 2) }
}

fn is_excessive(reservation: &Reservation) -> bool {
    reservation.is_overcommitted() || !reservation.memory_pool().has_headroom(0)
}

fn get_or_reserve<'a>(
    reservation: &'a mut Option<Reservation>,
    category: MemoryCategory,
    handler: &dyn RequestHandler,
    login_pool: &MemoryPool,
) -> &'a mut Reservation {
    reservation.get_or_insert_with(|| {
        handler.memory_pool().as_ref().unwrap_or(login_pool).reserve(category, 0)
    })
}
