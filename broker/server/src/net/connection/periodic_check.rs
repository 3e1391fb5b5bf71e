//! The periodic check of a connection that holds memory: once a second, it releases unneeded
//! memory, or is closed if it has stalled while others wait.

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

use super::{CHECK_INTERVAL, Closed, Connection, SMALL_BUFFER};
use crate::scheduling::OversizePermit;

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Releases unneeded memory, and schedules the next periodic check. Returns an
    /// error if the connection must end.
    pub(super) fn periodic_check(&mut self, now: Instant) -> Result<(), Closed> {
        let is_held_up = !self.may_read() && self.is_waiting();
        if is_held_up && let Some(partial_request) = &mut self.partial_request {
            partial_request.reset_lag(now);
        }
        let has_permit = self.outbox.permits().next().is_some();
        let surplus_since = self.memory.surplus_response_since().filter(|_| !has_permit);
        let surplus_due = surplus_since.map(|since| since + CHECK_INTERVAL);
        if self.is_stalled(now) || surplus_due.is_some_and(|due| due <= now) {
            self.memory.memory_pool(&*self.requests).report_closing(now);
            return Err(Closed::Stalled);
        }
        if self.is_paused {
            self.memory.memory_pool(&*self.requests).report_pause(now);
        }
        if self.query.is_running() {
            // A coordinator that is stuck must not stop the tenant's other queries.
            self.query.release_permit();
        }
        if self.has_oversized_buffer() && self.memory.keeps_other_tenants_waiting() {
            self.shrink_buffer();
        }
        if surplus_due.is_some() {
            // The response gets its whole second, but the tenant has no headroom for a copy.
            self.check_at = surplus_due;
            return Ok(());
        }
        self.in_flight.detach();
        self.outbox.detach();
        self.memory.end_response_allowance();
        self.update_reservations();
        self.schedule_check();
        Ok(())
    }

    fn is_stalled(&self, now: Instant) -> bool {
        let has_used_its_time_slice = match &self.partial_request {
            Some(partial_request) => {
                partial_request.is_late(now) && self.memory.keeps_other_tenants_waiting()
            }
            None => self.memory.has_exceeded_time_slice(now),
        };
        // A response with a permit may take any time, but must not stall while others wait for one.
        // The timeout is long, because a socket becomes writable only after a megabyte or so is
        // read.
        let keeps_permit_unused = self.active_at + self.limits.request <= now
            && self.outbox.permits().any(OversizePermit::blocks_others);
        has_used_its_time_slice
            || keeps_permit_unused
            || self.stalled_since().is_some_and(|since| since + self.limits.request <= now)
    }

    /// Returns whether the beginning of a small request keeps the buffer of a large one.
    fn has_oversized_buffer(&self) -> bool {
        self.partial_request.is_none()
            && self.delayed.is_none()
            && self.buffer_bytes > 0
            && self.frames.buffered() <= SMALL_BUFFER
    }

    /// Returns the time since which the connection keeps memory from others without progress. Only
    /// a transfer is progress for an overcommit, or small requests could keep it for ever.
    fn stalled_since(&self) -> Option<Instant> {
        let is_transferring = self.partial_request.is_some() || !self.outbox.is_empty();
        match self.memory.blocks_others_since() {
            Some(since) if is_transferring => Some(since.max(self.active_at)),
            Some(since) => Some(since),
            None => self.withholds_memory().then_some(self.active_at),
        }
    }

    /// Returns whether it holds memory beyond its tenant's headroom, other than requests that wait
    /// for the broker, such as a JoinGroup.
    pub(super) fn withholds_memory(&self) -> bool {
        if !self.in_flight.is_empty() && self.outbox.is_empty() {
            self.memory.has_excess_responses()
        } else {
            self.memory.is_contended() && !self.memory.is_queued()
        }
    }

    /// Schedules a periodic check if the connection holds something, and cancels it otherwise.
    pub(super) fn schedule_check(&mut self) {
        if !self.memory.is_held() && self.response_bytes() == 0 && !self.query.is_running() {
            self.check_at = None;
        } else if self.check_at.is_none() {
            let at = Instant::now() + CHECK_INTERVAL;
            self.check_at = Some(at);
            if self.timer.deadline() > at {
                self.timer.as_mut().reset(at);
            }
        }
    }
}
