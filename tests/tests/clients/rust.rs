//! Rust clients other than our own.

use sapwood_tests::peers::{CODECS, Peer};

#[test]
#[ignore = "slow: builds the client"]
fn rskafka_produces_and_consumes() {
    let scenarios = ["admin"];
    Peer::rust("rskafka").expect("the peer").run(&[&CODECS, &scenarios]).expect("rskafka");
}

#[test]
#[ignore = "soak tier"]
fn rdkafka_produces_and_consumes_in_groups() {
    let scenarios = ["acks-1", "idempotent", "group", "commit-resume", "transactions"];
    Peer::rust("rdkafka").expect("the peer").run(&[&CODECS, &scenarios]).expect("rdkafka");
}
