//! The directories of a partition that moves from one log dir to another, and their recovery after
//! a crash.
//!
//! | step | source dir | target dir | after a crash |
//! |---|---|---|---|
//! | [`Move::begin`] | `t-0` | `t-0.<id>-future` | the copy starts over |
//! | [`Move::commit`] | `t-0.<id>-delete` | `t-0.<id>-future` | [`recover_moves`] renames the copy |
//! | [`Move::finish`] | `t-0.<id>-delete` | `t-0` | the original is removed |
//!
//! Only the commit adds the copy's id to the name of the original directory, so matching ids prove
//! that the copy is complete.

use std::io;
use std::path::PathBuf;

use protocol::ids::TopicPartition;
use uuid::Uuid;

use super::{LogDir, RetireReason, Subdir};
use crate::disk::{Disk, is_resource_exhausted};
use crate::log::RelocateError;

/// The move of a partition to another log dir.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    partition: TopicPartition,
    id: Uuid,
    future: Subdir,
}

impl Move {
    /// Returns `None` if the topic's name is too long to fit in the copy's directory name.
    pub fn new(partition: &TopicPartition, id: Uuid) -> Option<Self> {
        Some(Self { partition: partition.clone(), id, future: Subdir::future(partition, id)? })
    }

    /// Returns the move whose copy is in this directory, if there is one.
    pub fn of(subdir: &Subdir) -> Option<Self> {
        let (partition, id) = subdir.as_future()?;
        Some(Self { partition, id, future: subdir.clone() })
    }

    /// Returns the partition that is moving.
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// Returns the directory of the copy.
    pub fn path(&self, target: &LogDir) -> PathBuf {
        target.path().join(self.future.name())
    }

    /// Creates the directory of the copy durably.
    pub fn begin(&self, target: &LogDir) -> io::Result<()> {
        target.disk().create_dir(&self.path(target))?;
        target.disk().sync_dir(target.path())
    }

    /// Renames the original directory for deletion. The copy must be complete and synced. Returns
    /// the directory to remove after [`Move::finish`].
    pub fn commit(&self, source: &LogDir) -> Result<Subdir, RelocateError> {
        source.retire(&self.partition, RetireReason::Delete, self.id).map_err(|error| {
            // A full disk may have no space for the longer name. Only then is it certain that
            // nothing was renamed.
            let is_unchanged = source.disk().list(&source.partition_path(&self.partition)).is_ok();
            if is_unchanged && is_resource_exhausted(&error) {
                RelocateError::Copy(error)
            } else {
                RelocateError::Rename(error)
            }
        })
    }

    /// Gives the copy the name of its partition.
    pub fn finish(&self, target: &LogDir) -> io::Result<()> {
        target.rename(&self.future, &Subdir::Partition(self.partition.clone()))
    }

    /// Retires the copy of a move that was not committed. Returns its new directory.
    pub fn abandon(&self, target: &LogDir, how: RetireReason) -> io::Result<Subdir> {
        let retired = how.subdir(&self.partition, self.id);
        target.rename(&self.future, &retired)?;
        Ok(retired)
    }
}

/// Finishes the moves that were committed before a crash, and returns the directories in each log
/// dir. This must be called before any deleted directory is removed.
pub fn recover_moves(dirs: &[&LogDir]) -> io::Result<Vec<Vec<Subdir>>> {
    let mut subdirs = Vec::with_capacity(dirs.len());
    for dir in dirs {
        subdirs.push(dir.subdirs()?);
    }
    // Each committed move has left a deleted original.
    let has_deleted = subdirs.iter().flatten().any(|subdir| matches!(subdir, Subdir::Deleting(_)));
    if !has_deleted {
        return Ok(subdirs);
    }
    // The last process may have been killed between a rename and its sync.
    for dir in dirs {
        dir.disk().sync_dir(dir.path())?;
    }
    for (target, dir) in dirs.iter().enumerate() {
        for index in 0..subdirs[target].len() {
            let Some(moving) = Move::of(&subdirs[target][index]) else { continue };
            let exists = |subdir: &Subdir| subdirs.iter().any(|listed| listed.contains(subdir));
            let is_committed = exists(&Subdir::deleting(&moving.partition, moving.id));
            // The copy must never become a second log of its partition.
            let partition = Subdir::Partition(moving.partition.clone());
            if is_committed && !exists(&partition) {
                moving.finish(dir)?;
                subdirs[target][index] = partition;
            }
        }
    }
    Ok(subdirs)
}
