//! Moving clients: they stop, the link switches, and they continue exactly where they were.

use sapwood_tests::peers::{Library, STREAMS, apache};

use super::migration::Migration;
use super::services::Services;

/// Twelve services in five languages, two in each group.
const TWELVE: [Library; 12] = [
    Library::Java("3.9.1"),
    Library::Java(apache::VERSION),
    Library::JavaConsumerProtocol,
    Library::JavaConsumerProtocol,
    Library::Python,
    Library::Python,
    Library::Go,
    Library::Go,
    Library::Node,
    Library::Node,
    Library::Rust,
    Library::Rust,
];

#[test]
#[ignore = "slow: starts Apache Kafka and twelve clients"]
fn twelve_clients_read_each_record_once_through_a_switch() {
    read_through_a_switch(&TWELVE);
}

#[test]
#[ignore = "slow: starts Apache Kafka and three processes of Kafka Streams"]
fn kafka_streams_reads_each_record_once_through_a_switch() {
    let [old, new] = STREAMS.map(Library::Streams);
    read_through_a_switch(&[old, new, new]);
}

fn read_through_a_switch(libraries: &[Library]) {
    let migration = Migration::start("4.3.1", 1);
    let mut services = Services::start(libraries, &migration.source);
    services.stop_between_rebalances(&migration.source);
    migration.switch("switch");
    migration.await_same_records();
    migration.on_target("link finish kafka --yes");
    drop(migration.kafka);

    for library in libraries {
        services.add(*library, &migration.target);
    }
    services.await_members(&migration.target);
    services.await_progress();
    services.await_no_gap();
    services.stop_between_rebalances(&migration.target);
    services.assert_no_duplicate_read();
    services.assert_stored_once(&migration.target);
}
