//! A disk that returns errors while no client writes to it.

use sapwood_tests::chaos_test::SESSION;
use sapwood_tests::process::lab::{Host, Lab};
use sapwood_tests::process::wait;

use super::{Probe, machine, requests, soon, with_one_data_disk};

const FAULTY: Host = Host(1);
const HEALTHY: Host = Host(2);

/// Previously, only an append noticed the failure, so the replica counted as complete.
#[test]
fn idle_replicas_on_a_failed_disk_neither_lead_nor_replace_good_copies() {
    let mut lab = Lab::start(3, with_one_data_disk).expect("the cluster starts");
    let probe = Probe::via(&lab, HEALTHY);
    probe.create("idle", 3, &[FAULTY, HEALTHY, Host(3)]);
    probe.await_health();
    // Let pending syncs finish, since they would reveal the failure.
    wait::pause(SESSION);

    machine(&mut lab, FAULTY).disk.cut_power().expect("the disk fails");
    let has_moved =
        |index: i32| probe.leader("idle", index).is_some_and(|(leader, _)| leader != FAULTY);
    soon("other brokers to lead", || (0..3).all(has_moved).then_some(()));
    let (is_healthy, output) = probe.try_run("cluster health");
    assert!(!is_healthy, "{output}");

    // The reassignment may be refused, or stay in progress.
    soon("a response", || probe.call(HEALTHY, 0, &requests::reassign("idle", FAULTY)));
    wait::pause(SESSION);
    for good in &lab.machines[1..] {
        let copy = good.disk.path().join("data/idle-0");
        assert!(good.run(|| copy.exists()), "the copy on {:?} was deleted", good.host);
    }
    let keys = probe.run("topic consume idle -p 0 -e -f %k\\n");
    assert!(keys.lines().any(|key| key == "probe"), "the record is lost: {keys}");

    probe.run("topic create later -p 6");
    probe.await_writes("later", 6);
}
