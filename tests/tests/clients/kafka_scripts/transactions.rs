//! Open transactions: Kafka's own tool and our script describe them in the same way, and can end
//! them.

use super::harness::Harness;
use protocol::ErrorCode;
use sapwood_tests::process::Cluster;
use sapwood_tests::raw_producer::RawProducer;

const TOOL: &str = "kafka-transactions";

/// This tool accepts `--bootstrap-server` only before its command.
fn line(harness: &Harness, command: &str) -> String {
    format!("--bootstrap-server {} {command}", harness.cluster.bootstrap())
}

/// Runs both tools, and returns their output.
fn both(harness: &mut Harness, command: &str) -> String {
    let line = line(harness, command);
    harness.both(TOOL, &line)
}

#[test]
fn open_transactions_are_described_found_and_aborted() {
    let mut harness = Harness::of(Cluster::start(3).expect("three brokers"));
    harness.ours("kafka-topics", "--create --topic money --replica-assignment 1:2");
    let leader = harness.cluster.brokers[0].address();
    let mut client = RawProducer::connect(leader, "bank", "money");
    let mut open = || {
        let producer = client.init(600_000);
        assert_eq!(client.write(producer, 0), ErrorCode::None);
    };
    open();
    assert!(both(&mut harness, "list").contains("\tOngoing"));
    let described = both(&mut harness, "describe --transactional-id bank");
    assert!(described.trim_end().ends_with("\tmoney-0"), "{described}");
    // The follower reports the producer too.
    for replica in ["", "--broker-id 1", "--broker-id 2"] {
        let command = format!("describe-producers --topic money --partition 0 {replica}");
        assert_eq!(both(&mut harness, &command).lines().count(), 2, "{replica}");
    }
    let hanging = "find-hanging --broker-id 2";
    assert_eq!(both(&mut harness, hanging).lines().count(), 1, "it is not hanging");

    // Each tool fences the producer once, which aborts its transaction.
    let terminate = line(&harness, "forceTerminateTransaction --transactionalId bank");
    let producers = "describe-producers --topic money --partition 0";
    harness.ours(TOOL, &terminate);
    assert!(both(&mut harness, producers).contains("\tNone "), "no transaction is open");
    open();
    harness.kafkas(TOOL, &terminate);
    assert!(both(&mut harness, producers).contains("\tNone "), "no transaction is open");

    open();
    harness.ours("kafka-topics", "--delete --topic __transaction_state");
    let found = both(&mut harness, hanging);
    let row: Vec<&str> = found.lines().last().expect("a row").split('\t').map(str::trim).collect();
    assert_eq!(row[..2], ["money", "0"], "{found}");
    let abort = format!("abort --topic money --partition 0 --start-offset {}", row[5]);
    harness.ours(TOOL, &line(&harness, &abort));
    assert_eq!(both(&mut harness, hanging).lines().count(), 1, "no transaction is hanging");
}
