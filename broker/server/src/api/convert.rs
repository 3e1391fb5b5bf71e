//! Conversions between the field types of messages and the broker's own types.

use std::time::Duration;

use engine::machine::fields::TEXT_BYTES_MAX;
use protocol::StrBytes;

/// Copies a string into a message. An error message may quote the request, so the string is
/// truncated to the length that clients can decode.
pub(super) fn wire(text: &str) -> StrBytes {
    StrBytes::from_string(text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned())
}

/// Converts a duration to the milliseconds of a message.
pub(super) fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// Converts a timeout. A negative one expires at once.
pub(super) fn duration(millis: i32) -> Duration {
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}
