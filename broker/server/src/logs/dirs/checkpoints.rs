//! The checkpoints of a log dir.

use std::collections::BTreeSet;
use std::io;

use parking_lot::{Mutex, MutexGuard};
use protocol::ids::{Offset, TopicPartition};
use storage::checkpoint::{Checkpoint, Offsets, start_checksum};
use storage::dir;
use tokio::sync::Notify;

use super::checkpoint_offsets::CheckpointOffsets;
use super::{LogDir, LogDirId, LogDirs};
use crate::logs::hosted::HostedPartition;

/// The order in which checkpoints are written. The log start offset comes first: without it, deleted records below the
/// recovery point would count as lost.
const ORDER: [Checkpoint; 4] = [
    Checkpoint::LogStart,
    Checkpoint::RecoveryPoint,
    Checkpoint::HighWatermark,
    Checkpoint::Cleaner,
];

/// The state of a log dir's checkpoints.
#[derive(Debug)]
pub(super) struct Checkpoints {
    /// Held while they are written.
    write_lock: Mutex<()>,
    /// Their offsets, or those about to be written. Only the holder of a [`CheckpointGuard`] changes and writes them. This mutex is
    /// never held during a disk write, because other threads lock it while they hold a partition's lock.
    points: Mutex<CheckpointOffsets>,
    /// The checkpoints whose files may differ from `points`, because a write has failed. Only the holder of `write_lock` uses them.
    unsaved: Mutex<BTreeSet<Checkpoint>>,
    /// Notified when they should be written early.
    wanted: Notify,
    /// True if the log start offsets matched their checksum at startup. `None` if Kafka or an earlier release has written them.
    pub(super) are_starts_intact: Option<bool>,
}

impl Checkpoints {
    /// Reads the files. One that is unreadable counts as empty.
    pub(super) fn read(dir: &dir::LogDir) -> Self {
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
        Self {
            write_lock: Mutex::new(()),
            points: Mutex::new(points),
            unsaved: Mutex::new(unsaved.into_iter().collect()),
            wanted: Notify::new(),
            are_starts_intact,
        }
    }
}

/// The lock for writing the checkpoints of a log dir. It must be acquired before a partition's lock. Its methods block.
#[derive(Debug)]
pub(crate) struct CheckpointGuard<'a> {
    dir: &'a LogDir,
    _held: MutexGuard<'a, ()>,
}

impl CheckpointGuard<'_> {
    /// Lowers any checkpointed offsets of a log that lie beyond its `end`. This must happen before the next append, or new
    /// records would count as durable.
    pub(crate) fn lower(&self, id: &TopicPartition, end: Offset) -> io::Result<()> {
        let changed = self.dir.points().lower(id, end);
        self.save(changed)
    }

    /// Adds a log that is about to move here from another dir.
    pub(crate) fn copy_from(
        &self,
        source: &Self,
        id: &TopicPartition,
        offsets: &engine::partition::Offsets,
    ) -> io::Result<()> {
        let cleaner_point = source.dir.points().cleaner.get(id).copied();
        let mut points = self.dir.points();
        let mut changed = points.forget(id);
        points.note(id, offsets);
        points.cleaner.extend(cleaner_point.map(|point| (id.clone(), point)));
        changed.extend(ORDER.into_iter().filter(|kind| points.of(*kind).contains_key(id)));
        drop(points);
        self.save(changed)
    }

    /// Removes a log, because it has left the dir or a new log is about to take its name.
    pub(crate) fn forget(&self, id: &TopicPartition) -> io::Result<()> {
        let changed = self.dir.points().forget(id);
        self.save(changed)
    }

    /// Replaces all checkpoints except the cleaner's. The `kept` partitions keep their previous offsets.
    pub(crate) fn write(
        &self,
        mut points: CheckpointOffsets,
        kept: &[TopicPartition],
        only_changes: bool,
    ) -> io::Result<()> {
        let mut known = self.dir.points();
        for id in kept {
            points.take_over(id, &mut known);
        }
        points.cleaner = std::mem::take(&mut known.cleaner);
        let due = ORDER.into_iter().filter(|kind| *kind != Checkpoint::Cleaner);
        let due = due.filter(|kind| !only_changes || points.of(*kind) != known.of(*kind));
        let due: Vec<_> = due.collect();
        *known = points;
        drop(known);
        self.save(due)
    }

    /// Writes the checkpoints that have changed, and those that an earlier call has failed to write.
    pub(super) fn save(&self, changed: impl IntoIterator<Item = Checkpoint>) -> io::Result<()> {
        let LogDir { store, checkpoints, .. } = self.dir;
        let mut unsaved = checkpoints.unsaved.lock();
        unsaved.extend(changed);
        for checkpoint in ORDER {
            if unsaved.contains(&checkpoint) {
                let offsets = self.dir.points().of(checkpoint).clone();
                if checkpoint == Checkpoint::LogStart {
                    start_checksum::write(store.disk(), store.path(), &offsets)?;
                }
                store.write(checkpoint, &offsets)?;
                unsaved.remove(&checkpoint);
            }
        }
        Ok(())
    }
}

impl LogDir {
    /// Acquires the lock needed to read the offsets of its logs and write them to its checkpoints.
    pub(crate) fn lock_checkpoints(&self) -> CheckpointGuard<'_> {
        CheckpointGuard { dir: self, _held: self.checkpoints.write_lock.lock() }
    }

    /// Requests an early write of the checkpoints, because a leader is waiting for a log start offset to reach the disk.
    pub(crate) fn want_checkpoints(&self) {
        self.checkpoints.wanted.notify_one();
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
        self.points().high_watermark.get(id).copied().unwrap_or(Offset::ZERO)
    }

    /// Returns whether the checkpoints list a partition.
    pub(crate) fn lists(&self, id: &TopicPartition) -> bool {
        self.points().recovery.contains_key(id)
    }

    /// Returns whether the checkpoints list any partition.
    pub(crate) fn lists_any(&self) -> bool {
        !self.points().recovery.is_empty()
    }

    /// Adds hosted logs to the checkpoint of recovery points. Blocks.
    pub(crate) fn list(&self, partitions: &[&TopicPartition]) -> io::Result<()> {
        let guard = self.lock_checkpoints();
        for partition in partitions {
            self.points().recovery.entry((*partition).clone()).or_default();
        }
        guard.save([Checkpoint::RecoveryPoint])
    }

    /// Returns the offset up to which a log is clean, as far as it is known.
    pub(crate) fn cleaner_point(&self, id: &TopicPartition) -> Offset {
        self.points().cleaner.get(id).copied().unwrap_or(Offset::ZERO)
    }

    /// Records that a log is clean up to `point`. Must be called under the log's lock, so that the point cannot apply to
    /// a later log with the same name. The point becomes durable with the next call to [`Self::write_cleaner_points`].
    pub(crate) fn note_cleaner_point(&self, id: &TopicPartition, point: Offset) {
        self.points().cleaner.insert(id.clone(), point);
    }

    /// Writes the cleaner's checkpoint.
    pub(crate) fn write_cleaner_points(&self) -> io::Result<()> {
        self.lock_checkpoints().save([Checkpoint::Cleaner])
    }

    pub(super) fn points(&self) -> MutexGuard<'_, CheckpointOffsets> {
        self.checkpoints.points.lock()
    }
}

impl LogDirs {
    /// Locks the checkpoints of the dir that contains a partition. The partition stays in that dir until the guard is dropped.
    pub(crate) fn lock_checkpoints_of(&self, hosted: &HostedPartition) -> CheckpointGuard<'_> {
        loop {
            let guard = self[hosted.log_dir()].lock_checkpoints();
            if guard.dir.id == hosted.log_dir() {
                return guard;
            }
        }
    }

    /// Locks the checkpoints of two different dirs, in ascending order to prevent deadlocks.
    pub(crate) fn lock_both_checkpoints(&self, dirs: [LogDirId; 2]) -> [CheckpointGuard<'_>; 2] {
        let [one, other] = dirs;
        let [low, high] = [one.min(other), one.max(other)].map(|id| self[id].lock_checkpoints());
        if one < other { [low, high] } else { [high, low] }
    }
}
