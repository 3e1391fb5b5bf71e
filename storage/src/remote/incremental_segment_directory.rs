//! The directory of an incremental segment, which precedes its batches in the same object.
//! `FORMAT.md` has the layout.

use bytes::{Buf, BufMut, Bytes};
use protocol::ids::{Offset, PartitionIndex, TopicId};
use uuid::Uuid;

use super::RemoteSegmentError;

const MAGIC: &[u8; 4] = b"SWT1";
const VERSION: u8 = 0;
/// The transformation of batches that are stored as they are.
const PLAIN: u8 = 0;
const TRUNCATED: RemoteSegmentError = RemoteSegmentError::Directory("it is truncated");

/// The slices of an incremental segment, in the order of their positions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncrementalSegmentDirectory(pub Vec<IncrementalSlice>);

/// All batches of a partition with offsets in `first..end`. A compacted log may have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncrementalSlice {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The number of its [slice sequence](super::SliceSequence).
    pub slice_sequence: u64,
    /// The first offset. The first batch may begin before it.
    pub first: Offset,
    /// The offset after the last one.
    pub end: Offset,
    /// The position of its batches, from the end of the directory.
    pub position: u64,
    /// The length of its batches.
    pub bytes: u64,
}

impl IncrementalSegmentDirectory {
    /// Returns the bytes that precede the batches.
    pub fn encode(&self) -> Bytes {
        let mut body = vec![VERSION, PLAIN];
        for slice in self.0.iter() {
            slice.put(&mut body);
        }
        let crc = crc32fast::hash(&body).to_be_bytes();
        [MAGIC.as_slice(), crc.as_slice(), body.as_slice()].concat().into()
    }

    /// Parses the bytes that precede the batches.
    pub fn decode(bytes: &[u8]) -> Result<Self, RemoteSegmentError> {
        let rest = bytes.strip_prefix(MAGIC.as_slice());
        let rest = rest.ok_or(RemoteSegmentError::Directory("it lacks its magic"))?;
        let (crc, body) = rest.split_first_chunk::<4>().ok_or(TRUNCATED)?;
        if crc32fast::hash(body) != u32::from_be_bytes(*crc) {
            return Err(RemoteSegmentError::Directory("its checksum is wrong"));
        }
        let entries = match body {
            [VERSION, PLAIN, entries @ ..] => Ok(entries),
            &[VERSION, number, ..] => {
                Err(RemoteSegmentError::Unsupported { what: "transformation", number })
            }
            &[number, _, ..] => Err(RemoteSegmentError::Unsupported { what: "version", number }),
            _ => Err(TRUNCATED),
        };
        let (entries, rest) = entries?.as_chunks::<{ IncrementalSlice::LEN }>();
        if !rest.is_empty() {
            return Err(TRUNCATED);
        }
        entries.iter().map(IncrementalSlice::parse).collect::<Result<_, _>>().map(Self)
    }
}

impl IncrementalSlice {
    const LEN: usize = 60;

    fn put(&self, out: &mut Vec<u8>) {
        let (topic, index) = self.partition;
        out.put_u128(topic.0.as_u128());
        out.put_i32(index.get());
        out.put_u64(self.slice_sequence);
        out.put_i64(self.first.get());
        out.put_i64(self.end.get());
        out.put_u64(self.position);
        out.put_u64(self.bytes);
    }

    fn parse(entry: &[u8; Self::LEN]) -> Result<Self, RemoteSegmentError> {
        let mut rest = entry.as_slice();
        let slice = Self {
            partition: (TopicId(Uuid::from_u128(rest.get_u128())), PartitionIndex(rest.get_i32())),
            slice_sequence: rest.get_u64(),
            first: Offset(rest.get_i64()),
            end: Offset(rest.get_i64()),
            position: rest.get_u64(),
            bytes: rest.get_u64(),
        };
        // A reader can thus add the length of the directory without an overflow.
        let fits = slice.position.saturating_add(slice.bytes) <= u64::MAX / 2;
        let is_valid = fits && (Offset::ZERO..=slice.end).contains(&slice.first);
        is_valid
            .then_some(slice)
            .ok_or(RemoteSegmentError::Directory("a slice has impossible bounds"))
    }
}
