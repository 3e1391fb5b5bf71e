//! Reads whole batches from a segment's file in order, a megabyte at a time.
//!
//! This is for callers that must see every byte: recovery, compaction, and tools that inspect files
//! in an unknown state. Data that is not a batch is reported instead of skipped, because the start
//! of the next batch cannot be found.
//!
//! A broker may be writing to the file. It appends by copying into a memory map, and other
//! processes may see the bytes appear in any order, so the very last batch may be incomplete for a
//! moment. Such a batch can be read again with [`Batches::rewind`].

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use protocol::batch::message_set::begins_with_message;
use protocol::batch::{BatchError, BatchHeader, HEADER_LEN, LOG_OVERHEAD, RecordBatch};
use protocol::ids::Offset;

use super::WalkError;
use crate::disk::{AnyFile, DiskFile};

/// The number of bytes to read at once.
const CHUNK: u64 = 1 << 20;
/// The maximum length of a batch: a larger value indicates corruption.
const BATCH_LEN_MAX: u64 = 1 << 30;

/// The part of a file that is still to be read.
#[derive(Debug)]
pub struct Batches {
    file: Arc<AnyFile>,
    /// The start of the next item.
    position: u64,
    /// The end of the file, or of the part to be read.
    end: u64,
    chunk: Bytes,
    chunk_at: u64,
}

/// The data at a position.
#[derive(Debug)]
pub enum ScanItem {
    /// A complete batch. Its checksum was not verified.
    Batch {
        /// The start of the batch.
        position: u64,
        /// The batch.
        batch: RecordBatch,
    },
    /// Zeros up to the end: preallocated space.
    Zeros {
        /// The number of bytes.
        length: u64,
    },
    /// Data that is not a batch. Nothing after it can be read.
    Damage {
        /// The start of the data.
        position: u64,
        /// The number of bytes from there to the end.
        left: u64,
        /// The reason why it is not a batch.
        problem: BatchError,
    },
}

impl Batches {
    /// Creates a reader for the data between two positions of a file. The first must be the start
    /// of a batch, or the end of the data.
    pub fn new(file: Arc<AnyFile>, position: u64, end: u64) -> Self {
        Self { file, position, end, chunk: Bytes::new(), chunk_at: position }
    }

    /// Returns the position at which reading stops.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Returns the start of the next item.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Returns the next item, or `None` at the end.
    #[expect(
        clippy::should_implement_trait,
        reason = "with an iterator, callers may continue after an error"
    )]
    pub fn next(&mut self) -> io::Result<Option<ScanItem>> {
        let position = self.position;
        let left = self.end - self.position;
        if left == 0 {
            return Ok(None);
        }
        let header = self.bytes(position, HEADER_LEN as u64)?;
        if header.iter().all(|byte| *byte == 0) && self.is_zeros(position)? {
            self.position = self.end;
            return Ok(Some(ScanItem::Zeros { length: left }));
        }
        match self.batch(position, &header)? {
            Ok(batch) => {
                self.position += batch.size_in_bytes() as u64;
                Ok(Some(ScanItem::Batch { position, batch }))
            }
            Err(problem) => {
                self.position = self.end;
                Ok(Some(ScanItem::Damage { position, left, problem }))
            }
        }
    }

    /// Returns the next batch. Fails if its checksum is wrong, or if there is anything other than
    /// batches up to the end.
    pub(crate) fn next_intact(&mut self) -> Result<Option<RecordBatch>, WalkError> {
        let position = self.position;
        let cause = match self.next()? {
            None => return Ok(None),
            Some(ScanItem::Batch { batch, .. }) => match batch.verify_crc() {
                Ok(()) => return Ok(Some(batch)),
                Err(cause) => cause,
            },
            Some(ScanItem::Damage { problem, .. }) => problem,
            Some(ScanItem::Zeros { .. }) => BatchError::Truncated { needed: HEADER_LEN, got: 0 },
        };
        Err(WalkError::Damaged { position, cause })
    }

    /// Returns the first eight bytes at a position, as an offset.
    pub(crate) fn offset_at(&mut self, position: u64) -> io::Result<Option<Offset>> {
        let head = self.bytes(position, LOG_OVERHEAD as u64)?;
        Ok(head.first_chunk().map(|bytes| Offset(i64::from_be_bytes(*bytes))))
    }

    /// Returns whether an intact message of format 0 or 1 begins at a position. Only an adopted log
    /// can have one.
    pub(crate) fn has_message_at(&mut self, position: u64) -> io::Result<bool> {
        let head = self.bytes(position, LOG_OVERHEAD as u64)?;
        let length = head.last_chunk::<4>().map_or(0, |length| u32::from_be_bytes(*length));
        let size = LOG_OVERHEAD as u64 + u64::from(length);
        Ok(size <= BATCH_LEN_MAX && begins_with_message(&self.bytes(position, size)?))
    }

    /// Goes back to a position, and drops the data that was read there.
    pub fn rewind(&mut self, position: u64) {
        self.position = position;
        self.chunk = Bytes::new();
    }

    /// Reads the whole batch at a position, given its header.
    fn batch(
        &mut self,
        position: u64,
        header: &[u8],
    ) -> io::Result<Result<RecordBatch, BatchError>> {
        let header = match BatchHeader::read(header) {
            Ok(header) => header,
            Err(problem) => return Ok(Err(problem)),
        };
        let needed = header.size_in_bytes();
        let left = self.end - position;
        if needed as u64 > left || needed as u64 > BATCH_LEN_MAX {
            let got = usize::try_from(left).unwrap_or(usize::MAX);
            return Ok(Err(BatchError::Truncated { needed, got }));
        }
        if header.checked_last_offset().is_none() || header.last_offset_delta < 0 {
            return Ok(Err(BatchError::Length(header.last_offset_delta)));
        }
        Ok(RecordBatch::parse(self.bytes(position, needed as u64)?))
    }

    /// Returns up to `length` bytes from a position. At the end of the file, there are fewer.
    fn bytes(&mut self, position: u64, length: u64) -> io::Result<Bytes> {
        let length = usize::try_from(length.min(self.end - position)).map_err(io::Error::other)?;
        let ahead = position.checked_sub(self.chunk_at).and_then(|at| usize::try_from(at).ok());
        if let Some(at) = ahead.filter(|at| at + length <= self.chunk.len()) {
            return Ok(self.chunk.slice(at..at + length));
        }
        let wanted = (self.end - position).min(CHUNK.max(length as u64));
        let mut chunk = vec![0; usize::try_from(wanted).map_err(io::Error::other)?];
        let read = self.file.read_at(&mut chunk, position)?;
        chunk.truncate(read);
        // A running broker may release space that it had preallocated.
        if read < length {
            self.end = position + read as u64;
        }
        self.chunk = chunk.into();
        self.chunk_at = position;
        Ok(self.chunk.slice(..length.min(read)))
    }

    fn is_zeros(&mut self, from: u64) -> io::Result<bool> {
        let mut at = from;
        while at < self.end {
            let bytes = self.bytes(at, CHUNK)?;
            if bytes.is_empty() {
                break;
            }
            if bytes.iter().any(|byte| *byte != 0) {
                return Ok(false);
            }
            at += bytes.len() as u64;
        }
        Ok(true)
    }
}
