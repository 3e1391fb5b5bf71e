//! The admin requests that controllers, active or not, serve on their own listener (KIP-919).

use super::harness::Harness;
use sapwood_tests::process::{Cluster, Properties, free_port, wait};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const QUORUM: &str = "kafka-metadata-quorum";

/// The line of `describe --status` that lists the voters.
fn voters(harness: &Harness, bootstrap: &str) -> String {
    let status = harness.ours(QUORUM, &format!("{bootstrap} describe --status"));
    let line = status.lines().find(|line| line.starts_with("CurrentVoters:"));
    line.unwrap_or_else(|| panic!("{status}")).to_owned()
}

#[test]
fn each_controller_describes_the_cluster_and_forwards_changes_to_the_active_one() {
    let cluster = Cluster::with_controllers(1).expect("three controllers and a broker");
    let controllers = cluster.controllers_at();
    let mut harness = Harness::of(cluster);
    for at in &controllers {
        let bootstrap = format!("--bootstrap-controller {at}");
        harness.both("kafka-cluster", &format!("cluster-id {bootstrap}"));
        let all = harness.both("kafka-cluster", &format!("list-endpoints {bootstrap}"));
        let ids: Vec<&str> =
            all.lines().skip(1).filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(ids, ["101", "102", "103"], "only controllers are listed");
        harness.both("kafka-features", &format!("{bootstrap} describe"));
        harness.both(
            "kafka-features",
            &format!("{bootstrap} upgrade --feature metadata.version=33 --dry-run"),
        );
        assert!(voters(&harness, &bootstrap).contains("\"id\": 103"));
    }
    let bootstrap = format!("--bootstrap-controller {}", controllers[1]);
    let replicas = harness.ours(QUORUM, &format!("{bootstrap} describe --replication"));
    let last = replicas.lines().find(|line| line.starts_with("103")).expect("controller 103");
    let directory = last.split_whitespace().nth(1).expect("its directory id");
    let line = format!(
        "{bootstrap} remove-controller --controller-id 103 --controller-directory-id {directory}"
    );
    harness.kafkas(QUORUM, &line);
    // If 103 was the active controller, this one answers from its own log until the election.
    let is_gone = || (!voters(&harness, &bootstrap).contains("\"id\": 103")).then_some(());
    wait::until("the removal to be known", LIMIT, is_gone).expect("in time");
}

/// Kafka's controllers announce a new address with UpdateRaftVoter (KIP-853). Our controllers lack
/// that API, and use a different mechanism.
#[test]
fn a_controller_can_restart_with_another_address() {
    let mut cluster = Cluster::of_one().expect("a broker");
    for _ in 0..2 {
        cluster.join("broker,controller").expect("the node joins");
    }
    let mut harness = Harness::of(cluster);
    let brokers = format!("--bootstrap-server {}", harness.cluster.bootstrap());
    let all_vote = || voters(&harness, &brokers).contains("\"id\": 3").then_some(());
    wait::until("three controllers to vote", LIMIT, all_vote).expect("in time");

    let port = free_port();
    let last = &mut harness.cluster.brokers[2];
    last.stop().expect("a clean shutdown");
    let clients = format!("PLAINTEXT://{}", last.address());
    let moved = format!("{clients},CONTROLLER://127.0.0.1:{port}");
    let moves = |properties: &mut Properties| {
        properties.set("listeners", &moved);
    };
    last.restart_with(moves).expect("the broker restarts");

    let is_known = || voters(&harness, &brokers).contains(&format!(":{port}")).then_some(());
    wait::until("the new address to be known", LIMIT, is_known).expect("in time");
    harness.ours("kafka-topics", "--create --topic after");
    let reached = || {
        let bootstrap = format!("--bootstrap-controller 127.0.0.1:{port}");
        let replicas = harness.ours(QUORUM, &format!("{bootstrap} describe --replication"));
        let row = replicas.lines().find(|line| line.starts_with('3'))?.split_whitespace();
        (row.map(str::to_owned).nth(3)? == "0").then_some(())
    };
    wait::until("the controller to catch up at its new address", LIMIT, reached).expect("in time");
}
