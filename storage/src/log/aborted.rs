//! Aborted transactions, for read-committed consumers.

use std::io;
use std::ops::Range;

use protocol::ids::Offset;

use super::Log;
use super::catalog::Segments;
use crate::segment::Access;
use crate::segment::txn_index::{AbortedTransaction, Search};

/// A search for the aborted transactions in a range of records. Create it under the log's lock, and
/// run it without the lock.
#[derive(Debug)]
pub struct AbortedSearch {
    from: Offset,
    segments: Segments,
}

impl Log {
    /// Prepares a search among the records at or after `from`.
    pub fn aborted_from(&self, from: Offset) -> AbortedSearch {
        AbortedSearch { from, segments: self.segments_for(from) }
    }
}

impl AbortedSearch {
    /// Returns the aborted transactions with records before `up_to`, which is at most the last
    /// stable offset. This blocks.
    pub fn run(&self, up_to: Offset) -> io::Result<Vec<AbortedTransaction>> {
        self.segments.aborted_in(self.from..up_to, Access::Blocking)
    }

    /// Like [`Self::run`], if that does not require waiting for a device.
    pub fn try_resident(&self, up_to: Offset) -> Option<Vec<AbortedTransaction>> {
        self.segments.aborted_in(self.from..up_to, Access::Resident).ok()
    }
}

impl Segments {
    /// Returns the aborted transactions with records in a range.
    pub(super) fn aborted_in(
        &self,
        range: Range<Offset>,
        access: Access,
    ) -> io::Result<Vec<AbortedTransaction>> {
        let mut found = Vec::new();
        for segment in self.with_aborts(range.start) {
            if segment.collect_aborted(&range, access, &mut found)? == Search::Done {
                break;
            }
        }
        Ok(found)
    }
}
