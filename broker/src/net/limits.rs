//! The limits of one connection, from the configuration.

use std::time::Duration;

use protocol::frame::FrameLimits;

/// The maximum size of a request from a client that has not authenticated. Kafka's limit is the same (`sasl.server.max.receive.size`).
const UNAUTHENTICATED_BYTES_MAX: usize = 512 << 10;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// `socket.request.max.bytes`.
    pub(crate) request_bytes_max: usize,
    /// The maximum idle time between two requests: `connections.max.idle.ms`.
    pub(crate) idle: Duration,
    /// The time allowed for the first request to arrive while connection slots are scarce: `connection.first.request.timeout.ms`.
    pub(crate) first_request: Duration,
    /// The time allowed for the rest of a partly received request to arrive, on top of its transfer
    /// time, while slots or memory are scarce: `connection.stall.timeout.ms`.
    pub(crate) request: Duration,
}

impl Limits {
    pub(super) fn frames(&self, is_known: bool) -> FrameLimits {
        let limit = if is_known { usize::MAX } else { UNAUTHENTICATED_BYTES_MAX };
        FrameLimits { frame_len_max: self.request_bytes_max.min(limit) }
    }
}
