//! Moving clients: they use both clusters at once, and keep running while the link switches.

use rand::SeedableRng;
use rand::seq::SliceRandom;
use sapwood_tests::peers::{Library, STREAMS, apache};
use sapwood_tests::process::{Sapwood, run_sapwood, wait};

use super::migration::{Migration, TOPIC, WITHOUT_EPOCH, await_output};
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

    let migration = Migration::start("4.3.1", 1);
    let mut services = Services::start(&TWELVE, &migration.source);
    migration.on_target("link join kafka");
    for at in order {
        println!("moving service {at}: {:?}", TWELVE[at]);
        services.restart(at, &migration.target);
    }
    services.await_no_gap();
    services.assert_no_duplicate_read();
    for verb in ["switch", "switch-back", "switch"] {
        migration.switch(verb);
        let coordinator = if verb == "switch" { &migration.target } else { &migration.source };
        services.await_members(coordinator);
        services.await_progress();
        services.await_no_gap();
        services.assert_no_duplicate_read();
    }
    services.stop();
    services.assert_stored_once(&migration.target);
    migration.await_same_records(WITHOUT_EPOCH);
    migration.on_target("link finish kafka --yes");
    drop(migration.kafka);
    services.add(Library::Python, &migration.target);
    services.await_progress();
}

/// Every switch starts a new leader epoch. A Java consumer that is told to rebalance at that moment commits nothing for the partition.
#[test]
#[ignore = "slow: switches eight times"]
fn java_consumers_read_each_record_once_through_many_switches() {
    let [old, new] = [Library::Java("3.9.1"), Library::Java(apache::VERSION)];
    read_through_switches(&[old, new, Library::JavaConsumerProtocol], 4);
}

#[test]
#[ignore = "slow: starts three processes of Kafka Streams"]
fn kafka_streams_reads_each_record_once_through_a_switch_and_back() {
    let [old, new] = STREAMS.map(Library::Streams);
    read_through_switches(&[old, new, new], 1);
}

/// Switches a link from another Sapwood broker back and forth, and checks what the services read.
fn read_through_switches(libraries: &[Library], round_trips: usize) {
    let brokers = [(); 2].map(|()| Sapwood::start().expect("a broker"));
    let [source, target] = brokers.each_ref().map(|broker| broker.address().to_string());
    let run = |at: &str, words: &str| run_sapwood(at, words).expect(words);
    run(&source, &format!("topic create {TOPIC} -p 3"));
    // An application that has run at the source has created its changelog there. A joined link refuses to create it here.
    let groups =
        libraries.iter().filter(|it| matches!(it, Library::Streams(_))).map(|it| it.group());
    for group in std::collections::BTreeSet::from_iter(groups) {
        run(
            &source,
            &format!("topic create {group}-counts-changelog -p 3 -c cleanup.policy=compact"),
        );
    }
    run(&target, &format!("link create old --source {source}"));
    await_output(&target, "topic list", TOPIC);
    run(&target, "link join old");
    let mut services = Services::start(libraries, &target);
    for verb in ["switch", "switch-back"].repeat(round_trips) {
        run(&target, &format!("link {verb} old --wait 3m"));
        let coordinator = if verb == "switch" { &target } else { &source };
        services.await_members(coordinator);
        services.await_progress();
        services.await_no_gap();
        services.assert_no_duplicate_read();
    }
    services.stop();
    services.assert_stored_once(&target);
}
