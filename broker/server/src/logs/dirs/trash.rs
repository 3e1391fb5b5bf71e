//! The logs in the [trash](storage::dir::TrashedLog) of the log dirs.

use std::io;
use std::sync::atomic::Ordering;

use engine::metadata::Trash;
use protocol::ids::{TimestampMs, TopicPartition};
use storage::checkpoint::partition_metadata;
use storage::dir::{Subdir, TrashedLog};
use storage::log::{Log, LogConfig, OpenContext, OpenError};

use super::LogDirId;
use super::LogDirs;
use crate::logs::hosted::Key;

/// A log in the trash of a log dir.
#[derive(Clone, Debug)]
pub(crate) struct TrashedCopy {
    pub(crate) log_dir: LogDirId,
    pub(crate) log: TrashedLog,
    /// The size of its files.
    pub(crate) bytes: u64,
    /// The number of its files, and one for its directory.
    pub(crate) inodes: u64,
}

impl LogDirs {
    /// Returns all logs in the trash.
    pub(crate) fn trashed(&self) -> Vec<TrashedCopy> {
        self.trash.lock().values().cloned().collect()
    }

    /// Returns the size of the logs in the trash of a log dir.
    pub fn trashed_bytes(&self, log_dir: LogDirId) -> u64 {
        self.trash
            .lock()
            .values()
            .filter(|copy| copy.log_dir == log_dir)
            .map(|copy| copy.bytes)
            .sum()
    }

    /// Returns the best copy of a partition in the trash.
    pub(crate) fn trashed_copy(&self, key: Key) -> Option<TrashedCopy> {
        let trash = self.trash.lock();
        trash
            .range((key, LogDirId(0))..=(key, LogDirId(usize::MAX)))
            .map(|(_, copy)| copy)
            .max_by_key(|copy| copy.log.complete_at)
            .cloned()
    }

    /// Returns the number of log dirs that have a partition in their trash.
    pub(crate) fn trashed_count(&self, key: Key) -> usize {
        self.trash.lock().range((key, LogDirId(0))..=(key, LogDirId(usize::MAX))).count()
    }

    /// Adds a log that was found at startup. In a dir that was restored from a backup, it may be an
    /// earlier state of the log.
    pub(super) fn found_in_trash(&self, log_dir: LogDirId, mut log: TrashedLog) -> io::Result<()> {
        if self[log_dir].is_outdated() && log.complete_at.is_some() {
            log = self[log_dir].store.mark_incomplete(&log)?;
        }
        self.record_trashed(log_dir, log);
        Ok(())
    }

    /// Moves a closed log into the trash. Blocks.
    pub(crate) fn move_to_trash(&self, log_dir: LogDirId, log: TrashedLog) -> io::Result<()> {
        // The trash of a dir has at most one copy of a partition, so an earlier one is replaced.
        self.erase(log_dir, log.key())?;
        let moved = self[log_dir].store.trash(&log);
        // The rename may have succeeded although its sync has failed.
        if self[log_dir].store.trashed_files(&log).is_ok() {
            self.record_trashed(log_dir, log);
        }
        moved
    }

    fn record_trashed(&self, log_dir: LogDirId, log: TrashedLog) {
        let files = self[log_dir].store.trashed_files(&log).unwrap_or_default();
        let bytes = files.iter().sum();
        let inodes = files.len() as u64 + 1;
        self.set_trashed(log_dir, log.key(), Some(TrashedCopy { log_dir, log, bytes, inodes }));
    }

    /// Adds or removes a log in the list of the trash, and returns the previous one.
    fn set_trashed(
        &self,
        log_dir: LogDirId,
        key: Key,
        copy: Option<TrashedCopy>,
    ) -> Option<TrashedCopy> {
        let mut trash = self.trash.lock();
        let previous = match copy {
            Some(copy) => trash.insert((key, log_dir), copy),
            None => Some(trash.remove(&(key, log_dir))?),
        };
        self.trash_changes.fetch_add(1, Ordering::Release);
        previous
    }

    /// Returns a number that grows whenever a log enters or leaves the trash.
    pub(in crate::logs) fn trash_changes(&self) -> u64 {
        self.trash_changes.load(Ordering::Acquire)
    }

    /// Deletes a partition's log in the trash of a log dir, if there is one. Blocks.
    pub(crate) fn erase(&self, log_dir: LogDirId, key: Key) -> io::Result<()> {
        let Some(copy) = self.set_trashed(log_dir, key, None) else { return Ok(()) };
        assert_eq!(
            (copy.log.key(), copy.log_dir),
            (key, log_dir),
            "a copy is listed under its own key"
        );
        let erased = self[log_dir].store.erase(&copy.log, self.random.uuid());
        // If the files are still in the trash, a later call must find them.
        if erased.is_err() && self[log_dir].store.trashed_files(&copy.log).is_ok() {
            self.set_trashed(log_dir, key, Some(copy));
        }
        erased
    }

    /// Deletes the directories that were set aside in a log dir, and belong to topics that are now
    /// erased. Blocks.
    pub(crate) fn erase_strays(&self, log_dir: LogDirId, trash: &Trash) -> io::Result<()> {
        let dir = &self[log_dir].store;
        for subdir in &dir.subdirs()? {
            if !matches!(subdir, Subdir::Stray(_)) {
                continue;
            }
            // A directory without a readable topic id stays, because it may have the last copy of a
            // live topic.
            let path = dir.path().join(subdir.name());
            if let Ok(Some(topic_id)) = partition_metadata::read(dir.disk(), &path)
                && trash.is_purged(topic_id)
            {
                dir.remove(subdir)?;
            }
        }
        Ok(())
    }

    /// Takes a log out of the trash as `partition`, and opens it. This can be repeated after a
    /// failure. Blocks.
    pub(crate) fn restore(
        &self,
        TrashedCopy { log_dir, log, .. }: &TrashedCopy,
        partition: &TopicPartition,
        (config, now): (LogConfig, TimestampMs),
    ) -> Result<Log, OpenError> {
        let dir = &self[*log_dir];
        // Held throughout, because a full checkpoint would drop the offsets of a log that is
        // neither hosted nor unopened.
        let guard = dir.lock_checkpoints();
        guard.restore(partition, log)?;
        match self.dir_containing(partition) {
            None => dir.store.restore(log, partition)?,
            // An earlier attempt has already renamed the directory.
            Some(existing) if existing == *log_dir && dir.store.trashed_files(log).is_err() => {}
            Some(_) => return Err(io::Error::other("another directory has its name").into()),
        }
        self.mark_unopened(partition, *log_dir);
        drop(guard);
        let opening = OpenContext {
            topic_id: None,
            clean_shutdown: false,
            recovery_point: log.end,
            log_start_offset: log.start,
            now,
        };
        let opened = self.open_log(dir, config, opening, partition)?;
        if opened.end_offset() < log.end {
            dir.lock_checkpoints().lower(partition, opened.end_offset())?;
        }
        // This comes last, so that a retry still finds the copy after a failure.
        self.set_trashed(*log_dir, log.key(), None);
        Ok(opened)
    }
}
