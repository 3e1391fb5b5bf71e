//! The journals of the log dirs, at the start of the broker.

use std::io;
use std::sync::Weak;

use platform::Platform;
use protocol::ids::TopicPartition;
use storage::dir::{self, OpenError};
use storage::journal::{self, Limits};

use super::LogDirId;
use super::{LogDir, LogDirs};
use crate::logs::descriptors::unsynced_files_max;
use crate::logs::hosted::HostedPartition;

/// The write-ahead journal of a log dir.
pub(crate) type Journal = journal::Journal<Weak<HostedPartition>>;

/// Opens the journal of one of `log_dirs` dirs.
pub(super) fn open(
    platform: &Platform,
    dir: &dir::LogDir,
    log_dirs: usize,
) -> Result<Journal, OpenError> {
    let limits = if platform.workers.are_simulated() {
        Limits::TINY
    } else {
        Limits { logs_max: unsynced_files_max() / log_dirs, ..Limits::DEFAULT }
    };
    let journal = Journal::open(dir, limits, platform.random.seed())?;
    if let Some(damage) = journal.damage() {
        tracing::error!(
            log_dir = %dir.path().display(), damage,
            "the journal is damaged. If the machine has lost power, the newest records of this log dir may be missing. Each \
             partition copies them from another replica, or else serves the records that it has"
        );
    }
    Ok(journal)
}

impl LogDirs {
    /// Returns the log dir whose journal must be replayed for a partition in `dir`. That is another
    /// one if an operator has moved the partition since the crash. Blocks.
    pub(super) fn journal_dir(
        &self,
        dir: &LogDir,
        partition: &TopicPartition,
    ) -> io::Result<LogDirId> {
        let path = dir.store.partition_path(partition);
        for other in self.iter() {
            if other.id != dir.id && other.journal.has_entries_for(dir.store.disk(), &path)? {
                return Ok(other.id);
            }
        }
        Ok(dir.id)
    }

    /// Removes the journal of the last process, unless a log that could not be opened may still
    /// need it. Until then, each log of the dir syncs its own files. Blocks.
    pub(crate) fn finish_replay(&self, log_dir: LogDirId) {
        let LogDir { store: dir, journal, .. } = &self[log_dir];
        if journal.is_replaying()
            && dir.health().failure().is_none()
            && !self.is_replay_pending(log_dir)
            && let Err(error) = journal.discard(dir)
        {
            // Full and failing disks are reported where records are written.
            tracing::debug!(%error, "cannot remove the journal of the last process; retrying");
        }
    }
}
