//! Transactions in a cluster that has lost a broker: they end soon, and those that cannot end do
//! not block others.

use std::sync::OnceLock;
use std::time::Duration;

use protocol::ErrorCode;
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::process::{Cluster, Properties, run_sapwood, signal, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::raw_producer::{self, IdAndEpoch, RawProducer};

const LIMIT: Duration = Duration::from_secs(30);
/// The longest time that a coordinator lets a request wait for markers.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Transactional ids in different partitions of `__transaction_state`.
const IDS: [&str; 4] = ["a", "b", "c", "d"];

/// A producer whose coordinator is on one broker, and whose topic is led by another. Brokers are
/// counted from 1.
fn producer(
    cluster: &Cluster,
    coordinator: usize,
    leader: usize,
    topic: &'static str,
) -> RawProducer {
    let at = |broker: usize| cluster.brokers[broker - 1].address();
    let mut all = IDS.iter().map(|id| RawProducer::connect(at(leader), id, topic));
    all.find(|one| one.coordinator_at() == at(coordinator)).expect("each broker coordinates an id")
}

fn write(producer: &mut RawProducer, identity: IdAndEpoch) {
    let is_accepted = || (producer.write(identity, 0) == ErrorCode::None).then_some(());
    wait::until("the record to be accepted", LIMIT, is_accepted).expect("in time");
}

fn await_commit(producer: &mut RawProducer) {
    let is_committed = || (producer.state() == "CompleteCommit").then_some(());
    wait::until("the markers to be written", LIMIT, is_committed).expect("in time");
}

/// Settings that detect an unresponsive broker after three seconds.
fn short_timeouts(_: usize, properties: &mut Properties) {
    properties.set("broker.session.timeout.ms", "3000").set("broker.heartbeat.interval.ms", "500");
}

/// Previously, the coordinator waited a minute for the old leader's response, and blocked all
/// `read_committed` consumers.
#[test]
fn a_transaction_completes_soon_after_a_leader_has_frozen() {
    let cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    run_sapwood(&cluster.bootstrap(), "topic create money --replica-assignment 2:3:1")
        .expect("the topic");
    let mut bank = producer(&cluster, 1, 2, "money");
    let first = bank.init(60_000);
    write(&mut bank, first);
    let second = bank.end(first, true).expect("the commit succeeds");
    await_commit(&mut bank);
    write(&mut bank, second);
    // The broker's connections stay open, as when a machine loses its power.
    signal::freeze(cluster.brokers[1].pid());
    bank.end(second, true).expect("the commit succeeds");
    await_commit(&mut bank);
}

/// Previously, markers for another broker waited behind a request to add a partition, which itself
/// waited for other markers.
#[test]
fn markers_do_not_wait_for_those_of_other_transactions() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    for topic in ["one 1", "two 2", "lost 3"] {
        let words = topic.replace(' ', " --replica-assignment ");
        run_sapwood(&cluster.bootstrap(), &format!("topic create {words}")).expect("the topic");
    }
    let mut stuck = producer(&cluster, 2, 1, "one");
    let identity = stuck.init(60_000);
    let is_added = || (stuck.add_partition_of(identity, "lost") == ErrorCode::None).then_some(());
    wait::until("the topic to be known", LIMIT, is_added).expect("in time");
    let mut free = producer(&cluster, 1, 2, "two");
    let other = free.init(60_000);
    write(&mut free, other);
    cluster.brokers[2].kill();
    let identity = stuck.end(identity, true).expect("the outcome is decided");

    std::thread::scope(|scope| {
        // Broker 1 asks broker 2 to add the partition.
        let waiting = scope.spawn(|| stuck.write(identity, 0));
        wait::pause(Duration::from_millis(500));
        // Broker 1 sends a marker to broker 2.
        free.end(other, true).expect("the outcome is decided");
        await_commit(&mut free);
        assert!(!waiting.is_finished(), "the request must still be waiting");
        let refused = waiting.join().expect("the request is answered");
        assert_eq!(refused, ErrorCode::NotEnoughReplicas, "the producer must retry");
    });

    let began = wait::now();
    let answers = stuck.add_partition_at_once(4, identity, "one");
    assert_eq!(answers, [ErrorCode::ConcurrentTransactions; 4]);
    assert!(began.elapsed() < 3 * TIMEOUT, "they must wait in parallel: {:?}", began.elapsed());
}

/// librdkafka sends an abort without waiting for the response to AddPartitionsToTxn, and
/// INVALID_TXN_STATE is fatal for it.
#[test]
fn an_abort_cancels_a_transaction_that_waits_for_the_previous_markers() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    for words in
        ["topic create one --replica-assignment 1", "topic create lost --replica-assignment 3"]
    {
        run_sapwood(&cluster.bootstrap(), words).expect(words);
    }
    let mut bank = producer(&cluster, 2, 1, "one").of_the_first_version();
    let mut second_connection = producer(&cluster, 2, 1, "one").of_the_first_version();
    let identity = bank.init(60_000);
    let is_added = || (bank.add_partition_of(identity, "lost") == ErrorCode::None).then_some(());
    wait::until("the topic to be known", LIMIT, is_added).expect("in time");
    cluster.brokers[2].kill();
    bank.end(identity, true).expect("the outcome is decided");
    assert_eq!(
        bank.end(identity, false),
        Err(ErrorCode::InvalidTxnState),
        "without a next transaction, the abort contradicts the commit"
    );

    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| second_connection.add_partition(identity));
        // The abort is refused, as above, until the other request has arrived.
        wait::until("the abort to succeed", LIMIT, || bank.end(identity, false).ok())
            .expect("in time");
        let refused = waiting.join().expect("the request is answered");
        assert_eq!(refused, ErrorCode::ConcurrentTransactions);
    });
    assert_eq!(bank.state(), "PrepareCommit", "the previous transaction still commits");
}

/// Previously, a leader had one connection to a coordinator for the partitions that all tenants
/// added to their transactions.
#[test]
fn a_write_does_not_wait_for_the_transaction_of_another_tenant() {
    let logins = OnceLock::new();
    let cluster = Cluster::start_with(3, |id, properties| {
        let address = add_logins(properties);
        if id == 1 {
            logins.set(address).expect("each broker is configured once");
        }
    });
    let mut cluster = cluster.expect("three brokers");
    for words in [
        "user create ada --password hers",
        "topic create lost --replica-assignment 3",
        "topic create one --replica-assignment 1",
    ] {
        run_sapwood(&cluster.bootstrap(), words).expect(words);
    }
    let leader = cluster.brokers[0].address();
    let coordinator = cluster.brokers[1].address();
    let ids = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"].into_iter();
    let mut producers = ids
        .map(|id| (id, RawProducer::connect(leader, id, "one")))
        .filter(|(_, one)| one.coordinator_at() == coordinator);
    let (_, mut stuck) = producers.next().expect("broker 2 coordinates an id");
    let (id, mut free) = producers.next().expect("broker 2 coordinates another id");
    let identity = stuck.init(60_000);
    let ada_identity = free.init(60_000);
    let is_added = || (stuck.add_partition_of(identity, "lost") == ErrorCode::None).then_some(());
    wait::until("the topic to be known", LIMIT, is_added).expect("in time");
    let address = logins.get().expect("a listener").parse().expect("an address");
    let mut ada = RawClient::log_in(address, "ada", "hers");
    cluster.brokers[2].kill();
    let identity = stuck.end(identity, true).expect("the outcome is decided");

    std::thread::scope(|scope| {
        // Broker 1 asks broker 2 to add the partition, first for the anonymous tenant and then for
        // the user.
        let waiting = scope.spawn(|| stuck.write(identity, 0));
        wait::pause(Duration::from_millis(500));
        let record = raw_producer::record(id, "one", ada_identity, 0);
        let is_accepted =
            || (raw_producer::write(&mut ada, 12, &record) == ErrorCode::None).then_some(());
        wait::until("the record to be accepted", LIMIT, is_accepted).expect("in time");
        assert!(!waiting.is_finished(), "the other request must still be waiting");
    });
}
