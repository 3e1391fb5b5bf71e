//! Python clients.

use sapwood_tests::peers::{CODECS, Peer};

#[test]
fn confluent_kafka_produces_consumes_in_groups_and_administers() {
    let peer = Peer::confluent_kafka().expect("the peer");
    let scenarios = [
        "acks-0",
        "acks-1",
        "idempotent",
        "group-eager",
        "group-cooperative",
        "static-member",
        "commit-resume",
        "by-timestamp",
        "odd-records",
        "auto-create",
        "admin",
        "transactions",
        "group-kip848",
    ];
    peer.run(&[&CODECS, &scenarios]).expect("confluent-kafka");
}

fn kafka_python(version: &str, codecs: &[&str]) -> anyhow::Result<()> {
    let peer = Peer::kafka_python(version).expect("the peer");
    let scenarios =
        ["acks-0", "acks-1", "acks-all", "group", "commit-resume", "by-timestamp", "auto-create"];
    peer.run(&[codecs, &scenarios])
}

#[test]
#[ignore = "soak tier"]
fn the_newest_kafka_python_produces_and_consumes_in_groups() {
    kafka_python("3.0.13", &CODECS).expect("kafka-python 3.0");
}

#[test]
fn kafka_python_2_0_works_with_its_old_group_api_versions() {
    kafka_python("2.0.2", &CODECS).expect("kafka-python 2.0");
}

#[test]
#[ignore = "soak tier"]
fn kafka_python_1_4_works_with_its_old_produce_api_versions() {
    // This version does not support zstd.
    let [known @ .., _] = CODECS;
    kafka_python("1.4.7", &known).expect("kafka-python 1.4");
}

#[test]
#[ignore = "soak tier"]
fn aiokafka_produces_and_consumes_in_groups() {
    let peer = Peer::aiokafka().expect("the peer");
    let scenarios = ["idempotent", "group", "commit-resume", "by-timestamp", "transactions"];
    peer.run(&[&CODECS, &scenarios]).expect("aiokafka");
}
