//! A queue: the batches of one partition, from the first record to the broker's response.
//!
//! ```text
//!            append                take                  acked
//!   record ─────────► [waiting …] ──────► {in flight ≤ 5} ─────► done
//!                          ▲                   │
//!                          └── requeue ────────┤ temporary error
//!                                              └── gave up ──► failed
//! ```
//!
//! One rule preserves the order of records: once a batch is requeued for a retry or is abandoned,
//! nothing more is sent until all batches in flight have been answered. Requeued batches return to
//! their old places in the queue.
//!
//! For an idempotent producer, each batch also has a sequence number, which follows the previous
//! one without a gap:
//!
//! | event | effect on the sequence |
//! |---|---|
//! | a batch is requeued | it keeps its producer id, epoch and sequence, so that the broker detects a duplicate |
//! | the broker rejects it permanently | the next batch gets its sequence number, which the broker never used |
//! | it is abandoned, and an attempt had no response | the broker's sequence is unknown: a new epoch starts from 0 (KIP-360) |
//! | the broker has lost the producer's state | a new epoch starts as well, unless another broker may have written the batch |
//!
//! A broker without any state for a producer accepts any first sequence number (KIP-360). If the
//! very first batch needed a retry and the second did not, the second would be written first. So
//! only one batch is in flight until a batch with the current identity (producer id and epoch) has
//! been acknowledged.
//!
//! Brokers detect duplicates among a producer's last five batches. The oldest batch in flight may
//! be stuck at a former leader while the new leader accepts later ones. So the queue limits the
//! distance from the oldest batch to the next one, not the number in flight.
//!
//! A new epoch starts once no batch is in flight or has a sequence number of the old epoch. If a
//! batch is abandoned without a response, the batches behind it get new sequence numbers. If the
//! broker has already written one of them without acknowledging it, that batch is written twice.
//! Without transactions, idempotence cannot prevent that.
//!
//! The logic is pure: time is an argument, and the next action is a return value.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{Sequence, TimestampMs, TopicPartition};
use tokio::time::Instant;

use super::batch::{Batch, Identity, SequenceInfo};
use super::delivery::{Delivery, SharedOutcome};
use super::listener::UserData;
use super::record::Record;
use crate::error::Error;
use crate::retry::Backoff;

/// The limits that determine when batches are closed, sent and expired.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// The size at which a batch is sent.
    pub(super) batch_bytes: usize,
    /// The time after which a batch is sent even if it is not full.
    pub(super) linger: Duration,
    /// The maximum span of batch numbers in flight, counted from the oldest. Brokers remember the
    /// last five batches (KIP-98).
    pub(super) in_flight_max: usize,
    /// The time limit from the first record of a batch to its outcome.
    pub(super) delivery_timeout: Duration,
    /// The delay after a failure.
    pub(super) backoff: Backoff,
}

/// The result of appending a record.
#[derive(Debug)]
pub(super) struct Appended {
    /// The delivery; `None` for a record with user data, which the listener handles.
    pub(super) delivery: Option<Delivery>,
    /// True if the sender should check the queue: a batch was started or is full.
    pub(super) wake: bool,
}

/// The batches of one partition.
#[derive(Debug)]
pub(super) struct Queue {
    partition: TopicPartition,
    /// The batches that are not in flight, oldest first. Only the last one may accept more records.
    waiting: VecDeque<Batch>,
    /// The numbers of the batches in flight, with futures of their outcomes.
    in_flight: BTreeMap<u64, SharedOutcome>,
    /// True after a batch was requeued or has failed, until no batch is in flight.
    is_draining: bool,
    /// The number and sequence of a permanently rejected batch: the next batch reuses that
    /// sequence.
    gap: Option<(u64, Sequence)>,
    /// True if the sequence under the current identity is no longer usable.
    broken: bool,
    identity: Option<Identity>,
    /// True if the broker has accepted a batch with this identity, so that it can detect a gap in
    /// the sequence.
    established: bool,
    next_sequence: Sequence,
    next_number: u64,
    /// The size of the batch that was taken last.
    last_bytes: usize,
    failures: u32,
    not_before: Option<Instant>,
    last_error: Option<Error>,
}

impl Queue {
    pub(super) fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            waiting: VecDeque::new(),
            in_flight: BTreeMap::new(),
            is_draining: false,
            gap: None,
            broken: false,
            identity: None,
            established: false,
            next_sequence: Sequence(0),
            next_number: 0,
            last_bytes: 0,
            failures: 0,
            not_before: None,
            last_error: None,
        }
    }

    /// Adds a record to the last batch, or starts a new one.
    pub(super) fn append(
        &mut self,
        now: Instant,
        timestamp: TimestampMs,
        record: &Record,
        user_data: Option<UserData>,
        limits: &Limits,
    ) -> Appended {
        let bytes = record.size_in_bytes();
        let fits =
            self.waiting.back().is_some_and(|last| last.has_space_for(bytes, limits.batch_bytes));
        if !fits {
            // Assume that the new batch will be as large as the previous one.
            let expected = self.waiting.back().map_or(self.last_bytes, |last| last.bytes);
            let batch = Batch::open(self.partition.clone(), self.next_number, now, expected);
            self.waiting.push_back(batch);
            self.next_number += 1;
        }
        let batch = self.waiting.back_mut().expect("a batch was just added");
        let was_full = batch.bytes >= limits.batch_bytes;
        batch.push(record, timestamp, user_data);
        let delivery = user_data.is_none().then(|| batch.delivery_of_last(timestamp));
        let is_full = batch.bytes >= limits.batch_bytes;
        Appended { delivery, wake: !fits || (is_full && !was_full) }
    }

    /// Returns when the first batch can be sent, or `None` if there is none or it must wait for
    /// batches in flight.
    pub(super) fn due(&self, limits: &Limits, is_flushing: bool) -> Option<Instant> {
        let head = self.waiting.front()?;
        let ahead_max = if self.is_unestablished() { 1 } else { limits.in_flight_max };
        let is_too_far = |oldest: &u64| head.number >= oldest + ahead_max as u64;
        let oldest_in_flight = self.in_flight.keys().next();
        if oldest_in_flight.is_some_and(is_too_far) || (self.is_draining && self.has_in_flight()) {
            return None;
        }
        let closed = self.waiting.len() > 1 || head.sent > 0 || head.bytes >= limits.batch_bytes;
        let ready_at =
            if closed || is_flushing { head.opened } else { head.opened + limits.linger };
        Some(self.not_before.map_or(ready_at, |not_before| not_before.max(ready_at)))
    }

    /// Returns whether a new epoch is needed before any batch can be sent.
    pub(super) fn wants_identity(&self, current: Option<Identity>) -> bool {
        self.broken && self.identity == current && !self.waiting.is_empty()
    }

    /// Takes the first batch, to be sent under the `current` identity if the producer is
    /// idempotent.
    pub(super) fn take(&mut self, current: Option<Identity>) -> Option<Batch> {
        // Sequence numbers can be reassigned only while no batch is in flight.
        if !self.has_in_flight() {
            self.is_draining = false;
            self.close_gap();
            self.switch_identity(current);
        }
        // The sender must get a new epoch first.
        if self.broken && self.identity.is_some() {
            return None;
        }
        let mut batch = self.waiting.pop_front()?;
        // A retried batch keeps its sequence number, so that the broker can detect a duplicate.
        if batch.sequence_info.is_none()
            && let Some(identity) = self.identity
        {
            batch.set_sequence_info(Some(SequenceInfo { identity, sequence: self.next_sequence }));
            self.next_sequence = self.next_sequence.plus(batch.count());
        }
        batch.sent += 1;
        self.last_bytes = batch.bytes;
        self.in_flight.insert(batch.number, batch.outcome_future());
        Some(batch)
    }

    /// Handles a batch that the broker has written.
    pub(super) fn acked(&mut self, batch: &Batch) {
        self.remove_in_flight(batch);
        self.established |=
            batch.sequence_info.is_some_and(|info| Some(info.identity) == self.identity);
        self.failures = 0;
        self.not_before = None;
        self.last_error = None;
    }

    /// Requeues a batch. `is_state_lost` means that the broker has lost or no longer accepts the
    /// sequence.
    pub(super) fn requeue(
        &mut self,
        now: Instant,
        mut batch: Batch,
        error: Error,
        is_state_lost: bool,
        limits: &Limits,
    ) {
        self.remove_in_flight(&batch);
        batch.may_be_written |= !proves_unwritten(&error);
        // Batches that were in flight together have failed for one reason, and count once.
        if !std::mem::replace(&mut self.is_draining, true) || self.failures == 0 {
            self.failures += 1;
        }
        self.broken |= is_state_lost;
        // Use a fixed value from the middle of the jitter range, since a single partition gains
        // little from randomness.
        self.not_before = Some(now + limits.backoff.wait(self.failures.min(8), 0.5));
        self.last_error = Some(error);
        let index = self.waiting.partition_point(|waiting| waiting.number < batch.number);
        self.waiting.insert(index, batch);
    }

    /// Handles a batch that has failed permanently. `is_rejected` means that the broker did not
    /// write the latest attempt.
    pub(super) fn fail_batch(&mut self, batch: &Batch, is_rejected: bool) {
        self.remove_in_flight(batch);
        self.forget(batch, is_rejected && !batch.may_be_written);
    }

    /// Returns whether a sequence error for this batch means that the broker has lost the
    /// producer's state. Returns `false` if an earlier batch is still pending, or if an earlier
    /// attempt may have written this batch, since the error may then come from a former leader.
    pub(super) fn has_broker_lost_state(&self, batch: &Batch) -> bool {
        !batch.may_be_written && !self.is_behind_another(batch)
    }

    /// Returns whether an earlier batch is still in flight or waiting.
    fn is_behind_another(&self, batch: &Batch) -> bool {
        let in_flight = self.in_flight.keys().next().is_some_and(|number| *number < batch.number);
        let waiting = self.waiting.front().is_some_and(|head| head.number < batch.number);
        in_flight || waiting
    }

    /// Removes waiting batches whose deadline has passed, and returns them with the reason.
    pub(super) fn expire(&mut self, now: Instant, limits: &Limits) -> Vec<(Batch, Error)> {
        let mut expired = Vec::new();
        while let Some(head) = self.waiting.front() {
            if self.has_in_flight() || now < head.opened + limits.delivery_timeout {
                break;
            }
            let batch = self.waiting.pop_front().expect("the queue is not empty");
            self.forget(&batch, batch.sent == 0);
            let error = self.last_error.clone().unwrap_or_else(|| Error::TimedOut {
                operation: format!("waiting to send records to {}", self.partition),
                after: limits.delivery_timeout,
            });
            expired.push((batch, error));
        }
        expired
    }

    /// Returns the deadline of the first batch, or `None` while batches are in flight: their
    /// responses trigger a new check anyway.
    pub(super) fn expires_at(&self, limits: &Limits) -> Option<Instant> {
        if self.has_in_flight() {
            return None;
        }
        let head = self.waiting.front()?;
        Some(head.opened + limits.delivery_timeout)
    }

    /// Removes all waiting batches, which the caller must fail.
    pub(super) fn abandon(&mut self) -> VecDeque<Batch> {
        std::mem::take(&mut self.waiting)
    }

    /// Returns whether no batch is waiting or in flight.
    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && !self.has_in_flight()
    }

    /// Returns futures of the outcomes of all pending batches.
    pub(super) fn outcome_futures(&self) -> impl Iterator<Item = SharedOutcome> + '_ {
        let waiting = self.waiting.iter().map(Batch::outcome_future);
        waiting.chain(self.in_flight.values().cloned())
    }

    /// Remembers why batches cannot be sent, as the error for batches that expire in the meantime.
    pub(super) fn record_blocked(&mut self, error: Error) {
        self.last_error = Some(error);
    }

    /// Returns whether the broker might accept any sequence number as the first one.
    fn is_unestablished(&self) -> bool {
        self.identity.is_some() && !self.established
    }

    fn has_in_flight(&self) -> bool {
        !self.in_flight.is_empty()
    }

    fn remove_in_flight(&mut self, batch: &Batch) {
        let was = self.in_flight.remove(&batch.number);
        assert!(was.is_some(), "batch {} of {} was not in flight", batch.number, self.partition);
    }

    /// Updates the sequence after a batch was lost.
    fn forget(&mut self, batch: &Batch, is_unwritten: bool) {
        let Some(sequence_info) = batch.sequence_info else { return };
        self.is_draining = true;
        if !is_unwritten {
            self.broken = true;
        } else if self.gap.is_none_or(|(number, _)| batch.number < number) {
            self.gap = Some((batch.number, sequence_info.sequence));
        }
    }

    /// Renumbers the batches behind a rejected batch, starting at its unused sequence number.
    fn close_gap(&mut self) {
        if let Some((refused, sequence)) = self.gap.take() {
            for batch in &mut self.waiting {
                if batch.number > refused {
                    batch.set_sequence_info(None);
                }
            }
            self.next_sequence = sequence;
        }
    }

    /// Switches to the producer's current identity if no batch has the old one, or if the old one
    /// is unusable.
    fn switch_identity(&mut self, current: Option<Identity>) {
        if self.identity == current {
            return;
        }
        let has_sequenced_batch = self.waiting.iter().any(|batch| batch.sequence_info.is_some());
        if has_sequenced_batch && !self.broken {
            return;
        }
        for batch in self.waiting.iter_mut() {
            batch.set_sequence_info(None);
        }
        self.identity = current;
        self.established = false;
        self.next_sequence = Sequence(0);
        self.broken = false;
    }
}

/// Returns whether the error means that the broker has not written the batch.
fn proves_unwritten(error: &Error) -> bool {
    use ErrorCode as E;
    matches!(
        error.code(),
        Some(
            E::OutOfOrderSequenceNumber
                | E::UnknownProducerId
                | E::InvalidProducerEpoch
                | E::NotEnoughReplicas
                | E::UnknownTopicOrPartition
                | E::LeaderNotAvailable
        )
    )
}

#[cfg(test)]
mod tests;
