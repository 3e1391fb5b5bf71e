//! The handler for the requests of a connection.

use std::time::Duration;

use bytes::Bytes;

use crate::api::{ClientConnection, Dispatcher, RawResponse};

/// Handles the requests of one connection.
pub(crate) trait RequestHandler {
    /// Runs the part of a request that must happen in order of arrival: decoding, authorization and appending.
    fn dispatch(&mut self, request: Bytes) -> RawResponse;

    /// Returns whether the client has authenticated, or does not need to. Until then, it has tight memory and time limits.
    fn is_authenticated(&self) -> bool {
        true
    }

    /// Returns how long to pause reading because the client has exceeded a quota.
    fn take_pause(&mut self) -> Option<Duration> {
        None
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

    fn take_pause(&mut self) -> Option<Duration> {
        self.1.pause.take()
    }

    fn audit_failed_handshake(&self, why: &str) {
        self.0.audit_failed_handshake(&self.1, why);
    }
}
