//! Long operations on whole clusters: adding, draining, balancing and restoring brokers.

mod balancing;
mod disk_warning;
mod frozen_followers;
mod identity;
mod kubernetes;
mod procedures;
mod producer_ids;
mod replicas;
mod stops;
mod whole_stops;
mod writers;

use sapwood_tests::fixtures::cluster::{quorum, run_cli};
use sapwood_tests::process::{Cluster, wait};
use std::time::Duration;

#[test]
fn a_broker_can_be_drained_forgotten_and_added_again() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let run_ok = |cluster: &Cluster, words: &str| {
        let output = run_cli(cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
        output.out
    };
    run_ok(&cluster, "topic create kept -p 6 -r 2");
    run_ok(&cluster, "bench produce -t kept --no-create --verify -n 3000");
    let stuck = run_cli(&cluster, &["cluster", "forget", "3", "--yes"]);
    assert!(stuck.err.contains("it is running"), "{stuck:?}");
    // The second command has nothing left to plan, but must still wait for the reassignments that
    // the first one started.
    run_ok(&cluster, "cluster drain 3 --yes");
    run_ok(&cluster, "cluster drain 3 --yes --wait");
    cluster.brokers[2].stop().expect("a clean shutdown");
    run_ok(&cluster, "cluster forget 3 --yes");
    assert_eq!(quorum(&cluster), (2, 0));
    run_ok(&cluster, "bench consume -t kept --verify");
    cluster.brokers[2].restart().expect("the broker joins again");
    let votes = || (quorum(&cluster) == (3, 0)).then_some(());
    wait::until("the controller to vote", Duration::from_secs(30), votes).expect("in time");
    let plan = run_ok(&cluster, "cluster balance --yes --wait");
    assert!(plan.contains("kept-"), "{plan}");
    let nothing = run_ok(&cluster, "cluster balance --yes");
    assert!(nothing.contains("nothing to move"), "{nothing}");
    run_ok(&cluster, "bench consume -t kept --verify");
}

/// Regression test: the new broker got its share of replicas in alphabetical order, which left it
/// with only the empty ones.
#[tokio::test]
async fn a_fourth_broker_gets_its_share_of_the_bytes() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let run_ok = |cluster: &Cluster, words: &str| {
        let output = run_cli(cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
        output.out
    };
    run_ok(&cluster, "topic create empty -p 24 -r 3");
    run_ok(&cluster, "topic create full -p 12 -r 3");
    run_ok(&cluster, "bench produce -t full --no-create --verify -n 30000 -s 1000");
    cluster.join("broker").expect("a fourth broker");
    let plan = run_ok(&cluster, "cluster balance --yes --wait");
    let admin = sapwood_tests::test_client::TestClient::to(cluster.brokers[0].address()).admin();
    let is_balanced = async || {
        let brokers = admin.log_dirs().await.expect("the log dirs").into_iter();
        let dirs = brokers.flat_map(|(_, dirs)| dirs.expect("it responds")).flatten();
        let sizes: Vec<i64> =
            dirs.map(|dir| dir.partitions.iter().map(|one| one.size_bytes).sum()).collect();
        let average = sizes.iter().sum::<i64>() / 4;
        sizes.len() == 4 && sizes.iter().all(|size| (size - average).abs() <= average / 10)
    };
    wait::until_async("equal bytes", Duration::from_secs(30), is_balanced).await.expect(&plan);
    assert!(run_ok(&cluster, "cluster balance --yes").contains("nothing to move"));
    run_ok(&cluster, "bench consume -t full --verify");
}

#[test]
fn replication_is_throttled_to_the_configured_rate() {
    assert_throttled("follower", "*");
}

/// Regression test: the leader looked for the follower in its list of throttled replicas, whereas
/// Kafka's tools list the leader.
#[test]
fn a_listed_leader_throttles_its_followers() {
    assert_throttled("leader", "0:1");
}

fn assert_throttled(side: &str, replicas: &str) {
    let cluster = Cluster::start(2).expect("two brokers");
    let run_ok = |words: &str| {
        let output = run_cli(&cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
    };
    let throttled_replicas = format!("-c {side}.replication.throttled.replicas={replicas}");
    run_ok(&format!("topic create slow --replica-assignment 1 {throttled_replicas}"));
    run_ok("bench produce -t slow --no-create --verify -s 1000 -n 12000");
    run_ok(&format!("cluster config set {side}.replication.throttled.rate=2000000"));
    let began = wait::now();
    run_ok("cluster drain 1 --yes --wait");
    // The move copies 12 MB at 2 MB per second, but the first 2 MB may be copied without delay.
    assert!(began.elapsed() >= Duration::from_secs(4), "{:?}", began.elapsed());
}

#[test]
fn the_replication_factor_can_change_while_a_topic_is_written() {
    let cluster = Cluster::start(3).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "moved", "-p", "3", "-r", "1"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let words = "bench produce -t moved --no-create --verify -r 500 -n 3000";
    let words: Vec<&str> = words.split(' ').collect();
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| run_cli(&cluster, &words));
        for replicas in ["3", "1", "2"] {
            let altered = run_cli(&cluster, &["topic", "alter", "moved", "--replicas", replicas]);
            assert_eq!(altered.code, Some(0), "{altered:?}");
            let in_sync = || {
                let health = run_cli(&cluster, &["cluster", "health"]).out;
                let check = health.lines().find(|line| line.starts_with("replicas are in sync"));
                check.is_some_and(|line| line.contains(" yes ")).then_some(())
            };
            wait::until("the replicas to be in sync", Duration::from_secs(30), in_sync)
                .expect("the replicas catch up");
        }
        let written = writing.join().expect("the command runs");
        assert_eq!(written.code, Some(0), "{written:?}");
    });
    let listed = run_cli(&cluster, &["topic", "describe", "moved"]);
    let read = run_cli(&cluster, &["bench", "consume", "-t", "moved", "--verify"]);
    assert_eq!(read.code, Some(0), "{read:?} {listed:?}");
}
