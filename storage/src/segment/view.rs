//! A view: the part of a segment that one reader may see, with searches by offset and by timestamp.

use std::sync::Arc;

use protocol::ids::{Offset, TimestampMs};

use super::index::OffsetEntry;
use super::sparse::Floor;
use super::time_index::TimeEntry;
use super::{Access, PositionedHeader, Segment, Walk, WalkError, larger};
use crate::lock;

/// A segment, and the size of its data when the view was created. The segment may have grown since then. It shrinks only in a truncation,
/// which replaces the removed data with zeros.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) segment: Arc<Segment>,
    pub(crate) size: u64,
    /// The base offset of the next segment, or the log end offset.
    pub(crate) end: Offset,
    /// The position of the batch that holds the requested offset, or of the last batch before it, if known.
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
        let from = match self.recent {
            Some(position) => position,
            None => self.indexed_position(offset, access)?,
        };
        self.first_from(from, access, |batch| batch.header.last_offset() >= offset)
    }

    /// Returns the position at which the index lets a search for `offset` begin.
    pub(crate) fn indexed_position(
        &self,
        offset: Offset,
        access: Access,
    ) -> Result<u64, WalkError> {
        self.floor(access, |segment| segment.offsets().floor(|entry| entry.last_offset <= offset))
    }

    /// Returns the first batch at or after `position` for which `wanted` is true. Fails if damage would make a reader skip records.
    pub(crate) fn first_from(
        &self,
        position: u64,
        access: Access,
        wanted: impl Fn(&PositionedHeader) -> bool,
    ) -> Result<Option<PositionedHeader>, WalkError> {
        let mut walk = Walk::new(&self.segment, position, self.size, access);
        let (mut position, mut next) = (position, self.segment.base());
        while position < self.size {
            let fits = |it: &PositionedHeader| (next..self.end).contains(&it.header.last_offset());
            let batch = walk.next()?.filter(fits).ok_or(WalkError::Misplaced(position))?;
            if wanted(&batch) {
                return Ok(Some(batch));
            }
            (position, next) = (batch.end(), batch.header.next_offset());
        }
        Ok(None)
    }

    /// Returns the end of the last whole batch that ends at or before `limit`, for a read that begins with the batch `first`. If `first`
    /// ends after `limit`, returns the end of `first`.
    pub(crate) fn cut(
        &self,
        first: &PositionedHeader,
        limit: u64,
        access: Access,
    ) -> Result<u64, WalkError> {
        if limit >= self.size {
            return Ok(self.size);
        }
        let floor =
            self.floor(access, |segment| segment.offsets().floor(|entry| entry.position <= limit))?;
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

    /// Returns the largest timestamp of a sealed segment. This blocks, unless the timestamp is already known.
    ///
    /// It is the last entry of the time index, if the whole index reached the disk. Index files are not synced, so a power cut may have
    /// removed the last entries. The batches after the remaining entries are therefore checked, too.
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
        Ok(largest)
    }

    /// Returns the last entry of the time index whose timestamp is below `limit`. This blocks.
    pub(crate) fn last_time(
        &self,
        limit: Option<TimestampMs>,
    ) -> Result<Option<TimeEntry>, WalkError> {
        let search = || {
            let times = self.segment.times();
            times.floor(|entry| limit.is_none_or(|limit| entry.timestamp < limit))
        };
        let found = match search() {
            Floor::NotLoaded => {
                self.segment.load_times(self.size, self.interval)?;
                search()
            }
            found => found,
        };
        Ok(found.into())
    }

    /// Returns the position that an index search finds, and loads the index if necessary.
    fn floor(
        &self,
        access: Access,
        search: impl Fn(&Segment) -> Floor<OffsetEntry>,
    ) -> Result<u64, WalkError> {
        match (search(&self.segment), access) {
            (Floor::At(entry), _) if entry.position < self.size => Ok(entry.position),
            (Floor::At(_) | Floor::Start, _) => Ok(0),
            (Floor::NotLoaded, Access::Resident) => Err(WalkError::NotResident),
            (Floor::NotLoaded, Access::Blocking) => {
                self.segment.load_offsets(self.size, self.interval)?;
                let found: Option<OffsetEntry> = search(&self.segment).into();
                Ok(found.map_or(0, |entry| entry.position))
            }
        }
    }
}
