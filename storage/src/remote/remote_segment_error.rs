//! The checks of bytes that come from the store.

use bytes::Bytes;
use protocol::batch::{BatchError, RecordBatch};
use protocol::ids::Offset;

/// The reason why a part of a remote segment or an incremental segment cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RemoteSegmentError {
    /// The object ends too early.
    #[error("the object is shorter than its name says")]
    Truncated,
    /// The content has changed.
    #[error("the object's checksum is wrong")]
    Checksum,
    /// The index is damaged.
    #[error("the remote segment's index is damaged: {0}")]
    Index(&'static str),
    /// The directory is damaged.
    #[error("the incremental segment's directory is damaged: {0}")]
    Directory(&'static str),
    /// A newer release wrote the object.
    #[error(
        "the object has {what} {number}: it comes from a newer release. Run that release or a later one"
    )]
    Unsupported {
        /// The name of the field.
        what: &'static str,
        /// Its value.
        number: u8,
    },
    /// The index does not match the name of its object.
    #[error("the object holds a different remote segment than its name says")]
    OtherSegment,
    /// A batch is damaged or incomplete.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// The offsets of a batch do not follow those of the one before it.
    #[error("the remote segment's batch at offset {0} is out of order")]
    OutOfOrder(Offset),
}

/// Splits bytes into batches. These must be whole, and have valid checksums and ascending offsets.
pub fn verified_batches(mut bytes: Bytes) -> Result<Vec<RecordBatch>, RemoteSegmentError> {
    let mut batches = Vec::new();
    let mut end = Offset::ZERO;
    while !bytes.is_empty() {
        let batch = RecordBatch::take(&mut bytes)?;
        batch.verify_crc()?;
        let header = batch.header();
        if header.base_offset < end || header.next_offset() <= header.base_offset {
            return Err(RemoteSegmentError::OutOfOrder(header.base_offset));
        }
        end = header.next_offset();
        batches.push(batch);
    }
    Ok(batches)
}
