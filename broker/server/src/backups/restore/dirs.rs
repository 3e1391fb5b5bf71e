//! The dirs of the node: the check that a restore may use them, and its first and last writes. All
//! of this blocks.

use std::path::{Path, PathBuf};

use config::BrokerConfig;
use engine::metadata::Image;
use engine::metadata::backup::BackupName;
use platform::Random;
use protocol::ids::NodeId;
use raft::Adopted;
use storage::dir::{
    ClusterId, DirContent, DirectoryId, LockedDir, LogRanges, METADATA_DIR, OpenError, Owner,
    Restoring,
};
use storage::disk::{AnyDisk, Disk};

use super::RestoreError;
use super::replica::{RestoreTarget, WrittenLog};
use crate::logs::dirs::metadata_dir::{self, is_same};

/// Locked dirs whose content may be deleted.
#[derive(Debug)]
pub(super) struct ErasableDirs {
    disk: AnyDisk,
    node_id: NodeId,
    cluster_id: ClusterId,
    log_dirs: Vec<LockedDir>,
    /// The metadata dir, unless it is one of the log dirs.
    separate: Option<LockedDir>,
    pub(super) metadata_dir: PathBuf,
}

impl ErasableDirs {
    /// Locks and checks the dirs. Returns `None` if the node already belongs to the new cluster.
    pub(super) fn lock(
        disk: AnyDisk,
        config: &BrokerConfig,
        cluster_id: ClusterId,
        empty_backup: &BackupName,
    ) -> Result<Option<Self>, RestoreError> {
        let mut log_dirs = Vec::new();
        for path in &config.cluster.log_dirs {
            log_dirs.push(LockedDir::lock(&disk, path)?);
        }
        let metadata_dir = metadata_dir::path(&disk, config);
        let is_log_dir = log_dirs.iter().any(|dir| is_same(&dir.path, &metadata_dir));
        let separate = if is_log_dir { None } else { Some(LockedDir::lock(&disk, &metadata_dir)?) };
        let node_id = config.cluster.node_id;
        let dirs = Self { disk, node_id, cluster_id, log_dirs, separate, metadata_dir };

        // An interrupted restore may have written its metadata already. It must still be repeated.
        let was_interrupted = dirs.unfinished().next().is_some();
        if !was_interrupted && dirs.is_restored(empty_backup)? {
            return Ok(None);
        }
        for dir in dirs.all() {
            if !dirs.may_erase(dir) {
                return Err(RestoreError::NotEmpty(dir.path.clone()));
            }
        }
        Ok(Some(dirs))
    }

    /// Empties the dirs. The node cannot start from now on, until the restore is
    /// [finished](finish).
    pub(super) fn erase(self, random: &Random) -> Result<Restoring, RestoreError> {
        // The dirs have been locked since `lock` checked them.
        for dir in self.all() {
            assert!(self.may_erase(dir), "{} has data that must be kept", dir.path.display());
        }
        let Self { disk, node_id, cluster_id, log_dirs, separate, metadata_dir } = self;
        let owner = || Owner {
            node_id,
            cluster_id: Some(cluster_id.clone()),
            fresh_directory_id: DirectoryId::from_random(random.uuid().as_u128()),
        };
        Restoring::begin(&disk, log_dirs, separate, owner)
            .map_err(|error| failed(&metadata_dir, &error))
    }

    fn all(&self) -> impl Iterator<Item = &LockedDir> {
        self.log_dirs.iter().chain(&self.separate)
    }

    fn unfinished(&self) -> impl Iterator<Item = &LockedDir> {
        self.all().filter(|dir| dir.content == DirContent::Unfinished)
    }

    fn is_in_cluster(&self, dir: &LockedDir) -> bool {
        dir.cluster_id.as_ref() == Some(&self.cluster_id)
    }

    /// Returns whether this restore has finished earlier. Fails if a different one has.
    fn is_restored(&self, empty_backup: &BackupName) -> Result<bool, RestoreError> {
        let path = &self.metadata_dir;
        let operation = "read the adopted metadata";
        let unreadable = |error| OpenError::Io { path: path.clone(), operation, error };
        match Adopted::read(&self.disk, path).map_err(unreadable)? {
            // The node was restored, and has not joined its cluster yet.
            Some(adopted) if empty_backup.is_own(adopted.image.remote()) => Ok(true),
            Some(adopted) if adopted.is_restored() => Err(RestoreError::OtherRestore(path.clone())),
            // The metadata was adopted from Apache Kafka.
            Some(_) => Ok(false),
            // A node deletes the adopted metadata once it has joined its cluster.
            None => {
                Ok(self.all().any(|dir| dir.content == DirContent::Used && self.is_in_cluster(dir)))
            }
        }
    }

    /// Returns whether a dir has no data, or only that of an interrupted restore.
    fn may_erase(&self, dir: &LockedDir) -> bool {
        match dir.content {
            DirContent::Empty => dir.cluster_id.is_none() || self.is_in_cluster(dir),
            DirContent::Unfinished => true,
            // A restore that was interrupted in its last step has finished some of its dirs.
            DirContent::Unused => {
                dir.cluster_id.is_some()
                    && self.unfinished().any(|other| other.cluster_id == dir.cluster_id)
            }
            DirContent::Used => false,
        }
    }
}

/// Writes the checkpoints and the metadata, with which the node may start.
pub(super) fn finish(
    target: &RestoreTarget,
    logs: &[WrittenLog],
    metadata_dir: &Path,
    image: Image,
) -> Result<(), RestoreError> {
    let mut ranges = vec![LogRanges::new(); target.dirs.log_dirs().len()];
    for WrittenLog { replica, offsets, .. } in logs {
        // The offsets of a log in the trash are in the name of its directory.
        if replica.deleted_at.is_none() {
            ranges[replica.log_dir].insert(replica.id.clone(), offsets.clone());
        }
    }
    let disk = target.files.disk();
    let write_metadata = || {
        disk.create_dir(&metadata_dir.join(METADATA_DIR))?;
        disk.sync_dir(metadata_dir)?;
        Adopted::restored(image).write(disk, metadata_dir)
    };
    target
        .dirs
        .finish(&ranges, metadata_dir, write_metadata)
        .map_err(|error| failed(metadata_dir, &error))
}

fn failed(metadata_dir: &Path, error: &std::io::Error) -> RestoreError {
    RestoreError::disk(metadata_dir, &format!("{error} (there, or in another of log.dirs)"))
}
