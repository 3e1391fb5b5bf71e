//! A block: the entries of one write to the journal. An entry is an [`Extent`] followed by a copy
//! of its bytes. `FORMAT.md` has the layout.

use std::io;
use std::ops::Range;

use bytes::{Buf, BufMut};
use protocol::crc32c::crc32c;
use protocol::ids::{Offset, TopicId};
use uuid::Uuid;

use super::LogId;
use crate::disk::{AnyFile, read_exact_at};

/// Blocks begin at multiples of this size, so a write never touches a sector or a page of an
/// earlier block.
pub(super) const ALIGNMENT: usize = 4096;
pub(super) const HEADER_LEN: usize = 36;
const ENTRY_HEADER_LEN: usize = 48;
const CRC_LEN: usize = 4;

/// The header of a block: its sequence number, and the bounds of the journal when it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The sequence number of the block. These numbers are consecutive across files.
    pub sequence: u64,
    /// The sequence number of the oldest block that a replay needs, if this block is the newest.
    pub tail: u64,
    /// The number of files that the journal has.
    pub files: u32,
}

/// A range of whole batches in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The log.
    pub log: LogId,
    /// Its topic, or zero if the log has no topic id.
    pub topic: TopicId,
    /// The base offset of the segment.
    pub segment: Offset,
    /// The offset after the last record.
    pub end: Offset,
    /// The position of the first byte in the segment.
    pub position: u32,
    /// The number of bytes.
    pub len: u32,
}

/// An intact block.
#[derive(Debug)]
pub struct Block {
    /// Its header.
    pub header: Header,
    /// Its extents, each with the range of its copy in the journal's file.
    pub entries: Vec<(Extent, Range<usize>)>,
}

impl Extent {
    /// Returns the size of the extent's entry in a block.
    pub(super) fn entry_len(&self) -> usize {
        ENTRY_HEADER_LEN + self.len as usize
    }
}

/// Builds one block after another in the same memory.
#[derive(Debug, Default)]
pub(super) struct BlockBuilder(Vec<u8>);

impl BlockBuilder {
    /// Starts a block without entries. [`BlockBuilder::finish`] fills in its header.
    pub(super) fn begin(&mut self) {
        self.0.resize(HEADER_LEN, 0);
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Adds a copy of an extent. After an error, the block is as before.
    pub(super) fn push(&mut self, extent: &Extent, segment: &AnyFile) -> io::Result<()> {
        let start = self.0.len();
        self.0.put_u64(extent.log.0);
        self.0.put_u128(extent.topic.0.as_u128());
        self.0.put_i64(extent.segment.get());
        self.0.put_i64(extent.end.get());
        self.0.put_u32(extent.position);
        self.0.put_u32(extent.len);
        self.0.resize(start + extent.entry_len(), 0);
        let copy = &mut self.0[start + ENTRY_HEADER_LEN..];
        if let Err(error) = read_exact_at(segment, copy, extent.position.into()) {
            self.0.truncate(start);
            return Err(error);
        }
        Ok(())
    }

    /// Writes the header and the checksum, and returns the block, padded to [`ALIGNMENT`].
    pub(super) fn finish(&mut self, salt: u64, header: Header) -> &[u8] {
        let len = self.0.len();
        let mut fields = &mut self.0[CRC_LEN..HEADER_LEN];
        fields.put_u64(salt);
        fields.put_u32(len as u32);
        fields.put_u64(header.sequence);
        fields.put_u64(header.tail);
        fields.put_u32(header.files);
        let crc = crc32c(&self.0[CRC_LEN..]);
        self.0[..CRC_LEN].copy_from_slice(&crc.to_be_bytes());
        self.0.resize(len.next_multiple_of(ALIGNMENT), 0);
        &self.0
    }
}

/// Returns the intact blocks in the content of a file, including those after a damaged one. Records
/// cannot pass for a block, because clients do not know the salt.
pub fn blocks(file: &[u8], salt: u64) -> impl Iterator<Item = Block> {
    (0..file.len()).step_by(ALIGNMENT).filter_map(move |start| parse(file, start, salt))
}

/// Returns the block at position `start`, unless it is torn, damaged, or from another journal.
fn parse(file: &[u8], start: usize, salt: u64) -> Option<Block> {
    let mut fields = file.get(start..start + HEADER_LEN)?;
    let crc = fields.get_u32();
    let found_salt = fields.get_u64();
    let end = start + fields.get_u32() as usize;
    if found_salt != salt || crc32c(file.get(start + CRC_LEN..end)?) != crc {
        return None;
    }
    let header =
        Header { sequence: fields.get_u64(), tail: fields.get_u64(), files: fields.get_u32() };
    let mut entries = Vec::new();
    let mut entry_start = start + HEADER_LEN;
    while entry_start < end {
        let mut fields = file.get(entry_start..entry_start + ENTRY_HEADER_LEN)?;
        let extent = Extent {
            log: LogId(fields.get_u64()),
            topic: TopicId(Uuid::from_u128(fields.get_u128())),
            segment: Offset(fields.get_i64()),
            end: Offset(fields.get_i64()),
            position: fields.get_u32(),
            len: fields.get_u32(),
        };
        let entry_end = entry_start + extent.entry_len();
        entries.push((extent, entry_start + ENTRY_HEADER_LEN..entry_end));
        entry_start = entry_end;
    }
    (entry_start == end).then_some(Block { header, entries })
}
