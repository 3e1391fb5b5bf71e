//! The error of a request that the controller has refused.

use protocol::ErrorCode;

use super::SubmitError;
use crate::machine::fields::TEXT_BYTES_MAX;

/// An error code for the client and a message for its user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Refusal {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// The reason, with the relevant names and numbers.
    pub message: String,
}

impl Refusal {
    /// Creates a refusal. The message may quote the request, so it is shortened to fit into every version of a response.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let mut message = message.into();
        message.truncate(message.floor_char_boundary(TEXT_BYTES_MAX));
        Self { code, message }
    }
}

/// Converts a missing reply to an error, which is reported for each item of the request.
impl From<SubmitError> for Refusal {
    fn from(error: SubmitError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}
