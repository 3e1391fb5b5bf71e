//! Reads a log in two steps: first it plans which bytes to read, and then it reads them.
//!
//! A plan is made under the log's lock from data in memory, and carried out without the lock.
//! [`ReadPlan::try_resident`] returns slices of the map if all of their pages are in memory, which
//! is true for nearly all fetches. Otherwise, [`ReadPlan::load`] reads the file where blocking is
//! allowed. A page that cannot be read then fails only one read, whereas accessing it through the
//! map would raise a signal that ends the process.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use protocol::ids::Offset;

use super::Log;
use crate::disk::{AnyFile, Disk, DiskFile, DiskMap};
use crate::segment::{Access, PositionedHeader, Segment, View, WalkError};

/// The limits of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimits {
    /// The maximum size. Only whole batches are read.
    pub max_bytes: usize,
    /// The offset at which to stop: the high watermark, or the last stable offset.
    pub up_to: Offset,
    /// True if the first batch is read even if it is larger than `max_bytes`.
    pub at_least_one: bool,
}

/// The reason why nothing can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The offset is outside the log: OFFSET_OUT_OF_RANGE.
    #[error("offset {offset} is outside the log ({start} to {end})")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log start offset.
        start: Offset,
        /// The log end offset.
        end: Offset,
    },
}

/// The part of a log to be read: whole batches, beginning with the one that holds the requested
/// offset.
#[derive(Debug)]
pub struct ReadPlan(Plan);

#[derive(Debug)]
enum Plan {
    Nothing,
    /// The position of the bytes is known.
    Located(Located),
    /// Finding the bytes requires data that is not in memory.
    Search(Search),
}

#[derive(Debug)]
struct Located {
    segment: Arc<Segment>,
    range: Range<u64>,
    /// True if more data follows.
    has_more: bool,
}

#[derive(Debug)]
struct Search {
    /// The segment that should hold the offset, and a few later ones, in case compaction has
    /// removed the rest of that segment.
    views: Vec<View>,
    from: Offset,
    limits: ReadLimits,
    /// An upper bound for the size of all data from `from` to `up_to`. `None` if that data is old
    /// or damaged.
    tail_len: Option<u64>,
}

/// The maximum number of segments that a search looks through.
const SEGMENTS_SEARCHED: usize = 16;
/// The minimum size of a read for which a sealed segment is mapped.
const MAPPED_FROM: u64 = 64 << 10;
/// The number of bytes kept in memory behind a reader of old records, for other readers of the same
/// range.
const KEPT_BEHIND: u64 = 16 << 20;
/// The size of the range that is dropped from memory, just before the `KEPT_BEHIND` range. It is
/// larger than a single read.
const DROPPED_BEHIND: u64 = 64 << 20;

impl Log {
    /// Returns the end offset of the segment that holds an offset. No read goes beyond the segment
    /// of its first batch.
    pub fn segment_end(&self, offset: Offset) -> Offset {
        self.views_from(offset).next().map_or(self.offsets.end, |view| view.end)
    }

    /// Plans a read that begins with the batch that holds `from`. Never blocks.
    pub fn read(&self, from: Offset, limits: ReadLimits) -> Result<ReadPlan, ReadError> {
        let super::LogOffsets { start, end, .. } = self.offsets;
        if from < start || from > end {
            return Err(ReadError::OutOfRange { offset: from, start, end });
        }
        let limits = ReadLimits { up_to: limits.up_to.min(end), ..limits };
        if from >= limits.up_to {
            return Ok(ReadPlan(Plan::Nothing));
        }
        for view in self.views_from(from) {
            match find(&view, from, &limits, Access::Resident) {
                Ok(Found::At(located)) => return Ok(ReadPlan(Plan::Located(located))),
                Ok(Found::Nothing) => return Ok(ReadPlan(Plan::Nothing)),
                Ok(Found::Further) => {}
                // The blocking search reports any damage.
                Err(error) => {
                    let is_tail =
                        from >= self.active.base() && matches!(error, WalkError::NotResident);
                    let tail_len = is_tail.then(|| self.tail_len(&view, from, limits.up_to));
                    let views = self.views_from(from).take(SEGMENTS_SEARCHED).collect();
                    return Ok(ReadPlan(Plan::Search(Search { views, from, limits, tail_len })));
                }
            }
        }
        Ok(ReadPlan(Plan::Nothing))
    }

    /// Returns an upper bound for the size of the active segment's batches from `from` to `up_to`,
    /// without reading them. It is exact for the last few batches.
    fn tail_len(&self, view: &View, from: Offset, up_to: Offset) -> u64 {
        let start = view.recent.or_else(|| view.indexed_position(from, Access::Resident).ok());
        let end = self.active.view(view.end, up_to).recent.filter(|_| up_to < view.end);
        end.unwrap_or(view.size).saturating_sub(start.unwrap_or(0))
    }
}

impl ReadPlan {
    /// Returns the number of bytes to be read. If a search is needed first, this is an estimate of
    /// at most `max_bytes`, although the first batch may be larger.
    pub fn bytes_len(&self) -> usize {
        let bytes = match &self.0 {
            Plan::Nothing => 0,
            Plan::Located(located) => located.range.end - located.range.start,
            Plan::Search(search) => {
                let total_bytes = search.views.iter().map(|view| view.size).sum::<u64>();
                search.tail_len.unwrap_or(total_bytes).min(search.limits.max_bytes as u64)
            }
        };
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Returns whether the read omits data below `up_to`, because of a limit or the end of a
    /// segment. In that case, a fetch must not wait for more data.
    pub fn has_more(&self) -> bool {
        match &self.0 {
            Plan::Nothing => false,
            Plan::Located(located) => located.has_more,
            // Some file systems report even the newest data as not in memory.
            Plan::Search(search) => {
                search.tail_len.is_none_or(|len| len > search.limits.max_bytes as u64)
            }
        }
    }

    /// Returns the data if this does not require waiting for a device.
    pub fn try_resident(&self) -> Option<Vec<Bytes>> {
        match &self.0 {
            Plan::Nothing => Some(Vec::new()),
            Plan::Located(located) => located.resident().map(|bytes| vec![bytes]),
            Plan::Search(_) => None,
        }
    }

    /// Reads the data. This blocks. If the file is missing (`NotFound`), it was deleted or moved in
    /// the meantime.
    pub fn load(&self) -> io::Result<Vec<Bytes>> {
        match &self.0 {
            Plan::Nothing => Ok(Vec::new()),
            Plan::Located(located) => Ok(vec![located.load()?]),
            Plan::Search(search) => match search.run()? {
                Some(located) => Ok(vec![located.load()?]),
                None => Ok(Vec::new()),
            },
        }
    }
}

/// The result of a search in one segment.
enum Found {
    At(Located),
    /// There is nothing to return from this or any later segment.
    Nothing,
    /// This segment has nothing at or after the offset.
    Further,
}

fn find(
    view: &View,
    from: Offset,
    limits: &ReadLimits,
    access: Access,
) -> Result<Found, WalkError> {
    let Some(first) = view.locate(from, access)? else { return Ok(Found::Further) };
    let limit = if limits.up_to >= view.end {
        view.size
    } else {
        view.locate(limits.up_to, access)?.map_or(view.size, |batch| batch.position)
    };
    match end(view, &first, limit, limits, access)? {
        Some(end) => {
            let range = first.position..end;
            let has_more = end < limit || limits.up_to > view.end;
            Ok(Found::At(Located { segment: view.segment.clone(), range, has_more }))
        }
        None => Ok(Found::Nothing),
    }
}

/// Returns the position at which to stop reading, or `None` if there is nothing to read.
fn end(
    view: &View,
    first: &PositionedHeader,
    limit: u64,
    limits: &ReadLimits,
    access: Access,
) -> Result<Option<u64>, WalkError> {
    let wanted = first.position.saturating_add(limits.max_bytes as u64);
    if first.end() > limit {
        Ok(None)
    } else if first.end() > wanted {
        Ok(limits.at_least_one.then_some(first.end()))
    } else if limit <= wanted {
        Ok(Some(limit))
    } else {
        view.last_batch_end(first, wanted, access).map(|end| Some(end.min(limit)))
    }
}

impl Search {
    fn run(&self) -> io::Result<Option<Located>> {
        for view in &self.views {
            match find(view, self.from, &self.limits, Access::Blocking)? {
                Found::At(located) => return Ok(Some(located)),
                Found::Nothing => return Ok(None),
                Found::Further => {}
            }
        }
        Ok(None)
    }
}

impl Located {
    fn resident(&self) -> Option<Bytes> {
        let Range { start, end } = self.range.clone();
        if let Some(map) = self.segment.log().map().filter(|map| map.readable() >= end) {
            return map.is_resident(start..end).then(|| map.slice(start..end));
        }
        let file = self.segment.log().file_if_open()?;
        let mut bytes = vec![0; usize::try_from(end - start).ok()?];
        // The blocking read reports any error.
        let read = file.read_resident_at(&mut bytes, start).ok()??;
        (read == bytes.len()).then(|| bytes.into())
    }

    fn load(&self) -> io::Result<Bytes> {
        let Range { start, end } = self.range.clone();
        self.map_if_worthwhile();
        if let Some(map) = self.segment.log().map().filter(|map| map.readable() >= end)
            && map.is_resident(start..end)
        {
            return Ok(map.slice(start..end));
        }
        let mut bytes = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
        let file = self.segment.log().file()?;
        crate::disk::read_exact_at(&file, &mut bytes, start)?;
        self.evict_behind(&file);
        Ok(bytes.into())
    }

    /// Drops the data behind this reader from the page cache if memory is short. Data that had to
    /// be loaded is old and unlikely to be read again. Keeping it would evict recent records that
    /// other clients need.
    fn evict_behind(&self, file: &AnyFile) {
        let end = self.range.start.saturating_sub(KEPT_BEHIND);
        if end == 0 || !self.segment.disk().is_memory_short() {
            return;
        }
        let behind = end.saturating_sub(DROPPED_BEHIND)..end;
        if let Some(map) = self.segment.log().map() {
            map.release(behind.clone());
        }
        // Pages that stay in memory do no harm.
        let _ = file.forget_cached(behind);
    }

    /// Maps a sealed segment after a large read, since more reads will probably follow. If this
    /// fails, the file is read instead.
    fn map_if_worthwhile(&self) {
        if let Some(size) = self.segment.sealed_size()
            && self.range.end - self.range.start >= MAPPED_FROM
        {
            let _ = self.segment.log().make_map(size, size);
        }
    }
}

impl From<WalkError> for io::Error {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Io(error) => error,
            WalkError::NotResident => io::ErrorKind::WouldBlock.into(),
            WalkError::Damaged { .. } | WalkError::WrongIndex | WalkError::Misplaced(_) => {
                Self::new(io::ErrorKind::InvalidData, error)
            }
        }
    }
}
