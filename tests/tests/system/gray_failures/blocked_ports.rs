//! A node that accepts no connections, while its own connections work.

use sapwood_tests::chaos_test::{SESSION, short_timeouts};
use sapwood_tests::process::lab::Lab;
use sapwood_tests::process::wait;

use super::{Probe, controller_first, soon};

/// Previously, the controller missed the heartbeats of all healthy brokers, and fenced them.
#[test]
fn an_unreachable_controller_loses_its_partitions_and_fences_no_broker() {
    let lab = Lab::start(3, short_timeouts).expect("the cluster starts");
    let [faulty, second, third] = controller_first(&lab);
    let probe = Probe::via(&lab, second);
    probe.create("there", 3, &[faulty, second, third]);
    probe.create("elsewhere", 1, &[second, third]);
    let leader = || soon("a leader on a healthy broker", || probe.leader("elsewhere", 0));
    let before = leader();

    lab.network.block_ports(faulty).expect("the ports are blocked");
    probe.await_writes("there", 3);
    // Give the node time to regain a role.
    wait::pause(SESSION * 2);
    probe.await_writes("there", 3);
    probe.await_writes("elsewhere", 1);
    assert_eq!(leader(), before, "a partition on healthy brokers has had an election");
}
