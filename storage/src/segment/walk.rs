//! A walk over the batch headers of a segment, in order, without reading the records.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use protocol::batch::{BatchError, BatchHeader, HEADER_LEN, RecordBatch};

use super::Segment;
use super::index::{OffsetEntry, relative};
use crate::disk::{DiskFile, DiskMap};
use crate::files::Slot;

/// The mode of a file access: with or without waiting for the device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Fails if the data is not in memory.
    Resident,
    /// Waits for the device if necessary.
    Blocking,
}

impl Access {
    /// Reads until `into` is full or the file ends, and returns the number of bytes read.
    pub(super) fn read(
        self,
        slot: &Arc<Slot>,
        into: &mut [u8],
        at: u64,
    ) -> Result<usize, WalkError> {
        match self {
            Self::Blocking => Ok(slot.file()?.read_at(into, at)?),
            Self::Resident => {
                let file = slot.file_if_open().ok_or(WalkError::NotResident)?;
                file.read_resident_at(into, at)?.ok_or(WalkError::NotResident)
            }
        }
    }
}

/// The header of a batch, and its position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PositionedHeader {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
}

impl PositionedHeader {
    /// Returns the start of the next batch.
    pub(crate) fn end(&self) -> u64 {
        self.position + self.header.size_in_bytes() as u64
    }

    pub(crate) fn entry(&self) -> OffsetEntry {
        OffsetEntry { last_offset: self.header.last_offset(), position: self.position }
    }
}

/// The reason why a walk failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WalkError {
    #[error("the bytes are not in memory")]
    NotResident,
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the index does not match the batches")]
    WrongIndex,
    #[error("the batch at byte {0} is missing, or has a wrong offset")]
    Misplaced(u64),
    #[error("no record batch begins at byte {position}: {cause}")]
    Damaged { position: u64, cause: BatchError },
}

/// A walk from a batch to the end of the data, or to the zeros after it.
pub(crate) struct Walk<'a> {
    segment: &'a Arc<Segment>,
    position: u64,
    /// The upper limit for the end of the data.
    size: u64,
    access: Access,
    chunk: Bytes,
    chunk_at: u64,
    /// The number of further reads that are only [`SMALL_CHUNK`] long.
    small_reads: usize,
}

/// The number of bytes to read at once.
const CHUNK: u64 = 16 * 1024;
/// The number of bytes to read at once at the start of a [short](Walk::short) walk.
const SMALL_CHUNK: u64 = 512;
/// The number of such reads. They cover the usual distance between two index entries.
const SMALL_READS: usize = 12;

impl<'a> Walk<'a> {
    pub(crate) fn new(segment: &'a Arc<Segment>, from: u64, size: u64, access: Access) -> Self {
        Self {
            segment,
            position: from,
            size,
            access,
            chunk: Bytes::new(),
            chunk_at: from,
            small_reads: 0,
        }
    }

    /// Makes a walk that is likely to end soon read fewer bytes, with more calls.
    pub(crate) fn short(self) -> Self {
        Self { small_reads: SMALL_READS, ..self }
    }

    /// Returns the position of the next batch.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the next batch, or `None` at the end of the data.
    pub(crate) fn next(&mut self) -> Result<Option<PositionedHeader>, WalkError> {
        let position = self.position;
        if position >= self.size {
            return Ok(None);
        }
        let header = self.bytes_at(position)?;
        if header.iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let damaged = |cause| WalkError::Damaged { position, cause };
        let header = BatchHeader::read(&header).map_err(damaged)?;
        let batch = PositionedHeader { position, header };
        if batch.end() > self.size || header.checked_last_offset().is_none() {
            let got = usize::try_from(self.size - position).unwrap_or(usize::MAX);
            return Err(damaged(BatchError::Truncated { needed: header.size_in_bytes(), got }));
        }
        if relative(self.segment.base(), header.last_offset()).is_none() {
            return Err(WalkError::Misplaced(position));
        }
        self.position = batch.end();
        Ok(Some(batch))
    }

    /// Returns the header at a position, or as much of it as there is.
    fn bytes_at(&mut self, position: u64) -> Result<Bytes, WalkError> {
        let wanted = (HEADER_LEN as u64).min(self.size - position);
        let inside = position >= self.chunk_at
            && position + wanted <= self.chunk_at + self.chunk.len() as u64;
        if !inside {
            let len = if self.small_reads > 0 { SMALL_CHUNK } else { CHUNK };
            self.small_reads = self.small_reads.saturating_sub(1);
            let end = (position + len).min(self.size);
            self.chunk = self.segment.bytes(position, end, self.access)?;
            self.chunk_at = position;
        }
        let start = usize::try_from(position - self.chunk_at).map_err(io::Error::other)?;
        let end = (start + wanted as usize).min(self.chunk.len());
        Ok(self.chunk.slice(start..end))
    }
}

impl Segment {
    /// Returns a whole batch. This blocks.
    pub(crate) fn batch(&self, at: &PositionedHeader) -> Result<RecordBatch, WalkError> {
        let bytes = self.bytes(at.position, at.end(), Access::Blocking)?;
        RecordBatch::parse(bytes)
            .map_err(|cause| WalkError::Damaged { position: at.position, cause })
    }

    /// Returns the bytes from `start` to `end`: a slice of the map if there is one and it is
    /// resident, otherwise a copy from the file. Returns fewer bytes if the file ends earlier.
    pub(crate) fn bytes(&self, start: u64, end: u64, access: Access) -> Result<Bytes, WalkError> {
        if let Some(map) = self.log().map().filter(|map| map.readable() >= end) {
            if map.is_resident(start..end) {
                return Ok(map.slice(start..end));
            }
            if access == Access::Resident {
                return Err(WalkError::NotResident);
            }
        }
        let mut bytes = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
        let read = access.read(self.log(), &mut bytes, start)?;
        bytes.truncate(read);
        Ok(bytes.into())
    }
}
