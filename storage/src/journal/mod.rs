//! The write-ahead journal of a log dir: makes small appends to any number of logs durable with one
//! write and one sync (docs/decisions/journal.md).
//!
//! ```text
//! under a log's lock   log.journal_task(..)            the bytes that are not durable yet
//! without it           journal.append(..)              copies those of many logs, and syncs once
//! under the lock       log.journaled(..)               the records may be acknowledged
//! seconds later        journal.begin_checkpoint(..)    returns the logs to flush
//!                      journal.finish_checkpoint(..)   releases their entries
//!                      journal.erase(..)               overwrites released entries with zeros
//! ```
//! The journal is only an optimization. Whenever it does not accept an append, an ordinary flush
//! makes that append durable. It exists from the first append until a clean shutdown, or until it
//! has been replayed after a crash. `meta.properties` has its salt for that time.
//!
//! # Structure
//!
//! The journal is a sequence of numbered *blocks* in a ring of preallocated files. A block is one
//! write. Each of its *entries* has a copy of some bytes of a segment, their position, and the
//! [id](LogId) of their log. Each block also states the *tail*: the oldest block with bytes that
//! may not be synced in their segment yet. A *checkpoint* syncs segments, and thus advances the
//! tail, so that the files before it can be reused.
//!
//! # After a crash
//!
//! 1. [`Journal::open`] finds the newest intact block, and collects the entries from its tail on.
//!    A missing block in that range, or a missing file, is [damage](Journal::damage).
//! 2. [`Log::open_journaled`](crate::log::Log::open_journaled) writes the entries of one log back
//!    into its segments, syncs them, and revokes the log's id, so that they are never applied
//!    again. The log's ordinary recovery follows. If entries may be missing, the log is marked as
//!    [suspect](crate::log::Log::suspect_from). After a crash, the broker compares every log with
//!    the other replicas before it leads, but only a suspect one waits for them without a time
//!    limit. A partition that was moved to another log dir after the crash is restored from
//!    the journal that [has its entries](Journal::has_entries_for).
//! 3. [`Journal::discard`] removes the old journal once all logs are open. Until then, the journal
//!    accepts no appends. After another crash, these steps are repeated, but the entries of a
//!    revoked id are skipped.

mod backlog;
mod block;
mod eraser;
mod file_pool;
mod log_id;
mod replay;
mod salt;
mod target;
mod writer;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use self::backlog::Backlog;
pub use self::backlog::DirtyLog;
use self::block::{ALIGNMENT, HEADER_LEN};
pub use self::block::{Block, Extent, Header, blocks};
use self::file_pool::FilePool;
pub use self::log_id::LogId;
use self::replay::Replay;
pub(crate) use self::replay::Replayed;
use self::writer::Writer;
use crate::dir::{LogDir, OpenError};
use crate::disk::{AnyDisk, AnyFile, DiskFile, if_exists, is_resource_exhausted, remove_tree};
use crate::files::OpenFiles;
use crate::lock;

/// The name of the journal's directory in a log dir.
pub const DIR_NAME: &str = "sapwood-journal";

/// The maximum number of files that one call erases.
const FILES_ERASED_MAX: usize = 4;

/// The maximum number of files that are created ahead of their use.
const SPARE_FILES_MAX: u64 = 8;

/// The bounds of a journal.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The size of each file, a multiple of 4,096. A replay must use the same size.
    pub file_bytes: usize,
    /// The maximum number of files.
    pub files_max: u32,
    /// A log with more new bytes than this syncs its own segment, so that a bulk load is not
    /// written twice.
    pub extent_bytes_max: u32,
    /// The maximum number of logs with entries. Each keeps a file open.
    pub logs_max: usize,
}

impl Limits {
    /// The limits for a real disk.
    pub const DEFAULT: Self = Self {
        file_bytes: 1 << 20,
        files_max: 256,
        extent_bytes_max: 64 << 10,
        logs_max: usize::MAX,
    };

    /// Limits that a simulation reaches within seconds.
    pub const TINY: Self =
        Self { file_bytes: 32 << 10, files_max: 12, extent_bytes_max: 4 << 10, logs_max: 24 };
}

/// The bytes of a log that are not durable yet.
#[derive(Debug)]
#[must_use = "nothing is durable until the journal has written it"]
pub struct JournalTask {
    pub(crate) extent: Extent,
    pub(crate) segment: Arc<AnyFile>,
}

/// The proof that the journal has made a task durable, for
/// [`Log::journaled`](crate::log::Log::journaled).
#[derive(Clone, Copy, Debug)]
pub struct Journaled(pub(crate) Extent);

/// The journal of one log dir. `T` is the caller's handle for a log. One thread may append while
/// another runs checkpoints.
/// Each method with a `dir` argument may block. After any error, the caller must
/// [fail](crate::dir::Health) the dir.
#[derive(Debug)]
pub struct Journal<T> {
    limits: Limits,
    salt: u64,
    /// The journal of the last process, which must not be overwritten until every log has been
    /// restored.
    replay: Mutex<Option<Arc<Replay>>>,
    pool: FilePool,
    /// Locked before `backlog`, and during writes.
    writer: Mutex<Option<Writer>>,
    backlog: Mutex<Backlog<T>>,
}

impl<T: Clone> Journal<T> {
    /// Reads the journal that the last process has left, if any. `salt` is a new random number that
    /// clients cannot guess.
    ///
    /// # Panics
    /// If the largest extent does not fit into a file.
    pub fn open(dir: &LogDir, limits: Limits, salt: u64) -> Result<Self, OpenError> {
        // One page is for the headers, and one is reserved at the end of each file.
        assert!(
            limits.extent_bytes_max as usize + 2 * ALIGNMENT <= limits.file_bytes,
            "the largest extent fits into a file"
        );
        let mut replay = None;
        if let Some(old_salt) = salt::recover(dir)? {
            let path = dir.path().join(DIR_NAME);
            let unreadable = |error| OpenError::Io {
                path: dir.path().into(),
                operation: "read its journal",
                error,
            };
            let old_journal = Replay::read(dir.disk(), path, old_salt, limits.file_bytes);
            replay = Some(Arc::new(old_journal.map_err(unreadable)?));
        }
        Ok(Self {
            limits,
            salt,
            replay: Mutex::new(replay),
            pool: FilePool::new(limits),
            writer: Mutex::default(),
            backlog: Mutex::new(Backlog::new()),
        })
    }

    /// Returns the limits.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Returns the size of the journal's files.
    pub fn size_bytes(&self) -> u64 {
        u64::from(self.pool.files()) * self.limits.file_bytes as u64
    }

    /// Returns whether the journal of the last process still exists. Until [`Journal::discard`],
    /// this one accepts no appends.
    pub fn is_replaying(&self) -> bool {
        lock(&self.replay).is_some()
    }

    /// Describes the damage to the journal of the last process, if there is any.
    pub fn damage(&self) -> Option<String> {
        lock(&self.replay).as_ref()?.damage.clone()
    }

    /// Returns whether the journal of the last process has entries for the log in this directory.
    /// This blocks, and fails if the directory exists but cannot be listed.
    pub fn has_entries_for(&self, disk: &AnyDisk, partition_dir: &Path) -> io::Result<bool> {
        let replay = lock(&self.replay).clone();
        replay.map_or(Ok(false), |replay| replay.has_entries_for(disk, partition_dir))
    }

    /// Applies the journal of the last process, if there is one, to the log in this directory.
    pub(crate) fn replay(&self, files: &OpenFiles, partition_dir: &Path) -> io::Result<Replayed> {
        // The lock is released first, so that logs can be replayed in parallel.
        let replay = lock(&self.replay).clone();
        match replay {
            Some(replay) => replay.apply(files, partition_dir),
            None => Ok(Replayed::default()),
        }
    }

    /// Removes the journal from the disk. Call this when all logs have been opened after a crash,
    /// or closed.
    pub fn discard(&self, dir: &LogDir) -> io::Result<()> {
        // The salt is removed first. Otherwise, a crash could leave a journal that seems damaged.
        if self.is_replaying() || self.pool.files() > 0 {
            salt::detach(dir)?;
        }
        if_exists(remove_tree(dir.disk(), &dir.path().join(DIR_NAME)))?;
        *lock(&self.replay) = None;
        Ok(())
    }

    /// Makes the tasks durable, usually with one sync. Returns a result for each, or `None` if its
    /// log must be flushed instead.
    pub fn append(
        &self,
        dir: &LogDir,
        tasks: &[(T, JournalTask)],
    ) -> io::Result<Vec<Option<Journaled>>> {
        let mut writer = lock(&self.writer);
        // The first append creates the journal, unless it would overwrite that of the last process.
        if writer.is_none() && !self.is_replaying() && self.pool.grow_to(dir, 1)? {
            *writer = unless_exhausted(self.begin(dir))?;
        }
        let mut results = Vec::with_capacity(tasks.len());
        if let Some(writer) = &mut *writer {
            while results.len() < tasks.len() {
                let remaining = &tasks[results.len()..];
                // A file system that copies on write can be too full to overwrite a file.
                let written = unless_exhausted(self.append_block(dir, writer, remaining))?;
                let Some(Some(block_results)) = written else { break };
                results.extend(block_results);
            }
        }
        // The remaining tasks have found no space in the journal.
        results.resize(tasks.len(), None);
        Ok(results)
    }

    /// Creates the writer. It writes a first block before it stores the salt, so that a replay can
    /// take a journal without blocks for a damaged one.
    fn begin(&self, dir: &LogDir) -> io::Result<Writer> {
        let mut writer = Writer::new(dir, &self.pool, self.salt, self.limits.file_bytes)?;
        writer.write_empty(&self.pool, None)?;
        salt::attach(dir, self.salt)?;
        Ok(writer)
    }

    /// Writes as many tasks as fit into one block. Returns their results, or `None` if the journal
    /// is full.
    fn append_block(
        &self,
        dir: &LogDir,
        writer: &mut Writer,
        tasks: &[(T, JournalTask)],
    ) -> io::Result<Option<Vec<Option<Journaled>>>> {
        let (_, first_task) = &tasks[0];
        let block_bytes_min = HEADER_LEN + first_task.extent.entry_len();
        if !writer.ensure_space(dir, &self.pool, block_bytes_min, self.tail())? {
            return Ok(None);
        }
        writer.block.begin();
        let mut results = Vec::with_capacity(tasks.len());
        for (owner, task) in tasks {
            let JournalTask { extent, segment } = task;
            if writer.block.len() + extent.entry_len() > writer.free_bytes() {
                break;
            }
            // The log enters the backlog before the block is written, so that the tail in the
            // block's own header covers this entry.
            let is_admitted =
                lock(&self.backlog).add(owner, task, writer.sequence, self.limits.logs_max);
            // An empty extent is durable already. A read fails if the log was truncated meanwhile.
            let is_journaled =
                is_admitted && (extent.len == 0 || writer.block.push(extent, segment).is_ok());
            results.push(is_journaled.then_some(Journaled(*extent)));
        }
        let has_entries = writer.block.len() > HEADER_LEN;
        if has_entries {
            let bytes = writer.write(&self.pool, self.tail())?;
            lock(&self.backlog).journal_bytes += bytes as u64;
        }
        Ok(Some(results))
    }

    fn tail(&self) -> Option<u64> {
        lock(&self.backlog).tail
    }

    /// Returns whether no log waits for a checkpoint, and all records are erased.
    pub fn is_idle(&self) -> bool {
        self.tail().is_none()
            && lock(&self.writer).as_ref().is_none_or(|writer| writer.eraser.is_done())
    }

    /// Adds the files that the next appends may need, so that they do not have to wait for them.
    /// Call this before each checkpoint.
    pub fn grow_ahead(&self, dir: &LogDir) -> io::Result<()> {
        let live_files = lock(&self.writer).as_ref().map(Writer::live_files);
        let Some(live_files) = live_files else { return Ok(()) };
        // The spare files allow for three times the appends since the last checkpoint.
        let recent_bytes = lock(&self.backlog).recent_bytes();
        let spare_files = 1 + 3 * recent_bytes / self.limits.file_bytes as u64;
        self.pool.grow_to(dir, live_files + spare_files.min(SPARE_FILES_MAX) as u32)?;
        Ok(())
    }

    /// Starts the writeback of the segments that are due, `elapsed` after the previous call.
    /// Returns the logs that must now be flushed or [synced](DirtyLog::sync). This blocks.
    pub fn begin_checkpoint(&self, elapsed: Duration) -> Vec<DirtyLog<T>> {
        let segments = lock(&self.backlog).advance(elapsed, self.pool.capacity_bytes());
        for segment in segments.iter() {
            segment.start_writeback();
        }
        lock(&self.backlog).take_due()
    }

    /// Releases the entries of the logs from [`Journal::begin_checkpoint`], once all are synced.
    /// Never call this after a sync in the dir has failed.
    ///
    /// If nothing was appended during the checkpoint, it writes an empty block. That shortens a
    /// replay, and proves that the previous block was not torn.
    pub fn finish_checkpoint(&self, dir: &LogDir) -> io::Result<()> {
        let Some(writer) = &mut *lock(&self.writer) else { return Ok(()) };
        let mut backlog = lock(&self.backlog);
        backlog.release();
        let tail = backlog.tail;
        let is_quiet = backlog.recent_bytes() == 0;
        drop(backlog);
        if !is_quiet || writer.is_sealed_at(tail) {
            return Ok(());
        }
        // The empty block is optional, so a lack of space is no error.
        unless_exhausted(self.seal(dir, writer, tail))?;
        Ok(())
    }

    /// Writes an empty block with this tail, unless the journal is full.
    fn seal(&self, dir: &LogDir, writer: &mut Writer, tail: Option<u64>) -> io::Result<()> {
        if writer.ensure_space(dir, &self.pool, HEADER_LEN, tail)? {
            writer.write_empty(&self.pool, tail)?;
        }
        Ok(())
    }

    /// Erases some of the records that were released a while ago, `elapsed` after the previous
    /// call. Call this after each checkpoint.
    pub fn erase(&self, dir: &LogDir, elapsed: Duration) -> io::Result<()> {
        if let Some(writer) = &mut *lock(&self.writer) {
            writer.eraser.advance(elapsed, writer.saved_tail);
        }
        let path = dir.path().join(DIR_NAME);
        for _ in 0..FILES_ERASED_MAX {
            // The lock is taken for each file, so that appends wait for one file at most.
            let Some(writer) = &mut *lock(&self.writer) else { break };
            let erased = unless_exhausted(writer.eraser.erase_next(dir.disk(), &path))?;
            if erased != Some(true) {
                break;
            }
        }
        Ok(())
    }
}

fn file_name(number: u32) -> String {
    format!("{number:03}")
}

/// Converts a lack of space or descriptors to `None`.
fn unless_exhausted<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_resource_exhausted(&error) => Ok(None),
        result => result.map(Some),
    }
}
