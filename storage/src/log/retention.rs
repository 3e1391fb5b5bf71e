//! Retention: deletes the segments that lie before the start offset.
//!
//! The log does not decide how far its start may advance. Its owner does that, from the
//! [ages](Log::segment_ages) of its segments.
//!
//! Deletion takes two steps. The files are renamed to `.deleted` at once, which removes them from
//! the log, and are deleted after `file.delete.delay.ms`, so that readers can finish. If old names
//! reappear after a power cut, the files are deleted again, since the start offset is in a
//! checkpoint.
//!
//! Retention must be able to free space on a full disk, so it works without any free space.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::append::AppendError;
use super::{Log, Sealed};
use crate::disk::{AnyDisk, Disk, if_exists, is_resource_exhausted};
use crate::segment::name::{FileKind, FileState};

/// The segments that retention has deleted.
#[derive(Debug)]
pub struct DeletedSegments {
    /// The number of deleted segments.
    pub segments: usize,
    /// The size of their records.
    pub bytes: u64,
    /// The files to remove later, if there are any.
    pub removal: Option<Removal>,
}

/// Files to be removed after a delay.
#[derive(Debug)]
#[must_use = "the files stay on the disk until the removal has run"]
pub struct Removal {
    disk: AnyDisk,
    paths: Vec<PathBuf>,
    /// The space that the files take, as [`Log::footprint`] counts it.
    pub bytes: u64,
    /// The grace period for current readers (`file.delete.delay.ms`).
    pub delay: Duration,
}

impl Removal {
    pub(super) fn new(disk: AnyDisk, paths: Vec<PathBuf>, bytes: u64, delay: Duration) -> Self {
        Self { disk, paths, bytes, delay }
    }

    /// Removes the files. This blocks. Files that are already gone are ignored.
    pub fn run(self) -> io::Result<()> {
        for path in &self.paths {
            if_exists(self.disk.remove_file(path))?;
        }
        Ok(())
    }
}

impl Log {
    /// Deletes the segments that lie before the start offset, by renaming their files. No readable
    /// record is lost.
    pub fn delete_before_start(&mut self) -> Result<DeletedSegments, AppendError> {
        if self.offsets.start == self.offsets.end {
            // Only sealed segments can be deleted.
            self.try_roll()?;
        }
        let mut paths = Vec::new();
        let mut segments = 0;
        let mut bytes = 0;
        let mut footprint_bytes = 0;
        // A segment ends where the next one begins. The oldest is deleted first, so that a crash
        // leaves no gap.
        while self.segments().nth(1).is_some_and(|next| next.base_offset <= self.offsets.start) {
            let oldest = self.sealed.pop_front().expect("a segment with a successor is sealed");
            let renamed = self.rename_to_deleted(&oldest);
            paths.extend(renamed.map_err(|error| self.disk_error(error))?);
            segments += 1;
            bytes += oldest.size;
            footprint_bytes += self.space_of(&oldest);
        }
        if segments > 0 {
            self.unsynced.record_name_change();
        }
        let mut removal = None;
        if !paths.is_empty() {
            let delay = self.config.file_delete_delay();
            removal = Some(Removal::new(self.disk().clone(), paths, footprint_bytes, delay));
        }
        Ok(DeletedSegments { segments, bytes, removal })
    }

    /// Renames the files of a segment that was just removed from the front of the log. Returns
    /// their new paths.
    fn rename_to_deleted(&mut self, sealed: &Sealed) -> io::Result<Vec<PathBuf>> {
        let first_kept = self.segments().next().expect("a log has a segment").base_offset;
        assert!(first_kept <= self.offsets.start, "retention deletes no readable record");
        let segment = &sealed.segment;
        self.unsynced.sealed.retain(|(unsynced, _)| !Arc::ptr_eq(unsynced, segment));
        // A flush in progress must not create the segment's index files again.
        segment.retire();
        let mut paths = Vec::new();
        for kind in FileKind::ALL {
            let live = segment.path(kind);
            let deleted = FileState::Deleted.of(&live);
            match self.disk().rename(&live, &deleted) {
                Ok(()) => paths.push(deleted),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                // The directory has no space for a longer name. Readers that have not opened the
                // file yet retry their read.
                Err(error) if is_resource_exhausted(&error) => self.disk().remove_file(&live)?,
                Err(error) => return Err(error),
            }
        }
        Ok(paths)
    }
}
