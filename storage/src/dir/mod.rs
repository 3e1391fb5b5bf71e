//! A log dir: one entry of `log.dirs`, with all data that the broker keeps on that disk.
//!
//! ```text
//! .lock                              held while a broker runs           (lock)
//! meta.properties                    the owner of the dir               (identity)
//! sapwood-log-dirs                   all dirs of this broker            (siblings)
//! sapwood-last-process               the last process that used it      (last_process)
//! sapwood-generations                counters that reveal a stale copy  (generations)
//! sapwood-scrub-position             the next segment to check          (scrub_position)
//! sapwood-restoring                  a restore has not finished         (restore)
//! sapwood-journal/                   the newest records of all logs     (crate::journal)
//! .kafka_cleanshutdown               the last shutdown was clean        (clean_shutdown)
//! *-offset-checkpoint                one offset for each partition      (crate::checkpoint)
//! apache_logs-0/                     a partition                        (subdir, crate::log)
//! apache_logs-0.<32 digits>-delete/  a partition that is being deleted
//! apache_logs-0.<32 digits>-stray/   a partition that no topic claims
//! apache_logs-0.<id>_…-trash/        a partition that can be undeleted  (trash)
//! ```
//!
//! [`LogDir::open`] performs the startup steps in the only safe order: it refuses a dir of another
//! program before it creates even the lock file; takes the lock; checks the identity (and assigns
//! one to an empty dir); and *consumes* the clean shutdown marker. The marker's removal is durable
//! before any log is loaded, so that a crash while loading counts as an unclean shutdown
//! (KAFKA-10471).
//!
//! Only [`LogDir::close`] writes the marker. The marker is written only after every log has been
//! closed, and never in a dir that has failed (KAFKA-13315).
//!
//! The failure of a log dir is permanent ([`Health`]): after a failed sync, the content of the disk
//! is unknown, and a retry would report false success. The broker's other dirs continue to work.

mod adoption;
mod apache_kafka;
mod checkpoint_file;
mod clean_shutdown;
mod foreign;
mod generations;
mod health;
mod identity;
mod last_process;
mod moves;
mod release;
mod restore;
mod scrub_position;
mod siblings;
mod subdir;
#[cfg(test)]
mod tests;
mod trash;

use std::io;
use std::path::{Path, PathBuf};

use protocol::ids::{NodeId, TopicPartition};
use uuid::Uuid;

pub use self::adoption::{AdoptionStage, KafkaDir, adopt};
pub use self::apache_kafka::{KEPT_METADATA_DIR, METADATA_DIR};
pub use self::checkpoint_file::CheckpointFile;
pub use self::clean_shutdown::LastShutdown;
pub use self::foreign::{DEV_CLUSTERS_DIR, refuse_foreign};
pub use self::generations::Generations;
pub use self::health::{Failure, Health};
pub use self::identity::{ClusterId, DirectoryId, Identity, IdentityError};
pub use self::last_process::{Freshness, Process};
pub use self::moves::{Move, recover_moves};
pub use self::release::{begin_release, finish_release, pending_release, undo_adoption};
pub use self::restore::{DirContent, LockedDir, LogRanges, Restoring};
pub use self::scrub_position::ScrubPosition;
pub use self::siblings::{
    SIBLINGS_FILE_NAME, SiblingsError, check_siblings, missing_sibling, record_siblings,
};
pub use self::subdir::Subdir;
pub use self::trash::TrashedLog;
use crate::checkpoint::{Checkpoint, Malformed, Offsets, ReadError, lines, replace};
use crate::disk::{AnyDisk, AnyFile, Disk, DiskFile, OpenMode, remove_tree};

/// The name of the lock file.
pub const LOCK_FILE_NAME: &str = ".lock";

/// A log dir in use by this broker. Dropping it releases the lock.
#[derive(Debug)]
pub struct LogDir {
    disk: AnyDisk,
    path: PathBuf,
    identity: Identity,
    last_shutdown: LastShutdown,
    health: Health,
    /// Never read: the lock is held while the file is open.
    _lock: AnyFile,
}

/// The broker that opens a log dir.
#[derive(Clone, Debug)]
pub struct Owner {
    /// `node.id` from the configuration. A dir of another node is refused.
    pub node_id: NodeId,
    /// The cluster ID from the configuration or another log dir. If it is `None`, the dir may
    /// belong to any cluster; a dir without a cluster gets one from [`LogDir::join`].
    pub cluster_id: Option<ClusterId>,
    /// The ID for a dir that has none yet. The caller provides the randomness.
    pub fresh_directory_id: DirectoryId,
}

/// The reason why a log dir cannot be used. Each message says what is wrong, why that matters, and
/// what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// An I/O error, or a lack of permissions.
    #[error("log dir {path}: cannot {operation}: {error}", path = path.display())]
    Io {
        /// The log dir.
        path: PathBuf,
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        #[source]
        error: io::Error,
    },
    /// Another process has locked it.
    #[error(
        "log dir {path} is in use by another broker: stop that broker, or use another directory in \
         log.dirs", path = path.display()
    )]
    Locked {
        /// The log dir.
        path: PathBuf,
    },
    /// The dir is not empty, but has no `meta.properties`.
    #[error(
        "log dir {path} has no meta.properties but is not empty (it contains {found:?}), so it is not \
         formatted. If these are the logs of this broker, restore its meta.properties; otherwise \
         use an empty directory in log.dirs", path = path.display()
    )]
    NotEmpty {
        /// The log dir.
        path: PathBuf,
        /// The first entry that does not belong in an empty log dir.
        found: String,
    },
    /// The dir belongs to Apache Kafka.
    #[error(
        "log dir {path} belongs to Apache Kafka (it has {evidence}). Nothing was changed. To take \
         it over, stop Kafka and run `sapwood server adopt`; otherwise use an empty directory in \
         log.dirs", path = path.display()
    )]
    ApacheKafka {
        /// The log dir.
        path: PathBuf,
        /// The file that proves it.
        evidence: String,
    },
    /// A restore from a backup is running, or was interrupted.
    #[error(
        "log dir {path} has an unfinished restore, so its logs may be incomplete. Run \
         `sapwood server restore` again, or empty all directories of this node", path = path.display()
    )]
    Restoring {
        /// The log dir.
        path: PathBuf,
    },
    /// The dir belongs to another node or cluster, or its identity is damaged.
    #[error("log dir {path}: {reason}", path = path.display())]
    Identity {
        /// The log dir.
        path: PathBuf,
        /// The problem with its identity.
        #[source]
        reason: IdentityError,
    },
    /// A later release wrote the checkpoints. If they were ignored, deleted records would reappear.
    #[error("{0}: it was written by a later release of Sapwood; upgrade to read it")]
    Newer(#[source] ReadError),
}

impl LogDir {
    /// Locks the dir, checks its identity, formats it if it is empty, and consumes the clean
    /// shutdown marker.
    ///
    /// # Errors
    /// [`OpenError`]. An error leaves behind at most the lock file or an empty directory, and
    /// nothing at all in a dir of another program.
    pub fn open(disk: &AnyDisk, path: &Path, owner: &Owner) -> Result<Self, OpenError> {
        let failed = |operation| move |error| OpenError::Io { path: path.into(), operation, error };
        refuse_foreign(disk, path)?;
        let lock = lock(disk, path)?;
        let identity = identify(disk, path, owner)?;
        refuse_later_checkpoints(disk, path)?;
        checkpoint_file::sync_appended(disk, path).map_err(failed("sync its checkpoints"))?;
        let mut last_shutdown = LastShutdown::consume(disk, path)
            .map_err(failed("consume its clean shutdown marker"))?;
        // A journal stays if a log could not be opened. That log still needs a replay and a
        // recovery.
        if identity.journal_salt.is_some() {
            last_shutdown = LastShutdown::Unclean;
        }
        Ok(Self {
            disk: disk.clone(),
            path: path.into(),
            identity,
            last_shutdown,
            health: Health::default(),
            _lock: lock,
        })
    }

    /// Assigns the dir to the cluster that its node has created or joined.
    ///
    /// # Errors
    /// [`OpenError::Identity`] if the dir belongs to another cluster.
    pub fn join(&mut self, cluster_id: &ClusterId) -> Result<(), OpenError> {
        let path = &self.path;
        let joined = self.identity.join(cluster_id);
        let joined = joined.map_err(|reason| OpenError::Identity { path: path.clone(), reason })?;
        if joined != self.identity {
            write_identity(&self.disk, path, &joined)?;
            self.identity = joined;
        }
        Ok(())
    }

    /// Writes the clean shutdown marker, so that the next start trusts the files. Call this once
    /// every log is closed and synced. `broker_epoch` is the epoch of the broker's current
    /// registration. It is stored in the marker, as in Kafka (KIP-966). A dir that has failed gets
    /// no marker.
    ///
    /// # Errors
    /// An I/O error. The marker may be missing, and then the next start runs recovery.
    pub fn close(&self, broker_epoch: i64) -> io::Result<()> {
        if self.health.failure().is_some() {
            return Ok(());
        }
        LastShutdown::mark(&self.disk, &self.path, broker_epoch)
    }

    /// Records durably whether the dir has a journal. [`LogDir::identity`] keeps the salt that was
    /// found at startup.
    pub(crate) fn set_journal_salt(&self, journal_salt: Option<u64>) -> io::Result<()> {
        let text = Identity { journal_salt, ..self.identity.clone() }.to_text();
        replace(&self.disk, &self.path, identity::FILE_NAME, text.as_bytes())
    }

    /// Returns how the previous broker process stopped using the dir.
    pub fn last_shutdown(&self) -> LastShutdown {
        self.last_shutdown
    }

    /// Returns the dir's identity.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Returns the dir's health. Clones share their state: pass one to every component that syncs.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Returns the dir's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the disk that holds the dir.
    pub fn disk(&self) -> &AnyDisk {
        &self.disk
    }

    /// Lists the partition directories in the dir, ordered by name. Other directories are skipped.
    pub fn subdirs(&self) -> io::Result<Vec<Subdir>> {
        let entries = self.disk.list(&self.path)?;
        let subdirs = entries.iter().filter(|entry| entry.is_dir);
        Ok(subdirs.filter_map(|entry| Subdir::parse(&entry.name)).collect())
    }

    /// Returns the path of a partition's log. It need not exist.
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition.to_string())
    }

    /// Creates a partition's directory durably.
    pub fn create_partition(&self, partition: &TopicPartition) -> io::Result<PathBuf> {
        let path = self.partition_path(partition);
        self.disk.create_dir(&path)?;
        self.disk.sync_dir(&self.path)?;
        Ok(path)
    }

    /// Renames a partition's directory durably, so that a topic of the same name can be created at
    /// once. [`LogDir::remove`] deletes the files later.
    pub fn retire(
        &self,
        partition: &TopicPartition,
        how: RetireReason,
        unique: Uuid,
    ) -> io::Result<Subdir> {
        let to = how.subdir(partition, unique);
        self.rename(&Subdir::Partition(partition.clone()), &to)?;
        Ok(to)
    }

    fn rename(&self, from: &Subdir, to: &Subdir) -> io::Result<()> {
        self.disk.rename(&self.path.join(from.name()), &self.path.join(to.name()))?;
        self.disk.sync_dir(&self.path)
    }

    /// Deletes a retired directory and its content. This is slow: do not call it on a thread that
    /// serves requests. After a crash, the next startup deletes the remaining files.
    ///
    /// # Panics
    /// If the directory is a partition that was not retired.
    pub fn remove(&self, subdir: &Subdir) -> io::Result<()> {
        assert!(!matches!(subdir, Subdir::Partition(_)), "{} is in use", subdir.name());
        remove_tree(&self.disk, &self.path.join(subdir.name()))?;
        self.disk.sync_dir(&self.path)
    }

    /// Reads a checkpoint.
    pub fn read(&self, checkpoint: Checkpoint) -> Result<Offsets, ReadError> {
        checkpoint.read(&self.disk, &self.path)
    }

    /// Replaces a checkpoint.
    pub fn write(&self, checkpoint: Checkpoint, offsets: &Offsets) -> io::Result<()> {
        checkpoint.write(&self.disk, &self.path, offsets)
    }
}

/// Creates the directory if necessary, and takes its lock, which is held until the returned file is
/// dropped.
///
/// # Errors
/// [`OpenError::Locked`] if another process holds the lock.
pub fn lock(disk: &AnyDisk, path: &Path) -> Result<AnyFile, OpenError> {
    let failed = |operation| move |error| OpenError::Io { path: path.into(), operation, error };
    make_dir(disk, path).map_err(failed("create the directory"))?;
    let lock = disk.open(&path.join(LOCK_FILE_NAME), OpenMode::Create);
    let lock = lock.map_err(failed("open its lock file"))?;
    if lock.try_lock().map_err(failed("lock it"))? {
        Ok(lock)
    } else {
        Err(OpenError::Locked { path: path.into() })
    }
}

/// Returns the cluster ID stored in a dir, if there is one. Problems with the dir are ignored:
/// [`LogDir::open`] reports them.
pub fn cluster_of(disk: &AnyDisk, path: &Path) -> Option<ClusterId> {
    Identity::read(disk, path).ok()??.ok()?.cluster_id
}

/// The reason for renaming a partition's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetireReason {
    /// The directory is no longer needed. Its files are removed in the background.
    Delete,
    /// No topic claims it. It is kept for an operator to inspect, so that wrong metadata never
    /// destroys data.
    Stray,
}

impl RetireReason {
    fn subdir(self, partition: &TopicPartition, unique: Uuid) -> Subdir {
        match self {
            Self::Delete => Subdir::deleting(partition, unique),
            Self::Stray => Subdir::stray(partition, unique),
        }
    }
}

/// Returns the dir's identity. Writes it if the dir is empty, or has no directory ID or cluster ID
/// yet.
fn identify(disk: &AnyDisk, path: &Path, owner: &Owner) -> Result<Identity, OpenError> {
    let failed = |operation| move |error| OpenError::Io { path: path.into(), operation, error };
    let refused = |reason| OpenError::Identity { path: path.into(), reason };
    let found = Identity::read(disk, path).map_err(failed("read meta.properties"))?;
    let found = found.transpose().map_err(refused)?;
    let entries = disk.list(path).map_err(failed("list the directory"))?;
    let Some(stored) = found else {
        foreign::refuse_unidentified(path, &entries)?;
        let identity = Identity::fresh(owner);
        write_identity(disk, path, &identity)?;
        return Ok(identity);
    };
    // A dir gets its cluster ID before its first partition, so if it has partitions but no ID,
    // meta.properties has lost a line.
    let is_partition = |name: &str| matches!(Subdir::parse(name), Some(Subdir::Partition(_)));
    if stored.cluster_id.is_none() && entries.iter().any(|entry| is_partition(&entry.name)) {
        return Err(refused(IdentityError::Missing { key: "cluster.id" }));
    }
    let identity = stored.claim(owner).map_err(refused)?;
    if identity != stored {
        write_identity(disk, path, &identity)?;
    }
    Ok(identity)
}

fn write_identity(disk: &AnyDisk, path: &Path, identity: &Identity) -> Result<(), OpenError> {
    let written = replace(disk, path, identity::FILE_NAME, identity.to_text().as_bytes());
    let operation = "write meta.properties";
    written.map_err(|error| OpenError::Io { path: path.into(), operation, error })
}

/// Refuses a dir whose checkpoints a later release wrote. Damaged checkpoints count as missing.
fn refuse_later_checkpoints(disk: &AnyDisk, path: &Path) -> Result<(), OpenError> {
    for checkpoint in Checkpoint::ALL {
        match checkpoint.read(disk, path) {
            Err(ReadError::Malformed { path, reason: Malformed::Version { found } })
                if lines::is_later(&found) =>
            {
                let reason = Malformed::Version { found };
                return Err(OpenError::Newer(ReadError::Malformed { path, reason }));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Creates the dir and its missing parents durably.
fn make_dir(disk: &AnyDisk, path: &Path) -> io::Result<()> {
    let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && disk.list(dir).is_err();
    let missing: Vec<_> = path.ancestors().take_while(is_missing).collect();
    if missing.is_empty() {
        return Ok(());
    }
    disk.create_dir(path)?;
    for parent in missing.iter().filter_map(|dir| dir.parent()) {
        let is_working_dir = parent.as_os_str().is_empty();
        disk.sync_dir(if is_working_dir { Path::new(".") } else { parent })?;
    }
    Ok(())
}
