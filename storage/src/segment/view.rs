//! A view: the part of a segment that one reader may see, with searches by offset and by timestamp.

use std::sync::{Arc, Mutex};

use protocol::batch::BatchHeader;
use protocol::ids::{Offset, TimestampMs};

use super::index::OffsetEntry;
use super::index_file::Limit;
use super::name::FileKind;
use super::sparse::{Entry, Sparse};
use super::time_index::TimeEntry;
use super::{Access, PositionedHeader, Segment, Walk, WalkError, larger};
use crate::lock;

/// A segment, and the size of its data when the view was created. The segment may have grown since
/// then. It shrinks only in a truncation, which replaces the removed data with zeros.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) segment: Arc<Segment>,
    pub(crate) size: u64,
    /// The base offset of the next segment, or the log end offset.
    pub(crate) end: Offset,
    /// The position of the batch that holds the requested offset, or of the last batch before it,
    /// if known.
    pub(crate) recent: Option<u64>,
    /// `index.interval.bytes`, in case the index must be rebuilt.
    pub(crate) interval: u64,
}

impl Clone for View {
    fn clone(&self) -> Self {
        Self { segment: self.segment.clone(), ..*self }
    }
}

impl View {
    /// Returns the first batch that ends at or after `offset`, or `None` if all end before it.
    pub(crate) fn locate(
        &self,
        offset: Offset,
        access: Access,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        self.first_in(self.walk_to(offset, access)?, |batch| batch.header.last_offset() >= offset)
    }

    /// Like [`Self::locate`], but skips the batches that are not `wanted`, and reads as little as
    /// it can. This blocks.
    pub(crate) fn peek(
        &self,
        offset: Offset,
        wanted: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        let walk = self.walk_to(offset, Access::Blocking)?.short();
        self.first_in(walk, |batch| batch.header.last_offset() >= offset && wanted(&batch.header))
    }

    /// Like [`Self::locate`], but keeps no index file open, and works in a segment that is no
    /// longer part of its log. This blocks.
    pub(crate) fn locate_once(
        &self,
        offset: Offset,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        if !self.segment.is_retired() {
            let found = self.locate(offset, Access::Blocking);
            self.segment.offsets().close();
            if !self.segment.is_retired() {
                return found;
            }
        }
        // The index file may belong to the segment's successor by now.
        let reaches = |batch: &PositionedHeader| batch.header.last_offset() >= offset;
        self.first_from(self.recent.unwrap_or(0), Access::Blocking, reaches)
    }

    /// Returns a walk that begins with the batch that holds `offset`, or shortly before it.
    fn walk_to(&self, offset: Offset, access: Access) -> Result<Walk<'_>, WalkError> {
        let from = match self.recent {
            Some(position) => position,
            None => self.indexed_position(offset, access)?,
        };
        Ok(Walk::new(&self.segment, from, self.size, access))
    }

    /// Returns the position at which the index lets a search for `offset` begin.
    pub(crate) fn indexed_position(
        &self,
        offset: Offset,
        access: Access,
    ) -> Result<u64, WalkError> {
        self.position(
            Limit::<OffsetEntry> { key: |entry| entry.last_offset.get(), max: offset.get() },
            access,
        )
    }

    /// Returns the first batch at or after `position` for which `wanted` is true. Fails if damage
    /// would make a reader skip records.
    pub(crate) fn first_from(
        &self,
        position: u64,
        access: Access,
        wanted: impl Fn(&PositionedHeader) -> bool,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        self.first_in(Walk::new(&self.segment, position, self.size, access), wanted)
    }

    fn first_in(
        &self,
        mut walk: Walk<'_>,
        wanted: impl Fn(&PositionedHeader) -> bool,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        let mut position = walk.position();
        let mut next = self.segment.base();
        while position < self.size {
            let fits =
                |batch: &PositionedHeader| (next..self.end).contains(&batch.header.last_offset());
            let batch = walk.next()?.filter(fits).ok_or(WalkError::Misplaced(position))?;
            if wanted(&batch) {
                return Ok(Some(batch));
            }
            position = batch.end();
            next = batch.header.next_offset();
        }
        Ok(None)
    }

    /// Returns the end of the last whole batch that ends at or before `limit`, for a read that
    /// begins with the batch `first`. If `first` ends after `limit`, returns the end of `first`.
    pub(crate) fn last_batch_end(
        &self,
        first: &PositionedHeader,
        limit: u64,
        access: Access,
    ) -> Result<u64, WalkError> {
        if limit >= self.size {
            return Ok(self.size);
        }
        let floor = self.position(
            Limit::<OffsetEntry> { key: |entry| entry.position as i64, max: limit as i64 },
            access,
        )?;
        let mut end = first.end().max(floor);
        let mut walk = Walk::new(&self.segment, end, self.size, access);
        while end < limit {
            match walk.next()? {
                Some(batch) if batch.end() <= limit => end = batch.end(),
                _ => break,
            }
        }
        Ok(end)
    }

    /// Returns the largest timestamp of a sealed segment. This blocks, unless the timestamp is
    /// already known.
    ///
    /// It is the last entry of the time index, if the whole index reached the disk. Index files are
    /// not synced, so a power cut may have removed the last entries. The batches after the
    /// remaining entries are therefore checked, too.
    pub(crate) fn largest(&self) -> Result<Option<TimeEntry>, WalkError> {
        let known = self.segment.known_largest();
        if known.is_some() {
            return Ok(known);
        }
        let indexed = self.last_time(None)?;
        let last = match indexed {
            Some(entry) => self.locate(entry.offset, Access::Blocking)?,
            None => None,
        };
        // If the entry's batch is missing, ignore the entry and scan the whole segment.
        let (mut largest, from) = last.map_or((None, 0), |batch| (indexed, batch.position));
        let mut walk = Walk::new(&self.segment, from, self.size, Access::Blocking);
        while let Some(batch) = walk.next()? {
            largest = larger(largest, &batch);
        }
        *lock(&self.segment.largest) = largest;
        // A pass over a large log must not keep all of its index files open.
        self.segment.evict_idle_indexes();
        Ok(largest)
    }

    /// Returns the last entry of the time index whose timestamp is below `limit`. This blocks.
    pub(crate) fn last_time(
        &self,
        limit: Option<TimestampMs>,
    ) -> Result<Option<TimeEntry>, WalkError> {
        let max = limit.map_or(i64::MAX, |limit| limit.get().saturating_sub(1));
        let limit = Limit::<TimeEntry> { key: |entry| entry.timestamp.get(), max };
        let found = self.floor((&self.segment.times, FileKind::TimeIndex), limit, Access::Blocking);
        // Searches by time are too rare to keep a file open for them.
        self.segment.times().close();
        found
    }

    /// Returns the position that a search of the offset index finds.
    fn position(&self, limit: Limit<OffsetEntry>, access: Access) -> Result<u64, WalkError> {
        let found = self.floor((&self.segment.offsets, FileKind::OffsetIndex), limit, access)?;
        Ok(found.map(|entry| entry.position).filter(|position| *position < self.size).unwrap_or(0))
    }

    /// Searches an index. A search that may block rebuilds the indexes if it meets damage.
    fn floor<E: Entry>(
        &self,
        index: (&Mutex<Sparse<E>>, FileKind),
        limit: Limit<E>,
        access: Access,
    ) -> Result<Option<E>, WalkError> {
        match self.segment.floor(index, limit, access) {
            Err(WalkError::WrongIndex) if access == Access::Blocking => {
                self.segment.rebuild(self.size, self.interval)?;
                self.segment.floor(index, limit, access)
            }
            found => found,
        }
    }
}
