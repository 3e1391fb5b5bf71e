//! Node clients.

use protocol::ApiKey;
use sapwood_tests::peers::Scenario::{Later, Must};
use sapwood_tests::peers::{CODECS, Peer};

#[test]
fn kafkajs_produces_consumes_in_groups_and_administers() {
    let peer = Peer::kafkajs().expect("the peer");
    let scenarios = [
        Must("acks"),
        Must("idempotent"),
        Must("auto-create"),
        Must("group"),
        Must("commit-resume"),
        Must("admin"),
        Later("transactions", ApiKey::EndTxn),
    ];
    peer.run(&[&CODECS, &scenarios]).expect("KafkaJS");
}
