//! The reasons why connections end, for the log and for metrics.

use std::io;

use client::tls;
use protocol::frame::FrameError;

use crate::telemetry::choices::CloseReason;

/// The reason why a connection has ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Closed {
    /// The client closed it between two requests.
    #[error("the client closed the connection")]
    ByPeer,
    /// The client closed it in the middle of a request.
    #[error("the client closed the connection in the middle of a request")]
    Truncated,
    /// The socket failed.
    #[error(transparent)]
    Socket(io::Error),
    /// The TLS handshake failed.
    #[error("TLS handshake failed: {0}")]
    Handshake(String),
    /// The received bytes are not a frame that we accept.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A handler closed it: the bytes are not a valid request, or a disconnect is the only way to
    /// report an error to the client.
    #[error("{0}")]
    Refused(String),
    /// No request for `connections.max.idle.ms`.
    #[error("idle for too long")]
    Idle,
    /// The first request did not arrive, and other clients needed the connection slot.
    #[error("the first request did not arrive in time, and connection slots are running out")]
    FirstRequestTimeout,
    /// The listener requires authentication, and the client did not complete it in time.
    #[error("the client did not authenticate in time")]
    AuthenticationTimeout,
    /// A request was left half sent or a response unread, and other clients needed the connection
    /// slot or the memory.
    #[error("the connection has stalled, and connection slots or memory are running out")]
    Stalled,
    /// It exceeded a limit on connections, and was not one of the admin commands.
    #[error("a limit on connections is reached")]
    OverLimit,
    /// The broker is shutting down.
    #[error("the broker is shutting down")]
    Shutdown,
}

impl From<io::Error> for Closed {
    fn from(error: io::Error) -> Self {
        tls::explain_error(&error).map_or(Self::Socket(error), Self::Handshake)
    }
}

impl Closed {
    /// Returns the reason under which it is counted.
    pub(super) fn reason(&self) -> CloseReason {
        match self {
            Self::ByPeer => CloseReason::Client,
            Self::Truncated | Self::Socket(_) => CloseReason::Network,
            Self::Handshake(_) => CloseReason::Handshake,
            Self::Frame(_) => CloseReason::Malformed,
            Self::Refused(_) | Self::OverLimit => CloseReason::Refused,
            Self::Idle => CloseReason::Idle,
            Self::FirstRequestTimeout | Self::AuthenticationTimeout => CloseReason::NoRequest,
            Self::Stalled => CloseReason::Stalled,
            Self::Shutdown => CloseReason::Shutdown,
        }
    }
}
