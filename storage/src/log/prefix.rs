//! A prefix: the part of a log before an offset, and the space that its deletion can free.

use std::io;
use std::ops::Range;

use protocol::ids::Offset;

use super::Log;
use crate::segment::{Access, View};

/// The part of a log before an offset.
#[derive(Debug)]
pub struct Prefix {
    /// The size of the segments that end at or before the offset.
    pub whole_bytes: u64,
    /// The segment that has records on both sides of the offset.
    pub boundary: Option<BoundarySegment>,
}

/// A segment that has records on both sides of an offset.
#[derive(Debug)]
pub struct BoundarySegment {
    view: View,
    offset: Offset,
}

impl Log {
    /// Returns the part of the log before `offset`, including deleted records that are still in its
    /// segments.
    pub fn prefix(&self, offset: Offset) -> Prefix {
        let mut prefix = Prefix { whole_bytes: 0, boundary: None };
        for view in self.views_from(Offset(-1)).take_while(|view| view.segment.base() < offset) {
            if view.end <= offset {
                prefix.whole_bytes += view.size;
            } else {
                let view = View { recent: None, ..view };
                prefix.boundary = Some(BoundarySegment { view, offset });
            }
        }
        prefix
    }
}

impl Prefix {
    /// Returns the number of its bytes in the boundary segment. This blocks.
    pub fn position(&self) -> io::Result<u64> {
        self.boundary.as_ref().map_or(Ok(0), |boundary| Ok(boundary.live_bytes()?.start))
    }
}

impl BoundarySegment {
    /// Returns the offset after its last record.
    pub fn end(&self) -> Offset {
        self.view.end
    }

    /// Returns the bytes of the file that hold the records from the offset on. This blocks.
    pub fn live_bytes(&self) -> io::Result<Range<u64>> {
        let first = self.view.locate(self.offset, Access::Blocking)?;
        Ok(first.map_or(self.view.size, |batch| batch.position)..self.view.size)
    }

    /// Returns the offset of the first batch that begins at or after a position, or the segment's
    /// end. This blocks.
    pub fn offset_from(&self, position: u64) -> io::Result<Offset> {
        let view = &self.view;
        let access = Access::Blocking;
        let Some(first) = view.first_from(0, access, |_| true)? else { return Ok(view.end) };
        let near = view.last_batch_end(&first, position, access)?;
        let found = view.first_from(near, access, |batch| batch.position >= position)?;
        Ok(found.map_or(view.end, |batch| batch.header.base_offset))
    }
}
