//! Node clients.

use sapwood_tests::peers::{CODECS, Peer};

#[test]
fn kafkajs_produces_consumes_in_groups_and_administers() {
    let peer = Peer::kafkajs().expect("the peer");
    let scenarios =
        ["acks", "idempotent", "auto-create", "group", "commit-resume", "admin", "transactions"];
    peer.run(&[&CODECS, &scenarios]).expect("KafkaJS");
}
