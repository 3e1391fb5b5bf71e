//! The receive buffer of a connection, and its reservation in the tenant's memory pool.
//!
//! A request that outgrows the small buffer reserves its whole size before more of it is read. If
//! the reservation grew as its bytes arrive, half-received requests would fill the headroom, and
//! none could finish. The memory itself is still allocated as the bytes arrive.

use std::task::Context;
use std::time::Duration;

use protocol::frame::FrameDecoder;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

use super::{Connection, PartialRequest, SMALL_BUFFER};

/// The time for which a larger buffer is kept for the next request. A client's requests tend to
/// have similar sizes, and newly allocated memory costs a page fault for each page.
const BUFFER_KEPT: Duration = Duration::from_secs(1);

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Makes space for the next read. Returns `false` if the connection must wait for headroom;
    /// then `cx` is woken later.
    pub(super) fn poll_buffer(&mut self, cx: &mut Context<'_>) -> bool {
        if let Some(len) = self.frames.announced().filter(|len| *len > self.unreserved_input()) {
            return self.poll_large_buffer(len, cx);
        }
        let _ = self.frames.space();
        let bytes = self.large_buffer_bytes();
        if bytes > self.buffer_bytes && !self.try_headroom(bytes) {
            // A small request does not need the buffer of an earlier one.
            self.shrink_buffer();
        } else {
            self.buffer_bytes = bytes;
        }
        true
    }

    /// Returns how many bytes the connection may read before it has to reserve headroom.
    pub(super) fn unreserved_input(&self) -> usize {
        SMALL_BUFFER.min(self.memory.allowance())
    }

    /// Returns the most that the next read may take.
    pub(super) fn read_len_max(&self) -> usize {
        let unreserved = self.unreserved_input();
        let end = match self.frames.announced() {
            // Bytes beyond the end of this request may have to be moved within the buffer.
            Some(len) => len + unreserved,
            // A larger buffer has a reservation already.
            None if unreserved == SMALL_BUFFER || self.buffer_bytes > 0 => usize::MAX,
            None => unreserved,
        };
        end.saturating_sub(self.frames.buffered()).max(unreserved)
    }

    fn poll_large_buffer(&mut self, len: usize, cx: &mut Context<'_>) -> bool {
        // The surplus covers the decoded form of most requests, which then need not wait a second
        // time.
        let whole = len + self.memory.allowance();
        if whole > self.buffer_bytes {
            if self.has_spare_buffer() && !self.try_headroom(whole) {
                self.shrink_buffer();
            }
            if !self.poll_headroom(whole, cx) {
                return false;
            }
            self.buffer_bytes = whole;
        }
        self.partial_request.get_or_insert_with(|| PartialRequest::new(len, Instant::now()));
        let _ = self.frames.space();
        // Growth can double a buffer, but the excess stays untouched. An even larger one is the
        // memory of an earlier request.
        if self.frames.reserved() > 2 * self.buffer_bytes {
            self.buffer_bytes = self.frames.reserved();
            self.update_reservations();
        }
        true
    }

    /// Handles the completion of a large request. The connection releases its spare buffer rather
    /// than wait for headroom a second time.
    pub(super) fn finish_large_request(&mut self, cost: usize) {
        self.memory.restart_time_slice();
        if self.has_spare_buffer() && !self.try_headroom(self.large_buffer_bytes() + cost) {
            self.frames.shrink();
        }
    }

    fn has_spare_buffer(&self) -> bool {
        self.frames.reserved() > self.frames.buffered()
    }

    /// Reserves this many bytes besides the requests in flight, if the tenant has headroom now.
    fn try_headroom(&mut self, bytes: usize) -> bool {
        self.memory.try_grow(bytes + self.in_flight.request_bytes(), &*self.requests)
    }

    pub(super) fn large_buffer_bytes(&self) -> usize {
        let bytes = self.frames.reserved();
        if bytes > self.unreserved_input() { bytes } else { 0 }
    }

    /// Keeps only the bytes that have arrived.
    pub(super) fn shrink_buffer(&mut self) {
        self.frames.shrink();
        self.buffer_bytes = self.large_buffer_bytes();
        self.update_reservations();
    }

    /// Releases the buffer of an idle connection. A large one is kept for a moment, if no other
    /// connection needs the memory.
    pub(super) fn release_idle_buffer(&mut self) {
        if self.frames.buffered() > 0 {
            return;
        }
        let is_kept = self.buffer_bytes > 0 && !self.memory.is_contended();
        let until = *self.kept_until.get_or_insert(self.active_at + BUFFER_KEPT);
        if !is_kept || until <= self.active_at {
            self.release_buffer();
        } else if self.timer.deadline() > until {
            self.timer.as_mut().reset(until);
        }
    }

    pub(super) fn release_buffer(&mut self) {
        let limits = self.limits.frames(self.requests.is_authenticated());
        self.frames = FrameDecoder::with_initial_capacity(limits, self.unreserved_input());
        self.buffer_bytes = 0;
        self.kept_until = None;
        self.update_reservations();
    }
}
