//! A search by timestamp: finds the first record with at least a given timestamp, or with the
//! largest one.

use std::io;

use protocol::batch::{BatchError, Preview};
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};

use super::Log;
use super::catalog::Segments;
use crate::segment::{Access, PositionedHeader, View, Walk};

/// A record found by its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundTimestamp {
    /// Its offset.
    pub offset: Offset,
    /// Its timestamp.
    pub timestamp: TimestampMs,
    /// The epoch in which it was written.
    pub leader_epoch: LeaderEpoch,
}

/// A search that may have to read indexes and batches.
#[derive(Debug)]
pub struct TimestampSearch {
    segments: Segments,
    start: Offset,
    wanted: Wanted,
}

#[derive(Clone, Copy, Debug)]
enum Wanted {
    AtLeast(TimestampMs),
    Largest,
}

impl Log {
    /// Finds the first readable record whose timestamp is at least `timestamp`.
    pub fn offset_for_timestamp(&self, timestamp: TimestampMs) -> TimestampSearch {
        self.search(Wanted::AtLeast(timestamp))
    }

    /// Finds the first record with the largest timestamp.
    pub fn max_timestamp_offset(&self) -> TimestampSearch {
        self.search(Wanted::Largest)
    }

    fn search(&self, wanted: Wanted) -> TimestampSearch {
        let start = self.offsets.start;
        TimestampSearch { segments: self.segments_for(start), start, wanted }
    }
}

impl TimestampSearch {
    /// Runs the search. This blocks. Returns `None` if no record is that recent, or there are no
    /// records.
    pub fn run(&self) -> io::Result<Option<FoundTimestamp>> {
        let timestamp = match self.wanted {
            Wanted::AtLeast(timestamp) => timestamp,
            Wanted::Largest => match self.largest()? {
                Some(largest) => largest,
                None => return Ok(None),
            },
        };
        let first =
            self.segments.first_reaching(timestamp).max(self.segments.number_of(self.start));
        for number in first..=self.segments.newest() {
            if let Some(found) = self.search(&self.segments.view(number), timestamp)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn largest(&self) -> io::Result<Option<TimestampMs>> {
        let segments = &self.segments;
        // The newest record of a segment that begins before the log may have been deleted.
        let starts_within_log =
            |number: &usize| segments.view(*number).segment.base() >= self.start;
        let candidates = match segments.sealed_with_largest_timestamp().filter(starts_within_log) {
            Some(number) => number..number + 1,
            None => segments.number_of(self.start)..segments.newest(),
        };
        let mut largest = None;
        for number in candidates.chain([segments.newest()]) {
            largest = largest.max(self.largest_in(&segments.view(number))?);
        }
        Ok(largest)
    }

    /// Returns the largest timestamp of a segment's readable records. If the log starts within the
    /// segment, the index cannot be used, because it may refer to earlier records.
    fn largest_in(&self, view: &View) -> io::Result<Option<TimestampMs>> {
        let starts_within_log = view.segment.base() >= self.start;
        let indexed = if starts_within_log { view.last_time(None)? } else { None };
        let mut largest = indexed.map(|entry| entry.timestamp);
        let after = indexed.map_or(self.start, |entry| entry.offset);
        self.each_batch(view, after, |batch| {
            largest = largest.max(self.largest_of(view, batch)?);
            Ok(None::<()>)
        })?;
        Ok(largest.filter(|largest| largest.get() >= 0))
    }

    fn largest_of(&self, view: &View, batch: &PositionedHeader) -> io::Result<Option<TimestampMs>> {
        if batch.header.base_offset >= self.start {
            return Ok(Some(batch.header.max_timestamp));
        }
        let mut largest = None;
        each_record(view, batch, |record| {
            if record.offset >= self.start {
                largest = largest.max(Some(record.timestamp));
            }
        })?;
        Ok(largest)
    }

    fn search(&self, view: &View, timestamp: TimestampMs) -> io::Result<Option<FoundTimestamp>> {
        // All records up to the index entry's offset have timestamps below the wanted one, so the
        // search can start there.
        let before = view.last_time(Some(timestamp))?;
        let after = before.map_or(self.start, |entry| entry.offset.max(self.start));
        self.each_batch(view, after, |batch| {
            if batch.header.max_timestamp < timestamp || batch.header.last_offset() < self.start {
                return Ok(None);
            }
            self.search_batch(view, batch, timestamp)
        })
    }

    fn search_batch(
        &self,
        view: &View,
        batch: &PositionedHeader,
        timestamp: TimestampMs,
    ) -> io::Result<Option<FoundTimestamp>> {
        let leader_epoch = batch.header.partition_leader_epoch;
        let mut found = None;
        let read = each_record(view, batch, |record| {
            if found.is_none() && record.timestamp >= timestamp && record.offset >= self.start {
                let Preview { offset, timestamp, .. } = record;
                found = Some(FoundTimestamp { offset, timestamp, leader_epoch });
            }
        });
        // Damage after the record does not matter.
        if found.is_some() { Ok(found) } else { read.map(|()| None) }
    }

    /// Calls `visit` with each batch that ends at or after `from`, until it finds something.
    fn each_batch<T>(
        &self,
        view: &View,
        from: Offset,
        mut visit: impl FnMut(&PositionedHeader) -> io::Result<Option<T>>,
    ) -> io::Result<Option<T>> {
        let Some(first) = view.locate(from, Access::Blocking)? else { return Ok(None) };
        let mut walk = Walk::new(&view.segment, first.position, view.size, Access::Blocking);
        while let Some(batch) = walk.next()? {
            if let Some(found) = visit(&batch)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}

/// Reads a batch in chunks, because its records may not fit into memory.
fn each_record(
    view: &View,
    batch: &PositionedHeader,
    visit: impl FnMut(Preview<'_>),
) -> io::Result<()> {
    view.segment.batch(batch)?.preview(None, visit).map_err(damaged)
}

fn damaged(error: BatchError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
