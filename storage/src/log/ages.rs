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
use super::catalog::Segments;
use crate::disk::{AnyDisk, Disk, is_resource_exhausted};
use crate::segment::name::{FileKind, FileName, FileState};
use crate::segment::{Access, PositionedHeader, Segment, View, Walk};

/// The number of offsets within which a search for the first unread record skips aborted ones. This
/// limits its cost.
const ABORTED_OFFSETS_MAX: i64 = 10_000;

/// The distance up to which a search walks on to its next offset, instead of using the index.
const WALKED_BYTES_MAX: i64 = 16 * 1024;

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
        UnreadSearch { segments: self.segments_for(from), from, up_to, largest }
    }
}

impl UnreadSearch {
    /// Runs the search. This blocks. Returns `None` if there is no such record.
    pub fn run(&self) -> io::Result<Option<Unread>> {
        self.run_from_each(&[self.from]).pop().expect("each offset has a result")
    }

    /// Runs the search from each of these ascending offsets, and returns a result for each. Offsets
    /// that are close to each other share one walk over the batches. This blocks.
    pub fn run_from_each(&self, offsets: &[Offset]) -> Vec<io::Result<Option<Unread>>> {
        let mut results = Vec::with_capacity(offsets.len());
        while results.len() < offsets.len() {
            if let Err(error) = self.run_from_next(offsets, &mut results) {
                results.push(Err(error));
            }
        }
        results
    }

    /// Adds the result for the first offset that has none, and for those that follow it closely.
    fn run_from_next(
        &self,
        offsets: &[Offset],
        results: &mut Vec<io::Result<Option<Unread>>>,
    ) -> io::Result<()> {
        let from = offsets[results.len()].max(self.from);
        let Some((number, first)) = self.first_unaborted(from)? else {
            results.push(Ok(None));
            return Ok(());
        };
        let view = self.segments.view(number);
        let max_timestamp = if number == self.segments.newest() {
            or_write_time(self.largest, &view.segment)?
        } else {
            max_timestamp(&view)?
        };
        let later_bytes = self.segments.bytes_after(number);
        let unread = |from: Offset, header: &BatchHeader| Unread {
            offset: header.base_offset.max(from),
            timestamp: timestamp_from(from, header).unwrap_or(max_timestamp),
            max_timestamp,
            later_bytes,
        };
        let mut header = first.header;
        results.push(Ok(Some(unread(from, &header))));

        let mut walk = Walk::new(&view.segment, first.end(), view.size, Access::Blocking).short();
        // A batch of a transaction may be aborted, which only a search of its own finds out.
        while !header.is_transactional()
            && let Some(offset) = offsets.get(results.len())
        {
            let from = self.from.max(*offset);
            if from >= self.up_to || !is_near(from, &header) {
                break;
            }
            if from <= header.last_offset() {
                results.push(Ok(Some(unread(from, &header))));
                continue;
            }
            // Anything unusual, including damage, is left to the search for the next offset.
            let Ok(Some(next)) = walk.next() else { break };
            let range = header.next_offset()..view.end.min(self.up_to);
            if next.header.is_control() || !range.contains(&next.header.last_offset()) {
                break;
            }
            header = next.header;
        }
        Ok(())
    }

    /// Like [`Self::first_batch`], but skips aborted batches. It reads the transaction indexes only
    /// if it meets a transaction.
    fn first_unaborted(&self, from: Offset) -> io::Result<Option<(usize, PositionedHeader)>> {
        let limit = match self.first_batch(from, |_| true)? {
            Some((_, first)) if first.header.is_transactional() => {
                let base = first.header.base_offset.get();
                Offset(base.saturating_add(ABORTED_OFFSETS_MAX)).min(self.up_to)
            }
            other => return Ok(other),
        };
        // The first offset of each aborted transaction, by its producer and its marker.
        let mut starts = BTreeMap::new();
        for aborted in self.segments.aborted_in(from..limit, Access::Blocking)? {
            starts.insert((aborted.producer_id, aborted.marker_offset), aborted.first_offset);
        }
        self.first_batch(from, |header| {
            let next = starts.range((header.producer_id, header.base_offset)..).next();
            let is_aborted = next.is_some_and(|((producer, _), start)| {
                *producer == header.producer_id && *start <= header.base_offset
            });
            !is_aborted || header.base_offset >= limit
        })
    }

    /// Returns the first wanted batch of records from an offset on, and the number of its segment.
    fn first_batch(
        &self,
        from: Offset,
        is_wanted: impl Fn(&BatchHeader) -> bool,
    ) -> io::Result<Option<(usize, PositionedHeader)>> {
        if from >= self.up_to {
            return Ok(None);
        }
        let is_unread = |header: &BatchHeader| !header.is_control() && is_wanted(header);
        for number in self.segments.number_of(from)..=self.segments.newest() {
            if let Some(batch) = self.segments.view(number).peek(from, is_unread)? {
                let is_in_range = batch.header.base_offset < self.up_to;
                return Ok(is_in_range.then_some((number, batch)));
            }
        }
        Ok(None)
    }
}

/// Returns whether a walk from a batch soon reaches an offset, if the next batches are like it.
fn is_near(offset: Offset, header: &BatchHeader) -> bool {
    let offsets_between = offset.get().saturating_sub(header.next_offset().get());
    let offsets_in_batch = header.next_offset().get() - header.base_offset.get();
    let batch_bytes = header.size_in_bytes() as i64;
    offsets_between.saturating_mul(batch_bytes) <= WALKED_BYTES_MAX * offsets_in_batch
}

/// Returns the timestamp of a batch's first record if that is unread, or else its largest one.
/// Returns `None` if the records have no timestamps.
fn timestamp_from(from: Offset, header: &BatchHeader) -> Option<TimestampMs> {
    let is_first =
        header.base_offset >= from && header.timestamp_type() == TimestampType::CreateTime;
    let timestamp = if is_first {
        header.base_timestamp.min(header.max_timestamp)
    } else {
        header.max_timestamp
    };
    (timestamp.get() >= 0).then_some(timestamp)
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
