//! A queue: the batches of one partition, from the first record to the broker's response.
//!
//! ```text
//!            append                take                  acked
//!   record ─────────► [waiting …] ──────► {in flight ≤ 5} ─────► done
//!                          ▲                   │
//!                          └── came back ──────┤ temporary error
//!                                              └── gave up ──► failed
//! ```
//!
//! One rule preserves the order of records: once a batch is requeued for a retry ("came back"
//! above) or is abandoned, nothing more is sent until all batches in flight have been answered.
//! Requeued batches return to their old places in the queue.
//!
//! For an idempotent producer, each batch also has a sequence number, which follows the previous
//! one without a gap:
//!
//! | event | effect on the sequence |
//! |---|---|
//! | a batch is requeued | it keeps its stamp (producer id, epoch and sequence), so that the broker detects a duplicate |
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
//! A new epoch starts once no batch is in flight or stamped with the old epoch. If a batch is
//! abandoned without a response, the batches behind it get new stamps. If the broker has already
//! written one of them without acknowledging it, that batch is written twice. Without transactions,
//! idempotence cannot prevent that.
//!
//! The logic is pure: time is an argument, and the next action is a return value.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{Sequence, TimestampMs, TopicPartition};
use tokio::time::Instant;

use super::batch::{Batch, Identity, Stamp};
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
    /// The delivery; `None` for a record with user data, which the watcher handles.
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
    unwinding: bool,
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
            unwinding: false,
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
        let fits = self.waiting.back().is_some_and(|last| last.takes(bytes, limits.batch_bytes));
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
        let flying = self.in_flight.keys().next();
        if flying.is_some_and(is_too_far) || (self.unwinding && self.has_in_flight()) {
            return None;
        }
        let closed = self.waiting.len() > 1 || head.sent > 0 || head.bytes >= limits.batch_bytes;
        let filled = if closed || is_flushing { head.opened } else { head.opened + limits.linger };
        Some(self.not_before.map_or(filled, |rest| rest.max(filled)))
    }

    /// Returns whether a new epoch is needed before any batch can be sent.
    pub(super) fn wants_identity(&self, current: Option<Identity>) -> bool {
        self.broken && self.identity == current && !self.waiting.is_empty()
    }

    /// Takes the first batch, to be sent under the `current` identity if the producer is
    /// idempotent.
    pub(super) fn take(&mut self, current: Option<Identity>) -> Option<Batch> {
        if !self.has_in_flight() {
            self.unwinding = false;
            self.close_gap();
            self.adopt(current);
        }
        if self.broken && self.identity.is_some() {
            return None;
        }
        let mut batch = self.waiting.pop_front()?;
        if batch.stamp.is_none()
            && let Some(identity) = self.identity
        {
            batch.stamp(Some(Stamp { identity, sequence: self.next_sequence }));
            self.next_sequence = self.next_sequence.plus(batch.count());
        }
        batch.sent += 1;
        self.last_bytes = batch.bytes;
        self.in_flight.insert(batch.number, batch.share());
        Some(batch)
    }

    /// Handles a batch that the broker has written.
    pub(super) fn acked(&mut self, batch: &Batch) {
        self.remove_in_flight(batch);
        self.established |= batch.stamp.is_some_and(|stamp| Some(stamp.identity) == self.identity);
        self.failures = 0;
        self.not_before = None;
        self.last_error = None;
    }

    /// Requeues a batch. `lost_track` means that the broker has lost or no longer accepts the
    /// sequence.
    pub(super) fn requeue(
        &mut self,
        now: Instant,
        mut batch: Batch,
        error: Error,
        lost_track: bool,
        limits: &Limits,
    ) {
        self.remove_in_flight(&batch);
        batch.may_be_written |= !proves_unwritten(&error);
        self.unwinding = true;
        self.broken |= lost_track;
        self.failures += 1;
        // Use a fixed value from the middle of the jitter range, since a single partition gains
        // little from randomness.
        self.not_before = Some(now + limits.backoff.wait(self.failures.min(8), 0.5));
        self.last_error = Some(error);
        let place = self.waiting.partition_point(|waiting| waiting.number < batch.number);
        self.waiting.insert(place, batch);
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
    pub(super) fn has_lost_track(&self, batch: &Batch) -> bool {
        !batch.may_be_written && !self.is_behind_another(batch)
    }

    /// Returns whether an earlier batch is still in flight or waiting.
    fn is_behind_another(&self, batch: &Batch) -> bool {
        let flying = self.in_flight.keys().next().is_some_and(|number| *number < batch.number);
        let waiting = self.waiting.front().is_some_and(|head| head.number < batch.number);
        flying || waiting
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
        let head = self.waiting.front().filter(|_| !self.has_in_flight());
        head.map(|head| head.opened + limits.delivery_timeout)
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
    pub(super) fn shares(&self) -> impl Iterator<Item = SharedOutcome> + '_ {
        let waiting = self.waiting.iter().map(Batch::share);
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
    fn forget(&mut self, batch: &Batch, certain: bool) {
        let Some(stamp) = batch.stamp else { return };
        self.unwinding = true;
        if !certain {
            self.broken = true;
        } else if self.gap.is_none_or(|(number, _)| batch.number < number) {
            self.gap = Some((batch.number, stamp.sequence));
        }
    }

    /// Renumbers the batches behind a rejected batch, starting at its unused sequence number.
    fn close_gap(&mut self) {
        if let Some((refused, sequence)) = self.gap.take() {
            let behind = self.waiting.iter_mut().filter(|batch| batch.number > refused);
            for batch in behind {
                batch.stamp(None);
            }
            self.next_sequence = sequence;
        }
    }

    /// Switches to the producer's current identity if no batch has the old one, or if the old one
    /// is unusable.
    fn adopt(&mut self, current: Option<Identity>) {
        if self.identity == current {
            return;
        }
        let stamped = self.waiting.iter().any(|batch| batch.stamp.is_some());
        if stamped && !self.broken {
            return;
        }
        for batch in self.waiting.iter_mut() {
            batch.stamp(None);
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
    struct Story {
        queue: Queue,
        limits: Limits,
        now: Instant,
        identity: Option<Identity>,
    }

    fn identity(epoch: i16) -> Identity {
        Identity { id: ProducerId(9), epoch: ProducerEpoch(epoch) }
    }

    fn trouble(code: ErrorCode) -> Error {
        Error::refused("write", code, None)
    }

    impl Story {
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
            appended.delivery.expect("there is no watcher")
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
            let mut story = Self::new();
            drop(story.append());
            let first = story.take_all().pop().expect("one batch is due");
            story.ack(first);
            story
        }

        fn ack(&mut self, batch: Batch) {
            self.queue.acked(&batch);
            batch.settle(Ok(Acked { base_offset: None, append_time: None }));
        }

        fn come_back(&mut self, batch: Batch, code: ErrorCode, lost_track: bool) {
            self.queue.requeue(self.now, batch, trouble(code), lost_track, &self.limits);
        }

        fn rest(&mut self) {
            self.now += Duration::from_secs(2);
        }
    }

    fn stamps(batches: &[Batch]) -> Vec<(i16, i32)> {
        let stamp = |batch: &Batch| batch.stamp.expect("the producer is idempotent");
        batches.iter().map(stamp).map(|s| (s.identity.epoch.0, s.sequence.0)).collect()
    }

    #[test]
    fn a_batch_is_sent_when_it_is_full_or_has_lingered() {
        let mut story = Story::new();
        let record = Record::new(story.queue.partition.topic.clone(), "x");
        drop(story.queue.append(story.now, TimestampMs(0), &record, None, &story.limits));
        assert_eq!(story.queue.due(&story.limits, false), Some(story.now + story.limits.linger));
        assert_eq!(story.queue.due(&story.limits, true), Some(story.now), "it is flushed");
        drop(story.append());
        assert_eq!(story.queue.due(&story.limits, false), Some(story.now), "another is behind it");
    }

    #[test]
    fn only_one_batch_is_in_flight_until_the_broker_knows_the_producer() {
        // Regression test: on a new topic, the first batch failed with UNKNOWN_TOPIC_OR_PARTITION
        // and the second was written first.
        let mut story = Story::new();
        for _ in 0..7 {
            drop(story.append());
        }
        let mut first = story.take_all();
        assert_eq!(stamps(&first), [(0, 0)]);
        story.ack(first.pop().expect("one was taken"));
        assert_eq!(stamps(&story.take_all()), [(0, 1), (0, 2), (0, 3), (0, 4), (0, 5)]);
    }

    #[test]
    fn the_broker_can_deduplicate_every_batch_in_flight() {
        let mut story = Story::established();
        for _ in 0..9 {
            drop(story.append());
        }
        let mut taken = story.take_all();
        let oldest = taken.remove(0);
        for later in taken {
            story.ack(later);
        }
        assert!(story.take_all().is_empty());
        story.ack(oldest);
        assert_eq!(story.take_all().len(), 4);
    }

    #[test]
    fn a_failed_batch_is_retried_first_with_its_old_sequence() {
        let mut story = Story::established();
        for _ in 0..3 {
            drop(story.append());
        }
        let mut taken = story.take_all().into_iter();
        let mut next = || taken.next().expect("three were taken");
        let a = next();
        let b = next();
        let c = next();
        story.come_back(a, ErrorCode::NotLeaderOrFollower, false);
        drop(story.append());
        story.rest();
        assert!(story.take_all().is_empty(), "b and c are still in flight");
        assert!(story.queue.is_behind_another(&b));
        story.come_back(b, ErrorCode::OutOfOrderSequenceNumber, false);
        story.come_back(c, ErrorCode::OutOfOrderSequenceNumber, false);
        story.rest();
        assert_eq!(stamps(&story.take_all()), [(0, 1), (0, 2), (0, 3), (0, 4)]);
    }

    /// Regression test (found by simulation): the leader wrote a batch and died, and a former
    /// leader reported a gap.
    #[test]
    fn a_batch_that_may_have_been_written_keeps_its_sequence() {
        let mut story = Story::established();
        drop(story.append());
        let batch = story.take_all().pop().expect("taken");
        assert!(story.queue.has_lost_track(&batch));
        story.come_back(batch, ErrorCode::NetworkException, false);
        story.rest();
        let batch = story.take_all().pop().expect("taken");
        assert!(!story.queue.has_lost_track(&batch));
        story.come_back(batch, ErrorCode::OutOfOrderSequenceNumber, false);
        story.rest();
        assert_eq!(stamps(&story.take_all()), [(0, 1)]);
    }

    #[test]
    fn the_sequence_of_a_rejected_batch_is_reused() {
        let mut story = Story::established();
        for _ in 0..2 {
            drop(story.append());
        }
        let mut taken = story.take_all().into_iter();
        let a = taken.next().expect("taken");
        let b = taken.next().expect("taken");
        story.queue.fail_batch(&a, true);
        a.settle(Err(trouble(ErrorCode::MessageTooLarge)));
        story.come_back(b, ErrorCode::OutOfOrderSequenceNumber, false);
        story.rest();
        assert_eq!(stamps(&story.take_all()), [(0, 1)]);
    }

    /// Regression test: the next batch reused the sequence, and the broker acknowledged it as a
    /// duplicate without writing it.
    #[test]
    fn the_sequence_of_a_rejected_retry_is_not_reused_if_an_earlier_attempt_may_be_written() {
        let mut story = Story::established();
        drop(story.append());
        let batch = story.take_all().pop().expect("taken");
        story.come_back(batch, ErrorCode::NetworkException, false);
        story.rest();
        let retry = story.take_all().pop().expect("taken");
        story.queue.fail_batch(&retry, true);
        drop(story.append());
        assert!(story.take_all().is_empty() && story.queue.wants_identity(story.identity));
    }

    #[test]
    fn a_batch_that_is_dropped_without_a_response_requires_a_new_epoch() {
        let mut story = Story::established();
        for _ in 0..2 {
            drop(story.append());
        }
        let mut taken = story.take_all().into_iter();
        let a = taken.next().expect("taken");
        let b = taken.next().expect("taken");
        story.queue.fail_batch(&a, false);
        story.come_back(b, ErrorCode::NetworkException, false);
        story.rest();
        assert!(story.take_all().is_empty());
        assert!(story.queue.wants_identity(story.identity));
        story.identity = Some(identity(1));
        assert_eq!(stamps(&story.take_all()), [(1, 0)]);
    }

    #[test]
    fn an_unknown_producer_id_requires_a_new_epoch() {
        let mut story = Story::established();
        drop(story.append());
        let batch = story.take_all().pop().expect("taken");
        story.come_back(batch, ErrorCode::UnknownProducerId, true);
        story.rest();
        assert!(story.take_all().is_empty());
        assert!(story.queue.wants_identity(story.identity));
        story.identity = Some(identity(1));
        assert_eq!(stamps(&story.take_all()), [(1, 0)]);
    }

    #[test]
    fn a_new_epoch_is_not_used_while_a_batch_of_the_old_one_is_in_flight() {
        let mut story = Story::established();
        drop(story.append());
        let flying = story.take_all().pop().expect("taken");
        story.identity = Some(identity(1));
        drop(story.append());
        assert_eq!(stamps(&story.take_all()), [(0, 2)], "the old epoch is still used");
        story.ack(flying);
    }

    #[test]
    fn an_expired_batch_fails_with_the_last_error() {
        let mut story = Story::established();
        drop(story.append());
        let batch = story.take_all().pop().expect("taken");
        story.come_back(batch, ErrorCode::NotLeaderOrFollower, false);
        story.now += story.limits.delivery_timeout;
        let expired = story.queue.expire(story.now, &story.limits);
        let codes: Vec<_> = expired.iter().map(|(_, error)| error.code()).collect();
        assert_eq!(codes, [Some(ErrorCode::NotLeaderOrFollower)]);
        assert!(story.queue.is_idle());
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
                let mut story = Story::new();
                let mut broker: Vec<u64> = Vec::new();
                let mut expected = 0;
                let mut flying: VecDeque<Batch> = VecDeque::new();
                let mut appended = 0u64;
                let run = |story: &mut Story, step: u8, flying: &mut VecDeque<Batch>,
                               broker: &mut Vec<u64>, expected: &mut i32| {
                    story.rest();
                    flying.extend(story.take_all());
                    let Some(batch) = flying.pop_front() else { return };
                    let sequence = batch.stamp.expect("idempotent").sequence.0;
                    let fits = sequence == *expected || broker.is_empty();
                    let known = broker.contains(&batch.number);
                    match step {
                        // The broker rejects it temporarily, before checking the sequence.
                        0 => story.come_back(batch, ErrorCode::NotLeaderOrFollower, false),
                        // The response is lost after the write.
                        1 if fits && !known => {
                            broker.push(batch.number);
                            *expected = sequence + 1;
                            story.come_back(batch, ErrorCode::NetworkException, false);
                        }
                        _ if known => story.ack(batch),
                        _ if fits => {
                            broker.push(batch.number);
                            *expected = sequence + 1;
                            story.ack(batch);
                        }
                        _ => {
                            let lost = story.queue.has_lost_track(&batch);
                            assert!(!lost, "an unexpected gap in the sequence");
                            story.come_back(batch, ErrorCode::OutOfOrderSequenceNumber, lost);
                        }
                    }
                };
                for step in steps {
                    if step >= 3 {
                        drop(story.append());
                        appended += 1;
                        flying.extend(story.take_all());
                    } else {
                        run(&mut story, step, &mut flying, &mut broker, &mut expected);
                    }
                }
                while !story.queue.is_idle() {
                    run(&mut story, 2, &mut flying, &mut broker, &mut expected);
                }
                prop_assert_eq!(broker, (0..appended).collect::<Vec<_>>());
            }
        }
    }
}
