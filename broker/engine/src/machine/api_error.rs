//! The error of a request that a state machine has refused.

use protocol::ErrorCode;

use super::fields::TEXT_BYTES_MAX;

/// An error code for the client and a message for its user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct ApiError {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// The reason, with the relevant names and numbers.
    pub message: String,
}

impl ApiError {
    /// Creates an error. The message may quote the request, so it is shortened to fit into every version of a response.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let mut message = message.into();
        message.truncate(message.floor_char_boundary(TEXT_BYTES_MAX));
        Self { code, message }
    }
}
