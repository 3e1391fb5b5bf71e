//! Two releases in one cluster, during an upgrade as described in docs/operating/clusters.md.

use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::peers::{Copiers, Endurance, earlier_release};
use sapwood_tests::process::Cluster;

/// The number of records copied in transactions before the features are upgraded, and again afterwards.
const COPIED: u32 = 10_000;

/// Returns whether the cluster has enabled transaction version 2 and all types of groups.
fn has_features(cluster: &Cluster) -> bool {
    let output = run_cli(cluster, &["cluster", "features", "-o", "json"]);
    let features: serde_json::Value = serde_json::from_str(&output.out).expect("JSON");
    let is_at = |name: &str, level: i64| {
        let all = features.as_array().into_iter().flatten();
        all.into_iter().any(|one| one["feature"] == name && one["level"] == level)
    };
    is_at("transaction.version", 2)
        && is_at("group.version", 1)
        && is_at("share.version", 2)
        && is_at("streams.version", 1)
}

#[test]
#[ignore = "soak tier"]
fn a_rolling_upgrade_can_be_rolled_back() {
    let earlier = earlier_release().expect("the earlier release");
    let mut cluster = Cluster::of_release(3, &earlier).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "upgraded").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(300, &mut shipping).expect("records are acknowledged");
    let under_test = None;
    let steps = [
        (0, under_test),
        (0, Some(&*earlier)),
        (1, under_test),
        (2, under_test),
        // All brokers but one have been upgraded. Now two are downgraded.
        (1, Some(&*earlier)),
        (2, Some(&*earlier)),
        (0, under_test),
        (2, under_test),
        (1, under_test),
    ];
    for (number, (broker, release)) in steps.into_iter().enumerate() {
        let can_stop = ["cluster", "health", "--can-stop", &(broker + 1).to_string()];
        succeeds_in_time(&cluster, &can_stop);
        // Some of the brokers crash instead of shutting down cleanly. Only the new release can then replay its journal.
        let crashes = number % 3 == 2;
        if crashes {
            cluster.brokers[broker].kill();
            cluster.brokers[broker].restart_as(under_test).expect("the broker recovers");
            succeeds_in_time(&cluster, &can_stop);
        }
        if !crashes || release.is_some() {
            cluster.brokers[broker].stop().expect("a clean shutdown");
            cluster.brokers[broker].restart_as(release).expect("the other release starts");
        }
        endurance.await_more(300, &mut shipping).expect("records are acknowledged");
    }
    succeeds_in_time(&cluster, &["cluster", "health"]);
    // Transactions work right away with transaction version 1, and survive broker crashes and the switch to version 2.
    let mut copiers = Copiers::of(cluster.bootstrap()).expect("the client");
    copiers.fill(0..COPIED);
    cluster.brokers[0].kill();
    cluster.brokers[0].restart_as(under_test).expect("the broker restarts");
    assert!(!has_features(&cluster), "new features must wait for the last broker");
    let upgraded = run_cli(&cluster, &["cluster", "upgrade", "--yes"]);
    assert_eq!(upgraded.code, Some(0), "{upgraded:?}");
    assert!(has_features(&cluster));
    copiers.fill(COPIED..2 * COPIED);
    cluster.brokers[1].kill();
    cluster.brokers[1].restart_as(under_test).expect("the broker restarts");
    copiers.finish(2 * COPIED);
    endurance.await_more(300, &mut shipping).expect("records are acknowledged");
    endurance.run("commits").expect("no acknowledged commit is lost");
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
    for broker in &mut cluster.brokers {
        let log = broker.child().output();
        assert!(!log.contains("records of these replicas are missing"), "a false alarm:\n{log}");
    }
}
