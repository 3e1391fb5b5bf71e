//! The ways in which a request fails.

use protocol::zookeeper::Code;

/// The reason why a request has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The code tells the client everything, as in `NoNode`.
    Code(Code),
    /// The client gets the code. The protocol has no error messages, so the broker logs the reason.
    Refused(Code, String),
    /// The session has ended, or has moved to another connection. This connection is closed.
    SessionLost,
    /// The outcome is unknown. The connection is closed, which is how ZooKeeper signals this.
    Unavailable(String),
}

impl Failure {
    /// Refuses a request that is invalid or exceeds a limit.
    pub(crate) fn invalid(reason: impl Into<String>) -> Self {
        Self::Refused(Code::BadArguments, reason.into())
    }
}

impl From<Code> for Failure {
    fn from(code: Code) -> Self {
        Self::Code(code)
    }
}
