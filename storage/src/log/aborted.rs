//! Aborted transactions, for read-committed consumers.

use std::io;
use std::sync::Arc;

use protocol::ids::Offset;

use super::Log;
use crate::segment::Segment;
use crate::segment::txn_index::{AbortedTransaction, Search};

/// A search for the aborted transactions in a range of records. Create it under the log's lock, and run it without the lock.
#[derive(Debug)]
pub struct AbortedSearch {
    from: Offset,
    /// The segment that holds the first record, and all later segments, since they may hold the abort markers.
    segments: Vec<Arc<Segment>>,
}

impl Log {
    /// Prepares a search among the records at or after `from`.
    pub fn aborted_from(&self, from: Offset) -> AbortedSearch {
        let segments = self.views_from(from).map(|view| view.segment).collect();
        AbortedSearch { from, segments }
    }
}

impl AbortedSearch {
    /// Returns the aborted transactions with records before `up_to`, which is at most the last stable offset. Reads each segment's
    /// transaction index, unless it is already in memory.
    pub fn run(&self, up_to: Offset) -> io::Result<Vec<AbortedTransaction>> {
        let mut found = Vec::new();
        for segment in &self.segments {
            if segment.aborted()?.collect(self.from, up_to, &mut found) == Search::Done {
                break;
            }
        }
        Ok(found)
    }
}
