//! Clients copy records in transactions, while they and the brokers are killed.

use std::time::Duration;

use rand::{RngExt, SeedableRng};
use sapwood_tests::peers::{Copiers, Peer, apache};
use sapwood_tests::process::{Cluster, Properties, wait};

const RECORDS: u32 = 20_000;
const KILLS: usize = 12;

#[test]
fn each_record_is_copied_once_while_copiers_and_brokers_are_killed() {
    copied_once(1, Copiers::of);
}

#[test]
#[ignore = "soak tier"]
fn each_record_is_copied_once_for_ten_minutes() {
    copied_once(22, Copiers::of);
}

#[test]
#[ignore = "soak tier"]
fn each_record_is_copied_once_by_java_clients_in_the_consumer_protocol() {
    let copier = |bootstrap: &str, name: &str| {
        let mut java = Peer::java("4.4.0", "Copier").expect("the copier").into_command();
        java.args([bootstrap, name]);
        java
    };
    copied_once(1, |bootstrap| Copiers::with_command(bootstrap, copier));
}

/// Kafka's own test program for transactions. It aborts every third transaction.
#[test]
#[ignore = "soak tier"]
fn each_record_is_copied_once_by_kafkas_own_copier() {
    let copier = |bootstrap: &str, name: &str| {
        let copier = apache::tool("org.apache.kafka.tools.TransactionalMessageCopier");
        let mut java = copier.expect("Kafka's tools");
        java.args(["--broker-list", bootstrap, "--transactional-id", name]);
        java.args(["--input-topic", "from", "--input-partition", "-1", "--output-topic", "to"]);
        java.args(["--consumer-group", "copiers", "--group-mode", "--use-group-metadata"]);
        java.args(["--transaction-size", "50", "--transaction-timeout", "10000"]);
        java.arg("--enable-random-aborts");
        java
    };
    copied_once(1, |bootstrap| Copiers::with_command(bootstrap, copier));
}

/// Settings that quickly detect a killed member of the consumer protocol.
fn short_timeouts(_: usize, properties: &mut Properties) {
    properties
        .set("group.consumer.session.timeout.ms", "6000")
        .set("group.consumer.heartbeat.interval.ms", "1000");
}

fn copied_once(rounds: u32, copiers: impl FnOnce(String) -> anyhow::Result<Copiers>) {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let mut copiers = copiers(cluster.bootstrap()).expect("the client");
    let mut rng = rand::rngs::StdRng::seed_from_u64(7);
    for round in 0..rounds {
        copiers.fill(round * RECORDS..(round + 1) * RECORDS);
        for iteration in 0..KILLS {
            wait::pause(Duration::from_millis(rng.random_range(500..2_500)));
            let at = rng.random_range(0..3);
            match iteration % 3 {
                0 => copiers.kill(iteration % 2),
                _ => {
                    cluster.brokers[at].kill();
                    wait::pause(Duration::from_millis(rng.random_range(0..800)));
                    cluster.brokers[at].restart().expect("the broker restarts");
                }
            }
            copiers.restart_exited();
        }
    }
    copiers.finish(rounds * RECORDS);
}
