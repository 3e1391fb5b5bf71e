//! The error of a request that a state machine has refused.

use protocol::ErrorCode;

/// The bytes that a long message keeps at each end. Its middle is usually a name from the request,
/// and its end the reason.
const END_BYTES: usize = 1 << 10;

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
    /// Creates an error. The message may quote the request, so a long one loses its middle.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let mut message = message.into();
        if message.len() > 2 * END_BYTES {
            let start = &message[..message.floor_char_boundary(END_BYTES - "...".len())];
            let end = &message[message.ceil_char_boundary(message.len() - END_BYTES)..];
            message = [start, "...", end].concat();
        }
        Self { code, message }
    }
}
