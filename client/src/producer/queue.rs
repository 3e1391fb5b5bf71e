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
        self.is_draining = true;
        self.broken |= is_state_lost;
        self.failures += 1;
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
                doing: format!("waiting to send records to {}", self.partition),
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
mod tests {
    use protocol::ids::{PartitionIndex, ProducerEpoch, ProducerId, TopicName};

    use super::super::delivery::Acked;
    use super::*;

    /// A queue with its limits, a clock and an identity.
    struct Fixture {
        queue: Queue,
        limits: Limits,
        now: Instant,
        identity: Option<Identity>,
    }

    fn identity(epoch: i16) -> Identity {
        Identity { id: ProducerId(9), epoch: ProducerEpoch(epoch) }
    }

    fn refusal(code: ErrorCode) -> Error {
        Error::refused("write", code, None)
    }

    impl Fixture {
        fn new() -> Self {
            let topic = TopicName::new("t").expect("a valid name");
            let partition = TopicPartition { topic, partition: PartitionIndex(0) };
            let limits = Limits {
                batch_bytes: 100,
                linger: Duration::from_millis(5),
                in_flight_max: 5,
                delivery_timeout: Duration::from_secs(120),
                backoff: Backoff::default(),
            };
            let now = Instant::now();
            Self { queue: Queue::new(partition), limits, now, identity: Some(identity(0)) }
        }

        /// Appends a record that fills a batch.
        fn append(&mut self) -> Delivery {
            let record = Record::new(self.queue.partition.topic.clone(), vec![b'x'; 100]);
            let appended = self.queue.append(self.now, TimestampMs(0), &record, None, &self.limits);
            appended.delivery.expect("the record has no user data")
        }

        /// Takes all batches that can be sent now.
        fn take_all(&mut self) -> Vec<Batch> {
            let mut taken = Vec::new();
            while self.queue.due(&self.limits, false).is_some_and(|due| due <= self.now) {
                match self.queue.take(self.identity) {
                    Some(batch) => taken.push(batch),
                    None => break,
                }
            }
            taken
        }

        /// Creates a queue with one acknowledged batch, so that the broker knows the producer.
        fn established() -> Self {
            let mut fixture = Self::new();
            drop(fixture.append());
            let first = fixture.take_all().pop().expect("one batch is due");
            fixture.ack(first);
            fixture
        }

        fn ack(&mut self, batch: Batch) {
            self.queue.acked(&batch);
            batch.complete(Ok(Acked { base_offset: None, append_time: None }));
        }

        fn requeue(&mut self, batch: Batch, code: ErrorCode, is_state_lost: bool) {
            self.queue.requeue(self.now, batch, refusal(code), is_state_lost, &self.limits);
        }

        fn skip_backoff(&mut self) {
            self.now += Duration::from_secs(2);
        }
    }

    fn sequence_infos(batches: &[Batch]) -> Vec<(i16, i32)> {
        let sequence_info =
            |batch: &Batch| batch.sequence_info.expect("the producer is idempotent");
        batches.iter().map(sequence_info).map(|s| (s.identity.epoch.0, s.sequence.0)).collect()
    }

    #[test]
    fn a_batch_is_sent_when_it_is_full_or_has_lingered() {
        let mut fixture = Fixture::new();
        let record = Record::new(fixture.queue.partition.topic.clone(), "x");
        drop(fixture.queue.append(fixture.now, TimestampMs(0), &record, None, &fixture.limits));
        assert_eq!(
            fixture.queue.due(&fixture.limits, false),
            Some(fixture.now + fixture.limits.linger)
        );
        assert_eq!(fixture.queue.due(&fixture.limits, true), Some(fixture.now), "it is flushed");
        drop(fixture.append());
        assert_eq!(
            fixture.queue.due(&fixture.limits, false),
            Some(fixture.now),
            "another is behind it"
        );
    }

    #[test]
    fn only_one_batch_is_in_flight_until_the_broker_knows_the_producer() {
        // Regression test: on a new topic, the first batch failed with UNKNOWN_TOPIC_OR_PARTITION
        // and the second was written first.
        let mut fixture = Fixture::new();
        for _ in 0..7 {
            drop(fixture.append());
        }
        let mut first = fixture.take_all();
        assert_eq!(sequence_infos(&first), [(0, 0)]);
        fixture.ack(first.pop().expect("one was taken"));
        assert_eq!(sequence_infos(&fixture.take_all()), [(0, 1), (0, 2), (0, 3), (0, 4), (0, 5)]);
    }

    #[test]
    fn the_broker_can_deduplicate_every_batch_in_flight() {
        let mut fixture = Fixture::established();
        for _ in 0..9 {
            drop(fixture.append());
        }
        let mut taken = fixture.take_all();
        let oldest = taken.remove(0);
        for later in taken {
            fixture.ack(later);
        }
        assert!(fixture.take_all().is_empty());
        fixture.ack(oldest);
        assert_eq!(fixture.take_all().len(), 4);
    }

    #[test]
    fn a_failed_batch_is_retried_first_with_its_old_sequence() {
        let mut fixture = Fixture::established();
        for _ in 0..3 {
            drop(fixture.append());
        }
        let mut taken = fixture.take_all().into_iter();
        let mut next = || taken.next().expect("three were taken");
        let a = next();
        let b = next();
        let c = next();
        fixture.requeue(a, ErrorCode::NotLeaderOrFollower, false);
        drop(fixture.append());
        fixture.skip_backoff();
        assert!(fixture.take_all().is_empty(), "b and c are still in flight");
        assert!(fixture.queue.is_behind_another(&b));
        fixture.requeue(b, ErrorCode::OutOfOrderSequenceNumber, false);
        fixture.requeue(c, ErrorCode::OutOfOrderSequenceNumber, false);
        fixture.skip_backoff();
        assert_eq!(sequence_infos(&fixture.take_all()), [(0, 1), (0, 2), (0, 3), (0, 4)]);
    }

    /// Regression test (found by simulation): the leader wrote a batch and died, and a former
    /// leader reported a gap.
    #[test]
    fn a_batch_that_may_have_been_written_keeps_its_sequence() {
        let mut fixture = Fixture::established();
        drop(fixture.append());
        let batch = fixture.take_all().pop().expect("taken");
        assert!(fixture.queue.has_broker_lost_state(&batch));
        fixture.requeue(batch, ErrorCode::NetworkException, false);
        fixture.skip_backoff();
        let batch = fixture.take_all().pop().expect("taken");
        assert!(!fixture.queue.has_broker_lost_state(&batch));
        fixture.requeue(batch, ErrorCode::OutOfOrderSequenceNumber, false);
        fixture.skip_backoff();
        assert_eq!(sequence_infos(&fixture.take_all()), [(0, 1)]);
    }

    #[test]
    fn the_sequence_of_a_rejected_batch_is_reused() {
        let mut fixture = Fixture::established();
        for _ in 0..2 {
            drop(fixture.append());
        }
        let mut taken = fixture.take_all().into_iter();
        let a = taken.next().expect("taken");
        let b = taken.next().expect("taken");
        fixture.queue.fail_batch(&a, true);
        a.complete(Err(refusal(ErrorCode::MessageTooLarge)));
        fixture.requeue(b, ErrorCode::OutOfOrderSequenceNumber, false);
        fixture.skip_backoff();
        assert_eq!(sequence_infos(&fixture.take_all()), [(0, 1)]);
    }

    /// Regression test: the next batch reused the sequence, and the broker acknowledged it as a
    /// duplicate without writing it.
    #[test]
    fn the_sequence_of_a_rejected_retry_is_not_reused_if_an_earlier_attempt_may_be_written() {
        let mut fixture = Fixture::established();
        drop(fixture.append());
        let batch = fixture.take_all().pop().expect("taken");
        fixture.requeue(batch, ErrorCode::NetworkException, false);
        fixture.skip_backoff();
        let retry = fixture.take_all().pop().expect("taken");
        fixture.queue.fail_batch(&retry, true);
        drop(fixture.append());
        assert!(fixture.take_all().is_empty() && fixture.queue.wants_identity(fixture.identity));
    }

    #[test]
    fn a_batch_that_is_dropped_without_a_response_requires_a_new_epoch() {
        let mut fixture = Fixture::established();
        for _ in 0..2 {
            drop(fixture.append());
        }
        let mut taken = fixture.take_all().into_iter();
        let a = taken.next().expect("taken");
        let b = taken.next().expect("taken");
        fixture.queue.fail_batch(&a, false);
        fixture.requeue(b, ErrorCode::NetworkException, false);
        fixture.skip_backoff();
        assert!(fixture.take_all().is_empty());
        assert!(fixture.queue.wants_identity(fixture.identity));
        fixture.identity = Some(identity(1));
        assert_eq!(sequence_infos(&fixture.take_all()), [(1, 0)]);
    }

    #[test]
    fn an_unknown_producer_id_requires_a_new_epoch() {
        let mut fixture = Fixture::established();
        drop(fixture.append());
        let batch = fixture.take_all().pop().expect("taken");
        fixture.requeue(batch, ErrorCode::UnknownProducerId, true);
        fixture.skip_backoff();
        assert!(fixture.take_all().is_empty());
        assert!(fixture.queue.wants_identity(fixture.identity));
        fixture.identity = Some(identity(1));
        assert_eq!(sequence_infos(&fixture.take_all()), [(1, 0)]);
    }

    #[test]
    fn a_new_epoch_is_not_used_while_a_batch_of_the_old_one_is_in_flight() {
        let mut fixture = Fixture::established();
        drop(fixture.append());
        let in_flight = fixture.take_all().pop().expect("taken");
        fixture.identity = Some(identity(1));
        drop(fixture.append());
        assert_eq!(sequence_infos(&fixture.take_all()), [(0, 2)], "the old epoch is still used");
        fixture.ack(in_flight);
    }

    #[test]
    fn an_expired_batch_fails_with_the_last_error() {
        let mut fixture = Fixture::established();
        drop(fixture.append());
        let batch = fixture.take_all().pop().expect("taken");
        fixture.requeue(batch, ErrorCode::NotLeaderOrFollower, false);
        fixture.now += fixture.limits.delivery_timeout;
        let expired = fixture.queue.expire(fixture.now, &fixture.limits);
        let codes: Vec<_> = expired.iter().map(|(_, error)| error.code()).collect();
        assert_eq!(codes, [Some(ErrorCode::NotLeaderOrFollower)]);
        assert!(fixture.queue.is_idle());
    }

    mod chaos {
        use proptest::prelude::*;

        use super::*;

        proptest! {
            /// For any order of responses, the broker gets what idempotence requires: sequences
            /// without gaps, and records in the order in which they were appended.
            #[test]
            fn a_broker_that_checks_sequences_gets_every_record_once_and_in_order(
                steps in proptest::collection::vec(0u8..7, 1..120),
            ) {
                let mut fixture = Fixture::new();
                let mut broker: Vec<u64> = Vec::new();
                let mut expected = 0;
                let mut in_flight: VecDeque<Batch> = VecDeque::new();
                let mut appended = 0u64;
                let run = |fixture: &mut Fixture, step: u8, in_flight: &mut VecDeque<Batch>,
                               broker: &mut Vec<u64>, expected: &mut i32| {
                    fixture.skip_backoff();
                    in_flight.extend(fixture.take_all());
                    let Some(batch) = in_flight.pop_front() else { return };
                    let sequence = batch.sequence_info.expect("idempotent").sequence.0;
                    let fits = sequence == *expected || broker.is_empty();
                    let known = broker.contains(&batch.number);
                    match step {
                        // The broker rejects it temporarily, before checking the sequence.
                        0 => fixture.requeue(batch, ErrorCode::NotLeaderOrFollower, false),
                        // The response is lost after the write.
                        1 if fits && !known => {
                            broker.push(batch.number);
                            *expected = sequence + 1;
                            fixture.requeue(batch, ErrorCode::NetworkException, false);
                        }
                        _ if known => fixture.ack(batch),
                        _ if fits => {
                            broker.push(batch.number);
                            *expected = sequence + 1;
                            fixture.ack(batch);
                        }
                        _ => {
                            let lost = fixture.queue.has_broker_lost_state(&batch);
                            assert!(!lost, "an unexpected gap in the sequence");
                            fixture.requeue(batch, ErrorCode::OutOfOrderSequenceNumber, lost);
                        }
                    }
                };
                for step in steps {
                    if step >= 3 {
                        drop(fixture.append());
                        appended += 1;
                        in_flight.extend(fixture.take_all());
                    } else {
                        run(&mut fixture, step, &mut in_flight, &mut broker, &mut expected);
                    }
                }
                while !fixture.queue.is_idle() {
                    run(&mut fixture, 2, &mut in_flight, &mut broker, &mut expected);
                }
                prop_assert_eq!(broker, (0..appended).collect::<Vec<_>>());
            }
        }
    }
}
