//! The checkpoints of a log dir.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use platform::Platform;
use protocol::ids::{Offset, TopicPartition};
use storage::checkpoint::{Checkpoint, Offsets, start_checksum};
use storage::dir::{self, CheckpointFile, TrashedLog};
use tokio::sync::Notify;

use super::checkpoint_offsets::CheckpointOffsets;
use super::{LogDir, LogDirId, LogDirs};
use crate::logs::hosted::HostedPartition;

/// The order in which checkpoints are written. The log start offset comes first: without it,
/// deleted records below the recovery point would count as lost.
const ORDER: [Checkpoint; 4] = [
    Checkpoint::LogStart,
    Checkpoint::RecoveryPoint,
    Checkpoint::HighWatermark,
    Checkpoint::Cleaner,
];

/// The number of partitions up to which a checkpoint is replaced for each change: it fills about
/// one page.
const SMALL_MAX: usize = 128;

/// The state of a log dir's checkpoints.
#[derive(Debug)]
pub(super) struct Checkpoints {
    /// Held while they are written.
    write_lock: Mutex<()>,
    /// Their offsets, or those about to be written. Only the holder of a [`CheckpointGuard`]
    /// changes and writes them. This mutex is never held during a disk write, because other threads
    /// lock it while they hold a partition's lock.
    checkpoint_offsets: Mutex<CheckpointOffsets>,
    /// Their files, in [`ORDER`]. Only the holder of `write_lock` uses them.
    files: Mutex<[CheckpointFile; 4]>,
    /// True if the next checkpoint must include every log, and replace the files.
    wants_full_checkpoint: AtomicBool,
    /// True if the last checkpoint of the partitions' offsets has failed.
    is_failing: AtomicBool,
    /// Notified when they should be written early.
    wanted: Notify,
    /// True if the log start offsets matched their checksum at startup. `None` if Kafka has written
    /// them.
    pub(super) are_starts_intact: Option<bool>,
}

impl Checkpoints {
    /// Reads the files. One that is unreadable counts as empty.
    pub(super) fn read(dir: &dir::LogDir, platform: &Platform) -> Self {
        let read = |checkpoint: Checkpoint| {
            dir.read(checkpoint).unwrap_or_else(|error| {
                tracing::warn!(log_dir = %dir.path().display(), %error, "cannot read a checkpoint; reading the logs instead");
                Offsets::new()
            })
        };
        let mut checkpoint_offsets = CheckpointOffsets::new(Checkpoint::ALL.map(read));
        let starts = checkpoint_offsets.of(Checkpoint::LogStart);
        let are_starts_intact = start_checksum::matches(dir.disk(), dir.path(), starts);
        if are_starts_intact == Some(false) {
            let file = dir.path().join(Checkpoint::LogStart.file_name());
            tracing::warn!(
                file = %file.display(),
                "the log start offsets do not match their checksum, after damage or an interrupted write; deleted records may be \
                 readable again"
            );
        }
        // A simulation has few partitions, and must exercise both formats.
        let small_max = if platform.workers.are_simulated() { 1 } else { SMALL_MAX };
        let mut files = ORDER.map(|checkpoint| CheckpointFile::open(dir, checkpoint, small_max));
        for file in &mut files {
            checkpoint_offsets.is_used |= file.is_outdated();
            if file.checkpoint() == Checkpoint::LogStart && are_starts_intact != Some(true) {
                file.outdate();
            }
        }
        Self {
            write_lock: Mutex::new(()),
            checkpoint_offsets: Mutex::new(checkpoint_offsets),
            files: Mutex::new(files),
            wants_full_checkpoint: AtomicBool::new(true),
            is_failing: AtomicBool::new(false),
            wanted: Notify::new(),
            are_starts_intact,
        }
    }
}

/// The lock for writing the checkpoints of a log dir. It must be acquired before a partition's
/// lock. Its methods block.
#[derive(Debug)]
pub(crate) struct CheckpointGuard<'a> {
    dir: &'a LogDir,
    _write_guard: MutexGuard<'a, ()>,
}

impl CheckpointGuard<'_> {
    /// Lowers any checkpointed offsets of a log that lie beyond its `end`. This must happen before
    /// the next append, or new records would count as durable.
    pub(crate) fn lower(&self, id: &TopicPartition, end: Offset) -> io::Result<()> {
        self.dir.checkpoint_offsets().lower(id, end);
        self.save()
    }

    /// Adds a log that is about to move here from another dir.
    pub(crate) fn copy_from(
        &self,
        source: &Self,
        id: &TopicPartition,
        offsets: &engine::partition::Offsets,
    ) -> io::Result<()> {
        let cleaner_point = source.dir.checkpoint_offsets().get(Checkpoint::Cleaner, id);
        self.dir.checkpoint_offsets().set(Checkpoint::Cleaner, id, cleaner_point);
        self.record(id, offsets);
        self.save()
    }

    /// Adds a log that is about to leave the trash.
    pub(super) fn restore(&self, id: &TopicPartition, log: &TrashedLog) -> io::Result<()> {
        self.dir.checkpoint_offsets().restore(id, log);
        self.save()
    }

    /// Removes a log, because it has left the dir or a new log is about to take its name.
    pub(crate) fn forget(&self, id: &TopicPartition) -> io::Result<()> {
        self.record_gone(id);
        self.save()
    }

    /// Removes a log with the next save.
    pub(crate) fn record_gone(&self, id: &TopicPartition) {
        self.dir.checkpoint_offsets().forget(id);
    }

    /// Records the offsets of a log for the next save.
    pub(crate) fn record(&self, id: &TopicPartition, offsets: &engine::partition::Offsets) {
        self.dir.checkpoint_offsets().record(id, offsets);
    }

    /// Returns whether [`Self::begin_full_checkpoint`] is due.
    pub(crate) fn wants_full_checkpoint(&self) -> bool {
        self.dir.checkpoints.wants_full_checkpoint.load(Ordering::Relaxed)
    }

    /// Removes all logs except the `kept` ones, and makes the next save replace the files. The
    /// cleaner's file is exempt, because it may not be needed at all.
    pub(crate) fn begin_full_checkpoint(&self, kept: &BTreeSet<TopicPartition>) {
        self.dir.checkpoint_offsets().keep_only(kept);
        let mut files = self.dir.checkpoints.files.lock();
        for file in files.iter_mut() {
            if file.checkpoint() != Checkpoint::Cleaner {
                file.outdate();
            }
        }
        self.dir.checkpoints.wants_full_checkpoint.store(false, Ordering::Relaxed);
    }

    /// Records whether a checkpoint has failed, and returns whether the previous one had.
    pub(crate) fn set_failing(&self, is_failing: bool) -> bool {
        self.dir.checkpoints.is_failing.swap(is_failing, Ordering::Relaxed)
    }

    /// Makes every later save leave the files in Kafka's format.
    pub(crate) fn stop_appending(&self) {
        for file in self.dir.checkpoints.files.lock().iter_mut() {
            file.stop_appending();
        }
    }

    /// Writes the changes, including those that an earlier call has failed to write.
    pub(crate) fn save(&self) -> io::Result<()> {
        if !self.dir.checkpoint_offsets().is_used {
            return Ok(());
        }
        let mut files = self.dir.checkpoints.files.lock();
        for file in files.iter_mut() {
            let checkpoint = file.checkpoint();
            let changes = self.dir.checkpoint_offsets().take_changes(checkpoint);
            file.save(&self.dir.store, &changes, || {
                self.dir.checkpoint_offsets().of(checkpoint).clone()
            })?;
        }
        Ok(())
    }
}

impl LogDir {
    /// Acquires the lock needed to read the offsets of its logs and write them to its checkpoints.
    pub(crate) fn lock_checkpoints(&self) -> CheckpointGuard<'_> {
        CheckpointGuard { dir: self, _write_guard: self.checkpoints.write_lock.lock() }
    }

    /// Requests an early write of the checkpoints, because a leader is waiting for a log start
    /// offset to reach the disk.
    pub(crate) fn want_checkpoints(&self) {
        self.checkpoints.wanted.notify_one();
    }

    /// Makes the next checkpoint include every log, and replace the files.
    pub(crate) fn request_full_checkpoint(&self) {
        self.checkpoints.wants_full_checkpoint.store(true, Ordering::Relaxed);
    }

    /// Waits until the checkpoints are requested early.
    pub(crate) async fn checkpoints_wanted(&self) {
        self.checkpoints.wanted.notified().await;
    }

    /// Returns whether the log start offsets contradicted their checksum when the broker started.
    pub(crate) fn are_starts_damaged(&self) -> bool {
        self.checkpoints.are_starts_intact == Some(false)
    }

    /// Returns the high watermark of a partition, as of the last checkpoint.
    pub(crate) fn high_watermark(&self, id: &TopicPartition) -> Offset {
        self.checkpoint_offsets().get(Checkpoint::HighWatermark, id).unwrap_or(Offset::ZERO)
    }

    /// Returns whether the checkpoints list a partition.
    pub(crate) fn lists(&self, id: &TopicPartition) -> bool {
        self.checkpoint_offsets().get(Checkpoint::RecoveryPoint, id).is_some()
    }

    /// Adds hosted logs to the checkpoint of recovery points. Blocks.
    pub(crate) fn list(&self, partitions: &[&TopicPartition]) -> io::Result<()> {
        let guard = self.lock_checkpoints();
        for partition in partitions.iter().filter(|partition| !self.lists(partition)) {
            self.checkpoint_offsets().set(Checkpoint::RecoveryPoint, partition, Some(Offset::ZERO));
        }
        guard.save()
    }

    /// Returns the offset up to which a log is clean, as far as it is known.
    pub(crate) fn cleaner_point(&self, id: &TopicPartition) -> Offset {
        self.checkpoint_offsets().get(Checkpoint::Cleaner, id).unwrap_or(Offset::ZERO)
    }

    /// Records that a log is clean up to `point`. Must be called under the log's lock, so that the
    /// point cannot apply to a later log with the same name. The point becomes durable with the
    /// next call to [`Self::write_cleaner_points`].
    pub(crate) fn record_cleaner_point(&self, id: &TopicPartition, point: Offset) {
        self.checkpoint_offsets().set(Checkpoint::Cleaner, id, Some(point));
    }

    /// Writes the cleaner's checkpoint.
    pub(crate) fn write_cleaner_points(&self) -> io::Result<()> {
        self.lock_checkpoints().save()
    }

    pub(super) fn checkpoint_offsets(&self) -> MutexGuard<'_, CheckpointOffsets> {
        self.checkpoints.checkpoint_offsets.lock()
    }
}

impl LogDirs {
    /// Locks the checkpoints of the dir that contains a partition. The partition stays in that dir
    /// until the guard is dropped.
    pub(crate) fn lock_checkpoints_of(&self, hosted: &HostedPartition) -> CheckpointGuard<'_> {
        loop {
            let guard = self[hosted.log_dir()].lock_checkpoints();
            // The partition may have moved while this thread waited for the lock.
            if guard.dir.id == hosted.log_dir() {
                return guard;
            }
        }
    }

    /// Locks the checkpoints of two different dirs, in ascending order to prevent deadlocks.
    pub(crate) fn lock_both_checkpoints(&self, dirs: [LogDirId; 2]) -> [CheckpointGuard<'_>; 2] {
        let [one, other] = dirs;
        assert_ne!(one, other, "the lock is not reentrant");
        let [low, high] = [one.min(other), one.max(other)].map(|id| self[id].lock_checkpoints());
        if one < other { [low, high] } else { [high, low] }
    }
}
