//! The log dirs of this broker, and the logs in them.

mod checkpoint_offsets;
mod checkpoints;
mod growth;
mod journals;
mod log_dir;
mod losses;
pub mod metadata_dir;
pub(crate) mod monitor;
mod move_requests;
pub(super) mod mover;
pub(crate) mod moves;
pub(crate) mod probe;
pub mod space;
mod trash;
mod unopened;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::ops::Index;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use config::BrokerConfig;
use parking_lot::Mutex;
use platform::{Platform, Random};
use protocol::ids::{Offset, TimestampMs, TopicId, TopicPartition};
use storage::checkpoint::Checkpoint;
use storage::dir::{
    self, ClusterId, DirectoryId, Generations, Move, Owner, RetireReason, Subdir, TrashedLog,
};
use storage::disk::Disk;
use storage::files::OpenFiles;
use storage::journal::LogId;
use storage::log::{Log, LogConfig, Lost, OpenContext, OpenError};

pub(crate) use self::journals::Journal;
pub use self::log_dir::{LogDir, LogDirId};
use self::monitor::Monitors;
pub(crate) use self::trash::TrashedCopy;
use self::unopened::Unopened;
use super::descriptors::budget;
use super::hosted::Key;

/// The log dirs, which are locked, and the offsets in their checkpoints.
#[derive(Debug)]
pub struct LogDirs {
    dirs: Vec<LogDir>,
    monitors: Monitors,
    files: OpenFiles,
    random: Random,
    /// The generations that the dirs have made durable.
    generations: Mutex<Generations>,
    /// The logs that were found but could not be opened. Their files and checkpoints are left alone
    /// until a retry succeeds: a new log in their place would start at 0, and its readers would
    /// lose their positions.
    unopened: Mutex<BTreeMap<TopicPartition, Unopened>>,
    /// The logs of deleted topics, by partition and log dir.
    trash: Mutex<BTreeMap<(Key, LogDirId), TrashedCopy>>,
    /// Incremented after each change of `trash`.
    trash_changes: AtomicU64,
}

impl Index<LogDirId> for LogDirs {
    type Output = LogDir;

    fn index(&self, id: LogDirId) -> &LogDir {
        &self.dirs[id.index()]
    }
}

/// A partition that was on disk when the broker started.
#[derive(Clone, Debug)]
pub(crate) struct FoundLog {
    pub(crate) partition: TopicPartition,
    pub(crate) log_dir: LogDirId,
}

/// The content of the log dirs when the broker started.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) logs: Vec<FoundLog>,
    /// The unfinished moves, each with its target dir.
    pub(crate) moves: Vec<(Move, LogDirId)>,
}

impl LogDirs {
    /// Opens the log dirs, which must not belong to different clusters. `has_metadata` is true if
    /// this node's metadata log exists.
    pub(crate) fn open(
        platform: &Platform,
        config: &BrokerConfig,
        has_metadata: bool,
    ) -> Result<Self, LogsError> {
        let Platform { disk, random, .. } = platform;
        let paths = &config.cluster.log_dirs;
        let node_id = config.cluster.node_id;
        let wanted = match config.node.cluster_id.as_deref() {
            Some(text) => {
                Some(ClusterId::new(text).ok_or_else(|| LogsError::ClusterId(text.to_owned()))?)
            }
            // The first dirs may be empty and have no cluster id.
            None => paths.iter().find_map(|path| dir::cluster_of(disk, path)),
        };
        let mut dirs = Vec::with_capacity(paths.len());
        for path in paths {
            let owner = Owner {
                node_id,
                cluster_id: wanted.clone(),
                fresh_directory_id: DirectoryId::from_random(random.uuid().as_u128()),
            };
            let store = dir::LogDir::open(disk, path, &owner)?;
            let opened = LogDir::open(LogDirId(dirs.len()), store, platform, config, dirs.first())?;
            dirs.push(opened);
        }
        let all = Vec::from_iter(dirs.iter().map(|dir| &dir.store));
        for log_dir in dir::check_siblings(&all, has_metadata, &config.log.log_dirs_lost)? {
            tracing::warn!(
                log_dir,
                "starting without the data of a lost log dir, as log.dirs.lost allows"
            );
        }
        let files = OpenFiles::new(disk.clone(), budget());
        Ok(Self {
            monitors: dirs.iter().map(|dir| Arc::clone(&dir.monitor)).collect(),
            dirs,
            files,
            random: random.clone(),
            generations: Mutex::default(),
            unopened: Mutex::default(),
            trash: Mutex::default(),
            trash_changes: AtomicU64::new(0),
        })
    }

    /// Returns the cluster that the dirs belong to, if there is one yet.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        let ids = self.stores().map(|dir| dir.identity().cluster_id.as_ref());
        ids.flatten().next().map(ClusterId::as_str)
    }

    /// Marks all dirs as belonging to this cluster.
    pub(crate) fn join(&mut self, cluster_id: &str) -> Result<(), LogsError> {
        let id = ClusterId::new(cluster_id);
        let id = id.ok_or_else(|| LogsError::ClusterId(cluster_id.to_owned()))?;
        Ok(self.dirs.iter_mut().try_for_each(|dir| dir.store.join(&id))?)
    }

    /// Returns the dirs, in the order of the configuration.
    pub fn iter(&self) -> std::slice::Iter<'_, LogDir> {
        self.dirs.iter()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = LogDirId> + Clone + use<> {
        (0..self.dirs.len()).map(LogDirId)
    }

    pub(crate) fn len(&self) -> usize {
        self.dirs.len()
    }

    pub(super) fn monitors(&self) -> Monitors {
        Arc::clone(&self.monitors)
    }

    /// Returns the files of each dir.
    pub(crate) fn stores(&self) -> impl Iterator<Item = &dir::LogDir> {
        self.iter().map(|dir| &dir.store)
    }

    /// Returns every partition in the dirs, and finishes any deletions that were interrupted when
    /// the broker stopped. A partition in two dirs is an error, unless one dir was restored from an
    /// older copy: then the restored replica is set aside.
    pub(crate) fn find(&self) -> io::Result<Found> {
        let mut found = Vec::<FoundLog>::new();
        let mut moves = Vec::new();
        let mut dir_by_partition = HashMap::new();
        let subdirs = dir::recover_moves(&self.stores().collect::<Vec<_>>())?;
        for (dir, subdirs) in self.iter().zip(subdirs) {
            let log_dir = dir.id;
            for subdir in subdirs {
                match subdir {
                    Subdir::Partition(partition) => {
                        if let Some(&first) = dir_by_partition.get(&partition) {
                            if self.set_aside_duplicate(&partition, first, log_dir)? == log_dir {
                                continue;
                            }
                            found.retain(|log| log.partition != partition);
                        }
                        dir_by_partition.insert(partition.clone(), log_dir);
                        found.push(FoundLog { partition, log_dir });
                    }
                    Subdir::Deleting(_) => dir.store.remove(&subdir)?,
                    Subdir::Future(_) => {
                        if let Some(unfinished) = Move::of(&subdir) {
                            moves.push((unfinished, log_dir));
                        }
                    }
                    Subdir::Trash(name) => {
                        if let Some(log) = TrashedLog::parse(&name) {
                            self.found_in_trash(log_dir, log)?;
                        }
                    }
                    Subdir::Stray(_) => {}
                }
            }
        }
        Ok(Found { logs: found, moves })
    }

    /// Renames one of the two directories of a partition to a stray, and returns its log dir. That
    /// is the outdated one, or the second if both are. If neither is, only an operator can choose.
    fn set_aside_duplicate(
        &self,
        partition: &TopicPartition,
        first: LogDirId,
        second: LogDirId,
    ) -> io::Result<LogDirId> {
        let outdated = if self[second].is_outdated() {
            second
        } else if self[first].is_outdated() {
            first
        } else {
            let first = self[first].path().display();
            let second = self[second].path().display();
            return Err(io::Error::other(format!(
                "partition {partition} is in two log dirs, {first} and {second}: move one of its directories away"
            )));
        };
        self[outdated].store.retire(partition, RetireReason::Stray, self.random.uuid())?;
        Ok(outdated)
    }

    /// Opens a log that was found. If that fails, the log is remembered with the reason.
    pub(crate) fn open_found(
        &self,
        found: &FoundLog,
        config: LogConfig,
        now: TimestampMs,
    ) -> Result<Log, OpenError> {
        let dir = &self[found.log_dir];
        let offset =
            |kind| dir.checkpoint_offsets().get(kind, &found.partition).unwrap_or(Offset::ZERO);
        let opening = OpenContext {
            topic_id: None,
            clean_shutdown: dir.store.last_shutdown().is_clean(),
            recovery_point: offset(Checkpoint::RecoveryPoint),
            log_start_offset: offset(Checkpoint::LogStart),
            now,
        };
        let opened = self.open_log(dir, config, opening, &found.partition).and_then(|mut log| {
            let explained_start = match dir.checkpoints.are_starts_intact {
                Some(true) => Some(opening.log_start_offset),
                Some(false) => Some(Offset::ZERO),
                // Kafka has written the checkpoint, so there is no checksum to rely on.
                None => None,
            };
            // The log begins later than the checkpoint explains. Either the oldest segments are
            // missing, or the checkpoint is damaged, or a crash has interrupted a deletion.
            if let Some(start) = explained_start
                && start < log.start_offset()
            {
                log.mark_suspect(start)?;
            }
            // Otherwise new records at the lost offsets would count as durable.
            if log.lost().is_some() {
                dir.lock_checkpoints().lower(&found.partition, log.end_offset())?;
            }
            Ok(log)
        });
        opened.inspect_err(|error| self.record_unopened(found, error))
    }

    /// Returns the id of the topic that a log belongs to, if its directory names it.
    pub(crate) fn topic_id(&self, found: &FoundLog) -> Option<TopicId> {
        let dir = &self[found.log_dir].store;
        let path = dir.partition_path(&found.partition);
        storage::checkpoint::partition_metadata::read(dir.disk(), &path).ok().flatten()
    }

    /// Creates a log in this log dir, or in the dir of an earlier, unfinished attempt.
    pub(crate) fn create(
        &self,
        partition: &TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
        now: TimestampMs,
        log_dir: LogDirId,
    ) -> Result<(LogDirId, Log), OpenError> {
        let is_online = |id: &LogDirId| !self[*id].has_failed();
        let id = match self.dir_containing(partition) {
            Some(id) if is_online(&id) => id,
            // A second directory with the same name would prevent the next start.
            Some(id) => {
                let dir = self[id].path().display();
                let reason = format!("its directory is in the failed log dir {dir}");
                return Err(io::Error::other(reason).into());
            }
            None if is_online(&log_dir) => log_dir,
            None => return Err(io::Error::other("every log dir has failed").into()),
        };
        // Taking the lock ensures that no checkpoint write in progress can later store the offsets
        // of an earlier log with this name.
        self[id].lock_checkpoints().forget(partition)?;
        self[id].store.create_partition(partition)?;
        let opening = OpenContext {
            topic_id: Some(topic_id),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now,
        };
        Ok((id, self.open_log(&self[id], config, opening, partition)?))
    }

    /// Returns the log dir that has a directory for this partition.
    fn dir_containing(&self, partition: &TopicPartition) -> Option<LogDirId> {
        let is_there = |dir: &dir::LogDir| dir.disk().list(&dir.partition_path(partition)).is_ok();
        self.iter().find(|dir| is_there(&dir.store)).map(LogDir::id)
    }

    fn open_log(
        &self,
        dir: &LogDir,
        config: LogConfig,
        opening: OpenContext,
        partition: &TopicPartition,
    ) -> Result<Log, OpenError> {
        let path = dir.store.partition_path(partition);
        let journal_dir = self.journal_dir(dir, partition)?;
        let journal = (&self[journal_dir].journal, LogId(self.random.seed()));
        let (log, recovery) = Log::open_journaled(&self.files, &path, config, opening, journal)?;
        if let Some(truncation) = &recovery.truncated {
            tracing::warn!(%partition, ?truncation, end = log.end_offset().get(), "truncated a log that was not closed cleanly");
        }
        if let Some(Lost { from, up_to }) = recovery.lost {
            tracing::error!(
                %partition, directory = %path.display(), from = from.get(), up_to = up_to.get(), end = log.end_offset().get(),
                "records that were on disk are missing: files were truncated, removed or damaged. Unless another replica has them, the partition serves the remaining records. To recover the others, stop the broker and restore the directory before more is written"
            );
        }
        Ok(log)
    }

    /// Marks the dirs as cleanly closed, except for those that have failed, or have a log that was
    /// never opened and may still need recovery.
    pub(crate) fn close(&self, broker_epoch: i64) {
        let are_all_logs_open =
            |id| self.unopened.lock().values().all(|reason| reason.log_dir != id);
        for LogDir { id, store: dir, journal, .. } in self.iter() {
            let path = dir.path().to_owned();
            if dir.health().failure().is_none()
                && are_all_logs_open(*id)
                && !self.is_replay_pending(*id)
                && let Err(error) = journal.discard(dir).and_then(|()| dir.close(broker_epoch))
            {
                tracing::warn!(log_dir = %path.display(), %error, "cannot mark the log dir as closed; the next start will recover it");
            }
        }
    }
}

/// The reason why the log dirs cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogsError {
    /// `cluster.id` is not valid.
    #[error("invalid cluster.id {0:?}: must be a single line without leading or trailing spaces")]
    ClusterId(String),
    /// One of the log dirs cannot be opened.
    #[error(transparent)]
    Dir(#[from] dir::OpenError),
    /// The log dirs do not belong together, or one of them is missing.
    #[error(transparent)]
    Siblings(#[from] dir::SiblingsError),
    /// The files that describe the last process cannot be read or written.
    #[error("cannot check whether the log dirs are as the last process left them: {0}")]
    LastProcess(#[from] io::Error),
}
