//! A host runs a coordinator's state machine, and writes its records to the coordinator's
//! partition.
//!
//! Each call of [`Host::handle`] is one decision: the machine handles the input, its records are
//! appended atomically and applied, and its outputs are either released at once or parked until the
//! log is acknowledged. The output of a read is parked, too, until the log is acknowledged up to
//! its current end: it may depend on records that are not acknowledged yet.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset, Sequence, TimestampMs};
use storage::producer::Origin;

use super::machine::PartitionMachine;
use super::parked::Parked;
use crate::machine::fields::Encoded;
use crate::machine::{BatchKind, Effects, Instant, Now, Producer, Release};
use crate::partition::{AppendError, Partition, Waiter};

/// A state machine that has been loaded from its partition, with the outputs that wait for the log.
#[derive(Debug)]
pub(super) struct Host<M: PartitionMachine> {
    machine: M,
    /// The replies that wait for the log.
    parked: Parked<M::Output>,
    /// The outputs that are not replies. They wait for the log without a deadline.
    outgoing: Parked<M::Output>,
    /// The maximum time that a reply may wait for the log.
    reply_timeout: Duration,
}

/// Watches the appends of a coordinator. They are the only part of its work that a disk can block.
pub trait DiskWatch: Debug + Send + Sync {
    /// Calls `append` once.
    fn watch(&self, append: &mut dyn FnMut());
}

/// A decision whose records could not be appended.
#[derive(Debug)]
pub(super) struct FailedAppend<M: PartitionMachine> {
    /// The error from the log.
    pub(super) error: AppendError,
    /// The outputs that the machine had already produced.
    pub(super) outputs: Vec<M::Output>,
}

impl<M: PartitionMachine> Host<M> {
    pub(super) fn new(machine: M, reply_timeout: Duration) -> Self {
        Self { machine, parked: Parked::new(), outgoing: Parked::new(), reply_timeout }
    }

    pub(super) fn machine(&self) -> &M {
        &self.machine
    }

    pub(super) fn take_resized(&mut self) -> Vec<Arc<str>> {
        self.machine.take_resized()
    }

    /// Passes an input to the machine, and adds the outputs that can be released now to `released`.
    /// After an error, nothing was written, but the machine has made a decision that is not in the
    /// log: it must be dropped and rebuilt.
    pub(super) fn handle<W: Waiter>(
        &mut self,
        now: Now,
        input: M::Input,
        (partition, watch): (&mut Partition<W>, Option<&dyn DiskWatch>),
        released: &mut Vec<M::Output>,
    ) -> Result<(), FailedAppend<M>> {
        let mut out = Effects::new();
        self.machine.handle(now, input, &mut out);
        let (records, outputs) = out.into_parts();
        if !records.is_empty() {
            let bytes_max = partition.log().config().max_message_bytes as usize;
            let (mut batches, origin) = encode::<M>(&records, now.wall, bytes_max);
            let mut failure = None;
            let mut append = || {
                failure = partition.append(std::mem::take(&mut batches), now.wall, origin).err();
            };
            match watch {
                Some(watch) => watch.watch(&mut append),
                None => append(),
            }
            if let Some(error) = failure {
                let outputs = outputs.into_iter().map(|(_, output)| output).collect();
                return Err(FailedAppend { error, outputs });
            }
            for record in records.iter() {
                self.machine.apply(record);
            }
        }
        let end = partition.offsets().end;
        let deadline = now.instant.after(self.reply_timeout);
        for (release, output) in outputs {
            match release {
                Release::Now => released.push(output),
                Release::Committed if M::reply_ticket(&output).is_none() => {
                    self.outgoing.park(end, deadline, output);
                }
                Release::Committed => self.parked.park(end, deadline, output),
            }
        }
        self.release_up_to(partition.acknowledged(), released);
        Ok(())
    }

    /// Adds to `released` the outputs whose records have been acknowledged. Replies that have
    /// waited for too long are replaced with an error, because their records have not been
    /// acknowledged. The client then retries.
    pub(super) fn release(
        &mut self,
        now: Instant,
        acknowledged: Offset,
        released: &mut Vec<M::Output>,
    ) {
        self.release_up_to(acknowledged, released);
        let error = ErrorCode::CoordinatorNotAvailable;
        released.extend(self.parked.expire(now).filter_map(|output| M::refused(output, error)));
    }

    fn release_up_to(&mut self, acknowledged: Offset, released: &mut Vec<M::Output>) {
        released.extend(self.parked.release(acknowledged));
        released.extend(self.outgoing.release(acknowledged));
    }

    /// Drops the machine, and answers all waiting requests with `error`.
    pub(super) fn abandon(self, error: ErrorCode) -> impl Iterator<Item = M::Output> {
        let parked = self.parked.into_outputs();
        let parked = parked.filter_map(move |output| M::refused(output, error));
        parked.chain(self.machine.abandon(error))
    }

    /// Returns the offset that must be acknowledged before all parked outputs can be released.
    pub(super) fn waits_for(&self) -> Option<Offset> {
        self.parked.last_end().max(self.outgoing.last_end())
    }

    /// Returns the time at which the oldest waiting reply times out.
    pub(super) fn expires_at(&self) -> Option<Instant> {
        self.parked.first_deadline()
    }
}

/// Returns the batches for the records of one decision, and their origin.
fn encode<M: PartitionMachine>(
    records: &[M::Record],
    now: TimestampMs,
    bytes_max: usize,
) -> (Vec<RecordBatch>, Origin) {
    let batch_kind = M::batch_kind(&records[0]);
    debug_assert!(
        records.iter().all(|record| M::batch_kind(record) == batch_kind),
        "the records of a decision share one kind of batch"
    );
    match batch_kind {
        BatchKind::Marker(Producer { id, epoch }, marker) => {
            assert_eq!(records.len(), 1, "a marker's batch holds no other record");
            let batch = marker.batch(id, epoch, now, LeaderEpoch(0), Offset::ZERO);
            (vec![batch], Origin::Markers { transaction_version: 0 })
        }
        // Transactional offsets are written only after the transaction coordinator has verified the
        // transaction.
        BatchKind::Transaction(_) | BatchKind::Plain => {
            let encoded = records.iter().map(M::encode);
            let verified = batch_kind != BatchKind::Plain;
            (
                batches(encoded, options(batch_kind), now, bytes_max),
                Origin::Coordinator { verified },
            )
        }
    }
}

/// The maximum size of a record without its key and its value.
const RECORD_OVERHEAD: usize = 32;

fn options(batch_kind: BatchKind) -> BatchOptions {
    match batch_kind {
        BatchKind::Transaction(Producer { id, epoch }) => BatchOptions {
            producer_id: id,
            producer_epoch: epoch,
            // The coordinator uses no sequence numbers: if its response is lost, the client asks
            // again.
            base_sequence: Sequence::NONE,
            transactional: true,
            ..BatchOptions::default()
        },
        BatchKind::Plain | BatchKind::Marker(..) => BatchOptions::default(),
    }
}

/// Builds the batches of one decision, which are appended atomically. One batch is enough, unless
/// the log would refuse it as too large: deleting a group deletes all its offsets at once.
fn batches(
    records: impl Iterator<Item = Encoded>,
    options: BatchOptions,
    now: TimestampMs,
    bytes_max: usize,
) -> Vec<RecordBatch> {
    let begin = || BatchBuilder::new(options);
    let finish = |batch: BatchBuilder| batch.build(Offset::ZERO).expect("it has a record");
    let mut done = Vec::new();
    let mut batch = begin();
    let mut is_empty = true;
    for Encoded { key, value } in records {
        let bytes = key.len() + value.as_ref().map_or(0, |value| value.len()) + RECORD_OVERHEAD;
        if !is_empty && batch.size_in_bytes() + bytes > bytes_max {
            done.push(finish(std::mem::replace(&mut batch, begin())));
        }
        batch.append(now, Some(&key), value.as_deref(), &[]);
        is_empty = false;
    }
    done.push(finish(batch));
    done
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicName};

    use super::*;
    use crate::group::{GroupId, Record};

    /// Regression: a group with many offsets could not be deleted: its log refused a batch with all
    /// the tombstones.
    #[test]
    fn a_decision_that_is_too_large_for_one_batch_is_split() {
        let tombstone = |partition| Record::Offset {
            group: GroupId::from("g"),
            topic: TopicName::new("t").expect("a valid topic name"),
            partition: PartitionIndex(partition),
            value: None,
        };
        let records = (0..1000).map(|partition| tombstone(partition).encode());
        let options = BatchOptions::default();
        let batches = batches(records, options, TimestampMs(0), 10_000);
        assert!(batches.len() > 1 && batches.iter().all(|batch| batch.size_in_bytes() <= 10_000));
        let counts = batches.iter().map(|batch| batch.header().record_count);
        assert_eq!(counts.sum::<i32>(), 1000);
    }
}
