//! Message sets: the record formats 0 and 1, which clients before Kafka 0.11 use. Logs only contain
//! batches, so a message set is converted when it is produced (`to_batch`) or copied from another
//! cluster ([`fetched_to_batches`]), and created when it is fetched ([`from_batches`]).
//!
//! A message set is a sequence of messages:
//!
//! ```text
//! offset      8 bytes
//! length      4 bytes    bytes after this field
//! crc         4 bytes    CRC-32 of the following fields
//! magic       1 byte     the format: 0 or 1
//! attributes  1 byte     the codec in bits 0 to 2; in format 1, bit 3 means LogAppendTime
//! timestamp   8 bytes    only in format 1
//! key, value  4 bytes for the length (−1: null), and the data
//! ```
//!
//! A compressed message is a *wrapper*: its value is a compressed message set, and its offset is
//! that of its last inner message. Inner offsets are absolute in format 0, and relative to the
//! first inner message in format 1 (KIP-31).

mod down;
mod message;
mod stored;
mod up;

pub use down::{Budget, Converted, from_batches};
pub use message::Format;
pub use stored::fetched_to_batches;
pub(super) use up::to_batch;

/// The first version of Produce that requires batches.
pub const PRODUCE_BATCHES_SINCE: i16 = 3;

/// The maximum uncompressed size of the records that are converted at once. A conversion holds them
/// in memory.
pub const DECOMPRESSED_LEN_MAX: usize = 64 << 20;

/// The uncompressed size up to which a conversion counts as small. A broker does not let larger
/// conversions delay small ones.
pub const SMALL_LEN_MAX: usize = 8 << 20;

/// The minimum number of bytes that a compressed batch or message counts as. Setting up a codec
/// takes time, however little data follows.
const COMPRESSED_COST_MIN: usize = 16 << 10;

/// Returns whether the data begins with an intact message.
pub fn begins_with_message(mut data: &[u8]) -> bool {
    message::Message::take(&mut data).is_ok()
}

#[cfg(test)]
mod tests;
