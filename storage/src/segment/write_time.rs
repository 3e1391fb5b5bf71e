//! The write time of a segment: the time of its last append on this broker.
//!
//! It is the age of records without a timestamp, as in Kafka, and decides nothing else. It is
//! stored as the modification time of the segment's file. A segment that is rewritten, or copied to
//! a new replica, gets a later one, which keeps such records longer.

use std::io;
use std::sync::atomic::{AtomicI64, Ordering};

use protocol::ids::TimestampMs;

use super::Segment;
use super::name::FileKind;
use crate::disk::{Disk, DiskFile, OpenMode};

/// The write time, or 0 until it is known.
#[derive(Debug, Default)]
pub(super) struct WriteTime(AtomicI64);

impl WriteTime {
    pub(super) fn get(&self) -> Option<TimestampMs> {
        Some(TimestampMs(self.0.load(Ordering::Relaxed))).filter(|time| time.get() > 0)
    }
}

impl Segment {
    /// Records an append. A clock that was set back does not make the earlier records seem older.
    pub(crate) fn record_write(&self, now: TimestampMs) {
        self.written.0.fetch_max(now.get(), Ordering::Relaxed);
    }

    /// Sets the write time, also in the file. This blocks.
    pub(crate) fn restore_write_time(&self, time: TimestampMs) -> io::Result<()> {
        self.record_write(time);
        self.disk().open(&self.path(FileKind::Log), OpenMode::Write)?.set_modified(time)
    }

    /// Returns the write time. The first call after a start blocks.
    pub(crate) fn write_time(&self) -> io::Result<TimestampMs> {
        if let Some(known) = self.written.get() {
            return Ok(known);
        }
        let modified = self.disk().info(&self.path(FileKind::Log))?.modified;
        self.record_write(modified);
        Ok(modified)
    }
}
