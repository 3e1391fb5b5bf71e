//! A batch: records of one partition that are sent, and accepted or rejected, together.

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions, HEADER_LEN, RecordBatch};
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicPartition};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::delivery::{Delivery, Outcome, SharedOutcome};
use super::listener::UserData;
use super::record::Record;
use crate::error::Error;

/// The identity of a producer: its id and epoch. Brokers use it to detect duplicate batches
/// (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The producer id.
    pub id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
}

/// The producer id, epoch and sequence number with which a batch is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SequenceInfo {
    pub(super) identity: Identity,
    pub(super) sequence: Sequence,
}

/// The records of a batch, which are encoded as they are added. The originals are not kept.
#[derive(Debug)]
enum Body {
    /// It accepts more records.
    Open(BatchBuilder),
    /// Encoded with a header and checksum, using the sequence info that the batch had at the time.
    Closed(RecordBatch, Option<SequenceInfo>),
    /// Encoding failed.
    Lost,
}

/// Records to send to one partition.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) partition: TopicPartition,
    /// The batch number, which increases within the partition in the order in which records were
    /// appended.
    pub(super) number: u64,
    /// The time of its first record.
    pub(super) opened: Instant,
    /// An upper bound on its size before compression.
    pub(super) bytes: usize,
    /// The producer id, epoch and base sequence; `None` until it is sent, and for producers that
    /// are not idempotent.
    pub(super) sequence_info: Option<SequenceInfo>,
    /// The number of times it has been sent.
    pub(super) sent: u32,
    /// True if a broker may have written it without acknowledging it.
    pub(super) may_be_written: bool,
    body: Body,
    count: i32,
    /// The user data attached to each record, if the application has registered a `BatchListener`.
    user_data: Vec<UserData>,
    outcome: oneshot::Sender<Outcome>,
    shared_outcome: SharedOutcome,
}

impl Batch {
    /// Creates an empty batch with an expected size in bytes.
    pub(super) fn open(
        partition: TopicPartition,
        number: u64,
        now: Instant,
        expected: usize,
    ) -> Self {
        let (outcome, receiver) = oneshot::channel();
        Self {
            partition,
            number,
            opened: now,
            bytes: HEADER_LEN,
            sequence_info: None,
            sent: 0,
            may_be_written: false,
            body: Body::Open(BatchBuilder::with_capacity(BatchOptions::default(), expected)),
            count: 0,
            user_data: Vec::new(),
            outcome,
            shared_outcome: futures::FutureExt::shared(receiver),
        }
    }

    /// Returns whether a record of this size fits: the batch has not been sent and stays below the
    /// limit. A record too large for any batch gets its own.
    pub(super) fn has_space_for(&self, bytes: usize, batch_bytes: usize) -> bool {
        let is_open =
            self.sent == 0 && self.sequence_info.is_none() && matches!(self.body, Body::Open(_));
        is_open && (self.count == 0 || self.bytes + bytes <= batch_bytes)
    }

    /// Adds a record.
    pub(super) fn push(
        &mut self,
        record: &Record,
        timestamp: TimestampMs,
        user_data: Option<UserData>,
    ) {
        let Body::Open(builder) = &mut self.body else {
            unreachable!("a closed batch accepts no records")
        };
        self.bytes += record.size_in_bytes();
        builder.append(timestamp, record.key.as_deref(), record.value.as_deref(), &record.headers);
        self.count = self.count.checked_add(1).expect("a batch has fewer than 2^31 records");
        self.user_data.extend(user_data);
    }

    /// Returns the [`Delivery`] future for the last record.
    pub(super) fn delivery_of_last(&self, timestamp: TimestampMs) -> Delivery {
        let partition = self.partition.clone();
        let index = i64::from(self.count) - 1;
        Delivery { partition, index, timestamp, shared_outcome: self.shared_outcome.clone() }
    }

    /// The number of records. Each takes one sequence number.
    pub(super) fn count(&self) -> i32 {
        self.count
    }

    /// Sets the producer id, epoch and base sequence. The next [`Batch::encode`] writes them to the
    /// header.
    pub(super) fn set_sequence_info(&mut self, sequence_info: Option<SequenceInfo>) {
        self.sequence_info = sequence_info;
    }

    /// Encodes the batch, unless it is already encoded with its current sequence info.
    pub(super) fn encode(&mut self, options: BatchOptions) -> Result<(), Error> {
        let batch = match std::mem::replace(&mut self.body, Body::Lost) {
            Body::Closed(batch, sequence_info) if sequence_info == self.sequence_info => batch,
            Body::Closed(batch, _) => {
                let options = with_sequence_info(options, self.sequence_info);
                batch.by_producer(
                    options.producer_id,
                    options.producer_epoch,
                    options.base_sequence,
                )
            }
            Body::Open(mut builder) => {
                builder.set_options(with_sequence_info(options, self.sequence_info));
                builder.build(Offset::ZERO).map_err(|cause| {
                    let what = format!("cannot build a batch for {}: {cause}", self.partition);
                    Error::Invalid(what)
                })?
            }
            Body::Lost => unreachable!("a batch that could not be built is dropped"),
        };
        self.body = Body::Closed(batch, self.sequence_info);
        Ok(())
    }

    /// The encoded batch, once available.
    pub(super) fn encoded(&self) -> Option<Bytes> {
        match &self.body {
            Body::Closed(batch, _) => Some(batch.bytes().clone()),
            Body::Open(_) | Body::Lost => None,
        }
    }

    /// The user data attached to each record.
    pub(super) fn user_data(&self) -> &[UserData] {
        &self.user_data
    }

    /// Returns a future of its outcome.
    pub(super) fn outcome_future(&self) -> SharedOutcome {
        self.shared_outcome.clone()
    }

    /// Notifies all callers that wait for its records. Returns the size of the records.
    pub(super) fn complete(self, outcome: Outcome) -> usize {
        // The receivers may be gone.
        let _ = self.outcome.send(outcome);
        self.bytes - HEADER_LEN
    }
}

/// Adds the producer id, epoch and base sequence to the options of a batch.
fn with_sequence_info(
    mut options: BatchOptions,
    sequence_info: Option<SequenceInfo>,
) -> BatchOptions {
    if let Some(sequence_info) = sequence_info {
        options.producer_id = sequence_info.identity.id;
        options.producer_epoch = sequence_info.identity.epoch;
        options.base_sequence = sequence_info.sequence;
    }
    options
}
