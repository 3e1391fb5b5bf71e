//! The writer of a log's active segment: decides where and how to write the next batch.
//!
//! If a topic has `write.caching`, small appends to a busy segment are copied into its memory map;
//! all other appends use `pwritev`. Both methods change the same pages. Space is always allocated
//! first, so that a full disk causes a rejection before anything is written, and never half a batch
//! or a SIGBUS.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::{Arc, Weak};

use protocol::batch::StampedBatch;
use protocol::ids::{Offset, TimestampMs};

use super::index::relative;
use super::sparse::Entry;
use super::time_index::TimeEntry;
use super::{PositionedHeader, Segment, View, larger, may_follow};
use crate::disk::{AnyFile, AnyMap, DiskFile, DiskMap, is_resource_exhausted};

/// The settings that determine how a segment is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// `segment.bytes`.
    pub(crate) segment_bytes: u64,
    /// `index.interval.bytes`.
    pub(crate) index_interval: u64,
    /// `segment.index.bytes`.
    pub(crate) index_bytes: u64,
    /// True if small appends are copied into the map. This is cheapest if pages stay dirty for a
    /// long time. If a sync follows every append, each append finds its page clean again, and
    /// causes a page fault.
    pub(crate) appends_through_map: bool,
}

/// The end of a log, to which batches are appended.
#[derive(Debug)]
pub(crate) struct Writer {
    segment: Arc<Segment>,
    limits: Limits,
    /// The end of the data, where the next batch goes; `size ≤ allocated`.
    size: u64,
    /// The file's length. Everything from `size` on is zeros.
    allocated: u64,
    /// The number of bytes to preallocate next time.
    step: u64,
    /// Held while there is unsynced data, so that the file stays open.
    file: Option<Arc<AnyFile>>,
    map: Option<Arc<AnyMap>>,
    /// The number of appends since the last [`Writer::evict_idle`].
    appends: u32,
    /// The number of bytes since the last index entry.
    since_entry: u64,
    /// The largest timestamp in the segment.
    largest: Option<TimeEntry>,
    /// The last entry of the time index.
    last_time_entry: Option<TimeEntry>,
    /// The largest timestamp of the first batch, from which the segment's age is measured. `None`
    /// while the segment is empty.
    first_timestamp: Option<TimestampMs>,
    /// The positions of the last batches, for readers near the end of the log.
    recent: VecDeque<(Offset, u64)>,
    /// A map from before a truncation, and the position up to which readers may still use it. The
    /// file must not shrink below that position.
    abandoned: Option<(Weak<AnyMap>, u64)>,
}

/// The writer's state for a segment that already has data.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WriterState {
    pub(crate) size: u64,
    pub(crate) allocated: u64,
    pub(crate) since_entry: u64,
    pub(crate) largest: Option<TimeEntry>,
    pub(crate) last_time_entry: Option<TimeEntry>,
    pub(crate) first_timestamp: Option<TimestampMs>,
}

const STEP_MIN: u64 = 64 << 10;
const STEP_MAX: u64 = 64 << 20;
const PAGE: u64 = 4096;
/// The number of appends after which a segment is mapped.
const MAPPED_FROM: u32 = 16;
/// Appends of at least this size are cheaper through a system call than through page faults.
const LARGE: usize = 64 << 10;
/// The number of batches whose positions are stored.
const RECENT: usize = 64;
/// The number of bytes to prefault ahead of the append position.
const POPULATED_AHEAD: u64 = 4 << 20;

impl Writer {
    pub(crate) fn new(segment: Arc<Segment>, limits: Limits, found: WriterState) -> Self {
        segment.unseal();
        Self {
            segment,
            limits,
            size: found.size,
            allocated: found.allocated,
            step: STEP_MIN,
            file: None,
            map: None,
            appends: 0,
            since_entry: found.since_entry,
            largest: found.largest,
            last_time_entry: found.last_time_entry,
            first_timestamp: found.first_timestamp,
            recent: VecDeque::new(),
            abandoned: None,
        }
    }

    /// Creates the writer of the next segment, which starts with half of this writer's
    /// preallocation step.
    pub(crate) fn successor(&self, segment: Arc<Segment>) -> Self {
        let step = (self.step / 2).max(STEP_MIN);
        Self {
            step,
            appends: self.appends,
            ..Self::new(segment, self.limits, WriterState::default())
        }
    }

    /// Creates the writer for a synced copy of the segment in another directory. The copy has no
    /// preallocated space.
    pub(crate) fn relocated(&self, dir: &Arc<Path>) -> Self {
        let Self { size, since_entry, largest, last_time_entry, first_timestamp, .. } = *self;
        let allocated = size;
        let state =
            WriterState { size, allocated, since_entry, largest, last_time_entry, first_timestamp };
        Self::new(self.segment.relocated(dir), self.limits, state)
    }

    pub(crate) fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    pub(crate) fn base(&self) -> Offset {
        self.segment.base()
    }

    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    /// Returns the allocated space that is not used yet.
    pub(crate) fn preallocated_bytes(&self) -> u64 {
        self.allocated - self.size
    }

    pub(crate) fn largest(&self) -> Option<TimeEntry> {
        self.largest
    }

    pub(crate) fn first_timestamp(&self) -> Option<TimestampMs> {
        self.first_timestamp
    }

    /// Estimates the time of the first append from its timestamp, for a segment that was found on
    /// disk. `None` if it is empty.
    pub(crate) fn first_append_time(&self, now: TimestampMs) -> Option<TimestampMs> {
        self.first_timestamp.map(|first| if first.get() < 0 { now } else { first.min(now) })
    }

    pub(crate) fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// Returns a view for a reader of `offset`, in a log that ends at `end`.
    pub(crate) fn view(&self, end: Offset, offset: Offset) -> View {
        let interval = self.limits.index_interval;
        let segment = self.segment.clone();
        View { segment, size: self.size, end, interval, recent: self.recent(offset) }
    }

    /// Returns the file if it was written to since the last sync.
    pub(crate) fn file(&self) -> Option<Arc<AnyFile>> {
        self.file.clone()
    }

    /// Returns whether `bytes` more bytes, ending at `last_offset`, fit into the segment. The
    /// segment must not be empty.
    pub(crate) fn has_space_for(&self, bytes: u64, last_offset: Offset) -> bool {
        let entries = self.segment.offsets().len().max(self.segment.times().len()) as u64;
        let index_full = (entries + 1) * TimeEntry::LEN as u64 > self.limits.index_bytes;
        let fits = self.size + bytes <= self.limits.segment_bytes;
        fits && !index_full && relative(self.segment.base(), last_offset).is_some()
    }

    /// Returns whether the segment's indexes can hold offsets from `first` to `last`, since they
    /// store them relative to its base.
    pub(crate) fn can_index(&self, first: Offset, last: Offset) -> bool {
        first >= self.base() && relative(self.base(), last).is_some()
    }

    /// Returns the position of the batch that holds `offset`, if it is one of the last few.
    fn recent(&self, offset: Offset) -> Option<u64> {
        let found = self.recent.partition_point(|(base, _)| *base <= offset).checked_sub(1)?;
        self.recent.get(found).map(|(_, position)| *position)
    }

    /// Ensures that this number of bytes can be appended without opening a file or allocating
    /// space.
    pub(crate) fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        let file = self.pinned()?;
        let needed = self.size + bytes;
        if needed <= self.allocated {
            return Ok(());
        }
        let segment_max = self.limits.segment_bytes.next_multiple_of(PAGE);
        let preferred =
            (self.allocated + self.step).min(segment_max).max(needed).next_multiple_of(PAGE);
        let required = needed.next_multiple_of(PAGE);
        self.allocated = match file.allocate(preferred) {
            Ok(()) => preferred,
            Err(error) if is_resource_exhausted(&error) && required < preferred => {
                file.allocate(required)?;
                required
            }
            Err(error) => return Err(error),
        };
        self.step = (self.step * 2).min(STEP_MAX);
        if let Some(map) = &self.map {
            map.allocated(self.allocated);
        }
        Ok(())
    }

    /// Appends batches, for which [`Writer::reserve`] has allocated space. After an error, the
    /// content of the file beyond the data is unknown.
    pub(crate) fn append(&mut self, batches: &[StampedBatch]) -> io::Result<()> {
        let parts: Vec<IoSlice<'_>> =
            batches.iter().flat_map(StampedBatch::parts).map(IoSlice::new).collect();
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        let end = self.size + bytes as u64;
        assert!(end <= self.allocated, "space is reserved before it is written");
        self.appends = self.appends.saturating_add(1);
        match self.map_for(end)? {
            Some(map) if bytes < LARGE && self.limits.appends_through_map => {
                map.append(self.size, &parts)
            }
            map => {
                self.pinned()?.write_at(&parts, self.size)?;
                if let Some(map) = map {
                    map.publish(end);
                }
            }
        }
        for batch in batches {
            self.appended(PositionedHeader { position: self.size, header: batch.header });
        }
        assert_eq!(self.size, end, "the headers account for every byte");
        Ok(())
    }

    /// Updates the state for a batch that was written at the end of the data.
    fn appended(&mut self, batch: PositionedHeader) {
        self.size = batch.end();
        self.first_timestamp.get_or_insert(batch.header.max_timestamp);
        self.largest = larger(self.largest, &batch);
        if self.since_entry > self.limits.index_interval {
            self.segment.offsets().push(batch.entry());
            self.push_largest();
            self.since_entry = 0;
        }
        self.since_entry += batch.header.size_in_bytes() as u64;
        if self.recent.len() == RECENT {
            self.recent.pop_front();
        }
        self.recent.push_back((batch.header.base_offset, batch.position));
    }

    fn push_largest(&mut self) {
        let mut times = self.segment.times();
        // A reader may have rebuilt a damaged index, which then ends with the largest timestamp as
        // of the rebuild.
        let last = times.last().or(self.last_time_entry);
        if let Some(largest) = self.largest.filter(|largest| may_follow(*largest, last.as_ref())) {
            times.push(largest);
            self.last_time_entry = Some(largest);
        }
    }

    /// Returns the map if the segment is busy and `end` lies within the map.
    fn map_for(&mut self, end: u64) -> io::Result<Option<Arc<AnyMap>>> {
        if self.map.is_none() && self.appends >= MAPPED_FROM {
            let window = self.limits.segment_bytes.max(self.allocated).next_multiple_of(PAGE);
            // A process can have too many maps. Without one, the file is written and read instead.
            self.map = self.segment.log().make_map(window, self.size).unwrap_or_default();
        }
        // With or without a map, the file is dirty from now on.
        self.pinned()?;
        Ok(self.map.clone().filter(|map| end <= map.size()))
    }

    fn pinned(&mut self) -> io::Result<Arc<AnyFile>> {
        match &self.file {
            Some(file) => Ok(file.clone()),
            None => Ok(self.file.insert(self.segment.log().file()?).clone()),
        }
    }

    /// Returns a task that prefaults the pages for the next appends. It runs without the log's
    /// lock.
    pub(crate) fn prefault_task(&self) -> Option<Prefault> {
        if !self.limits.appends_through_map {
            return None;
        }
        let map = self.map.clone()?;
        Some(Prefault { map, from: self.size })
    }

    /// Completes the indexes and releases the file, since nothing more will be appended. A task
    /// trims the unused space later. Returns the file if it is unsynced.
    pub(crate) fn seal(&mut self) -> Option<Arc<AnyFile>> {
        self.push_largest();
        self.segment.seal(self.len_min(), self.largest);
        self.map = None;
        self.recent = VecDeque::new();
        self.file.take()
    }

    /// Returns the length to which the file may be truncated: the end of the data, or further if an
    /// abandoned map is still in use.
    fn len_min(&self) -> u64 {
        match &self.abandoned {
            Some((map, end)) if map.strong_count() > 0 => self.size.max(*end),
            _ => self.size,
        }
    }

    /// Allows the file to be closed, since everything that was appended is synced.
    pub(crate) fn unpin(&mut self) {
        self.file = None;
    }

    /// Releases everything that an idle segment does not need. Unsynced data is kept. Returns
    /// whether it did.
    pub(crate) fn evict_idle(&mut self, synced: bool) -> bool {
        let busy = std::mem::take(&mut self.appends) > 0;
        let is_idle = !busy && synced;
        if is_idle {
            self.step = STEP_MIN;
            self.recent = VecDeque::new();
            self.file = None;
            self.map = None;
            self.segment.evict_idle();
        }
        is_idle
    }

    /// Keeps an unsynced file open.
    pub(crate) fn pin(&mut self, file: Option<Arc<AnyFile>>) {
        self.file = file;
    }

    /// Completes the time index, and durably releases the unused space. Returns whether there are
    /// index entries to save. This blocks.
    pub(crate) fn finish(&mut self) -> io::Result<bool> {
        self.push_largest();
        if self.preallocated_bytes() > 0 {
            self.trim()?;
            self.pinned()?.sync()?;
        }
        Ok(self.segment.offsets().unsaved() + self.segment.times().unsaved() > 0)
    }

    /// Trims the unused space at the end of the file. This blocks.
    pub(crate) fn trim(&mut self) -> io::Result<()> {
        let keep = self.len_min();
        if keep < self.allocated {
            // The map assumes the file's old length, so drop it. A new map is created when it is
            // needed.
            self.map = None;
            drop(self.segment.log().take_map());
            let written = self.segment.write_time()?;
            // The file is not pinned, or trimming many idle logs would keep all their files open.
            let file = self.file.clone().map_or_else(|| self.segment.log().file(), Ok)?;
            file.set_len(keep)?;
            self.allocated = keep;
            // Only the file's owner may set the time.
            drop(file.set_modified(written));
        }
        self.step = STEP_MIN;
        Ok(())
    }

    /// Moves the end of the data back to `position`, the start of the batch with `offset`, and
    /// zeros everything after it. This blocks, and is durable when it returns.
    pub(crate) fn truncate(&mut self, offset: Offset, position: u64) -> io::Result<()> {
        assert!(position <= self.size, "a truncation does not extend the log");
        let map = self.segment.log().take_map();
        if let Some(map) = self.map.take().or(map) {
            let end = self.abandoned.as_ref().map_or(0, |(_, end)| *end).max(self.size);
            self.abandoned = Some((Arc::downgrade(&map), end));
        }
        // A recovery begins at an index entry, so no entry may point past a hole that a power cut
        // leaves in the removed data.
        self.segment.truncate_indexes(offset, position)?;
        let file = self.pinned()?;
        file.zero(position..self.allocated)?;
        file.sync()?;
        self.size = position;
        self.recent.clear();
        Ok(())
    }

    /// Updates the state after a truncation.
    pub(crate) fn reset(&mut self, found: &WriterState) {
        self.since_entry = found.since_entry;
        self.largest = found.largest;
        self.last_time_entry = found.last_time_entry;
        self.first_timestamp = found.first_timestamp;
    }
}

/// A task that prefaults pages; see [`Writer::prefault_task`].
#[derive(Debug)]
pub(crate) struct Prefault {
    map: Arc<AnyMap>,
    from: u64,
}

impl Prefault {
    pub(crate) fn populate(&self) {
        self.map.populate(self.from..self.from + POPULATED_AHEAD);
    }
}
