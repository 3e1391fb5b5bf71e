//! The footprint of a log: the space that it takes on disk, estimated without system calls.

use super::{Log, Sealed};
use crate::segment::index::OffsetEntry;
use crate::segment::sparse::Entry;
use crate::segment::time_index::TimeEntry;

/// The space that a log takes on disk. It leaves out the few small files that every log has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footprint {
    /// The space for its records and the files that describe them.
    pub needed_bytes: u64,
    /// The space that [`Log::release_preallocated`] frees.
    pub preallocated_bytes: u64,
    /// True if the log starts inside its oldest segment, so that deleted records take space.
    pub has_deleted_records: bool,
}

impl Footprint {
    /// The unit in which common file systems allocate space.
    pub const BLOCK_BYTES: u64 = 4096;
}

/// The files of a segment, each of which ends with a partly used block: the log, two indexes and a
/// producer snapshot.
const SEGMENT_FILES: u64 = 4;

/// The size of a batch with one empty record. No two index entries are closer than that.
const BATCH_BYTES_MIN: u64 = 68;

impl Log {
    /// Returns the space that the log takes on disk.
    pub fn footprint(&self) -> Footprint {
        let sealed = self.sealed.space(|sealed| self.space_of(sealed));
        Footprint {
            needed_bytes: sealed + self.with_indexes(self.active.size()),
            preallocated_bytes: self.active.preallocated_bytes(),
            has_deleted_records: self
                .segments()
                .next()
                .is_some_and(|oldest| oldest.base_offset < self.start_offset()),
        }
    }

    /// Returns the space that the files of a sealed segment take.
    pub(super) fn space_of(&self, sealed: &Sealed) -> u64 {
        let last_blocks = SEGMENT_FILES * Footprint::BLOCK_BYTES;
        self.with_indexes(sealed.size) + sealed.segment.snapshot_bytes() + last_blocks
    }

    /// Returns the size of some batches together with their index entries.
    fn with_indexes(&self, size_bytes: u64) -> u64 {
        let interval = u64::from(self.config.index_interval_bytes).max(BATCH_BYTES_MIN);
        size_bytes + size_bytes / interval * (OffsetEntry::LEN + TimeEntry::LEN) as u64
    }
}
