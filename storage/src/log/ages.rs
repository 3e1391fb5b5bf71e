//! The ages and sizes of the parts of a log, for the budgets of topics and disks, and for the lag of consumers.

use std::io;

use protocol::batch::TimestampType;
use protocol::ids::{Offset, TimestampMs};

use super::retention::{capped, youngest};
use super::{Log, LogConfig};
use crate::disk::Disk;
use crate::segment::{Access, PositionedHeader, View};

/// A segment that is no longer written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SealedSegment {
    /// The offset after its last record.
    pub end: Offset,
    /// The size of its data.
    pub bytes: u64,
    /// The estimated size of its records from the log start offset on.
    pub live_bytes: u64,
    /// The time of its last append.
    pub written_at: TimestampMs,
}

/// The first record that a consumer has yet to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unread {
    /// Its timestamp, or that of its batch.
    pub timestamp: TimestampMs,
    /// The time from which `retention.ms` is counted for its segment.
    pub retained_from: TimestampMs,
    /// The time of the last append to its segment.
    pub written_at: TimestampMs,
    /// The size of the later segments.
    pub later_bytes: u64,
}

/// A search for the first unread record. It reads only batch headers.
#[derive(Debug)]
pub struct UnreadSearch<D: Disk> {
    views: Vec<View<D>>,
    from: Offset,
    up_to: Offset,
    /// The largest timestamp in the active segment.
    largest: Option<TimestampMs>,
    config: LogConfig,
}

impl<D: Disk> Log<D> {
    /// Returns the sealed segments, oldest first. The first call after a start blocks.
    pub fn sealed_segments(&self) -> io::Result<Vec<SealedSegment>> {
        let describe = |view: View<D>| {
            let offsets_from = |offset: Offset| (view.end.get() - offset.get()).max(0) as f64;
            let all = offsets_from(view.segment.base()).max(1.0);
            let live_bytes =
                (view.size as f64 * (offsets_from(self.offsets.start) / all).min(1.0)) as u64;
            Ok(SealedSegment {
                end: view.end,
                bytes: view.size,
                live_bytes,
                written_at: view.segment.write_time()?,
            })
        };
        self.sealed_views(0).map(describe).collect()
    }

    /// Returns the size of the active segment's data.
    pub fn active_bytes(&self) -> u64 {
        self.active.size()
    }

    /// Finds the first record in `from..up_to` that is not a transaction marker.
    pub fn first_unread(&self, from: Offset, up_to: Offset) -> UnreadSearch<D> {
        let from = from.max(self.offsets.start);
        let largest = self.active.largest().map(|largest| largest.timestamp);
        UnreadSearch {
            views: self.views_from(from).collect(),
            from,
            up_to,
            largest,
            config: self.config,
        }
    }
}

impl<D: Disk> UnreadSearch<D> {
    /// Runs the search. This blocks. Returns `None` if there is no such record.
    pub fn run(&self) -> io::Result<Option<Unread>> {
        let is_unread =
            |it: &PositionedHeader| it.header.last_offset() >= self.from && !it.header.is_control();
        for (index, view) in self.views.iter().enumerate().filter(|_| self.from < self.up_to) {
            let Some(first) = view.locate(self.from, Access::Blocking)? else { continue };
            let Some(batch) = view.first_from(first.position, Access::Blocking, is_unread)? else {
                continue;
            };
            let (header, later) = (batch.header, &self.views[index + 1..]);
            if header.base_offset >= self.up_to {
                break;
            }
            let is_first = header.base_offset >= self.from
                && header.timestamp_type() == TimestampType::CreateTime;
            let timestamp = if is_first {
                header.base_timestamp.min(header.max_timestamp)
            } else {
                header.max_timestamp
            };
            let written_at = view.segment.write_time()?;
            return Ok(Some(Unread {
                timestamp: if timestamp.get() < 0 { written_at } else { timestamp },
                retained_from: match later {
                    [] => capped(self.largest, &view.segment, &self.config)?,
                    _ => youngest(view, &self.config)?,
                },
                written_at,
                later_bytes: later.iter().map(|view| view.size).sum(),
            }));
        }
        Ok(None)
    }
}
