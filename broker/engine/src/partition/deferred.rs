//! Deferred batches: valid batches that an idempotent producer must nevertheless send again.
//!
//! Such a producer has several batches in flight. If one is rejected with a retriable error, those
//! after it must be rejected with a retriable error too, until the producer has resent the rejected
//! batch. There are three cases:
//!
//! - *The rejected batch was not appended.* The batches after it are out of order. librdkafka
//!   reacts to OUT_OF_ORDER_SEQUENCE_NUMBER by starting a new epoch and resending its batches. That
//!   would duplicate any batches that are already stored.
//! - *The batch is in the log, but its producer got an error*: the replicas were too slow, the
//!   broker seemed to be partitioned from the cluster, or a retry of the batch was rejected. If a
//!   batch after it were acknowledged, librdkafka would conclude that the failed batch is stored,
//!   and report it as delivered without an offset.
//! - *The log has no records of its producer.* Then the producer may start with any sequence
//!   (KIP-360), and a later batch would be appended before the rejected batch.
//!
//! After a change of leader, the previous leader's rejection of the missing batch may still be in
//! flight: a client sends each batch to the broker that it believes to be the leader, and may learn
//! of the first failure after the later batches have arrived here. So for a while, out-of-order
//! batches get a retriable error.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use protocol::batch::RecordBatch;
use protocol::ids::{ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::producer::{ProducerState, Producers, Rejected};

/// The maximum number of producers whose missing batch (gap) is tracked. At the limit, old gaps are
/// evicted; if none is old enough, further producers get Kafka's standard response.
const PRODUCERS_MAX: usize = 10_000;

/// The time for which a rejected batch blocks later batches of a producer that has no records in
/// the log. By then the client has retried or given up. The limit is needed because such a producer
/// may also be an old one whose state has expired.
const UNKNOWN_MAX_MS: i64 = 5 * 60 * 1000;

/// The time after a takeover during which out-of-order batches get a retriable error. Clients wait
/// this long for a response from a leader that has failed.
const TAKEN_OVER_MAX_MS: i64 = 60 * 1000;

/// The time for which batches after a failed one are rejected. Clients retry within a second or
/// two; after this time they have given up.
const FAILED_MAX_MS: i64 = 10 * 1000;

/// Tracks the valid batches that idempotent producers must send again.
#[derive(Debug, Default)]
pub(super) struct DeferredBatches {
    /// The first batch of each producer that was not appended.
    missing: BTreeMap<Producer, DeferredBatch>,
    /// The first batch of each producer that is in the log and was reported as failed.
    failed: BTreeMap<Producer, FailedBatch>,
    takeover: Takeover,
}

/// A producer id and its epoch.
type Producer = (ProducerId, ProducerEpoch);

/// The state of a takeover from another leader.
#[derive(Clone, Copy, Debug, Default)]
enum Takeover {
    /// There has been no recent takeover.
    #[default]
    NotRecent,
    /// This broker has taken over, and no records have arrived yet.
    AwaitingProduce,
    /// The time at which the first records arrived after the takeover.
    Since(TimestampMs),
}

/// A batch that was not appended.
#[derive(Clone, Copy, Debug)]
struct DeferredBatch {
    first: Sequence,
    since: TimestampMs,
}

impl DeferredBatch {
    fn is_recent(&self, now: TimestampMs) -> bool {
        now.get().saturating_sub(self.since.get()) < UNKNOWN_MAX_MS
    }
}

/// A batch that is in the log but was reported as failed.
#[derive(Clone, Copy, Debug)]
struct FailedBatch {
    first: Sequence,
    /// The last sequence in the log at that time. If there are later ones now, the producer has
    /// moved on with another leader.
    last: Sequence,
    since: TimestampMs,
    /// The error that the producer got.
    code: ErrorCode,
}

impl DeferredBatches {
    /// Records that batches starting with `first` were rejected with a retriable error.
    pub(super) fn record_rejection(
        &mut self,
        first: Option<FirstSequence>,
        known: &Producers,
        now: TimestampMs,
    ) {
        let Some((producer, sequence)) = first else { return };
        let last = last_sequence(producer, known);
        if sequence != Sequence::NONE && sequence <= last {
            // This was the retry of a batch that the log already has.
            return self.record_failure(
                producer,
                sequence,
                last,
                ErrorCode::NotEnoughReplicas,
                now,
            );
        }
        self.record_gap(producer, DeferredBatch { first: sequence, since: now }, last);
    }

    /// Records that a batch in the log was reported as failed. Only the earliest such batch of a
    /// producer is kept.
    fn record_failure(
        &mut self,
        producer: Producer,
        first: Sequence,
        last: Sequence,
        code: ErrorCode,
        since: TimestampMs,
    ) {
        if self.failed.len() >= PRODUCERS_MAX {
            self.failed.retain(|_, failed| failed.is_recent(since));
        }
        let known = self.failed.get(&producer).filter(|known| known.last == last);
        let is_first = known.is_none_or(|known| first <= known.first);
        if is_first && (self.failed.len() < PRODUCERS_MAX || self.failed.contains_key(&producer)) {
            self.failed.insert(producer, FailedBatch { first, last, since, code });
        }
    }

    /// Adds a gap. Drops an earlier gap that starts at or before `last`, because another leader has
    /// filled it.
    fn record_gap(&mut self, producer: Producer, batch: DeferredBatch, last: Sequence) {
        if self.missing.get(&producer).is_some_and(|missing| missing.first <= last) {
            self.missing.remove(&producer);
        }
        if self.missing.len() >= PRODUCERS_MAX {
            self.missing.retain(|_, gap| gap.is_recent(batch.since));
        }
        if self.missing.len() < PRODUCERS_MAX {
            self.missing.entry(producer).or_insert(batch);
        }
    }

    /// Drops the gap of a producer whose batches were appended.
    pub(super) fn forget(&mut self, producer: Option<Producer>) {
        if let Some(producer) = producer {
            self.missing.remove(&producer);
        }
    }

    /// Records that this broker has taken over from another leader.
    pub(super) fn record_takeover(&mut self) {
        self.takeover = Takeover::AwaitingProduce;
    }

    /// Records that a produce request has arrived.
    pub(super) fn record_produce(&mut self, now: TimestampMs) {
        if let Takeover::AwaitingProduce = self.takeover {
            self.takeover = Takeover::Since(now);
        }
    }

    /// Returns whether the missing batch may have failed on the previous leader, so that the client
    /// may still resend it to this broker.
    pub(super) fn may_still_arrive(&self, rejected: &Rejected, now: TimestampMs) -> bool {
        let Takeover::Since(since) = self.takeover else { return false };
        let is_recent = now.get().saturating_sub(since.get()) < TAKEN_OVER_MAX_MS;
        is_recent && matches!(rejected, Rejected::OutOfOrder { last, found, .. } if found > last)
    }

    /// Returns whether these batches would be appended before a rejected one, because `known` has
    /// no state for their producer.
    pub(super) fn overtakes(
        &self,
        first: Option<FirstSequence>,
        known: &Producers,
        now: TimestampMs,
    ) -> bool {
        let Some((producer, sequence)) = first else { return false };
        let missing = self.missing.get(&producer).filter(|_| known.get(producer.0).is_none());
        missing.is_some_and(|gap| sequence > gap.first && gap.is_recent(now))
    }

    /// Returns whether a batch is out of order only because an earlier one was rejected.
    pub(super) fn explains(&self, rejected: &Rejected) -> bool {
        match rejected {
            Rejected::OutOfOrder { producer_id, producer_epoch, last, found } => {
                let missing = self.missing.get(&(*producer_id, *producer_epoch));
                missing.is_some_and(|gap| gap.first == last.plus(1) && *found != gap.first)
            }
            _ => false,
        }
    }

    /// Returns whether a new batch comes after one that was reported as failed. Forgets the failure
    /// when that batch is resent.
    pub(super) fn follows_failed(
        &mut self,
        first: Option<FirstSequence>,
        known: &Producers,
        now: TimestampMs,
    ) -> bool {
        let Some((producer, sequence)) = first else { return false };
        let Some(failed) = self.failed.get(&producer) else { return false };
        let follows = failed.is_recent(now)
            && failed.first < sequence
            && failed.last == last_sequence(producer, known);
        if !follows {
            self.failed.remove(&producer);
        }
        follows
    }

    /// Makes the outcome of a batch in the log consistent with the earlier responses to its
    /// producer.
    pub(super) fn in_order(
        &mut self,
        first: Option<FirstSequence>,
        outcome: Result<(), ErrorCode>,
        known: &Producers,
        now: TimestampMs,
    ) -> Result<(), ErrorCode> {
        let Some((producer, sequence)) = first else { return outcome };
        let failed = self.failed.get(&producer).filter(|failed| {
            failed.is_recent(now) && failed.first < sequence && sequence <= failed.last
        });
        if let Some(failed) = failed {
            return Err(failed.code);
        }
        if let Err(code) = outcome {
            self.record_failure(producer, sequence, last_sequence(producer, known), code, now);
        }
        outcome
    }
}

impl FailedBatch {
    fn is_recent(&self, now: TimestampMs) -> bool {
        now.get().saturating_sub(self.since.get()) < FAILED_MAX_MS
    }
}

/// Returns the last sequence number that the log has for this producer id and epoch.
fn last_sequence(producer: Producer, known: &Producers) -> Sequence {
    let state = known.get(producer.0).filter(|state| state.epoch == producer.1);
    state.map_or(Sequence::NONE, ProducerState::last_sequence)
}

/// The producer of some batches, and the sequence of their first record.
pub(super) type FirstSequence = (Producer, Sequence);

/// Returns the producer and the first sequence of these batches, if they have a producer id.
pub(super) fn first_sequence(batches: &[RecordBatch]) -> Option<FirstSequence> {
    let header = batches.first()?.header();
    let has_producer_id = header.producer_id != ProducerId::NONE;
    has_producer_id.then_some(((header.producer_id, header.producer_epoch), header.base_sequence))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRODUCER: Producer = (ProducerId(7), ProducerEpoch(0));

    #[test]
    fn a_rejected_batch_explains_only_the_gap_that_it_left() {
        let gap = |first| DeferredBatch { first: Sequence(first), since: TimestampMs(0) };
        let missing = BTreeMap::from([(PRODUCER, gap(5))]);
        let mut deferred = DeferredBatches { missing, ..DeferredBatches::default() };
        let rejected = |id, last, found| Rejected::OutOfOrder {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(0),
            last: Sequence(last),
            found: Sequence(found),
        };
        assert!(deferred.explains(&rejected(7, 4, 9)));
        assert!(!deferred.explains(&rejected(7, 6, 9)), "a different batch is missing");
        assert!(!deferred.explains(&rejected(8, 4, 9)), "another producer");
        deferred.record_gap(PRODUCER, gap(9), Sequence(4));
        assert!(deferred.explains(&rejected(7, 4, 12)), "the first batch is missing");
        deferred.record_gap(PRODUCER, gap(20), Sequence(19));
        assert!(
            deferred.explains(&rejected(7, 19, 25)),
            "another leader stored the batches before it"
        );
        deferred.forget(Some(PRODUCER));
        assert!(!deferred.explains(&rejected(7, 4, 9)));
    }

    /// Regression: producers that never came back filled the maps permanently.
    #[test]
    fn abandoned_entries_are_evicted_for_new_producers() {
        let mut deferred = DeferredBatches::default();
        let mut record = |id, now| {
            let producer = (ProducerId(id), ProducerEpoch(0));
            let since = TimestampMs(now);
            deferred.record_gap(
                producer,
                DeferredBatch { first: Sequence(0), since },
                Sequence::NONE,
            );
            deferred.record_failure(
                producer,
                Sequence(0),
                Sequence(0),
                ErrorCode::NotEnoughReplicas,
                since,
            );
            [deferred.missing.contains_key(&producer), deferred.failed.contains_key(&producer)]
        };
        let full = PRODUCERS_MAX as i64;
        assert!((0..full).all(|id| record(id, 0) == [true; 2]));
        assert_eq!(record(full, 1), [false; 2]);
        assert_eq!(record(full, UNKNOWN_MAX_MS), [true; 2]);
    }
}
