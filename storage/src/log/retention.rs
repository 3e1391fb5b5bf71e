//! Retention: deletes whole segments from the start of a log if all of their records are too old, if the log is too large, or if their
//! records lie before the start offset.
//!
//! Only the leader of a partition applies the limits ([`Log::retention`]). Its followers get the start offset from it, and delete
//! everything before it ([`Log::delete_before_start`]). A replica with a wrong clock therefore keeps everything that its leader has.
//!
//! Deletion takes two steps. The files are renamed to `.deleted` at once, which removes them from the log, and are deleted after
//! `file.delete.delay.ms`, so that readers can finish. If old names reappear after a power cut, the files are deleted again, since the
//! start offset is in a checkpoint.
//!
//! Retention must be able to make room on a full disk, so it works without any free space.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use protocol::ids::{Offset, TimestampMs};

use super::append::AppendError;
use super::{Log, LogConfig, Sealed};
use crate::disk::{Disk, has_run_out, if_exists};
use crate::segment::name::{FileKind, FileState};
use crate::segment::{Segment, View};

/// The result of retention.
#[derive(Debug)]
pub struct Retained<D: Disk> {
    /// The number of deleted segments.
    pub segments: usize,
    /// The size of their records.
    pub bytes: u64,
    /// The new log start offset.
    pub start_offset: Offset,
    /// The files to remove later, if there are any.
    pub removal: Option<Removal<D>>,
}

/// Files to be removed after a delay.
#[derive(Debug)]
#[must_use = "the files stay on the disk until the removal has run"]
pub struct Removal<D: Disk> {
    disk: D,
    paths: Vec<PathBuf>,
    /// The grace period for current readers (`file.delete.delay.ms`).
    pub delay: Duration,
}

impl<D: Disk> Removal<D> {
    pub(super) fn new(disk: D, paths: Vec<PathBuf>, delay: Duration) -> Self {
        Self { disk, paths, delay }
    }

    /// Removes the files. This blocks. Files that are already gone are ignored.
    pub fn run(self) -> io::Result<()> {
        self.paths.iter().try_for_each(|path| if_exists(self.disk.remove_file(path)).map(drop))
    }
}

/// The reasons for which a segment may be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reasons {
    /// The segment's age at this time, the size of the log, and the start offset.
    All(TimestampMs),
    /// The size of the log and the start offset.
    SizeAndStart,
    /// The start offset.
    Start,
}

impl<D: Disk> Log<D> {
    /// Deletes segments because of `retention.ms` (as of `now`), `retention.bytes` or the start offset. Only segments below the high
    /// watermark are deleted. Reads a few small files, and renames the files of the deleted segments.
    pub fn retention(
        &mut self,
        now: TimestampMs,
        high_watermark: Offset,
    ) -> Result<Retained<D>, AppendError> {
        self.delete(Reasons::All(now), high_watermark)
    }

    /// Like [`Log::retention`], but without `retention.ms`, for a leader that cannot trust its clock.
    pub fn retention_by_size(
        &mut self,
        high_watermark: Offset,
    ) -> Result<Retained<D>, AppendError> {
        self.delete(Reasons::SizeAndStart, high_watermark)
    }

    /// Advances the start offset to a stalled high watermark, if the whole log has expired. Retention would otherwise wait for full
    /// replicas to copy the last records, while those replicas wait for retention.
    pub fn expire_up_to(
        &mut self,
        now: TimestampMs,
        high_watermark: Offset,
    ) -> Result<(), AppendError> {
        let is_left = self.sealed.is_empty() && self.offsets.start < high_watermark;
        if is_left && self.is_active_deletable(Reasons::All(now))? {
            self.start_at(high_watermark);
        }
        Ok(())
    }

    /// Deletes the segments that lie before the start offset. This is all that a follower deletes.
    pub fn delete_before_start(
        &mut self,
        high_watermark: Offset,
    ) -> Result<Retained<D>, AppendError> {
        self.delete(Reasons::Start, high_watermark)
    }

    fn delete(
        &mut self,
        reasons: Reasons,
        high_watermark: Offset,
    ) -> Result<Retained<D>, AppendError> {
        self.roll_if_deletable(reasons, high_watermark)?;
        let mut paths = Vec::new();
        let (mut segments, mut bytes) = (0, 0);
        while self.may_delete_oldest(reasons, high_watermark)? {
            let oldest = self.sealed.pop_front().expect("it may be deleted");
            let renamed = self.rename_to_deleted(&oldest);
            paths.extend(renamed.map_err(|error| self.disk_error(error))?);
            segments += 1;
            bytes += oldest.size;
        }
        if segments > 0 {
            self.unsynced.names();
            let first = self.segments().next().map_or(self.offsets.end, |first| first.base_offset);
            self.start_at(first.max(self.offsets.start));
        }
        let removal = Removal::new(self.disk().clone(), paths, self.config.file_delete_delay());
        let removal = Some(removal).filter(|removal| !removal.paths.is_empty());
        Ok(Retained { segments, bytes, start_offset: self.offsets.start, removal })
    }

    /// Rolls the active segment if every record in it may be deleted, since only sealed segments can be deleted.
    fn roll_if_deletable(
        &mut self,
        reasons: Reasons,
        high_watermark: Offset,
    ) -> Result<(), AppendError> {
        let may_roll =
            self.active.size() > 0 && self.offsets.end <= high_watermark && !self.is_failed();
        if may_roll && self.is_active_deletable(reasons)? {
            self.roll_if_there_is_room()?;
        }
        Ok(())
    }

    fn is_active_deletable(&self, reasons: Reasons) -> Result<bool, AppendError> {
        let now = match reasons {
            _ if self.offsets.start == self.offsets.end => return Ok(true),
            Reasons::Start => return Ok(false),
            _ if !self.config.delete => return Ok(false),
            _ if self.config.retention_bytes == 0 => return Ok(true),
            Reasons::All(now) if self.config.retention_ms >= 0 => now,
            Reasons::All(_) | Reasons::SizeAndStart => return Ok(false),
        };
        let largest = self.active.largest().map(|largest| largest.timestamp);
        let youngest = capped(largest, self.active.segment(), &self.config);
        Ok(self.is_expired(youngest.map_err(|error| self.disk_error(error))?, now))
    }

    fn is_expired(&self, largest: TimestampMs, now: TimestampMs) -> bool {
        now.get().saturating_sub(largest.get()) > self.config.retention_ms
    }

    fn may_delete_oldest(
        &self,
        reasons: Reasons,
        high_watermark: Offset,
    ) -> Result<bool, AppendError> {
        let Some(oldest) = self.sealed.front() else { return Ok(false) };
        let next = self.sealed.get(1).map_or(self.active.base(), |next| next.segment.base());
        if next > high_watermark {
            return Ok(false);
        }
        if next <= self.offsets.start {
            return Ok(true);
        }
        if !self.config.delete || reasons == Reasons::Start {
            return Ok(false);
        }
        let retention_bytes = u64::try_from(self.config.retention_bytes).ok();
        if retention_bytes.is_some_and(|max| self.size_bytes() - oldest.size >= max) {
            return Ok(true);
        }
        let now = match reasons {
            Reasons::All(now) if self.config.retention_ms >= 0 => now,
            _ => return Ok(false),
        };
        match youngest(&self.view(oldest, next), &self.config) {
            Ok(youngest) => Ok(self.is_expired(youngest, now)),
            Err(error) if has_run_out(&error) => Ok(false),
            Err(error) => Err(self.disk_error(error)),
        }
    }

    fn rename_to_deleted(&mut self, sealed: &Sealed<D>) -> io::Result<Vec<PathBuf>> {
        let segment = &sealed.segment;
        self.unsynced.sealed.retain(|(unsynced, _)| !std::sync::Arc::ptr_eq(unsynced, segment));
        segment.retire();
        let mut paths = Vec::new();
        for kind in FileKind::ALL {
            let live = segment.path(kind);
            let deleted = FileState::Deleted.of(&live);
            match self.disk().rename(&live, &deleted) {
                Ok(()) => paths.push(deleted),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                // The directory has no room for a longer name. Readers that have not opened the file yet retry their read.
                Err(error) if has_run_out(&error) => self.disk().remove_file(&live)?,
                Err(error) => return Err(error),
            }
        }
        Ok(paths)
    }
}

/// Returns the time from which the retention of a sealed segment is counted.
pub(super) fn youngest<D: Disk>(view: &View<D>, config: &LogConfig) -> io::Result<TimestampMs> {
    let largest = match view.largest().map_err(io::Error::from) {
        Err(error) if has_run_out(&error) => return Err(error),
        Err(error) => {
            // Otherwise, an unreadable segment and all later segments could never be deleted.
            tracing::warn!(segment = ?view.segment, %error, "cannot read the timestamps of a segment; using the modification time of its file");
            None
        }
        Ok(largest) => largest.map(|largest| largest.timestamp),
    };
    capped(largest, &view.segment, config)
}

/// The year 2001. An earlier modification time comes from a tool that does not preserve them, and must not make records expire.
const WRITE_TIME_MIN_MS: i64 = 1_000_000_000_000;

/// Limits the largest timestamp of a segment by its write time, so that one timestamp in the future cannot keep the segment and all later
/// ones for good. Records without a timestamp (−1) use the write time, rather than a date before 1970.
pub(super) fn capped<D: Disk>(
    largest: Option<TimestampMs>,
    segment: &Segment<D>,
    config: &LogConfig,
) -> io::Result<TimestampMs> {
    match (largest.filter(|largest| largest.get() >= 0), config.timestamp_ahead_max_ms) {
        (None, _) => segment.write_time(),
        (Some(largest), i64::MAX) => Ok(largest),
        (Some(largest), ahead) => {
            let written =
                Some(segment.write_time()?.get()).filter(|time| *time >= WRITE_TIME_MIN_MS);
            Ok(written.map_or(largest, |time| largest.min(TimestampMs(time.saturating_add(ahead)))))
        }
    }
}
