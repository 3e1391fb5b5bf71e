//! Conversions between the field types of messages and the broker's own types.

use std::time::Duration;

use protocol::StrBytes;

/// Copies a string into a message.
pub(super) fn wire(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Converts a timeout. A negative one expires at once.
pub(super) fn duration(millis: i32) -> Duration {
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}
