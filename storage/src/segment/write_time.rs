//! The write time of a segment: the time of its last append on this broker.
//!
//! Producers choose the timestamps of records, so retention cannot rely on those alone. The write time is stored as the modification
//! time of the segment's file. A segment that is rewritten, or copied to a new replica, gets a later one, which keeps records longer.

use std::io;
use std::sync::atomic::{AtomicI64, Ordering};

use protocol::ids::TimestampMs;

use super::Segment;
use super::name::FileKind;
use crate::disk::Disk;

/// The write time, or 0 until it is known.
#[derive(Debug, Default)]
pub(super) struct WriteTime(AtomicI64);

impl WriteTime {
    pub(super) fn get(&self) -> Option<TimestampMs> {
        Some(TimestampMs(self.0.load(Ordering::Relaxed))).filter(|time| time.get() > 0)
    }
}

impl<D: Disk> Segment<D> {
    /// Records an append. A clock that was set back does not make the earlier records seem older.
    pub(crate) fn note_write(&self, now: TimestampMs) {
        self.written.0.fetch_max(now.get(), Ordering::Relaxed);
    }

    /// Returns the write time. The first call after a start blocks.
    pub(crate) fn write_time(&self) -> io::Result<TimestampMs> {
        if let Some(known) = self.written.get() {
            return Ok(known);
        }
        let modified = self.disk().info(&self.path(FileKind::Log))?.modified;
        self.note_write(modified);
        Ok(modified)
    }
}
