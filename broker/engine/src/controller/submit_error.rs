//! The reasons why a request to the active controller has no reply.

use protocol::ErrorCode;
use protocol::ids::NodeId;

/// The reason why a request to the controller has no reply. Unless stated otherwise, the request
/// may have taken effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// This node is not the active controller. Contains the active controller's id, if known. The
    /// request had no effect.
    #[error("this node is not the active controller{}", .0.map(|id| format!("; node {id} is")).unwrap_or_default())]
    NotController(Option<NodeId>),
    /// The active controller has changed, or the connection to it was lost, while the request was
    /// in flight.
    #[error("the controller has changed or cannot be reached; the request may have taken effect")]
    Interrupted,
    /// The disk of the metadata log is full. The request had no effect. Deletions still work.
    #[error("the metadata log has no space left")]
    NoSpace,
    /// The deadline has passed: the disk is slow, or too few controllers respond.
    #[error("the controller did not respond in time")]
    TimedOut,
    /// The node is stopping, or its metadata log has failed.
    #[error("the controller has stopped")]
    Stopped,
}

/// Converts a missing reply to an error, which is reported for each item of the request.
impl From<SubmitError> for crate::machine::ApiError {
    fn from(error: SubmitError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

impl SubmitError {
    /// Returns the error code for clients. All of these errors are temporary, so all codes are
    /// retriable.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NotController(_) | Self::Interrupted | Self::Stopped => ErrorCode::NotController,
            Self::NoSpace => ErrorCode::KafkaStorageError,
            Self::TimedOut => ErrorCode::RequestTimedOut,
        }
    }
}
