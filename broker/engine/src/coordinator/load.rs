//! Loading: rebuilds a coordinator's state machine from its partition.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::batch::{BatchError, Records, batches};
use protocol::control::EndTransactionMarker;
use protocol::ids::{LeaderEpoch, Offset, TopicName};
use storage::log::{ReadLimits, ReadPlan};

use super::machine::PartitionMachine;
use crate::machine::Producer;
use crate::partition::{Partition, Waiter};

/// The number of bytes that are read at a time.
const LOAD_BYTES: usize = 1 << 20;

/// Reads a partition into a new machine, chunk by chunk.
///
/// The caller locks the partition for [`Loader::plan`], unlocks it, reads, and passes the result to
/// [`Loader::replay`]. It repeats these steps until there is nothing more to read.
#[derive(Debug)]
pub struct Loader<M> {
    machine: M,
    /// The epoch in which this broker led the partition when loading began.
    epoch: LeaderEpoch,
    /// The next offset to read.
    from: Offset,
    /// The log end when loading began. All later records come from the new machine itself.
    end: Offset,
    /// The end of the segment that is being read.
    segment_end: Offset,
    /// True if the last read did not find its file.
    has_missed_file: bool,
    skips_damaged: bool,
    counts: LoadCounts,
}

/// The reason why a partition cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The leader epoch has ended. The coordinator of the next one loads the partition anew.
    #[error("this broker no longer leads the partition in the same epoch")]
    EpochEnded,
    /// This broker no longer serves the partition.
    #[error("the partition returned {0}")]
    Partition(ErrorCode),
    /// The disk failed, or a file is damaged. The next attempt may succeed.
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// The log does not contain valid batches.
    #[error(transparent)]
    Batch(#[from] BatchError),
}

impl<M: PartitionMachine> Loader<M> {
    /// Starts at the first record of the log, which this broker leads in `epoch`.
    pub(super) fn new<W: Waiter>(
        config: M::Config,
        epoch: LeaderEpoch,
        partition: &Partition<W>,
    ) -> Self {
        let offsets = partition.offsets();
        Self {
            machine: M::new(config),
            epoch,
            from: offsets.start,
            end: offsets.end,
            segment_end: offsets.start,
            has_missed_file: false,
            skips_damaged: false,
            counts: LoadCounts::default(),
        }
    }

    /// Makes the loader skip batches with a wrong checksum, because no intact copy exists.
    pub fn skip_damaged(&mut self) {
        self.skips_damaged = true;
    }

    /// Returns the next offset to read.
    pub fn position(&self) -> Offset {
        self.from
    }

    /// Returns the plan for reading the next chunk, or `None` once everything has been read.
    ///
    /// # Errors
    /// [`LoadError::EpochEnded`] after a change of leader, and [`LoadError::Partition`] if the log
    /// has failed.
    pub fn plan<W: Waiter>(
        &mut self,
        partition: &Partition<W>,
    ) -> Result<Option<ReadPlan>, LoadError> {
        if partition.log().is_failed() {
            return Err(LoadError::Partition(ErrorCode::KafkaStorageError));
        }
        // A follower may truncate the log below `end`, which the loader would then never reach.
        if !partition.leader().is_ok_and(|leader| leader.epoch() == self.epoch) {
            return Err(LoadError::EpochEnded);
        }
        // Records that were deleted in the meantime are not needed.
        self.from = self.from.max(partition.offsets().start);
        if self.from >= self.end {
            return Ok(None);
        }
        self.segment_end = partition.log().segment_end(self.from).min(self.end);
        assert!(
            self.from < self.segment_end,
            "a leader's log never shrinks, so each read advances"
        );
        let limits =
            ReadLimits { max_bytes: LOAD_BYTES, up_to: self.segment_end, at_least_one: true };
        let plan = partition.log().read(self.from, limits);
        plan.map(Some).map_err(|_| LoadError::Partition(ErrorCode::OffsetOutOfRange))
    }

    /// Applies the records of a chunk.
    pub fn replay(&mut self, read: io::Result<Vec<Bytes>>) -> Result<(), LoadError> {
        let is_retry = std::mem::replace(&mut self.has_missed_file, read.is_err());
        let bytes = match read {
            // The segment was compacted or moved in the meantime.
            Err(error) if error.kind() == ErrorKind::NotFound && !is_retry => return Ok(()),
            read => Bytes::from(read?.concat()),
        };
        let damaged = || io::Error::new(ErrorKind::InvalidData, "a batch is damaged");
        let mut next = self.from;
        let mut left = bytes.len();
        for batch in batches(bytes) {
            let batch = batch.map_err(|_| damaged())?;
            let header = batch.header();
            let is_intact = batch.verify_crc().is_ok();
            // The checksum does not cover the base offset, so that is checked against the segment.
            let fits = header
                .checked_last_offset()
                .is_some_and(|last| (next..self.segment_end).contains(&last));
            if !(fits && (is_intact || self.skips_damaged)) {
                return Err(damaged().into());
            }
            next = header.next_offset();
            left -= batch.size_in_bytes();
            if !is_intact {
                self.counts.unreadable += 1;
                continue;
            }
            let producer = Producer { id: header.producer_id, epoch: header.producer_epoch };
            if !header.is_control() {
                let transaction = header.is_transactional().then_some(producer);
                self.replay_records(batch.records()?, transaction)?;
            } else if let Some(marker) = EndTransactionMarker::of_batch(&batch)?
                && let Some(record) = M::ended(producer, marker)
            {
                self.machine.apply(&record);
            }
        }
        if left > 0 {
            return Err(damaged().into());
        }
        // If there is nothing after `from`, compaction has removed the rest of the segment.
        self.from = if next > self.from { next } else { self.segment_end };
        Ok(())
    }

    /// Applies records. Those of an unknown kind are skipped and counted, so that the log of a
    /// newer release can still be loaded.
    fn replay_records(
        &mut self,
        records: Records,
        transaction: Option<Producer>,
    ) -> Result<(), BatchError> {
        for record in records {
            let record = record?;
            match record.key.map(|key| M::decode(key, record.value)) {
                Some(Ok(Some(record))) => {
                    let record = match transaction {
                        Some(producer) => M::staged(record, producer),
                        None => Some(record),
                    };
                    self.counts.unreadable += u64::from(record.is_none());
                    self.counts.records += u64::from(record.is_some());
                    for record in record.iter() {
                        self.machine.apply(record);
                    }
                }
                Some(Ok(None)) => self.counts.unknown += 1,
                Some(Err(_)) | None => self.counts.unreadable += 1,
            }
        }
        Ok(())
    }

    /// Returns the counts so far.
    pub fn counts(&self) -> LoadCounts {
        self.counts
    }

    /// Returns the topics that the records name. Some of them may have been deleted while there was
    /// no coordinator.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.machine.topics().into_iter()
    }

    /// See [`PartitionMachine::footprints`].
    pub fn footprints(&self) -> Vec<(Arc<str>, usize)> {
        self.machine.footprints()
    }

    /// Returns the machine, and the offset that must be acknowledged before the machine may use the
    /// loaded records to answer requests.
    pub(super) fn into_parts(self) -> (M, Offset) {
        assert!(self.from >= self.end, "the partition has been read to its end");
        (self.machine, self.end)
    }
}

/// The numbers of records that were found while loading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoadCounts {
    /// The number of records that were applied.
    pub records: u64,
    /// The number of records of a kind that this release does not know.
    pub unknown: u64,
    /// The number of records that are not valid in this topic.
    pub unreadable: u64,
}
