//! The index of a remote segment, which follows its batches in the same object. `FORMAT.md` has the
//! layout.

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use protocol::batch::{HEADER_LEN, RecordBatch};
use protocol::ids::{Offset, TimestampMs};

use super::{RemoteSegmentError, RemoteSegmentName};
use crate::segment::txn_index::{AbortedTransaction, TxnIndex};

const MAGIC: &[u8; 4] = b"SWR1";
const VERSION: u8 = 0;
/// The transformation of batches that are stored as they are.
const PLAIN: u8 = 0;
/// The length of all fields before the blocks.
const FIXED_LEN: u64 = 66;
/// The minimum size of each block but the last.
const BLOCK_BYTES: u64 = 64 << 10;
const TRUNCATED: RemoteSegmentError = RemoteSegmentError::Index("it is truncated");

/// The positions, the timestamps and the aborted transactions of a remote segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteSegmentIndex {
    name: RemoteSegmentName,
    /// The CRC-32 of all batches. Their own checksums omit their offsets and leader epochs.
    batches_crc: u32,
    /// They ascend, and together have all batches.
    blocks: Vec<Block>,
    /// They are sorted by their markers.
    aborted: Vec<AbortedTransaction>,
}

/// Consecutive batches. A block begins where the one before it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Block {
    end: Offset,
    end_position: u64,
    largest: TimestampMs,
}

impl RemoteSegmentIndex {
    /// Indexes the batches of a remote segment. `aborted` has the aborted transactions that overlap
    /// it, even if their markers lie beyond it.
    pub fn build(
        name: &RemoteSegmentName,
        batches: &[RecordBatch],
        aborted: Vec<AbortedTransaction>,
    ) -> Self {
        let mut hasher = crc32fast::Hasher::new();
        for batch in batches {
            hasher.update(batch.bytes());
        }
        let batches_crc = hasher.finalize();
        Self {
            name: *name,
            batches_crc,
            blocks: blocks_of(batches),
            aborted: with_batches(aborted, batches),
        }
    }

    /// Checks that these bytes are the whole, intact object with this name.
    pub fn verify(name: &RemoteSegmentName, object: &[u8]) -> Result<(), RemoteSegmentError> {
        let (batches, index) = object
            .split_at_checked(name.remote_segment.bytes as usize)
            .ok_or(RemoteSegmentError::Truncated)?;
        if Self::decode(name, index)?.batches_crc != crc32fast::hash(batches) {
            return Err(RemoteSegmentError::Checksum);
        }
        Ok(())
    }

    /// Returns whether the object of a remote segment can have this length.
    pub fn allows_length(name: &RemoteSegmentName, length: u64) -> bool {
        let index_bytes = length.saturating_sub(name.remote_segment.bytes);
        (FIXED_LEN..=Self::bytes_max(name)).contains(&index_bytes)
    }

    /// Returns an upper bound for the length of a remote segment's encoded index.
    pub fn bytes_max(name: &RemoteSegmentName) -> u64 {
        let blocks = name.remote_segment.bytes / BLOCK_BYTES + 1;
        let batches = name.remote_segment.bytes / HEADER_LEN as u64;
        FIXED_LEN + blocks * Block::LEN as u64 + batches * AbortedTransaction::LEN as u64
    }

    /// Returns the bytes that follow the batches.
    pub fn encode(&self) -> Bytes {
        let mut body = vec![VERSION, PLAIN];
        body.extend(identity(&self.name));
        body.extend(self.batches_crc.to_be_bytes());
        body.extend((self.blocks.len() as u32).to_be_bytes());
        body.extend(self.blocks.iter().copied().flat_map(Block::to_fields).flatten());
        body.extend(AbortedTransaction::to_bytes(&self.aborted));
        let crc = crc32fast::hash(&body).to_be_bytes();
        [MAGIC.as_slice(), crc.as_slice(), body.as_slice()].concat().into()
    }

    /// Parses the bytes that follow the batches in the object with this name.
    pub fn decode(name: &RemoteSegmentName, bytes: &[u8]) -> Result<Self, RemoteSegmentError> {
        let rest = checked_body(bytes)?;
        let rest =
            rest.strip_prefix(identity(name).as_slice()).ok_or(RemoteSegmentError::OtherSegment)?;
        let (batches_crc, rest) = rest.split_first_chunk::<4>().ok_or(TRUNCATED)?;
        let batches_crc = u32::from_be_bytes(*batches_crc);
        let (count, rest) = rest.split_first_chunk::<4>().ok_or(TRUNCATED)?;
        let length = (u32::from_be_bytes(*count) as usize).saturating_mul(Block::LEN);
        let (blocks, rest) = rest.split_at_checked(length).ok_or(TRUNCATED)?;
        let fields = blocks.as_chunks::<8>().0;
        let blocks = Vec::from_iter(fields.as_chunks::<3>().0.iter().map(Block::from_fields));
        let aborted = TxnIndex::parse(name.remote_segment.first, rest)
            .map_err(|_| RemoteSegmentError::Index("an aborted transaction is invalid"))?;
        let index = Self { name: *name, batches_crc, blocks, aborted: aborted.entries().to_vec() };
        let ascends = |(at, block): (usize, &Block)| {
            let (offset, position) = index.start_of(at);
            offset < block.end && position < block.end_position
        };
        if !index.blocks.iter().enumerate().all(ascends) {
            return Err(RemoteSegmentError::Index("its blocks do not ascend"));
        }
        if index.start_of(index.blocks.len()).1 != name.remote_segment.bytes {
            return Err(RemoteSegmentError::OtherSegment);
        }
        Ok(index)
    }

    /// Returns the positions of whole blocks: the one with the first batch that ends after `from`,
    /// and as many more as `bytes` need. The range is empty if there is no such batch.
    pub fn range(&self, from: Offset, bytes: u64) -> Range<u64> {
        let first = self.blocks.partition_point(|block| block.end <= from);
        let (_, start) = self.start_of(first);
        let mut ends = self.blocks[first..].iter().map(|block| block.end_position);
        start..ends.find(|end| end - start >= bytes).unwrap_or(self.name.remote_segment.bytes)
    }

    /// Returns the first offset of the first block with a timestamp of at least `time`.
    pub fn first_reaching(&self, time: TimestampMs) -> Option<Offset> {
        let at = self.blocks.iter().position(|block| block.largest >= time)?;
        Some(self.start_of(at).0)
    }

    /// Returns the aborted transactions that a reader of these offsets needs.
    pub fn aborted(&self, offsets: Range<Offset>) -> Vec<AbortedTransaction> {
        let first = self.aborted.partition_point(|entry| entry.marker_offset < offsets.start);
        self.aborted[first..]
            .iter()
            .filter(|entry| entry.first_offset < offsets.end)
            .copied()
            .collect()
    }

    /// Returns its size in memory, in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>()
            + self.blocks.capacity() * size_of::<Block>()
            + self.aborted.capacity() * size_of::<AbortedTransaction>()
    }

    /// Returns the offset and the position after the first `blocks` blocks.
    fn start_of(&self, blocks: usize) -> (Offset, u64) {
        let before = self.blocks[..blocks].last();
        before.map_or((self.name.remote_segment.first, 0), |block| (block.end, block.end_position))
    }
}

impl Block {
    const LEN: usize = 24;

    fn to_fields(self) -> [[u8; 8]; 3] {
        let Self { end, end_position, largest } = self;
        [end.get().to_be_bytes(), end_position.to_be_bytes(), largest.get().to_be_bytes()]
    }

    fn from_fields(&[end, end_position, largest]: &[[u8; 8]; 3]) -> Self {
        Self {
            end: Offset(i64::from_be_bytes(end)),
            end_position: u64::from_be_bytes(end_position),
            largest: TimestampMs(i64::from_be_bytes(largest)),
        }
    }
}

fn blocks_of(batches: &[RecordBatch]) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut start = 0;
    let mut end_position = 0;
    let mut largest = TimestampMs::NONE;
    for (at, batch) in batches.iter().enumerate() {
        end_position += batch.size_in_bytes() as u64;
        largest = largest.max(batch.header().max_timestamp);
        if end_position - start >= BLOCK_BYTES || at + 1 == batches.len() {
            blocks.push(Block { end: batch.header().next_offset(), end_position, largest });
            start = end_position;
            largest = TimestampMs::NONE;
        }
    }
    blocks
}

/// Keeps the transactions that have one of these batches, so that the size of a remote segment
/// limits that of its index.
fn with_batches(
    mut aborted: Vec<AbortedTransaction>,
    batches: &[RecordBatch],
) -> Vec<AbortedTransaction> {
    let headers = batches.iter().map(RecordBatch::header).filter(|entry| entry.is_transactional());
    let written =
        BTreeSet::from_iter(headers.map(|entry| (entry.producer_id, entry.last_offset())));
    aborted.retain(|entry| {
        let next = written.range((entry.producer_id, entry.first_offset)..).next();
        next.is_some_and(|next| *next <= (entry.producer_id, entry.marker_offset))
    });
    aborted.sort_by_key(|entry| entry.marker_offset);
    aborted.dedup_by_key(|entry| entry.marker_offset);
    aborted
}

/// Returns the fields that tie an index to its object.
fn identity(
    &RemoteSegmentName { partition: (topic, index), remote_segment }: &RemoteSegmentName,
) -> Vec<u8> {
    let mut bytes = topic.0.as_bytes().to_vec();
    bytes.extend(index.get().to_be_bytes());
    bytes.extend(remote_segment.epoch_range.epoch.get().to_be_bytes());
    bytes.extend(remote_segment.epoch_range.number.to_be_bytes());
    bytes.extend(remote_segment.first.get().to_be_bytes());
    bytes.extend(remote_segment.end.get().to_be_bytes());
    bytes
}

/// Checks the magic, the checksum, the version and the transformation, and returns the rest.
fn checked_body(bytes: &[u8]) -> Result<&[u8], RemoteSegmentError> {
    let rest = bytes
        .strip_prefix(MAGIC.as_slice())
        .ok_or(RemoteSegmentError::Index("it lacks its magic"))?;
    let (crc, body) = rest.split_first_chunk::<4>().ok_or(TRUNCATED)?;
    if crc32fast::hash(body) != u32::from_be_bytes(*crc) {
        return Err(RemoteSegmentError::Index("its checksum is wrong"));
    }
    match body {
        [VERSION, PLAIN, rest @ ..] => Ok(rest),
        &[VERSION, number, ..] => {
            Err(RemoteSegmentError::Unsupported { what: "transformation", number })
        }
        &[number, _, ..] => Err(RemoteSegmentError::Unsupported { what: "version", number }),
        _ => Err(TRUNCATED),
    }
}
