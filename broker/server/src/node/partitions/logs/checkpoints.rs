//! The checkpoints of the log dirs.

use std::io;

use parking_lot::MutexGuard;
use protocol::ids::{Offset, TopicPartition};
use storage::checkpoint::{Checkpoint, start_checksum};

use super::{Dir, FoundLog, Logs};
use crate::node::partitions::checkpoint_offsets::CheckpointOffsets;
use crate::node::partitions::hosted::HostedPartition;

/// The order in which checkpoints are written. The log start offset comes first: without it, deleted records below the
/// recovery point would count as lost.
const ORDER: [Checkpoint; 4] = [
    Checkpoint::LogStart,
    Checkpoint::RecoveryPoint,
    Checkpoint::HighWatermark,
    Checkpoint::Cleaner,
];

/// The lock for writing the checkpoints of a log dir. It must be acquired before a partition's lock.
#[derive(Debug)]
pub(crate) struct CheckpointGuard<'a> {
    log_dir: usize,
    _held: MutexGuard<'a, ()>,
}

impl Logs {
    /// Returns whether a dir's log start offsets contradicted their checksum when the broker started.
    pub(crate) fn are_starts_damaged(&self, log_dir: usize) -> bool {
        self.dirs[log_dir].are_starts_intact == Some(false)
    }

    /// Lowers any checkpointed offsets of a log that lie beyond its `end`. This must happen before the next append, or new
    /// records would count as durable.
    pub(crate) fn lower(
        &self,
        guard: &CheckpointGuard<'_>,
        id: &TopicPartition,
        end: Offset,
    ) -> io::Result<()> {
        let changed = self.dirs[guard.log_dir].points.lock().lower(id, end);
        self.save(guard, changed)
    }

    /// Adds a log that is about to move to another dir to that dir's checkpoints.
    pub(crate) fn copy_checkpoints(
        &self,
        [source, target]: [&CheckpointGuard<'_>; 2],
        id: &TopicPartition,
        offsets: &engine::partition::Offsets,
    ) -> io::Result<()> {
        let cleaner_point = self.dirs[source.log_dir].points.lock().cleaner.get(id).copied();
        let mut points = self.dirs[target.log_dir].points.lock();
        let mut changed = points.forget(id);
        points.note(id, offsets);
        points.cleaner.extend(cleaner_point.map(|point| (id.clone(), point)));
        changed.extend(ORDER.into_iter().filter(|kind| points.of(*kind).contains_key(id)));
        drop(points);
        self.save(target, changed)
    }

    /// Removes a log from the checkpoints, because it has left the dir or a new log is about to take its name.
    pub(crate) fn forget(
        &self,
        guard: &CheckpointGuard<'_>,
        id: &TopicPartition,
    ) -> io::Result<()> {
        let changed = self.dirs[guard.log_dir].points.lock().forget(id);
        self.save(guard, changed)
    }

    /// Writes the checkpoints that have changed, and those that an earlier call has failed to write.
    pub(super) fn save(
        &self,
        guard: &CheckpointGuard<'_>,
        changed: impl IntoIterator<Item = Checkpoint>,
    ) -> io::Result<()> {
        let Dir { dir, points, unsaved, .. } = &self.dirs[guard.log_dir];
        let mut unsaved = unsaved.lock();
        unsaved.extend(changed);
        for checkpoint in ORDER {
            if unsaved.contains(&checkpoint) {
                let offsets = points.lock().of(checkpoint).clone();
                if checkpoint == Checkpoint::LogStart {
                    start_checksum::write(dir.disk(), dir.path(), &offsets)?;
                }
                dir.write(checkpoint, &offsets)?;
                unsaved.remove(&checkpoint);
            }
        }
        Ok(())
    }

    /// Requests an early write of a dir's checkpoints, because a leader is waiting for a log start offset to reach the disk.
    pub(crate) fn want_checkpoints(&self, log_dir: usize) {
        self.dirs[log_dir].checkpoints_wanted.notify_one();
    }

    /// Waits until the checkpoints of a dir are requested early.
    pub(crate) async fn checkpoints_wanted(&self, log_dir: usize) {
        self.dirs[log_dir].checkpoints_wanted.notified().await;
    }

    /// Acquires the lock needed to read the offsets of the logs in a dir and write them to its checkpoints.
    pub(crate) fn lock_checkpoints(&self, log_dir: usize) -> CheckpointGuard<'_> {
        CheckpointGuard { log_dir, _held: self.dirs[log_dir].write_lock.lock() }
    }

    /// Locks the checkpoints of the dir that contains a partition. The partition stays in that dir until the guard is dropped.
    pub(crate) fn lock_checkpoints_of(&self, hosted: &HostedPartition) -> CheckpointGuard<'_> {
        loop {
            let guard = self.lock_checkpoints(hosted.log_dir());
            if guard.log_dir == hosted.log_dir() {
                return guard;
            }
        }
    }

    /// Locks the checkpoints of two different dirs, in ascending order to prevent deadlocks.
    pub(crate) fn lock_both_checkpoints(&self, dirs: [usize; 2]) -> [CheckpointGuard<'_>; 2] {
        let [one, other] = dirs;
        let [low, high] = [one.min(other), one.max(other)].map(|dir| self.lock_checkpoints(dir));
        if one < other { [low, high] } else { [high, low] }
    }

    /// Writes the checkpoints of a dir, except for the cleaner's. The `kept` partitions keep their previous offsets.
    pub(crate) fn write_checkpoints(
        &self,
        guard: &CheckpointGuard<'_>,
        mut points: CheckpointOffsets,
        kept: &[TopicPartition],
        only_changes: bool,
    ) -> io::Result<()> {
        let mut known = self.dirs[guard.log_dir].points.lock();
        for id in kept {
            points.take_over(id, &mut known);
        }
        points.cleaner = std::mem::take(&mut known.cleaner);
        let due = ORDER.into_iter().filter(|kind| *kind != Checkpoint::Cleaner);
        let due = due.filter(|kind| !only_changes || points.of(*kind) != known.of(*kind));
        let due: Vec<_> = due.collect();
        *known = points;
        drop(known);
        self.save(guard, due)
    }

    /// Returns the high watermark of a partition, as of the last checkpoint.
    pub(crate) fn high_watermark(&self, found: &FoundLog) -> Offset {
        let points = self.dirs[found.log_dir].points.lock();
        points.high_watermark.get(&found.partition).copied().unwrap_or(Offset::ZERO)
    }

    /// Returns the offset up to which a log is clean, as far as it is known.
    pub(crate) fn cleaner_point(&self, number: usize, id: &TopicPartition) -> Offset {
        self.dirs[number].points.lock().cleaner.get(id).copied().unwrap_or(Offset::ZERO)
    }

    /// Records that a log is clean up to `point`. Must be called under the log's lock, so that the point cannot apply to
    /// a later log with the same name. The point becomes durable with the next call to [`Logs::write_cleaner_points`].
    pub(crate) fn note_cleaner_point(&self, number: usize, id: &TopicPartition, point: Offset) {
        self.dirs[number].points.lock().cleaner.insert(id.clone(), point);
    }

    /// Writes the cleaner's checkpoint of a dir.
    pub(crate) fn write_cleaner_points(&self, number: usize) -> io::Result<()> {
        self.save(&self.lock_checkpoints(number), [Checkpoint::Cleaner])
    }
}
