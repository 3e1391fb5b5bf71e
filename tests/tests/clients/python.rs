//! Python clients.

use protocol::ApiKey;
use sapwood_tests::peers::Scenario::{Later, Must};
use sapwood_tests::peers::{CODECS, Peer, Scenario};

#[test]
fn confluent_kafka_produces_consumes_in_groups_and_administers() {
    let peer = Peer::confluent_kafka().expect("the peer");
    let scenarios = [
        Must("acks-0"),
        Must("acks-1"),
        Must("idempotent"),
        Must("group-eager"),
        Must("group-cooperative"),
        Must("static-member"),
        Must("commit-resume"),
        Must("by-timestamp"),
        Must("odd-records"),
        Must("auto-create"),
        Must("admin"),
        Later("transactions", ApiKey::EndTxn),
        Later("group-kip848", ApiKey::ConsumerGroupHeartbeat),
    ];
    peer.run(&[&CODECS, &scenarios]).expect("confluent-kafka");
}

fn kafka_python(version: &str, codecs: &[Scenario]) -> anyhow::Result<()> {
    let peer = Peer::kafka_python(version).expect("the peer");
    let scenarios = [
        Must("acks-0"),
        Must("acks-1"),
        Must("acks-all"),
        Must("group"),
        Must("commit-resume"),
        Must("by-timestamp"),
        Must("auto-create"),
    ];
    peer.run(&[codecs, &scenarios])
}

#[test]
#[ignore = "soak tier"]
fn the_newest_kafka_python_produces_and_consumes_in_groups() {
    kafka_python("3.0.12", &CODECS).expect("kafka-python 3.0");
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
    let scenarios = [
        Must("idempotent"),
        Must("group"),
        Must("commit-resume"),
        Must("by-timestamp"),
        Later("transactions", ApiKey::EndTxn),
    ];
    peer.run(&[&CODECS, &scenarios]).expect("aiokafka");
}
