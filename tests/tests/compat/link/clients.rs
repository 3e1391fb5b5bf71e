//! Moving clients: they use both clusters at once, and keep running while the link switches.

use rand::SeedableRng;
use rand::seq::SliceRandom;
use sapwood_tests::peers::{Copiers, KafkaCluster, Library, apache};
use sapwood_tests::process::{Cluster, wait};

use super::migration::{Migration, WITHOUT_EPOCH, await_leader, await_output, output};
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
fn twelve_clients_move_in_random_order_and_the_cluster_switches_back_and_forth() {
    let given = std::env::var("SAPWOOD_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed = given.unwrap_or_else(|| wait::wall_ms().unsigned_abs());
    println!("SAPWOOD_SEED={seed}");
    let mut order: Vec<usize> = (0..TWELVE.len()).collect();
    order.shuffle(&mut rand::rngs::StdRng::seed_from_u64(seed));

    let migration = Migration::start("4.3.1", 3, 6);
    let mut services = Services::start(&TWELVE, &migration.source);
    migration.on_target("link join kafka");
    for at in order {
        println!("moving service {at}: {:?}", TWELVE[at]);
        services.restart(at, &migration.target);
    }
    services.await_no_gap();
    services.assert_no_duplicate_read();
    // At a switch, members rejoin their groups, so they may read the records since their last commit again.
    for verb in ["switch", "switch-back", "switch"] {
        migration.switch(verb);
        services.await_progress();
        services.await_no_gap();
    }
    services.stop();
    services.assert_stored_once(&migration.target);
    migration.await_same_records(WITHOUT_EPOCH);
    migration.on_target("link finish kafka --yes");
    drop(migration.kafka);
    services.add(Library::Python, &migration.target);
    services.await_progress();
}

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn joined_clients_lose_nothing_while_leaders_die_on_both_sides() {
    for release in ["2.8.2", "3.9.1"] {
        let mut migration = Migration::start(release, 3, 6);
        let mut services = Services::start(&[Library::Python; 2], &migration.source);
        migration.on_target("link join kafka");
        services.restart(0, &migration.target);
        let leader = await_leader(&migration.source, 3);
        migration.kafka.kill(leader);
        await_leader(&migration.source, 2);
        services.await_progress();
        migration.kafka.restart(leader).expect("a restart of Kafka");
        let leader = await_leader(&migration.target, 3) - 1;
        migration.sapwood.brokers[leader].kill();
        services.await_progress();
        migration.sapwood.brokers[leader].restart().expect("a restart of Sapwood");
        services.restart(1, &migration.target);
        migration.switch("switch");
        services.await_progress();
        services.await_no_gap();
        services.stop();
        services.assert_stored_once(&migration.target);
        migration.await_same_records(WITHOUT_EPOCH);
    }
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn a_client_that_still_uses_kafka_prevents_the_switch() {
    let migration = Migration::start("4.3.1", 1, 6);
    let mut services = Services::start(&[Library::Python; 2], &migration.source);
    migration.on_target("link join kafka");
    services.restart(0, &migration.target);
    let refused = output(&migration.target, "link switch kafka");
    assert_eq!(refused.code, Some(1), "{refused:#?}");
    // The checks name the client id of the member that is connected to Kafka.
    assert!(refused.out.contains("rdkafka"), "{refused:#?}");
    assert!(migration.on_target("link describe kafka").contains("joined"));
    services.await_progress();
    services.await_no_gap();
    services.assert_no_duplicate_read();
    services.stop();
    services.assert_stored_once(&migration.source);
}

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn transactions_copy_each_record_once_through_the_switch() {
    let kafka = KafkaCluster::start("4.3.1", 3).expect("Apache Kafka");
    let migration = Migration::between(kafka, Cluster::start(3).expect("Sapwood"), 1);
    let mut before = Copiers::of(migration.source.clone()).expect("librdkafka");
    before.fill(0..2_000);
    before.finish(2_000);
    drop(before);
    await_output(&migration.target, "topic list -o name", "from\norders\nto\n");
    migration.on_target("link join kafka");
    let mut after = Copiers::of(migration.target.clone()).expect("librdkafka");
    after.fill(2_000..4_000);
    after.finish(4_000);
    after.fill(4_000..6_000);
    migration.switch("switch");
    after.fill(6_000..8_000);
    after.finish(8_000);
}
