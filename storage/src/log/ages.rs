//! The ages and sizes of the parts of a log, for retention and for the lag of consumers.
//!
//! As in Kafka, the age of a segment follows from its largest timestamp (KIP-33). The time of
//! its file counts only if its records have none.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use protocol::batch::{BatchHeader, TimestampType};
use protocol::ids::{Offset, TimestampMs};

use super::Log;
use super::aborted::AbortedSearch;
use super::catalog::Segments;
use crate::disk::{AnyDisk, Disk, is_resource_exhausted};
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::{Segment, View};

/// The number of offsets within which a search for the first unread record skips aborted ones. This
/// limits its cost.
const ABORTED_OFFSETS_MAX: i64 = 10_000;

/// The age and the size of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentAge {
    /// The offset after its last record.
    pub end: Offset,
    /// The size of its data.
    pub bytes: u64,
    /// The estimated size of its records from the log start offset on.
    pub live_bytes: u64,
    /// The time of its newest record; `None` if damage hides it.
    pub max_timestamp: Option<TimestampMs>,
}

/// The first record that a consumer has yet to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unread {
    /// Its offset.
    pub offset: Offset,
    /// Its timestamp, or that of its batch.
    pub timestamp: TimestampMs,
    /// The time of the newest record in its segment.
    pub max_timestamp: TimestampMs,
    /// The size of the later segments.
    pub later_bytes: u64,
}

/// A search for the first unread record. It reads only batch headers.
#[derive(Debug)]
pub struct UnreadSearch {
    segments: Segments,
    aborted: AbortedSearch,
    from: Offset,
    up_to: Offset,
    /// The largest timestamp in the active segment.
    largest: Option<TimestampMs>,
}

impl Log {
    /// Returns the segments, oldest first, without an active one that is empty. The first access to
    /// each segment after startup blocks. The list ends early if a file cannot be opened for lack
    /// of descriptors.
    pub fn segment_ages(&self) -> impl Iterator<Item = SegmentAge> + '_ {
        let active = self.active.view(self.offsets.end, self.offsets.end);
        let active = (active.size > 0).then_some(active);
        self.sealed_views(0).chain(active).map_while(|view| {
            let found = if view.segment.base() == self.active.base() {
                or_write_time(self.active.largest().map(|entry| entry.timestamp), &view.segment)
            } else {
                max_timestamp(&view)
            };
            let max_timestamp = match found {
                Err(error) if is_resource_exhausted(&error) => return None,
                found => found.ok(),
            };
            let offsets_from = |offset: Offset| (view.end.get() - offset.get()).max(0) as f64;
            let live =
                offsets_from(self.offsets.start) / offsets_from(view.segment.base()).max(1.0);
            let live_bytes = (view.size as f64 * live.min(1.0)) as u64;
            Some(SegmentAge { end: view.end, bytes: view.size, live_bytes, max_timestamp })
        })
    }

    /// Restores the write times that segments had before a recovery. If the clock is behind, the
    /// recovery's writes have set them back.
    pub(super) fn restore_write_times(&self, times: &BTreeMap<Offset, TimestampMs>) {
        for view in self.views_from(times.keys().next().copied().unwrap_or(self.offsets.end)) {
            if let Some(time) = times.get(&view.segment.base()) {
                // Only the file's owner may set the time. This process uses the right one anyway.
                drop(view.segment.restore_write_time(*time));
            }
        }
    }

    /// Returns the size of the active segment's data.
    pub fn active_bytes(&self) -> u64 {
        self.active.size()
    }

    /// Finds the first record in `from..up_to` that is neither a transaction marker nor aborted. A
    /// very long sequence of aborted records counts as unread.
    pub fn first_unread(&self, from: Offset, up_to: Offset) -> UnreadSearch {
        let from = from.max(self.offsets.start);
        let largest = self.active.largest().map(|largest| largest.timestamp);
        let aborted = self.aborted_from(from);
        UnreadSearch { segments: self.segments_for(from), aborted, from, up_to, largest }
    }
}

impl UnreadSearch {
    /// Runs the search. This blocks. Returns `None` if there is no such record.
    pub fn run(&self) -> io::Result<Option<Unread>> {
        let Some((number, header)) = self.first_unaborted()? else { return Ok(None) };
        let view = self.segments.view(number);
        let is_first =
            header.base_offset >= self.from && header.timestamp_type() == TimestampType::CreateTime;
        let timestamp = if is_first {
            header.base_timestamp.min(header.max_timestamp)
        } else {
            header.max_timestamp
        };
        let max_timestamp = if number == self.segments.newest() {
            or_write_time(self.largest, &view.segment)?
        } else {
            max_timestamp(&view)?
        };
        Ok(Some(Unread {
            offset: header.base_offset.max(self.from),
            timestamp: if timestamp.get() < 0 { max_timestamp } else { timestamp },
            max_timestamp,
            later_bytes: self.segments.bytes_after(number),
        }))
    }

    /// Like [`Self::first_batch`], but skips aborted batches. It reads the transaction indexes only
    /// if it meets a transaction.
    fn first_unaborted(&self) -> io::Result<Option<(usize, BatchHeader)>> {
        let limit = match self.first_batch(|_| true)? {
            Some((_, first)) if first.is_transactional() => {
                Offset(first.base_offset.get().saturating_add(ABORTED_OFFSETS_MAX)).min(self.up_to)
            }
            other => return Ok(other),
        };
        // The first offset of each aborted transaction, by its producer and its marker.
        let mut starts = BTreeMap::new();
        for aborted in self.aborted.run(limit)? {
            starts.insert((aborted.producer_id, aborted.marker_offset), aborted.first_offset);
        }
        self.first_batch(|header| {
            let next = starts.range((header.producer_id, header.base_offset)..).next();
            let is_aborted = next.is_some_and(|((producer, _), start)| {
                *producer == header.producer_id && *start <= header.base_offset
            });
            !is_aborted || header.base_offset >= limit
        })
    }

    /// Returns the first wanted batch of records in the range, and the number of its segment.
    fn first_batch(
        &self,
        is_wanted: impl Fn(&BatchHeader) -> bool,
    ) -> io::Result<Option<(usize, BatchHeader)>> {
        if self.from >= self.up_to {
            return Ok(None);
        }
        let is_unread = |header: &BatchHeader| !header.is_control() && is_wanted(header);
        for number in self.segments.number_of(self.from)..=self.segments.newest() {
            if let Some(batch) = self.segments.view(number).peek(self.from, is_unread)? {
                let is_in_range = batch.header.base_offset < self.up_to;
                return Ok(is_in_range.then_some((number, batch.header)));
            }
        }
        Ok(None)
    }
}

/// Returns the file times of the newest segments, by base offset, as far as they lie after `now`.
pub(super) fn times_after(
    disk: &AnyDisk,
    dir: &Path,
    now: TimestampMs,
) -> BTreeMap<Offset, TimestampMs> {
    let mut times = BTreeMap::new();
    for entry in disk.list(dir).unwrap_or_default().iter().rev() {
        let Some(name) = FileName::parse(&entry.name) else { continue };
        if name.kind != FileKind::Log || name.state != FileState::Live {
            continue;
        }
        match disk.info(&name.kind.path(dir, name.base)) {
            Ok(info) if info.modified > now => times.insert(name.base, info.modified),
            _ => break,
        };
    }
    times
}

/// Returns the time of the newest record in a sealed segment. An empty segment counts as written
/// at time 0.
fn max_timestamp(view: &View) -> io::Result<TimestampMs> {
    if view.size == 0 {
        return Ok(TimestampMs(0));
    }
    let largest = view.largest()?.map(|largest| largest.timestamp);
    or_write_time(largest, &view.segment)
}

/// Returns the largest timestamp, or the segment's write time if its records have none (−1).
fn or_write_time(largest: Option<TimestampMs>, segment: &Segment) -> io::Result<TimestampMs> {
    largest.filter(|largest| largest.get() >= 0).map_or_else(|| segment.write_time(), Ok)
}
