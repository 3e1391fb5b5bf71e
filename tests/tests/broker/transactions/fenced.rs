//! Late requests of a transaction: none of them may commit, abort or damage the next transaction
//! (KIP-890, KAFKA-17754).

use std::time::Duration;

use protocol::fields::text;
use protocol::messages::WriteTxnMarkersRequest;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::{ErrorCode, tags};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::raw_producer::{IdAndEpoch, RawProducer};

const LIMIT: Duration = Duration::from_secs(30);

fn bank(broker: &Sapwood) -> RawProducer {
    RawProducer::connect(broker.address(), "bank", "money")
}

#[test]
fn late_requests_change_nothing_and_repeated_ones_get_the_same_response() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = bank(&broker);
    let first = bank.init(60_000);
    assert_eq!(bank.write(first, 0), ErrorCode::None);
    let second = bank.end(first, true).expect("the commit succeeds");
    assert_eq!(second, (first.0, first.1 + 1), "each transaction has its own epoch");
    // The response was lost, so the producer repeats the request.
    assert_eq!(bank.end(first, true), Ok(second));
    assert_eq!(bank.end(first, false), Err(ErrorCode::InvalidTxnState));
    assert_eq!(bank.write(second, 0), ErrorCode::None);
    // These requests are delivered late.
    for committed in [true, false] {
        assert_eq!(bank.end(first, committed), Err(ErrorCode::ProducerFenced));
    }
    assert_eq!(bank.write(first, 1), ErrorCode::InvalidProducerEpoch);
    assert_eq!(bank.state(), "Ongoing");
    let third = bank.end(second, false).expect("the abort succeeds");
    // The producer has begun a transaction, but has not sent any request for it yet.
    let fourth = bank.end(third, false).expect("there is nothing to abort");
    assert_eq!(bank.write(third, 0), ErrorCode::InvalidProducerEpoch);
    assert_eq!(bank.end(fourth, true), Err(ErrorCode::InvalidTxnState));
    assert_eq!(bank.write(fourth, 0), ErrorCode::None);
}

#[test]
fn a_producer_can_continue_after_its_transaction_timed_out() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = bank(&broker);
    let slow = bank.init(500);
    assert_eq!(bank.write(slow, 0), ErrorCode::None);
    let is_aborted = || (bank.state() == "CompleteAbort").then_some(());
    wait::until("the transaction to be ended", LIMIT, is_aborted).expect("in time");
    assert_eq!(bank.write(slow, 1), ErrorCode::InvalidProducerEpoch);
    assert_eq!(bank.end(slow, true), Err(ErrorCode::TransactionAbortable));
    let next = bank.end(slow, false).expect("an aborted transaction can be aborted");
    assert_eq!(bank.write(next, 0), ErrorCode::None);
    bank.end(next, true).expect("the commit succeeds");
}

/// In transaction version 1, only the coordinator can tell a late record from the start of the next
/// transaction. Previously, a late record began a transaction that never ended, which blocked
/// `read_committed` consumers (KAFKA-14402).
#[test]
fn a_late_record_does_not_begin_a_transaction() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = bank(&broker).of_the_first_version();
    let producer = bank.init(60_000);
    assert_eq!(bank.write(producer, 0), ErrorCode::TransactionAbortable, "partition not added");
    assert_eq!(bank.add_partition(producer), ErrorCode::None);
    assert_eq!(bank.write(producer, 0), ErrorCode::None);
    assert_eq!((bank.ends(), bank.open()), ((1, 0), vec![0]), "nothing is committed yet");
    bank.end(producer, false).expect("the abort succeeds");
    let is_over = || (bank.ends() == (2, 2)).then_some(());
    wait::until("the marker to be written", LIMIT, is_over).expect("in time");
    assert_eq!(bank.write(producer, 1), ErrorCode::TransactionAbortable);
    assert_eq!((bank.ends(), bank.open()), ((2, 2), vec![]));
    assert_eq!(bank.add_partition(producer), ErrorCode::None);
    assert_eq!(bank.write(producer, 1), ErrorCode::None);
    bank.end(producer, true).expect("the commit succeeds");
}

/// Returns a commit marker for partition 0 of a topic.
fn commit_marker(topic: &str, (producer, epoch): IdAndEpoch) -> WritableTxnMarker {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(text(topic).into())
        .with_partition_indexes(vec![0]);
    WritableTxnMarker::default()
        .with_producer_id(producer.into())
        .with_producer_epoch(epoch)
        .with_transaction_result(true)
        .with_topics(vec![topic])
}

fn write_marker(broker: &Sapwood, marker: WritableTxnMarker) -> Option<ErrorCode> {
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let response = RawClient::connect(broker.address()).call(1, &request);
    ErrorCode::from_code(response.markers[0].topics[0].partitions[0].error_code)
}

#[test]
fn a_marker_with_a_lower_fencing_token_is_refused() {
    let broker = Sapwood::start().expect("a broker");
    let producer = bank(&broker).init(60_000);
    // The sender, its broker epoch, its generation, and the response.
    let cases: [(i32, i64, i64, ErrorCode); 7] = [
        (1, 5, 1, ErrorCode::None),
        (1, 5, 1, ErrorCode::None),
        (1, 5, 0, ErrorCode::StaleBrokerEpoch),
        (1, 5, 2, ErrorCode::None),
        (1, 6, 0, ErrorCode::None),
        (1, 5, 3, ErrorCode::StaleBrokerEpoch),
        (99, 7, 0, ErrorCode::BrokerIdNotRegistered),
    ];
    for (sender, broker_epoch, generation, expected) in cases {
        let mut token = sender.to_be_bytes().to_vec();
        token.extend(broker_epoch.to_be_bytes());
        token.extend(generation.to_be_bytes());
        let mut marker = commit_marker("money", producer);
        marker.unknown_tagged_fields.insert(tags::MARKER_FENCING_TOKEN, token.into());
        let response = write_marker(&broker, marker);
        assert_eq!(response, Some(expected), "{sender}, {broker_epoch}, {generation}");
    }
}

/// In transaction version 1, a marker that the network has delayed looks like that of the next
/// transaction, except for its leader epoch.
#[test]
fn a_marker_for_another_leader_epoch_does_not_end_a_transaction() {
    let mut broker = Sapwood::start().expect("a broker");
    let mut first_run = bank(&broker);
    let producer = first_run.init(60_000);
    assert_eq!(first_run.add_offsets(producer, "tellers"), ErrorCode::None);
    // The restart gives all partitions a new leader epoch.
    broker.restart().expect("the broker restarts");
    let mut bank = bank(&broker).of_the_first_version();
    let producer = bank.init(60_000);
    assert_eq!(bank.add_partition(producer), ErrorCode::None);
    assert_eq!(bank.write(producer, 0), ErrorCode::None);

    let cases: [(&[u8], ErrorCode); 3] = [
        (&0_i32.to_be_bytes(), ErrorCode::FencedLeaderEpoch),
        (&1_000_i32.to_be_bytes(), ErrorCode::UnknownLeaderEpoch),
        (&[0, 0], ErrorCode::InvalidRequest),
    ];
    for topic in ["money", "__consumer_offsets"] {
        for (leader_epochs, expected) in cases {
            let mut marker = commit_marker(topic, producer);
            let fields = &mut marker.topics[0].unknown_tagged_fields;
            fields.insert(tags::MARKED_LEADER_EPOCHS, leader_epochs.to_vec().into());
            assert_eq!(write_marker(&broker, marker), Some(expected), "{topic}");
        }
    }
    assert_eq!((bank.ends(), bank.open()), ((1, 0), vec![0]), "the transaction is still open");
}

#[test]
fn the_first_committed_offsets_can_be_transactional() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = bank(&broker);
    let first = bank.init(60_000);
    assert_eq!(bank.add_offsets(first, "tellers"), ErrorCode::None);
    bank.end(first, true).expect("the commit succeeds");
}

/// A partition leader may add a partition whose topic the coordinator does not know yet. If the
/// coordinator accepted it, it would consider the topic deleted at the end of the transaction, and
/// write no marker there.
#[test]
fn a_partition_unknown_to_the_coordinator_cannot_be_added_to_a_transaction() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = bank(&broker);
    let producer = bank.init(60_000);
    let unknown_topic = bank.add_partition_of(producer, "just-made");
    assert_eq!(
        (unknown_topic, bank.state().as_str()),
        (ErrorCode::UnknownTopicOrPartition, "Empty")
    );
    assert_eq!(bank.add_partition_of(producer, "money"), ErrorCode::None);
    assert_eq!(bank.state(), "Ongoing");
}
