//! Errors in batches.

use super::compression::CompressionError;

/// The reason why data is not a complete record batch. Readers treat the variants differently: a
/// truncated batch at the end of a fetched record set is normal, but all other errors mean that the
/// data is damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The data ends within the batch. This is normal at the end of a fetch response, and indicates
    /// a torn write at the end of a log.
    #[error("a batch of {needed} bytes is truncated at byte {got}")]
    Truncated {
        /// The length of the batch, or of its header.
        needed: usize,
        /// The length of the data.
        got: usize,
    },
    /// More data follows, although only one batch was expected.
    #[error("{0} bytes follow the batch")]
    TrailingBytes(usize),
    /// A message set from before Kafka 0.11, or no record data at all.
    #[error("unsupported record format {0}; expected format 2")]
    Magic(u8),
    /// The declared length is too short for the header.
    #[error("the batch declares a length of {0}")]
    Length(i32),
    /// The codec does not exist in any release of Kafka.
    #[error("unknown compression codec {0}")]
    UnknownCodec(u8),
    /// The checksum is wrong.
    #[error("the batch's checksum is {stored:08x}, but the computed checksum is {computed:08x}")]
    Crc {
        /// The checksum in the header.
        stored: u32,
        /// The checksum of the data.
        computed: u32,
    },
    /// The records cannot be decompressed.
    #[error(transparent)]
    Compression(#[from] CompressionError),
    /// A record is invalid, or the number of records differs from the header.
    #[error("record {at} of the batch is damaged: {problem}")]
    Record {
        /// The index of the record, from 0.
        at: i32,
        /// The error in the record.
        problem: RecordProblem,
    },
}

/// An error in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordProblem {
    /// The data ends in the middle of a record, or contains fewer records than the header declares.
    #[error("it is truncated")]
    Truncated,
    /// A number is too long for its type.
    #[error("a number is too long")]
    Number,
    /// A length is below −1, or exceeds the record.
    #[error("a field has an invalid length")]
    Length,
    /// The length of the record differs from that of its fields.
    #[error("its length does not match its fields")]
    Size,
    /// More data follows after the number of records that the header declares.
    #[error("bytes follow the last record")]
    TrailingBytes,
    /// The header has a negative number of records.
    #[error("the number of records is negative")]
    Count,
    /// The offset or timestamp is out of range.
    #[error("its offset or timestamp is out of range")]
    Range,
}
