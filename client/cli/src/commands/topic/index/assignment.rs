//! The progress in the partitions that the group has assigned to this member.
//!
//! **A position is committed only while its partition is in no unfinished batch.** Every record
//! before it is then stored, a dead letter, or filtered out. A partition is paused while its batch
//! is written, so that moment comes after each batch, and no offsets need tracking.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use client::bulk::{Batch, Rejection};
use client::consumer::{Consumer, Record};
use client::error::Error;
use client::offsets::{Committed, CommittedOffset};
use client::wording::counted;
use protocol::ids::{Offset, TopicPartition};
use tokio::task::{self, JoinError, JoinSet};
use tokio::time::timeout;

use super::writer::{Writer, describe};
use crate::clock;
use crate::failure::Failure;
use crate::terminal::print_error;

/// The number of batches that are written at once. It limits the memory during an outage.
const BATCHES_MAX: usize = 3;

/// The result of a task that writes a batch.
pub(super) type Written = Result<(task::Id, Vec<Rejection>), JoinError>;

/// The state of one assignment. A rebalance discards all of it, which cancels its requests.
#[derive(Default)]
pub(super) struct Assignment {
    /// The batch that polls fill. It exists only while another task may start.
    pub(super) open: Option<Batch>,
    /// The tasks that write batches.
    pub(super) tasks: JoinSet<Vec<Rejection>>,
    /// The partitions in the batch of each task.
    in_flight: HashMap<task::Id, BTreeSet<TopicPartition>>,
    /// The partitions that a rejected record has stopped, each with the record's offset.
    pub(super) stopped: BTreeMap<TopicPartition, Offset>,
    /// The partitions that have been read to the end of the range.
    ended: BTreeSet<TopicPartition>,
    /// True while all partitions wait for the schema registry.
    awaits_registry: bool,
    /// The positions before which every record is finished.
    pub(super) finished: Committed,
    /// The offsets that this member has committed.
    committed: Committed,
}

impl Assignment {
    /// Returns the batch for the records of a poll.
    pub(super) fn open_batch(&mut self) -> &mut Batch {
        assert!(self.in_flight.len() < BATCHES_MAX, "all partitions should be paused");
        self.open.get_or_insert_with(|| Batch::new(clock::now()))
    }

    /// Records where a partition begins, given the first of its records in a poll. A group that
    /// had no offset would look caught up while its first batch waits for the engine.
    pub(super) fn record_start(&mut self, first: &Record) {
        if !self.finished.contains_key(&first.partition) {
            let position = CommittedOffset {
                leader_epoch: first.leader_epoch,
                ..CommittedOffset::at(first.offset)
            };
            self.finished.insert(first.partition.clone(), position);
        }
    }

    /// Stops reading a partition before the first record that is beyond the range.
    pub(super) fn end_before(&mut self, record: &Record, consumer: &mut Consumer) {
        if self.ended.insert(record.partition.clone()) {
            consumer.read_again(record);
            consumer.pause(&record.partition);
        }
    }

    pub(super) fn set_awaits_registry(&mut self, awaits: bool, consumer: &mut Consumer) {
        if self.awaits_registry != awaits {
            self.awaits_registry = awaits;
            self.update_pauses(consumer);
        }
    }

    /// Starts to write the open batch.
    pub(super) fn start_batch(&mut self, writer: &Arc<Writer>, consumer: &mut Consumer) {
        let Some(batch) = self.open.take().filter(|batch| !batch.is_empty()) else { return };
        let partitions = batch.partitions.clone();
        let task = self.tasks.spawn(Arc::clone(writer).write(batch));
        self.in_flight.insert(task.id(), partitions);
        self.update_pauses(consumer);
    }

    /// Resumes the partitions of a batch, except those with a rejected record.
    pub(super) fn finish_batch(&mut self, written: Written, consumer: &mut Consumer) {
        let (id, mut rejections) = written.expect("writing a batch does not panic");
        self.in_flight.remove(&id).expect("each task has a batch");
        // Retries reorder a partition's rejections. Its first one must stop it.
        rejections.sort_by_key(|rejection| rejection.record.offset);
        for Rejection { record, reason } in rejections {
            if self.stopped.contains_key(&record.partition) {
                continue;
            }
            consumer.read_again(&record);
            self.stopped.insert(record.partition.clone(), record.offset);
            print_error(stopped_failure(1, describe(&record, &reason)));
        }
        self.record_finished(consumer);
        self.update_pauses(consumer);
    }

    /// Records the position of each partition that is in no unfinished batch.
    pub(super) fn record_finished(&mut self, consumer: &Consumer) {
        for (partition, position) in consumer.positions() {
            let is_open =
                self.open.as_ref().is_some_and(|batch| batch.partitions.contains(&partition));
            if !is_open && !self.is_in_flight(&partition) {
                self.finished.insert(partition, position);
            }
        }
    }

    /// Commits the finished positions that have changed.
    pub(super) async fn commit(
        &mut self,
        consumer: &mut Consumer,
        limit: Duration,
    ) -> Result<(), Error> {
        let mut changed = self.finished.clone();
        changed.retain(|partition, position| self.committed.get(partition) != Some(position));
        match timeout(limit, consumer.commit_offsets(&changed)).await {
            Ok(Ok(())) => self.committed.append(&mut changed),
            // The next owners send these records again, and the engine recognizes them.
            Ok(Err(error)) if error.ends_generation() => {}
            Ok(Err(error)) => return Err(error),
            Err(_) => {
                return Err(Error::TimedOut {
                    operation: "committing offsets".into(),
                    after: limit,
                });
            }
        }
        Ok(())
    }

    /// Fails if a rejected record has stopped a partition.
    pub(super) fn check_not_stopped(&self) -> Result<(), Failure> {
        let Some((partition, offset)) = self.stopped.first_key_value() else { return Ok(()) };
        Err(stopped_failure(
            self.stopped.len(),
            format!("the first is {partition}, at offset {offset}"),
        ))
    }

    fn update_pauses(&self, consumer: &mut Consumer) {
        let pauses_all = self.in_flight.len() == BATCHES_MAX || self.awaits_registry;
        for partition in consumer.assignment() {
            let is_done = self.stopped.contains_key(&partition) || self.ended.contains(&partition);
            if pauses_all || is_done || self.is_in_flight(&partition) {
                consumer.pause(&partition);
            } else {
                consumer.resume(&partition);
            }
        }
    }

    fn is_in_flight(&self, partition: &TopicPartition) -> bool {
        self.in_flight.values().any(|partitions| partitions.contains(partition))
    }
}

fn stopped_failure(partitions: usize, reason: String) -> Failure {
    Failure::failed(format!("a rejected record has stopped {}", counted(partitions, "partition")))
        .because(reason)
        .advise(
            "start again with --dead-letters, or after you have removed the cause in the engine",
        )
}
