//! Rejected writes in a transaction: batches that follow a rejected one, and records from other
//! clients.

use protocol::ErrorCode;
use protocol::messages::InitProducerIdRequest;
use sapwood_tests::process::{CmdOutput, Sapwood};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::raw_producer::{self, RawProducer};

/// Previously, the second of two batches in flight was stored after the first had been refused, and
/// every retry of the first was then rejected as out of order.
#[test]
fn batches_after_a_rejected_one_are_not_stored_before_it() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    let created =
        CmdOutput::by_sapwood(&["-b", &address, "topic", "create", "money"]).expect("output");
    assert_eq!(created.code, Some(0), "{created:?}");
    let mut client = RawClient::connect(broker.address());
    let idempotent = InitProducerIdRequest::default().with_transactional_id(None);
    let last = client.call(4, &idempotent).producer_id.0;
    // Producer ids are assigned in order, so the transactional producer will get one of these. No
    // coordinator knows them yet.
    let next = last + 1..last + 100;
    for id in next.clone() {
        let first = raw_producer::record("bank", "money", (id, 0), 0);
        let refused = raw_producer::write(&mut client, 12, &first);
        assert_eq!(refused, ErrorCode::NotEnoughReplicas);
    }
    let mut bank = RawProducer::connect(broker.address(), "bank", "money");
    let producer = bank.init(60_000);
    assert!(next.contains(&producer.0), "{producer:?} is not in {next:?}");
    assert_eq!(bank.write(producer, 1), ErrorCode::NotEnoughReplicas);
    assert_eq!(bank.write(producer, 0), ErrorCode::None);
    assert_eq!(bank.write(producer, 1), ErrorCode::None);
}

/// Consumers can see the producer ids and sequence numbers of a topic. That must not let them write
/// into a transaction.
#[test]
fn writing_to_a_transaction_requires_its_transactional_id() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = RawProducer::connect(broker.address(), "bank", "money");
    let producer = bank.init(60_000);
    assert_eq!(bank.write(producer, 0), ErrorCode::None);
    let mut forger = RawClient::connect(broker.address());
    let forged = raw_producer::record("bank", "money", producer, 1).with_transactional_id(None);
    for version in [3, 11, 12] {
        let refused = raw_producer::write(&mut forger, version, &forged);
        assert_eq!(refused, ErrorCode::TransactionalIdAuthorizationFailed, "{version}");
    }
    assert_eq!(bank.write(producer, 1), ErrorCode::None);
}
