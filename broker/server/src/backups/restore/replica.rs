//! Writes the log of one replica, as a follower would. All of this blocks.

use std::ops::Range;
use std::path::{Path, PathBuf};

use engine::metadata::backup::CoordinatorRecord;
use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, TimestampMs, TopicId, TopicPartition};
use storage::dir::{Restoring, TrashedLog};
use storage::disk::Disk;
use storage::files::OpenFiles;
use storage::log::{AppendError, Log, LogConfig, OpenContext};

use super::RestoreError;

/// The size up to which batches share an append.
const APPEND_BYTES_MAX: usize = 1 << 20;

/// The number of offsets that one append may span. A segment stores offsets relative to its base
/// offset, in 32 bits.
const APPEND_OFFSETS_MAX: i64 = i32::MAX as i64;

/// The size at which a batch of a coordinator's records is full.
const COORDINATOR_BATCH_BYTES: usize = 64 << 10;

/// The dirs that a restore writes to. They stay locked while any writer refers to them.
#[derive(Debug)]
pub(super) struct RestoreTarget {
    pub(super) dirs: Restoring,
    pub(super) files: OpenFiles,
    pub(super) now: TimestampMs,
    /// The time of the backup. New records get it, so that they are the same on all replicas.
    pub(super) backup_time: TimestampMs,
}

/// A replica of this node.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    pub(super) id: TopicPartition,
    pub(super) topic_id: TopicId,
    /// The index of its log dir.
    pub(super) log_dir: usize,
    pub(super) config: LogConfig,
    /// The epoch of the records that the restore adds.
    pub(super) epoch: LeaderEpoch,
    /// The time at which its topic was moved to the trash, if it is there.
    pub(super) deleted_at: Option<TimestampMs>,
}

/// A log that is complete and closed.
#[derive(Debug)]
pub(super) struct WrittenLog {
    pub(super) replica: Replica,
    pub(super) offsets: Range<Offset>,
    pub(super) aborted_transactions: usize,
}

/// A log that is being written.
#[derive(Debug)]
pub(super) struct LogWriter {
    replica: Replica,
    log: Log,
}

impl LogWriter {
    /// Creates an empty log that starts at `start`.
    pub(super) fn create(
        target: &RestoreTarget,
        replica: &Replica,
        start: Offset,
    ) -> Result<Self, RestoreError> {
        let path = path_of(target, replica);
        let opening = OpenContext {
            topic_id: Some(replica.topic_id),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: start,
            now: target.now,
        };
        // The log would sync its log dir for this name. One sync at the end covers all names.
        target.files.disk().create_dir(&path).map_err(|error| RestoreError::disk(&path, &error))?;
        let (log, _) = Log::open(&target.files, &path, replica.config, opening)
            .map_err(|error| RestoreError::disk(&path, &error))?;
        Ok(Self { replica: replica.clone(), log })
    }

    /// Appends batches that continue the log.
    pub(super) fn append(
        &mut self,
        target: &RestoreTarget,
        batches: &[RecordBatch],
    ) -> Result<(), RestoreError> {
        let bytes_max = APPEND_BYTES_MAX.min(self.replica.config.segment_bytes as usize);
        let mut records = Vec::new();
        let mut first = self.log.end_offset();
        for batch in batches {
            let fits = batch.header().next_offset().get() - first.get() <= APPEND_OFFSETS_MAX
                && records.len() + batch.size_in_bytes() <= bytes_max;
            if !fits {
                self.write(target, std::mem::take(&mut records))?;
                first = batch.header().base_offset;
            }
            records.extend_from_slice(batch.bytes());
        }
        self.write(target, records)
    }

    /// Appends the records of a coordinator.
    pub(super) fn append_records(
        &mut self,
        target: &RestoreTarget,
        records: &[CoordinatorRecord],
    ) -> Result<(), RestoreError> {
        let options = BatchOptions { leader_epoch: self.replica.epoch, ..BatchOptions::default() };
        let mut records = records.iter().peekable();
        while records.peek().is_some() {
            let mut builder = BatchBuilder::new(options);
            while builder.size_in_bytes() < COORDINATOR_BATCH_BYTES
                && let Some(CoordinatorRecord { key, value }) = records.next()
            {
                builder.append(target.backup_time, Some(&key[..]), Some(&value[..]), &[]);
            }
            let batch =
                builder.build(self.log.end_offset()).map_err(|error| self.failed(&error))?;
            self.append(target, &[batch])?;
        }
        Ok(())
    }

    /// Aborts the open transactions, and closes the log. Without any batch, it starts at `end`.
    pub(super) fn finish(
        mut self,
        target: &RestoreTarget,
        end: Offset,
    ) -> Result<WrittenLog, RestoreError> {
        // New records must not reuse the offsets of the deleted or remote ones. The log is empty,
        // so the truncation deletes nothing.
        if self.log.size_bytes() == 0 && self.log.end_offset() < end {
            let moved = self.log.truncate_fully_and_start_at(end, |_| Ok(()));
            moved.map_err(|error| self.failed(&error))?;
        }
        let markers = self.abort_markers(target.backup_time);
        self.append(target, &markers)?;
        let end = self.log.close().map_err(|error| self.failed(&error))?;
        let Self { replica, log } = self;
        let start = log.start_offset();
        let path = log.dir().to_owned();
        drop(log);
        if replica.deleted_at.is_some() {
            move_to_trash(target, &replica, &path, start..end)?;
        }
        Ok(WrittenLog { replica, offsets: start..end, aborted_transactions: markers.len() })
    }

    /// Returns the markers that end the open transactions, and fence their producers.
    ///
    /// A transaction without a batch in this log needs none: a remote segment has only decided
    /// ones, and its index lists the aborted ones.
    fn abort_markers(&self, time: TimestampMs) -> Vec<RecordBatch> {
        let mut markers = Vec::new();
        for (id, state) in self.log.producers().iter() {
            if state.open_since.is_none() {
                continue;
            }
            let coordinator_epoch = state.coordinator_epoch.max(0);
            let marker = EndTransactionMarker { outcome: Outcome::Abort, coordinator_epoch };
            // With the next epoch, a producer that has outlived the cluster cannot continue.
            let fencing_epoch = ProducerEpoch(state.epoch.get().saturating_add(1));
            let offset = self.log.end_offset().plus(markers.len() as i64);
            markers.push(marker.batch(id, fencing_epoch, time, self.replica.epoch, offset));
        }
        markers
    }

    /// Appends whole batches with one write.
    fn write(&mut self, target: &RestoreTarget, records: Vec<u8>) -> Result<(), RestoreError> {
        if records.is_empty() {
            return Ok(());
        }
        self.log.append_follower(records.into(), target.now).map_err(|error| match error {
            AppendError::Failed(cause) => self.failed(&cause),
            other => self.failed(&other),
        })?;
        // A full segment keeps its file open until it is synced.
        if self.log.segment_end(self.log.flushed_offset()) < self.log.end_offset()
            && let Some(flush) = self.log.unflushed()
        {
            let flushed = flush.run().map_err(|error| self.failed(&error))?;
            self.log.flushed(flushed);
        }
        Ok(())
    }

    fn failed(&self, reason: &dyn std::fmt::Display) -> RestoreError {
        RestoreError::disk(self.log.dir(), reason)
    }
}

/// Returns the directory in which a log is written. Another topic may have the name of a deleted
/// one.
fn path_of(target: &RestoreTarget, replica: &Replica) -> PathBuf {
    let dir = &target.dirs.log_dirs()[replica.log_dir];
    match replica.deleted_at {
        None => dir.partition_path(&replica.id),
        Some(_) => dir.path().join(format!("{}_{}", replica.topic_id.0, replica.id.partition)),
    }
}

fn move_to_trash(
    target: &RestoreTarget,
    replica: &Replica,
    path: &Path,
    Range { start, end }: Range<Offset>,
) -> Result<(), RestoreError> {
    let log = TrashedLog {
        partition: replica.id.clone(),
        topic_id: replica.topic_id,
        complete_at: replica.deleted_at,
        start,
        high_watermark: end,
        end,
    };
    let moved = target.files.disk().rename(path, &path.with_file_name(log.subdir().name()));
    moved.map_err(|error| RestoreError::disk(path, &error))
}
