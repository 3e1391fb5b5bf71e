//! Closes or removes a log.

use std::io;

use protocol::ids::Offset;

use super::{Log, SyncError};
use crate::disk::{Disk, write_file};
use crate::producer::snapshot::file_name;

/// The reason why a log was not closed cleanly. The log dir must not be marked as clean.
#[derive(Debug, thiserror::Error)]
pub enum CloseError {
    /// An earlier write or sync failed.
    #[error("an earlier write or sync of this log failed")]
    Fenced,
    /// The last sync failed.
    #[error(transparent)]
    Sync(#[from] SyncError),
    /// Another operation failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Log {
    /// Syncs the log, releases preallocated space, and writes the indexes and the producer
    /// snapshot. Returns the offset for the recovery-point checkpoint. This blocks, but costs
    /// nothing if nothing was written. A closed log can be read, but not written.
    pub fn close(&mut self) -> Result<Offset, CloseError> {
        if self.is_failed() {
            return Err(CloseError::Fenced);
        }
        if let Some(flush) = self.unflushed() {
            let flushed = flush.run()?;
            self.flushed(flushed);
        }
        if self.active.finish()? {
            self.active.segment().save_indexes(true)?;
        }
        self.active.segment().sync_time_index()?;
        if let Some(snapshot) = self.producers.snapshot() {
            let path = self.dir.join(file_name(snapshot.end));
            write_file(self.disk(), &path, &snapshot.bytes).map_err(io::Error::from)?;
            self.disk().sync_dir(&self.dir)?;
        }
        self.save_manifest();
        // A later append would make the recovery point and the clean shutdown marker wrong.
        self.fence();
        Ok(self.offsets.end)
    }

    /// Syncs the records of a log that could not be [closed](Self::close), and releases
    /// preallocated space. This creates no file, so it works on a full disk. A recovery rebuilds
    /// everything else. This blocks.
    pub fn close_for_recovery(&mut self) -> Result<(), CloseError> {
        if self.is_failed() {
            return Err(CloseError::Fenced);
        }
        // A failed sync must not be repeated.
        self.fence();
        self.active.trim()?;
        self.sync_dirty_segments()?;
        Ok(self.disk().sync_dir(&self.dir)?)
    }

    /// Removes the log and its directory. This blocks.
    pub fn remove(self) -> io::Result<()> {
        let disk = self.disk().clone();
        let dir = self.dir.clone();
        drop(self);
        for entry in disk.list(&dir)? {
            disk.remove_file(&dir.join(entry.name))?;
        }
        disk.remove_dir(&dir)?;
        match dir.parent() {
            Some(parent) => disk.sync_dir(parent),
            None => Ok(()),
        }
    }
}
