//! The limits of one connection, from the configuration.

use std::time::Duration;

use protocol::frame::FrameLimits;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// `socket.request.max.bytes`.
    pub(crate) request_bytes_max: usize,
    /// The same limit for a client that has yet to authenticate: `sasl.server.max.receive.size`.
    pub(crate) login_bytes_max: usize,
    /// The maximum idle time between two requests: `connections.max.idle.ms`.
    pub(crate) idle: Duration,
    /// The time allowed for the first request to arrive while connection slots are scarce:
    /// `connection.first.request.timeout.ms`.
    pub(crate) first_request: Duration,
    /// The time allowed for the rest of a partly received request to arrive, on top of its transfer
    /// time, while slots or memory are scarce: `connection.stall.timeout.ms`.
    pub(crate) request: Duration,
}

impl Limits {
    pub(super) fn frames(&self, is_authenticated: bool) -> FrameLimits {
        let limit = if is_authenticated { usize::MAX } else { self.login_bytes_max };
        FrameLimits { frame_len_max: self.request_bytes_max.min(limit) }
    }
}
