//! Adoption of clusters that real releases of Kafka have just run, with an application that continues where it left off.

use super::{LIMIT, adopt, sasl_address, secure, server, start_all};
use sapwood_tests::peers::KafkaCluster;
use sapwood_tests::peers::apache::{self, ApacheKafka};
use sapwood_tests::process::{
    Child, Properties, Sapwood, binary, ran, wait_until_serving, workspace,
};
use std::process::Command;

/// Runs a round of `Application.java`, which checks its own results.
fn run_round(round: usize, brokers: &[Properties], has_scram: bool) {
    let source = workspace().join("tests/peers/adoption/Application.java");
    let mut java = apache::tool(&source.display().to_string()).expect("Kafka's jars");
    java.arg(round.to_string()).arg(brokers[0].address().to_string());
    if has_scram {
        java.arg(brokers.iter().map(sasl_address).collect::<Vec<_>>().join(","));
    }
    ran("the application", &mut java, 3 * LIMIT).expect("the round succeeds");
}

/// Adopts a controller and this many brokers, and restarts them once.
fn adopt_release(release: &str, brokers: usize) {
    // KRaft has supported SCRAM since Kafka 3.5.
    let has_scram = release >= "3.5";
    let mut kafka = KafkaCluster::start_with(release, brokers, secure).expect("Kafka starts");
    let (controller, brokers) = kafka.nodes();
    let controller = controller.expect("the release uses KRaft");
    run_round(0, &brokers, has_scram);
    let running = server("adopt", &brokers[0], &["--dry-run"]);
    assert!(running.out.contains("holds its lock"), "{}", running.out);
    assert!(running.out.contains("kept        4 topics"), "{}", running.out);
    kafka.stop().expect("Kafka stops");

    brokers.iter().chain([&controller]).for_each(|node| adopt(node, &[]));
    for round in 1..=2 {
        let sapwood = Command::new(binary().expect("the binary"));
        let mut controller = Sapwood::launch(&controller, sapwood).expect("the controller starts");
        let mut started = start_all(&brokers);
        run_round(round, &brokers, has_scram);
        for broker in &mut started {
            broker.stop().expect("a clean shutdown");
        }
        controller.stop(LIMIT).expect("a clean shutdown");
    }
}

#[test]
#[ignore = "slow: runs Kafka 3.3"]
fn kafka_3_3_is_adopted() {
    adopt_release("3.3.2", 1);
}

#[test]
#[ignore = "slow: runs four nodes of Kafka 3.9"]
fn kafka_3_9_is_adopted() {
    adopt_release("3.9.1", 3);
}

#[test]
#[ignore = "slow: runs Kafka 4.0"]
fn kafka_4_0_is_adopted() {
    adopt_release("4.0.0", 1);
}

#[test]
#[ignore = "slow: runs four nodes of Kafka 4.3"]
fn kafka_4_3_is_adopted() {
    adopt_release("4.3.1", 3);
}

#[test]
#[ignore = "slow: starts Kafka three times"]
fn a_killed_node_is_adopted_and_goes_back_to_kafka_twice() {
    let mut kafka = ApacheKafka::start_with(secure).expect("Kafka starts");
    let nodes = [kafka.properties().clone()];
    let [node] = &nodes;
    run_round(0, &nodes, true);
    kafka.child().kill();
    for round in [1, 3] {
        adopt(node, &["--yes"]);
        let mut started = start_all(&nodes);
        run_round(round, &nodes, true);
        started[0].stop().expect("a clean shutdown");

        let released = server("release", node, &["--kafka", "4.4"]);
        assert_eq!(released.code, Some(0), "{}{}", released.out, released.err);
        let mut java = apache::tool("kafka.Kafka").expect("Kafka's jars");
        java.arg(node.write().expect("server.properties"));
        let log = node.dir().join("kafka.log");
        let mut again = Child::start("Apache Kafka", &mut java, &log).expect("Kafka starts");
        wait_until_serving(node.address(), LIMIT).expect("Kafka serves");
        run_round(round + 1, &nodes, true);
        again.stop(LIMIT).expect("Kafka stops");
    }
}
