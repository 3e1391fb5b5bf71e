//! Tests the batching, retries and sequence numbers of a partition's queue.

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
    let sequence_info = |batch: &Batch| batch.sequence_info.expect("the producer is idempotent");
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

#[test]
fn batches_that_fail_together_raise_the_backoff_once() {
    let backoff_after = |batches: usize| {
        let mut fixture = Fixture::established();
        for _ in 0..batches {
            drop(fixture.append());
        }
        for batch in fixture.take_all() {
            fixture.requeue(batch, ErrorCode::NotLeaderOrFollower, false);
        }
        fixture.queue.due(&fixture.limits, false).map(|due| due - fixture.now)
    };
    assert_eq!(backoff_after(5), backoff_after(1));
}
