//! A chunk: consecutive batches of a remote segment, which one request has loaded.

use std::ops::Range;

use bytes::Bytes;
use engine::partition::RemotePlan;
use protocol::batch::batches;
use protocol::ids::Offset;
use storage::log::ReadLimits;
use storage::remote::{RemoteSegment, RemoteSegmentIndex, verified_batches};
use storage::segment::txn_index::AbortedTransaction;

use crate::logs::reads::Chunk;

/// The distance between the batches at which a read can begin its search.
const INDEX_INTERVAL_BYTES: usize = 16 << 10;

/// Batches whose checksums are correct.
#[derive(Debug)]
pub(super) struct CachedChunk {
    bytes: Bytes,
    /// The base offsets and positions of some batches after the first.
    sparse_index: Vec<(Offset, usize)>,
    end: Offset,
    aborted: Vec<AbortedTransaction>,
}

/// The offsets and byte positions of a chunk in its remote segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    /// The offsets for which the index leads to this chunk.
    pub(super) offsets: Range<Offset>,
    pub(super) positions: Range<u64>,
}

impl CachedChunk {
    /// Checks the bytes that the store has returned for an extent. An error describes the damage.
    pub(super) fn verify(
        bytes: Bytes,
        (remote_segment, index): (&RemoteSegment, &RemoteSegmentIndex),
        extent: &Extent,
    ) -> Result<Self, String> {
        if bytes.len() as u64 != extent.bytes() {
            return Err("the object is shorter than its name says".into());
        }
        let all = verified_batches(bytes.clone()).map_err(|error| error.to_string())?;
        // No checksum covers the base offsets.
        let Range { start, end: limit } = extent.offsets;
        let begins_within = all.first().is_some_and(|batch| batch.header().next_offset() > start);
        let end = all.last().map_or(start, |batch| batch.header().next_offset());
        if !begins_within || end > limit || (limit == remote_segment.end && end < limit) {
            return Err(format!("the batches do not have the offsets from {start} to {limit}"));
        }
        let mut sparse_index = Vec::new();
        let mut position = 0;
        let mut last_indexed = 0;
        for batch in &all {
            if position - last_indexed >= INDEX_INTERVAL_BYTES {
                sparse_index.push((batch.header().base_offset, position));
                last_indexed = position;
            }
            position += batch.size_in_bytes();
        }
        Ok(Self { bytes, sparse_index, end, aborted: index.aborted(start..end) })
    }

    /// Returns the offset after its last batch.
    pub(super) fn end(&self) -> Offset {
        self.end
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&*self.sparse_index) + size_of_val(&*self.aborted)
    }

    /// Copies the batches that a plan asks for. The first one lies beyond the local start if a gap
    /// in the offsets reaches that far: the reader could not advance otherwise.
    pub(super) fn copy(&self, plan: &RemotePlan) -> Chunk {
        let ReadLimits { max_bytes, up_to, at_least_one } = plan.limits;
        let sparse_index =
            &self.sparse_index[..self.sparse_index.partition_point(|(base, _)| *base <= plan.from)];
        let mut start = sparse_index.last().map_or(0, |(_, position)| *position);
        let mut length = 0;
        for batch in batches(self.bytes.slice(start..)).map_while(Result::ok) {
            let header = batch.header();
            let size = batch.size_in_bytes();
            let is_taken = match length {
                0 => at_least_one || size <= max_bytes,
                _ => header.base_offset < up_to && length + size <= max_bytes,
            };
            if header.next_offset() <= plan.from {
                start += size;
            } else if is_taken {
                length += size;
            } else {
                break;
            }
        }
        let bytes = Bytes::copy_from_slice(&self.bytes[start..start + length]);
        let batches = batches(bytes.clone()).map_while(Result::ok).collect();
        let mut chunk = Chunk { bytes, batches, aborted: Vec::new() };
        if let Some(end) = chunk.end().filter(|_| plan.wants_aborted) {
            let overlapping = self
                .aborted
                .iter()
                .filter(|aborted| aborted.first_offset < end && aborted.marker_offset >= plan.from);
            chunk.aborted = overlapping.copied().collect();
        }
        chunk
    }
}

impl Extent {
    /// Returns the extent of all batches of a remote segment.
    pub(super) fn whole(remote_segment: &RemoteSegment) -> Self {
        Self {
            offsets: remote_segment.first..remote_segment.end,
            positions: 0..remote_segment.bytes,
        }
    }

    /// Returns the extent between two positions that the index knows.
    pub(super) fn between(
        remote_segment: &RemoteSegment,
        index: &RemoteSegmentIndex,
        positions: Range<u64>,
    ) -> Self {
        let first_offset_at = |position: u64| {
            let mut low = remote_segment.first;
            let mut high = remote_segment.end;
            while low < high {
                let middle = Offset(low.get().midpoint(high.get() - 1));
                if index.range(middle, 1).start < position {
                    low = middle.next();
                } else {
                    high = middle;
                }
            }
            low
        };
        Self {
            offsets: first_offset_at(positions.start)..first_offset_at(positions.end),
            positions,
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.positions.end - self.positions.start
    }
}
