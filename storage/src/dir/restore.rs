//! The dirs of a node that is restored from a backup. The file `sapwood-restoring` in any of them
//! keeps the node from starting.
//!
//! | step | after a crash |
//! |---|---|
//! | 1. write that file in each dir | startup is refused; the next restore begins again |
//! | 2. empty each dir, and give it a new identity | the same |
//! | 3. write the logs, the checkpoints, and then the metadata | the same |
//! | 4. remove the file from each dir | the same, until the last one is gone |

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use protocol::ids::{Offset, TopicPartition};

use super::apache_kafka::{METADATA_DIR, is_our_journal, names_in};
use super::foreign::is_allowed_in_empty_dir;
use super::{
    ClusterId, Health, Identity, LastShutdown, LogDir, OpenError, Owner, cluster_of, identity,
    last_process, lock, record_siblings, refuse_foreign,
};
use crate::checkpoint::{Checkpoint, Offsets, replace, start_checksum};
use crate::disk::{AnyDisk, AnyFile, DirEntry, Disk, remove_tree};

pub(super) const MARKER_FILE_NAME: &str = "sapwood-restoring";

/// The broker epoch in the clean shutdown marker of a node that has never registered.
const NO_EPOCH: i64 = -1;

/// The start and the end of each log in a dir.
pub type LogRanges = BTreeMap<TopicPartition, Range<Offset>>;

/// A dir that a restore has locked, but not changed.
#[derive(Debug)]
pub struct LockedDir {
    /// Its path.
    pub path: PathBuf,
    /// The cluster that it belongs to, if any.
    pub cluster_id: Option<ClusterId>,
    /// Its content.
    pub content: DirContent,
    lock: AnyFile,
}

/// The content of a [`LockedDir`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirContent {
    /// It is at most formatted, or its node has never joined a cluster.
    Empty,
    /// It has the remains of an interrupted restore.
    Unfinished,
    /// It has data, but no node has run with it.
    Unused,
    /// A node has run with it.
    Used,
}

impl LockedDir {
    /// Locks a dir, and creates it if necessary.
    ///
    /// # Errors
    /// [`OpenError`], if the dir is in use or has another program's data.
    pub fn lock(disk: &AnyDisk, path: &Path) -> Result<Self, OpenError> {
        match refuse_foreign(disk, path) {
            Ok(()) | Err(OpenError::Restoring { .. }) => {}
            Err(error) => return Err(error),
        }
        let lock = lock(disk, path)?;
        let operation = "list the directory";
        let failed = |error| OpenError::Io { path: path.into(), operation, error };
        let content = DirContent::of(disk, path).map_err(failed)?;
        Ok(Self { path: path.into(), cluster_id: cluster_of(disk, path), content, lock })
    }

    /// Deletes the dir's content, except for the marker, and gives it a new identity.
    fn format(self, disk: &AnyDisk, owner: &Owner) -> io::Result<LogDir> {
        let Self { path, lock, .. } = self;
        for DirEntry { name, is_dir } in disk.list(&path)? {
            if name != MARKER_FILE_NAME && !is_allowed_in_empty_dir(&name) {
                let entry = path.join(name);
                if is_dir { remove_tree(disk, &entry)? } else { disk.remove_file(&entry)? }
            }
        }
        let identity = Identity::fresh(owner);
        replace(disk, &path, identity::FILE_NAME, identity.to_text().as_bytes())?;
        let last_shutdown = LastShutdown::Unclean;
        let health = Health::default();
        Ok(LogDir { disk: disk.clone(), path, identity, last_shutdown, health, _lock: lock })
    }
}

impl DirContent {
    fn of(disk: &AnyDisk, path: &Path) -> io::Result<Self> {
        let entries = disk.list(path)?;
        let metadata = names_in(disk, &path.join(METADATA_DIR))?;
        let is_from_formatting = |DirEntry { name, is_dir }: &DirEntry| {
            is_allowed_in_empty_dir(name)
                || name == identity::FILE_NAME
                || (!is_dir && name.starts_with("sapwood-"))
        };
        let has_log = metadata.iter().any(|name| is_our_journal(name));
        // A node that has refused to create a cluster has opened its metadata log, but has no
        // cluster id and no partitions.
        let identity = Identity::read(disk, path)?.and_then(Result::ok);
        let has_never_joined = identity.is_some_and(|identity| identity.cluster_id.is_none())
            && entries.iter().all(|entry| is_from_formatting(entry) || entry.name == METADATA_DIR)
            && metadata.iter().all(|name| is_our_journal(name));
        if has_log && has_never_joined {
            return Ok(Self::Empty);
        }
        Ok(if has_log || last_process::names_a_process(disk, path)? {
            Self::Used
        } else if entries.iter().any(|entry| entry.name == MARKER_FILE_NAME) {
            Self::Unfinished
        } else if entries.iter().all(is_from_formatting) {
            Self::Empty
        } else {
            Self::Unused
        })
    }
}

/// The dirs of a node while a restore writes its logs. Dropping it releases their locks.
#[derive(Debug)]
pub struct Restoring {
    log_dirs: Vec<LogDir>,
    /// The metadata dir, unless it is one of the log dirs.
    separate: Option<LogDir>,
}

impl Restoring {
    /// Performs steps 1 and 2, which delete all content. `owner` is called for each dir.
    ///
    /// # Errors
    /// An I/O error. The restore can be repeated.
    pub fn begin(
        disk: &AnyDisk,
        log_dirs: Vec<LockedDir>,
        separate: Option<LockedDir>,
        owner: impl Fn() -> Owner,
    ) -> io::Result<Self> {
        // All markers are durable before anything is deleted, so no node starts with a part of its
        // data.
        for dir in log_dirs.iter().chain(&separate) {
            replace(disk, &dir.path, MARKER_FILE_NAME, b"")?;
        }
        let format = |dir: LockedDir| dir.format(disk, &owner());
        let log_dirs = log_dirs.into_iter().map(format).collect::<io::Result<_>>()?;
        Ok(Self { log_dirs, separate: separate.map(format).transpose()? })
    }

    /// Returns the log dirs.
    pub fn log_dirs(&self) -> &[LogDir] {
        &self.log_dirs
    }

    /// Performs the remaining steps, once all logs are closed. `logs` has an entry for each log
    /// dir. The names of their directories need not be durable yet.
    ///
    /// # Errors
    /// An I/O error. The restore can be repeated.
    pub fn finish(
        &self,
        logs: &[LogRanges],
        metadata_dir: &Path,
        write_metadata: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        for (dir, logs) in self.log_dirs.iter().zip(logs) {
            let mut starts = Offsets::new();
            let mut ends = Offsets::new();
            for (partition, offsets) in logs {
                if offsets.start > Offset::ZERO {
                    starts.insert(partition.clone(), offsets.start);
                }
                ends.insert(partition.clone(), offsets.end);
            }
            start_checksum::write(&dir.disk, &dir.path, start_checksum::of(&starts))?;
            dir.write(Checkpoint::LogStart, &starts)?;
            dir.write(Checkpoint::RecoveryPoint, &ends)?;
            dir.write(Checkpoint::HighWatermark, &ends)?;
            dir.close(NO_EPOCH)?;
        }
        let metadata_id = self.separate.as_ref().and_then(|dir| dir.identity.directory_id);
        record_siblings(&Vec::from_iter(&self.log_dirs), metadata_dir, metadata_id)
            .map_err(io::Error::other)?;
        write_metadata()?;
        // A log dir comes last, because startup syncs it even if this process is killed first.
        for dir in self.separate.iter().chain(&self.log_dirs) {
            dir.disk.remove_file(&dir.path.join(MARKER_FILE_NAME))?;
            dir.disk.sync_dir(&dir.path)?;
        }
        Ok(())
    }
}
