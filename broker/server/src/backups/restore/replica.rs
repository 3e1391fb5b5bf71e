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

/// The number of offsets that one append may span. A segment must have room for them.
const APPEND_OFFSETS_MAX: i64 = i32::MAX as i64;

/// The size at which a batch of a coordinator's records is full.
const COORDINATOR_BATCH_BYTES: usize = 64 << 10;

/// The state that all writers share. The dirs stay locked while one of them runs.
#[derive(Debug)]
pub(super) struct SharedState {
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
    /// The time at which its topic has gone to the trash, if it is there.
    pub(super) deleted_at: Option<TimestampMs>,
}

/// A log that is closed.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) replica: Replica,
    pub(super) offsets: Range<Offset>,
    pub(super) aborted_transactions: usize,
}

/// A log that is being written.
#[derive(Debug)]
pub(super) struct Writer {
    replica: Replica,
    log: Log,
}

impl Writer {
    pub(super) fn create(
        site: &SharedState,
        replica: &Replica,
        start: Offset,
    ) -> Result<Self, RestoreError> {
        let path = path_of(site, replica);
        let opening = OpenContext {
            topic_id: Some(replica.topic_id),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: start,
            now: site.now,
        };
        // The log would sync its log dir for this name. One sync at the end covers all names.
        site.files.disk().create_dir(&path).map_err(|error| RestoreError::disk(&path, &error))?;
        let (log, _) = Log::open(&site.files, &path, replica.config, opening)
            .map_err(|error| RestoreError::disk(&path, &error))?;
        Ok(Self { replica: replica.clone(), log })
    }

    /// Appends batches that continue the log.
    pub(super) fn append(
        &mut self,
        site: &SharedState,
        batches: &[RecordBatch],
    ) -> Result<(), RestoreError> {
        let bytes_max = APPEND_BYTES_MAX.min(self.replica.config.segment_bytes as usize);
        let mut records = Vec::new();
        let mut first = self.log.end_offset();
        for batch in batches {
            let fits = batch.header().next_offset().get() - first.get() <= APPEND_OFFSETS_MAX
                && records.len() + batch.size_in_bytes() <= bytes_max;
            if !fits {
                self.write(site, std::mem::take(&mut records))?;
                first = batch.header().base_offset;
            }
            records.extend_from_slice(batch.bytes());
        }
        self.write(site, records)
    }

    /// Appends the records of a coordinator.
    pub(super) fn append_records(
        &mut self,
        site: &SharedState,
        records: &[CoordinatorRecord],
    ) -> Result<(), RestoreError> {
        let options = BatchOptions { leader_epoch: self.replica.epoch, ..BatchOptions::default() };
        let mut records = records.iter().peekable();
        while records.peek().is_some() {
            let mut builder = BatchBuilder::new(options);
            while builder.size_in_bytes() < COORDINATOR_BATCH_BYTES
                && let Some(CoordinatorRecord { key, value }) = records.next()
            {
                builder.append(site.backup_time, Some(&key[..]), Some(&value[..]), &[]);
            }
            let batch =
                builder.build(self.log.end_offset()).map_err(|error| self.failed(&error))?;
            self.append(site, &[batch])?;
        }
        Ok(())
    }

    /// Aborts the open transactions, and closes the log. Without any batch, it starts at `end`.
    pub(super) fn finish(
        mut self,
        site: &SharedState,
        end: Offset,
    ) -> Result<Written, RestoreError> {
        if self.log.size_bytes() == 0 && self.log.end_offset() < end {
            let moved = self.log.truncate_fully_and_start_at(end, |_| Ok(()));
            moved.map_err(|error| self.failed(&error))?;
        }
        let markers = self.abort_markers(site.backup_time);
        self.append(site, &markers)?;
        let end = self.log.close().map_err(|error| self.failed(&error))?;
        let Self { replica, log } = self;
        let start = log.start_offset();
        let path = log.dir().to_owned();
        drop(log);
        if replica.deleted_at.is_some() {
            move_to_trash(site, &replica, &path, start..end)?;
        }
        Ok(Written { replica, offsets: start..end, aborted_transactions: markers.len() })
    }

    /// Returns the markers that end the open transactions, and fence their producers.
    ///
    /// A transaction without a batch in this log needs none: a remote segment has only decided
    /// ones, and its index lists the aborted ones.
    fn abort_markers(&self, time: TimestampMs) -> Vec<RecordBatch> {
        let mut markers = Vec::new();
        for (id, state) in self.log.producers().iter().filter(|(_, it)| it.open_since.is_some()) {
            let coordinator_epoch = state.coordinator_epoch.max(0);
            let marker = EndTransactionMarker { outcome: Outcome::Abort, coordinator_epoch };
            let fence = ProducerEpoch(state.epoch.get().saturating_add(1));
            let offset = self.log.end_offset().plus(markers.len() as i64);
            markers.push(marker.batch(id, fence, time, self.replica.epoch, offset));
        }
        markers
    }

    fn write(&mut self, site: &SharedState, records: Vec<u8>) -> Result<(), RestoreError> {
        if records.is_empty() {
            return Ok(());
        }
        self.log.append_follower(records.into(), site.now).map_err(|error| match error {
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

    fn failed(&self, why: &dyn std::fmt::Display) -> RestoreError {
        RestoreError::disk(self.log.dir(), why)
    }
}

/// Returns the directory in which a log is written. Another topic may have the name of a deleted
/// one.
fn path_of(site: &SharedState, replica: &Replica) -> PathBuf {
    let dir = &site.dirs.log_dirs()[replica.log_dir];
    match replica.deleted_at {
        None => dir.partition_path(&replica.id),
        Some(_) => dir.path().join(format!("{}_{}", replica.topic_id.0, replica.id.partition)),
    }
}

fn move_to_trash(
    site: &SharedState,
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
    let moved = site.files.disk().rename(path, &path.with_file_name(log.folder().name()));
    moved.map_err(|error| RestoreError::disk(path, &error))
}
