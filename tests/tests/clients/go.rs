//! Go clients.

use sapwood_tests::peers::{Broker, CODECS, Peer, franz_go_tests};
use sapwood_tests::process::Cluster;

#[test]
fn franz_go_produces_consumes_in_groups_and_administers() {
    let scenarios = [
        "acks-1",
        "auto-create",
        "group-cooperative",
        "group-range",
        "commit-resume",
        "admin",
        "transactions",
    ];
    Peer::go("franz-go").expect("the peer").run(&[&CODECS, &scenarios]).expect("franz-go");
}

/// Groups of both protocols pass records to each other while members join and leave, with and
/// without transactions. One test is skipped: it expects a subscription pattern to match internal
/// topics, but our broker excludes them.
#[test]
#[ignore = "soak tier"]
fn franz_gos_own_tests_of_groups_and_transactions_pass() {
    let broker = Broker::start().expect("a broker");
    let tests = ["TestGroupSimple", "TestGroupETL", "TestTxnEtl"];
    franz_go_tests(&broker.bootstrap(), &tests).expect("all pass");
}

#[test]
#[ignore = "soak tier"]
fn franz_gos_own_tests_of_share_groups_pass_on_three_brokers() {
    let cluster = Cluster::start(3).expect("three brokers");
    let tests = ["TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin"];
    franz_go_tests(&cluster.bootstrap(), &tests).expect("all pass");
}

#[test]
#[ignore = "soak tier"]
fn sarama_produces_and_consumes_in_groups() {
    let scenarios =
        ["oldest", "newest", "idempotent", "auto-create", "commit-resume", "admin", "transactions"];
    Peer::go("sarama").expect("the peer").run(&[&CODECS, &scenarios]).expect("sarama");
}

#[test]
#[ignore = "soak tier"]
fn kafka_go_produces_and_consumes_in_groups() {
    let scenarios = ["group", "commit-resume", "admin"];
    Peer::go("kafka-go").expect("the peer").run(&[&CODECS, &scenarios]).expect("kafka-go");
}
