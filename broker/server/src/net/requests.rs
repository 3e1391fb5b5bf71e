//! The handler for the requests of a connection.

use std::time::Duration;

use bytes::Bytes;

use crate::api::cost::Growth;
use crate::api::{ClientConnection, Dispatcher, RawResponse};
use crate::scheduling::{MemoryPool, OversizePermit};

/// Handles the requests of one connection.
pub(crate) trait RequestHandler {
    /// Runs the part of a request that must happen in order of arrival: decoding, authorization and
    /// appending.
    fn dispatch(&mut self, request: Bytes) -> RawResponse;

    /// Returns whether the client has authenticated, or does not need to. Until then, it has tight
    /// memory and time limits.
    fn is_authenticated(&self) -> bool {
        true
    }

    /// Returns the memory pool for the connection's reservations, or `None` until the client has
    /// logged in.
    fn memory_pool(&self) -> Option<MemoryPool> {
        None
    }

    /// Returns what the size of the response to a request grows with.
    fn growth(&self, request: &Bytes) -> Growth {
        if self.is_authenticated() { Growth::of_frame(request) } else { Growth::Bounded }
    }

    /// Returns the memory in bytes that the last request holds until its response is complete.
    fn take_cost(&mut self) -> usize {
        0
    }

    /// Returns the permit of the waiting response that has just completed, if it needs one.
    fn take_oversize_permit(&mut self) -> Option<OversizePermit> {
        None
    }

    /// Returns how long to pause reading because the client has exceeded a quota.
    fn take_throttle_time(&mut self) -> Option<Duration> {
        None
    }

    /// Returns whether the client works on records of a share group, and would lose their locks
    /// with the connection.
    fn holds_records(&self) -> bool {
        false
    }

    /// Records that the connection has ended in its TLS handshake.
    fn audit_failed_handshake(&self, _why: &str) {}
}

impl RequestHandler for (Dispatcher, ClientConnection) {
    fn dispatch(&mut self, request: Bytes) -> RawResponse {
        let (dispatcher, peer) = self;
        dispatcher.dispatch(peer, request)
    }

    fn is_authenticated(&self) -> bool {
        self.1.login.is_accepted()
    }

    fn memory_pool(&self) -> Option<MemoryPool> {
        self.1.has_logged_in().then(|| self.0.memory_pool(&self.1))
    }

    fn take_cost(&mut self) -> usize {
        std::mem::take(&mut self.1.request_cost)
    }

    fn take_oversize_permit(&mut self) -> Option<OversizePermit> {
        self.1.permit_slot.take()
    }

    fn take_throttle_time(&mut self) -> Option<Duration> {
        self.1.pause.take()
    }

    fn holds_records(&self) -> bool {
        self.1.share_sessions.iter().any(|guard| guard.1.holds_records())
    }

    fn audit_failed_handshake(&self, reason: &str) {
        self.0.audit_failed_handshake(&self.1, reason);
    }
}
