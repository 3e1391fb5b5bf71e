//! A sparse index over the blocks of a transaction index, with which its file is searched in place.
//!
//! The index is trusted, so each block that is read must have the checksum that it had when the
//! whole file was verified.

use std::ops::Range;
use std::sync::Arc;

use protocol::ids::Offset;

use super::Access;
use super::txn_index::{AbortedTransaction, Search, TxnIndex};
use crate::files::Slot;

/// The maximum number of blocks, which limits the memory. A larger index has larger blocks.
const BLOCKS_MAX: usize = 32;
/// The minimum number of entries in a block.
const BLOCK_ENTRIES_MIN: usize = 64;

/// The blocks of a transaction index.
#[derive(Debug)]
pub(super) struct TxnBlocks {
    file: Arc<Slot>,
    base: Offset,
    /// The length of all entries.
    bytes: usize,
    /// The length of each block but the last.
    block_bytes: usize,
    blocks: Vec<Block>,
}

#[derive(Debug)]
struct Block {
    last_marker: Offset,
    crc: u32,
}

impl TxnBlocks {
    /// Indexes a file that has these entries.
    pub(super) fn new(file: Arc<Slot>, base: Offset, entries: &[AbortedTransaction]) -> Self {
        let block_entries = entries.len().div_ceil(BLOCKS_MAX).max(BLOCK_ENTRIES_MIN);
        let block = |entries: &[AbortedTransaction]| Block {
            last_marker: entries[entries.len() - 1].marker_offset,
            crc: crc32fast::hash(&AbortedTransaction::to_bytes(entries)),
        };
        Self {
            file,
            base,
            bytes: entries.len() * AbortedTransaction::LEN,
            block_bytes: block_entries * AbortedTransaction::LEN,
            blocks: entries.chunks(block_entries).map(block).collect(),
        }
    }

    /// Like [`TxnIndex::collect`]. Adds nothing and returns `None` if a block cannot be read, or
    /// has changed.
    pub(super) fn collect(
        &self,
        offsets: &Range<Offset>,
        access: Access,
        into: &mut Vec<AbortedTransaction>,
    ) -> Option<Search> {
        let first = self.blocks.partition_point(|block| block.last_marker < offsets.start);
        let mut found = Vec::new();
        let mut search = Search::Continue;
        for number in first..self.blocks.len() {
            search = self.read(number, access)?.collect(offsets.start, offsets.end, &mut found);
            if search == Search::Done {
                break;
            }
        }
        into.append(&mut found);
        Some(search)
    }

    fn read(&self, number: usize, access: Access) -> Option<TxnIndex> {
        let start = number * self.block_bytes;
        let mut bytes = vec![0; self.block_bytes.min(self.bytes - start)];
        access.read(&self.file, &mut bytes, start as u64).ok()?;
        let is_intact = crc32fast::hash(&bytes) == self.blocks[number].crc;
        is_intact.then(|| TxnIndex::read(self.base, &bytes).0)
    }
}
