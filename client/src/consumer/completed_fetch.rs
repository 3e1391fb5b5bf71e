//! A completed fetch: the records that one fetch returned for one partition, decoded as they are
//! read.
//!
//! It may begin before the position, since brokers return whole batches. It also contains records
//! that the application never sees: control records and, under read_committed, the records of
//! aborted transactions. The broker lists each aborted transaction by producer id and first offset.
//! The transaction ends at that producer's abort marker.

use std::collections::BTreeSet;
use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use protocol::batch::{
    BatchError, Batches, CompressionError, RecordBatch, Records, TimestampType, batches,
};
use protocol::ids::{LeaderEpoch, Offset, ProducerId, TopicPartition};

use super::record::Record;
use crate::error::Error;

/// An aborted transaction, whose records must be skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Aborted {
    pub(super) producer: ProducerId,
    pub(super) first: Offset,
}

/// The records of one partition in one response.
#[derive(Debug)]
pub(super) struct CompletedFetch {
    pub(super) partition: TopicPartition,
    /// The next offset to return. If the position differs, a seek has made the fetch obsolete.
    pub(super) next: Offset,
    /// The leader epoch of the last returned record.
    pub(super) epoch: LeaderEpoch,
    /// The epoch of the leader that returned this fetch.
    pub(super) leader: LeaderEpoch,
    /// The maximum size of a batch after decompression.
    pub(super) decompressed_bytes_max: usize,
    /// The number of headers after which those of a record are ignored.
    pub(super) headers_max: usize,
    /// A lower limit than `decompressed_bytes_max`. The records end before a larger batch, until
    /// this is `None`.
    pub(super) pause_above: Option<usize>,
    /// That larger batch.
    pub(super) paused: Option<Box<RecordBatch>>,
    batches: Batches,
    /// The offsets of the last batch that was taken from `batches`.
    pub(super) batch: Range<Offset>,
    open: Option<OpenBatch>,
    check_crcs: bool,
    /// Aborted transactions that begin later, ordered by first offset.
    aborted: VecDeque<Aborted>,
    /// The producers of aborted transactions whose marker has not been reached.
    aborting: BTreeSet<ProducerId>,
}

/// The batch that is being read.
#[derive(Debug)]
struct OpenBatch {
    records: Records,
    /// The offset after the batch. After compaction it may be higher than the last record's offset
    /// plus one.
    end: Offset,
    epoch: LeaderEpoch,
    timestamp_type: TimestampType,
}

impl CompletedFetch {
    pub(super) fn new(
        partition: TopicPartition,
        next: Offset,
        bytes: Bytes,
        mut aborted: Vec<Aborted>,
        check_crcs: bool,
    ) -> Self {
        aborted.sort_by_key(|aborted| aborted.first);
        Self {
            partition,
            next,
            epoch: LeaderEpoch::NONE,
            leader: LeaderEpoch::NONE,
            decompressed_bytes_max: RecordBatch::DECOMPRESSED_LEN_MAX,
            headers_max: usize::MAX,
            pause_above: None,
            paused: None,
            batches: batches(bytes),
            batch: next..next,
            open: None,
            check_crcs,
            aborted: aborted.into(),
            aborting: BTreeSet::new(),
        }
    }

    /// Returns the next visible record, or `None` at the end. [`CompletedFetch::next`] is then the
    /// offset to fetch next.
    pub(super) fn take(&mut self) -> Result<Option<Record>, Error> {
        loop {
            if let Some(open) = &mut self.open {
                for record in open.records.by_ref() {
                    let record = record.map_err(|error| damaged(&self.partition, &error))?;
                    if record.offset < self.next {
                        continue;
                    }
                    self.next = record.offset.next();
                    return Ok(Some(Record {
                        partition: self.partition.clone(),
                        offset: record.offset,
                        leader_epoch: open.epoch,
                        timestamp: record.timestamp,
                        timestamp_type: open.timestamp_type,
                        key: record.key,
                        value: record.value,
                        headers: record.headers,
                    }));
                }
                self.next = self.next.max(open.end);
                self.open = None;
            }
            let paused = self.paused.take().map(|batch| Ok(*batch));
            let Some(batch) = paused.or_else(|| self.batches.next()) else { return Ok(None) };
            let batch = batch.map_err(|error| damaged(&self.partition, &error))?;
            self.open(&batch)?;
            if self.paused.is_some() {
                return Ok(None);
            }
        }
    }

    /// Skips the rest of the batch for which [`CompletedFetch::take`] has failed.
    pub(super) fn skip_batch(&mut self) {
        self.open = None;
        self.next = self.next.max(self.batch.end);
    }

    /// Opens a batch, unless all of it must be skipped.
    fn open(&mut self, batch: &RecordBatch) -> Result<(), Error> {
        let header = batch.header();
        let end = header.last_offset().next();
        self.epoch = header.partition_leader_epoch;
        self.batch = header.base_offset..end;
        if end <= self.next {
            return Ok(());
        }
        if self.check_crcs {
            batch.verify_crc().map_err(|error| damaged(&self.partition, &error))?;
        }
        if self.is_hidden(batch) {
            self.next = end;
            return Ok(());
        }
        let records = batch.records_within(self.pause_above.unwrap_or(self.decompressed_bytes_max));
        if self.pause_above.is_some()
            && matches!(records, Err(BatchError::Compression(CompressionError::TooLarge { .. })))
        {
            self.paused = Some(Box::new(batch.clone()));
            return Ok(());
        }
        let records = records.map_err(|error| damaged(&self.partition, &error))?;
        self.open = Some(OpenBatch {
            records: records.with_headers_max(self.headers_max),
            end,
            epoch: self.epoch,
            timestamp_type: batch.header().timestamp_type(),
        });
        Ok(())
    }

    /// Returns whether the batch is a marker or belongs to an aborted transaction.
    fn is_hidden(&mut self, batch: &RecordBatch) -> bool {
        let header = batch.header();
        let producer = header.producer_id;
        while self.aborted.front().is_some_and(|aborted| aborted.first <= header.last_offset()) {
            let begun = self.aborted.pop_front();
            self.aborting.extend(begun.map(|aborted| aborted.producer));
        }
        if header.is_control() {
            // The transaction ends here, committed or aborted. Later records of this producer
            // belong to another one.
            self.aborting.remove(&producer);
            return true;
        }
        header.is_transactional() && self.aborting.contains(&producer)
    }
}

fn damaged(partition: &TopicPartition, error: &dyn std::error::Error) -> Error {
    let code = protocol::ErrorCode::CorruptMessage;
    Error::refused(format!("read records of {partition}"), code, Some(&error.to_string()))
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{PartitionIndex, ProducerEpoch, Sequence, TimestampMs, TopicName};

    use super::*;

    fn batch(base: i64, values: &[&str], producer: Option<i64>, control: bool) -> Bytes {
        let mut options = BatchOptions::default();
        if let Some(producer) = producer {
            options.producer_id = ProducerId(producer);
            options.producer_epoch = ProducerEpoch(0);
            options.base_sequence = Sequence(0);
            options.transactional = true;
        }
        options.control = control;
        let mut builder = BatchBuilder::new(options);
        for value in values {
            builder.append(TimestampMs(1), None, Some(value.as_bytes()), &[]);
        }
        builder.build(Offset(base)).expect("a small batch").into_bytes()
    }

    fn fetched(next: i64, batches: &[Bytes], aborted: Vec<Aborted>) -> CompletedFetch {
        let topic = TopicName::new("t").expect("a valid name");
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        CompletedFetch::new(partition, Offset(next), batches.concat().into(), aborted, true)
    }

    fn values(fetched: &mut CompletedFetch) -> Vec<String> {
        let mut values = Vec::new();
        while let Some(record) = fetched.take().expect("the batches are valid") {
            let value = record.value.unwrap_or_default();
            values.push(format!("{}={}", record.offset, String::from_utf8_lossy(&value)));
        }
        values
    }

    #[test]
    fn records_before_the_position_are_skipped() {
        let mut fetched = fetched(
            1,
            &[batch(0, &["a", "b"], None, false), batch(2, &["c"], None, false)],
            vec![],
        );
        assert_eq!(values(&mut fetched), ["1=b", "2=c"]);
        assert_eq!(fetched.next, Offset(3));
    }

    #[test]
    fn markers_and_aborted_records_are_skipped() {
        let batches = [
            batch(0, &["open"], Some(1), false),
            batch(1, &["fine"], Some(2), false),
            batch(2, &["m"], Some(1), true),
            batch(3, &["again"], Some(1), false),
            batch(4, &["m"], Some(1), true),
        ];
        let aborted = vec![Aborted { producer: ProducerId(1), first: Offset(0) }];
        let mut fetched = fetched(0, &batches, aborted);
        assert_eq!(values(&mut fetched), ["1=fine", "3=again"]);
        assert_eq!(fetched.next, Offset(5), "the position is after the last marker");
    }

    #[test]
    fn records_before_a_damaged_batch_are_returned() {
        let mut damaged = batch(1, &["b"], None, false).to_vec();
        if let Some(last) = damaged.last_mut() {
            *last ^= 1;
        }
        let mut fetched = fetched(0, &[batch(0, &["a"], None, false), damaged.into()], vec![]);
        assert_eq!(fetched.take().map(|record| record.map(|r| r.offset)), Ok(Some(Offset(0))));
        let error = fetched.take().expect_err("the checksum is wrong");
        assert_eq!(error.code(), Some(protocol::ErrorCode::CorruptMessage));
    }
}
