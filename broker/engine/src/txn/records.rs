//! The records of a `__transaction_state` partition, in Kafka's own layout.
//!
//! We write version 1 of [`TransactionValue`] only if it is needed, because all brokers since 0.11
//! can read version 0.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use protocol::control::Outcome;
use protocol::coordinator::{RecordValue, TransactionKey, TransactionTopic, TransactionValue};
use protocol::fields::{FieldError, Reader, text};
use protocol::ids::{
    PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName, TopicPartition,
};

use super::ids::TransactionalId;
use super::transaction::{State, Transaction};
use crate::machine::Producer;
use crate::machine::fields::{Encoded, decode, duration, millis};

/// The state of a transactional id, or its tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The transactional id.
    pub id: TransactionalId,
    /// The state; `None` is a tombstone.
    pub value: Option<Transaction>,
}

impl Record {
    /// Encodes the key and the value.
    pub fn encode(&self) -> Encoded {
        let key = TransactionKey { transactional_id: text(&self.id) };
        Encoded::new(&key, self.value.as_ref().map(to_value))
    }

    /// Decodes a record. Returns `None` if the kind of the key is unknown.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, FieldError> {
        let mut key = Reader::versioned(key, None)?;
        if key.version() != TransactionValue::KIND {
            return Ok(None);
        }
        let id = TransactionalId::new(&key.read::<TransactionKey>()?.transactional_id);
        Ok(Some(Self { id, value: decode(value, from_value)? }))
    }
}

/// The states, indexed by Kafka's code for each.
const STATES: [State; 6] = [
    State::Empty,
    State::Ongoing,
    State::Preparing(Outcome::Commit),
    State::Preparing(Outcome::Abort),
    State::Complete(Outcome::Commit),
    State::Complete(Outcome::Abort),
];

/// The first level of `transaction.version` at which the end of a transaction bumps the epoch.
const EPOCH_BUMP_VERSION: i16 = 2;

/// Returns the value with its version.
fn to_value(transaction: &Transaction) -> (i16, TransactionValue) {
    let Transaction { producer, timeout, state, partitions, started, updated, ended_by, next_id } =
        transaction;
    let code = STATES.iter().position(|known| known == state).expect("STATES contains every state");
    let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics.entry(&partition.topic).or_default().push(partition.partition.get());
    }
    let topics = topics
        .into_iter()
        .map(|(topic, partition_ids)| TransactionTopic { topic: text(topic), partition_ids });
    let value = TransactionValue {
        producer_id: producer.id.get(),
        previous_producer_id: ended_by.map_or(ProducerId::NONE, |before| before.id).get(),
        next_producer_id: next_id.unwrap_or(ProducerId::NONE).get(),
        producer_epoch: producer.epoch.get(),
        transaction_timeout_ms: millis(*timeout),
        transaction_status: i8::try_from(code).expect("there are six states"),
        // Kafka expects a list in every state except `Empty`.
        transaction_partitions: (*state != State::Empty).then(|| topics.collect()),
        transaction_last_update_timestamp_ms: updated.get(),
        transaction_start_timestamp_ms: started.get(),
        client_transaction_version: EPOCH_BUMP_VERSION,
        ..TransactionValue::default()
    };
    // Only version 1 has the tagged fields that record an epoch bump.
    let version = if ended_by.is_some() { 1 } else { 0 };
    (version, value)
}

fn from_value(value: TransactionValue) -> Result<Transaction, FieldError> {
    let producer =
        Producer { id: ProducerId(value.producer_id), epoch: ProducerEpoch(value.producer_epoch) };
    let code = value.transaction_status;
    let state = usize::try_from(code).ok().and_then(|code| STATES.get(code).copied());
    let state = state.ok_or(FieldError::State(code))?;
    let mut partitions = BTreeSet::new();
    for listed in value.transaction_partitions.unwrap_or_default() {
        let topic = TopicName::new(&listed.topic)?;
        for index in listed.partition_ids {
            partitions
                .insert(TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) });
        }
    }
    let is_ended = matches!(state, State::Preparing(_) | State::Complete(_));
    let is_bumped = is_ended && value.client_transaction_version >= EPOCH_BUMP_VERSION;
    Ok(Transaction {
        producer,
        timeout: duration(value.transaction_timeout_ms),
        state,
        partitions,
        started: TimestampMs(value.transaction_start_timestamp_ms),
        updated: TimestampMs(value.transaction_last_update_timestamp_ms),
        ended_by: is_bumped.then(|| producer.before(ProducerId(value.previous_producer_id))),
        next_id: Some(ProducerId(value.next_producer_id)).filter(|id| *id != ProducerId::NONE),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(id: i64, epoch: i16) -> Producer {
        Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
    }

    fn of(value: Transaction) -> Record {
        Record { id: "copier".into(), value: Some(value) }
    }

    /// A transaction with two partitions.
    fn open(state: State) -> Transaction {
        let topic = TopicName::new("logs").expect("a valid topic name");
        let partition = |partition| TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(partition),
        };
        Transaction {
            state,
            partitions: (0..2).map(partition).collect(),
            started: TimestampMs(5),
            ..Transaction::empty(at(7, 3), Duration::from_secs(60), TimestampMs(6))
        }
    }

    /// The expected bytes come from Kafka 4.3.1's own serializer.
    #[test]
    fn records_are_encoded_as_by_kafka() {
        let bumped = Transaction {
            producer: at(7, i16::MAX),
            ended_by: Some(at(7, i16::MAX - 1)),
            next_id: Some(ProducerId(8)),
            ..open(State::Preparing(Outcome::Commit))
        };
        let empty = Transaction::empty(at(7, 3), Duration::from_secs(60), TimestampMs(6));
        let golden = [
            (empty, "0000000000000000000700030000ea6000ffffffff0000000000000006ffffffffffffffff"),
            (
                open(State::Ongoing),
                "0000000000000000000700030000ea60010000000100046c6f67730000000200000000000000010000000000000006\
                 0000000000000005",
            ),
            (
                bumped,
                "000100000000000000077fff0000ea600202056c6f6773030000000000000001000000000000000006000000000000\
                 000503000800000000000000070108000000000000000802020002",
            ),
        ];
        for (value, bytes) in golden {
            let record = of(value);
            let Encoded { key, value } = record.encode();
            assert_eq!(&key[..], b"\x00\x00\x00\x06copier");
            let hex = value
                .as_ref()
                .map(|value| value.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
            assert_eq!(hex.as_deref(), Some(bytes));
            assert_eq!(Record::decode(key, value), Ok(Some(record)));
        }
    }

    #[test]
    fn a_record_contains_the_producer_that_ended_the_transaction() {
        let last = i16::MAX - 1;
        let round_trip = |producer, ended_by, next_id, state| {
            let ended_by = Some(ended_by);
            let record = of(Transaction { producer, ended_by, next_id, ..open(state) });
            let Encoded { key, value } = record.encode();
            assert_eq!(Record::decode(key, value), Ok(Some(record)));
        };
        let committing = State::Preparing(Outcome::Commit);
        let committed = State::Complete(Outcome::Commit);
        round_trip(at(7, 4), at(7, 3), None, committing);
        round_trip(at(7, 4), at(7, 3), None, committed);
        round_trip(at(7, i16::MAX), at(7, last), Some(ProducerId(8)), committing);
        round_trip(at(8, 0), at(7, last), None, committed);
    }

    #[test]
    fn a_removed_id_is_a_tombstone() {
        let gone = Record { id: "copier".into(), value: None };
        let Encoded { key, value } = gone.encode();
        assert_eq!(value, None);
        assert_eq!(Record::decode(key, value), Ok(Some(gone)));
    }
}
