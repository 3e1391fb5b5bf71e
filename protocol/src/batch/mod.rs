//! Record batches, as they are produced, stored and fetched.
//!
//! A batch has the same bytes in all three places, so a [`RecordBatch`] is a *view*: shared bytes,
//! with a decoded 61-byte header. Producing, storing and fetching only use the header. The records
//! are read lazily where they are needed, as slices of the same memory.
//!
//! - [`header`]: the 61-byte header;
//! - [`records`]: reads records one by one;
//! - [`compression`]: the four codecs, with size limits;
//! - [`builder`]: builds a batch from records;
//! - [`walk`]: reads all records in one pass without keeping them;
//! - [`validate`]: decides whether a broker accepts a produced batch;
//! - [`message_set`]: converts from and to the formats before Kafka 0.11;
//! - [`patch`]: changes the fields that a broker sets when it appends a batch.

pub mod builder;
pub mod compression;
mod correct;
pub mod error;
pub mod header;
pub mod message_set;
pub mod patch;
pub mod records;
pub mod validate;
pub mod walk;

use bytes::Bytes;

pub use builder::{BatchBuilder, BatchOptions, BuildError};
pub use compression::{Compression, CompressionError};
pub use error::{BatchError, RecordProblem};
pub use header::{Attributes, BatchHeader, HEADER_LEN, LOG_OVERHEAD, MAGIC, TimestampType};
pub use patch::{Stamp, StampedBatch};
pub use records::{Header, RawRecord, Record, Records};
pub use walk::Preview;

use crate::crc32c::crc32c;

/// A batch: its shared bytes, and its decoded header.
///
/// The bytes are exactly one batch, of the length that the header declares. But the CRC may be
/// wrong ([`Self::verify_crc`]), and the records may be invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBatch {
    header: BatchHeader,
    bytes: Bytes,
}

impl RecordBatch {
    /// The default limit for the size of decompressed records. It is Kafka's default for
    /// `max.decompressed.message.bytes`, which is the maximum length of a Java array.
    pub const DECOMPRESSED_LEN_MAX: usize = 2_147_483_639;

    /// Parses `bytes`, which must be exactly one batch.
    pub fn parse(bytes: Bytes) -> Result<Self, BatchError> {
        let header = BatchHeader::read(&bytes)?;
        let needed = header.size_in_bytes();
        match bytes.len().checked_sub(needed) {
            None => Err(BatchError::Truncated { needed, got: bytes.len() }),
            Some(0) => Ok(Self { header, bytes }),
            Some(more) => Err(BatchError::TrailingBytes(more)),
        }
    }

    /// Takes the batch at the front of `bytes`. Leaves `bytes` unchanged on failure.
    pub fn take(bytes: &mut Bytes) -> Result<Self, BatchError> {
        let header = BatchHeader::read(bytes)?;
        let needed = header.size_in_bytes();
        if bytes.len() < needed {
            return Err(BatchError::Truncated { needed, got: bytes.len() });
        }
        Ok(Self { header, bytes: bytes.split_to(needed) })
    }

    /// Returns the header.
    pub const fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Returns the whole batch, including the header.
    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the whole batch, including the header.
    pub fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// Returns the size of the whole batch.
    pub const fn size_in_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Checks the CRC.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let computed = crc32c(patch::covered(&self.bytes));
        if self.header.crc == computed {
            Ok(())
        } else {
            Err(BatchError::Crc { stored: self.header.crc, computed })
        }
    }

    /// Returns the records as they are stored, which can be compressed.
    pub fn stored_records(&self) -> Bytes {
        self.bytes.slice(HEADER_LEN..)
    }

    /// Returns the records. Decompresses up to [`Self::DECOMPRESSED_LEN_MAX`] bytes.
    pub fn records(&self) -> Result<Records, BatchError> {
        self.records_within(Self::DECOMPRESSED_LEN_MAX)
    }

    /// Returns the records, if they decompress to at most `limit` bytes.
    pub fn records_within(&self, limit: usize) -> Result<Records, BatchError> {
        let stored = self.stored_records();
        let data = match self.header.compression() {
            Compression::None => stored,
            codec => compression::decompress(codec, &stored, limit)?,
        };
        Ok(Records::new(&self.header, data))
    }
}

/// Returns the batches of a fetched record set or a part of a log, in order. A truncated last batch
/// ends the iteration without an error, because brokers truncate fetch responses at the requested
/// size. Any other error is returned, and also ends the iteration.
pub fn batches(bytes: Bytes) -> Batches {
    Batches { rest: bytes }
}

/// See [`batches`].
#[derive(Clone, Debug)]
pub struct Batches {
    rest: Bytes,
}

impl Batches {
    /// Returns the remaining bytes. At the end, this is the truncated batch.
    pub fn rest(&self) -> &Bytes {
        &self.rest
    }
}

impl Iterator for Batches {
    type Item = Result<RecordBatch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        match RecordBatch::take(&mut self.rest) {
            Ok(batch) => Some(Ok(batch)),
            Err(BatchError::Truncated { .. }) => None,
            Err(error) => {
                self.rest.clear();
                Some(Err(error))
            }
        }
    }
}

#[cfg(test)]
mod tests;
