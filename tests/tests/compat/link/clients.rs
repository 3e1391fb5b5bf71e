//! Moving clients: they use both clusters at once, and keep running while the link switches.

use rand::SeedableRng;
use rand::seq::SliceRandom;
use sapwood_tests::peers::{Library, apache};
use sapwood_tests::process::wait;

use super::migration::{Migration, WITHOUT_EPOCH};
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
