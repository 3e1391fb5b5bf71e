//! The log dirs of this broker, and the logs in them.

mod checkpoints;
mod journals;
mod losses;
mod trash;
mod unopened;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;

use config::BrokerConfig;
use parking_lot::Mutex;
use platform::{Platform, Random};
use protocol::ids::{Offset, TimestampMs, TopicId, TopicPartition};
use storage::checkpoint::{Checkpoint, Offsets, start_checksum};
use storage::dir::{
    self, ClusterId, DirectoryId, Folder, Freshness, Generations, LogDir, Move, Owner, Retire,
    TrashedLog,
};
use storage::disk::{AnyDisk, Disk};
use storage::files::OpenFiles;
use storage::journal::LogId;
use storage::log::{Log, LogConfig, Lost, OpenError, Opening};
use tokio::sync::Notify;

pub(crate) use self::journals::Journal;
pub(crate) use self::trash::TrashedCopy;
use self::unopened::Unopened;
use super::checkpoint_offsets::CheckpointOffsets;
use crate::node::descriptors::budget;
use crate::node::replication::following::Key;

/// The log dirs, which are locked, and the offsets in their checkpoints.
#[derive(Debug)]
pub struct Logs {
    dirs: Vec<Dir>,
    files: OpenFiles<AnyDisk>,
    random: Random,
    /// The state of each dir, compared with how the last process left it.
    dir_freshness: Vec<Freshness>,
    /// The generations that the dirs have made durable.
    generations: Mutex<Generations>,
    /// The logs that were found but could not be opened. Their files and checkpoints are left alone until a
    /// retry succeeds: a new log in their place would start at 0, and its readers would lose their positions.
    unopened: Mutex<BTreeMap<TopicPartition, Unopened>>,
    /// The logs of deleted topics, by partition and log dir.
    trash: Mutex<BTreeMap<(Key, usize), TrashedCopy>>,
}

#[derive(Debug)]
struct Dir {
    dir: LogDir<AnyDisk>,
    journal: Journal,
    /// Held while its checkpoints are written.
    write_lock: Mutex<()>,
    /// The offsets in its checkpoints, or those about to be written. Only the holder of [`Logs::lock_checkpoints`] changes and
    /// writes them. This mutex is never held during a disk write, because other threads lock it while they hold a partition's lock.
    points: Mutex<CheckpointOffsets>,
    /// The checkpoints whose files may differ from `points`, because a write has failed. Only the holder of `write_lock` uses them.
    unsaved: Mutex<BTreeSet<Checkpoint>>,
    /// Notified when its checkpoints should be written early.
    checkpoints_wanted: Notify,
    /// True if the log start offsets matched their checksum at startup. `None` if Kafka or an earlier release has written them.
    are_starts_intact: Option<bool>,
}

/// A partition that was on disk when the broker started.
#[derive(Clone, Debug)]
pub(crate) struct FoundLog {
    pub(crate) partition: TopicPartition,
    pub(crate) log_dir: usize,
}

/// The content of the log dirs when the broker started.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) logs: Vec<FoundLog>,
    /// The unfinished moves, each with its target dir.
    pub(crate) moves: Vec<(Move, usize)>,
}

impl Logs {
    /// Opens the log dirs, which must not belong to different clusters. `has_metadata` is true if this node's metadata log exists.
    pub(crate) fn open(
        platform: &Platform,
        config: &BrokerConfig,
        has_metadata: bool,
    ) -> Result<Self, LogsError> {
        let Platform { disk, random, .. } = platform;
        let (paths, node_id) = (&config.cluster.log_dirs, config.cluster.node_id);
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
            let dir = LogDir::open(disk, path, &owner)?;
            let journal = journals::open(platform, &dir, paths.len())?;
            dirs.push(Dir::read(dir, journal));
        }
        let all: Vec<&LogDir<AnyDisk>> = dirs.iter().map(|dir| &dir.dir).collect();
        for log_dir in dir::check_siblings(&all, has_metadata, &config.log.log_dirs_lost)? {
            tracing::warn!(
                log_dir,
                "starting without the data of a lost log dir, as log.dirs.lost allows"
            );
        }
        let files = OpenFiles::new(disk.clone(), budget());
        let dir_freshness = vec![Freshness::Current; dirs.len()];
        Ok(Self {
            dirs,
            files,
            random: random.clone(),
            dir_freshness,
            generations: Mutex::default(),
            unopened: Mutex::default(),
            trash: Mutex::default(),
        })
    }

    /// Returns the cluster that the dirs belong to, if there is one yet.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        let ids = self.dirs().map(|dir| dir.identity().cluster_id.as_ref());
        ids.flatten().next().map(ClusterId::as_str)
    }

    /// Marks all dirs as belonging to this cluster.
    pub(crate) fn join(&mut self, cluster_id: &str) -> Result<(), LogsError> {
        let id = ClusterId::new(cluster_id);
        let id = id.ok_or_else(|| LogsError::ClusterId(cluster_id.to_owned()))?;
        Ok(self.dirs.iter_mut().try_for_each(|dir| dir.dir.join(&id))?)
    }

    /// Returns the dirs, in the order of the configuration.
    pub fn dirs(&self) -> impl ExactSizeIterator<Item = &LogDir<AnyDisk>> {
        self.dirs.iter().map(|dir| &dir.dir)
    }

    pub(crate) fn dir(&self, number: usize) -> &LogDir<AnyDisk> {
        &self.dirs[number].dir
    }

    /// Returns every partition in the dirs, and finishes any deletions that were interrupted when the broker stopped. A partition
    /// in two dirs is an error, unless one dir was restored from an older copy: then the restored replica is set aside.
    pub(crate) fn find(&self) -> io::Result<Found> {
        let (mut found, mut moves) = (Vec::<FoundLog>::new(), Vec::new());
        let mut places = HashMap::new();
        let folders = dir::recover_moves(&self.dirs().collect::<Vec<_>>())?;
        for (log_dir, (dir, folders)) in self.dirs().zip(folders).enumerate() {
            for folder in folders {
                match folder {
                    Folder::Partition(partition) => {
                        if self.is_outdated(log_dir) && places.contains_key(&partition) {
                            dir.retire(&partition, Retire::Stray, self.random.uuid())?;
                            continue;
                        }
                        if let Some(other) = places.insert(partition.clone(), log_dir) {
                            if self.is_outdated(other) {
                                self.dir(other).retire(
                                    &partition,
                                    Retire::Stray,
                                    self.random.uuid(),
                                )?;
                                found.retain(|found| found.partition != partition);
                                found.push(FoundLog { partition, log_dir });
                                continue;
                            }
                            let [first, second] =
                                [other, log_dir].map(|number| self.dir(number).path().display());
                            return Err(io::Error::other(format!(
                                "partition {partition} is in two log dirs, {first} and {second}: move one of its directories away"
                            )));
                        }
                        found.push(FoundLog { partition, log_dir });
                    }
                    Folder::Deleting(_) => dir.remove(&folder)?,
                    Folder::Future(_) => moves.extend(Move::of(&folder).map(|one| (one, log_dir))),
                    Folder::Trash(name) => TrashedLog::parse(&name)
                        .map_or(Ok(()), |log| self.found_in_trash(log_dir, log))?,
                    Folder::Stray(_) => {}
                }
            }
        }
        Ok(Found { logs: found, moves })
    }

    /// Opens a log that was found. If that fails, the log is remembered with the reason.
    pub(crate) fn open_found(
        &self,
        found: &FoundLog,
        config: LogConfig,
        now: TimestampMs,
    ) -> Result<Log<AnyDisk>, OpenError> {
        let dir = &self.dirs[found.log_dir];
        let offset =
            |offsets: &Offsets| offsets.get(&found.partition).copied().unwrap_or(Offset::ZERO);
        let points = dir.points.lock();
        let opening = Opening {
            topic_id: None,
            clean_shutdown: dir.dir.last_shutdown().is_clean(),
            recovery_point: offset(&points.recovery),
            log_start_offset: offset(&points.start),
            now,
        };
        drop(points);
        let opened = self.open_log(dir, config, opening, &found.partition).and_then(|mut log| {
            // Either the oldest segments are missing, or the checkpoint is damaged, or a crash has interrupted a deletion.
            let explained = dir
                .are_starts_intact
                .map(|is| if is { opening.log_start_offset } else { Offset::ZERO });
            if let Some(start) = explained.filter(|start| *start < log.start_offset()) {
                log.mark_suspect(start)?;
            }
            if log.lost().is_some() {
                self.lower(
                    &self.lock_checkpoints(found.log_dir),
                    &found.partition,
                    log.end_offset(),
                )?;
            }
            Ok(log)
        });
        opened.inspect_err(|error| self.note_unopened(found, error))
    }

    /// Returns the id of the topic that a log belongs to, if its directory names it.
    pub(crate) fn topic_id(&self, found: &FoundLog) -> Option<TopicId> {
        let dir = &self.dirs[found.log_dir].dir;
        storage::checkpoint::partition_metadata::read(
            dir.disk(),
            &dir.partition_path(&found.partition),
        )
        .ok()
        .flatten()
    }

    /// Creates a log in this log dir, or in the dir of an earlier, unfinished attempt.
    pub(crate) fn create(
        &self,
        partition: &TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
        now: TimestampMs,
        log_dir: usize,
    ) -> Result<(usize, Log<AnyDisk>), OpenError> {
        let works = |number: &usize| self.dir(*number).health().failure().is_none();
        let number = match self.begun(partition) {
            Some(number) if works(&number) => number,
            // A second directory with the same name would prevent the next start.
            Some(number) => {
                let dir = self.dir(number).path().display();
                let why = format!("its directory is in the failed log dir {dir}");
                return Err(io::Error::other(why).into());
            }
            None if works(&log_dir) => log_dir,
            None => return Err(io::Error::other("every log dir has failed").into()),
        };
        // Taking the lock ensures that no checkpoint write in progress can later store the offsets of an earlier log with this name.
        self.forget(&self.lock_checkpoints(number), partition)?;
        self.dir(number).create_partition(partition)?;
        let opening = Opening {
            topic_id: Some(topic_id),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now,
        };
        Ok((number, self.open_log(&self.dirs[number], config, opening, partition)?))
    }

    /// Returns the dir that has a directory for this partition.
    fn begun(&self, partition: &TopicPartition) -> Option<usize> {
        let is_there =
            |dir: &LogDir<AnyDisk>| dir.disk().list(&dir.partition_path(partition)).is_ok();
        self.dirs().position(is_there)
    }

    fn open_log(
        &self,
        Dir { dir, journal, .. }: &Dir,
        config: LogConfig,
        opening: Opening,
        partition: &TopicPartition,
    ) -> Result<Log<AnyDisk>, OpenError> {
        let path = dir.partition_path(partition);
        // An operator may have moved the partition to another log dir since the crash.
        let mut others = self.dirs.iter().filter(|other| other.dir.path() != dir.path());
        let origin = others.find(|other| other.journal.has_entries_for(dir.disk(), &path));
        let journal = (origin.map_or(journal, |it| &it.journal), LogId(self.random.seed()));
        let (log, recovery) = Log::open_journaled(&self.files, &path, config, opening, journal)?;
        if let Some(cut) = &recovery.cut {
            tracing::warn!(%partition, ?cut, end = log.end_offset().get(), "truncated a log that was not closed cleanly");
        }
        if let Some(Lost { from, up_to }) = recovery.lost {
            tracing::error!(
                %partition, folder = %path.display(), from = from.get(), up_to = up_to.get(), end = log.end_offset().get(),
                "records that were on disk are missing: files were truncated, removed or damaged. Unless another replica has them, the partition serves the remaining records. To recover the others, stop the broker and restore the directory before more is written"
            );
        }
        Ok(log)
    }

    /// Marks the dirs as cleanly closed, except for those that have failed, or have a log that was
    /// never opened and may still need recovery.
    pub(crate) fn close(&self, broker_epoch: i64) {
        let is_whole = |number| self.unopened.lock().values().all(|why| why.log_dir != number);
        for (number, Dir { dir, journal, .. }) in self.dirs.iter().enumerate() {
            let path = dir.path().to_owned();
            if dir.health().failure().is_none()
                && is_whole(number)
                && let Err(error) = journal.discard(dir).and_then(|()| dir.close(broker_epoch))
            {
                tracing::warn!(log_dir = %path.display(), %error, "cannot mark the log dir as closed; the next start will recover it");
            }
        }
    }
}

impl Dir {
    fn read(dir: LogDir<AnyDisk>, journal: Journal) -> Self {
        let read = |checkpoint| {
            dir.read(checkpoint).unwrap_or_else(|error| {
                tracing::warn!(log_dir = %dir.path().display(), %error, "cannot read a checkpoint; reading the logs instead");
                Offsets::new()
            })
        };
        let points = CheckpointOffsets {
            recovery: read(Checkpoint::RecoveryPoint),
            start: read(Checkpoint::LogStart),
            high_watermark: read(Checkpoint::HighWatermark),
            cleaner: read(Checkpoint::Cleaner),
        };
        let are_starts_intact = start_checksum::matches(dir.disk(), dir.path(), &points.start);
        let unsaved = (are_starts_intact != Some(true)).then_some(Checkpoint::LogStart);
        let (write_lock, points) = (Mutex::new(()), Mutex::new(points));
        Self {
            dir,
            journal,
            write_lock,
            points,
            unsaved: Mutex::new(unsaved.into_iter().collect()),
            are_starts_intact,
            checkpoints_wanted: Notify::new(),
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
