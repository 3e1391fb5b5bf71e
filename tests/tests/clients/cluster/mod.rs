//! Clusters of three broker processes that die and are restarted, while librdkafka writes and
//! reads.

mod attacks;
mod chart;
mod console;
mod duplicates;
mod handovers;
mod release;
mod secured;
mod unclean;

use rand::{RngExt, SeedableRng};
use sapwood_tests::fixtures::cluster::{quorum, run_cli, short_timeouts, succeeds_in_time};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Cluster, CmdOutput, signal, wait};
use std::time::Duration;

/// Half the client's socket timeout, so that a missing response fails the test instead of looking
/// like a short stall.
const TIMEOUT: Duration = Duration::from_secs(30);

#[test]
fn no_record_is_lost_duplicated_or_reordered_while_brokers_are_killed_and_restarted() {
    survives(7, 3);
}

#[test]
#[ignore = "soak tier"]
fn no_record_is_lost_duplicated_or_reordered_by_twenty_kills_and_nine_stops() {
    survives(20, 9);
}

/// Restarts random brokers, first after kills and then after clean shutdowns.
fn survives(kills: u32, stops: u32) {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "cluster").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    let mut rng = rand::rngs::StdRng::seed_from_u64(3);
    let mut slowest = [Duration::ZERO; 2];
    for iteration in 0..kills + stops {
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        let victim = &mut cluster.brokers[rng.random_range(0..3)];
        let is_killed = iteration < kills;
        if is_killed {
            victim.kill()
        } else {
            victim.stop().expect("a clean shutdown");
        }
        let stopped_at = wait::now();
        // Wait for more records than were in flight when the broker died.
        endurance.await_more_within(TIMEOUT, 50, &mut shipping).expect("the other brokers serve");
        let pause = &mut slowest[usize::from(is_killed)];
        *pause = stopped_at.elapsed().max(*pause);
        victim.restart().expect("the broker restarts");
        wait::pause(Duration::from_millis(rng.random_range(0..1_000)));
    }
    println!("the longest pause was {:?} after a kill, {:?} after a stop", slowest[1], slowest[0]);
    endurance.run("commits").expect("no acknowledged commit is lost");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
#[ignore = "slow: restarts a whole cluster under load"]
fn three_brokers_killed_at_once_lose_nothing() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "all").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    for _ in 0..5 {
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        for broker in cluster.brokers.iter_mut() {
            broker.kill();
        }
        std::thread::scope(|scope| {
            for broker in &mut cluster.brokers {
                scope.spawn(|| broker.restart().expect("the broker restarts"));
            }
        });
    }
    endurance.await_more(100, &mut shipping).expect("records are acknowledged at the end");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
fn a_single_broker_grows_into_a_cluster_that_survives_its_loss() {
    let mut cluster = Cluster::of_one().expect("a broker");
    let endurance = Endurance::on(cluster.bootstrap(), "grows").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(100, &mut shipping).expect("records are acknowledged");
    for roles in ["broker,controller", "broker", "broker,controller"] {
        cluster.join(roles).expect("the node joins");
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
    }
    let votes = || (quorum(&cluster) == (3, 1)).then_some(());
    wait::until("three controllers to vote", Duration::from_secs(30), votes).unwrap_or_else(
        |timeout| panic!("{timeout:?}, {:?}", run_cli(&cluster, &["cluster", "quorum"])),
    );
    succeeds_in_time(&cluster, &["topic", "alter", "grows", "--replicas", "3"]);
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    // The clients know only the first broker until they refresh their metadata.
    wait::pause(2 * Endurance::METADATA_REFRESH);
    cluster.brokers[0].kill();
    endurance.await_more(100, &mut shipping).expect("the other brokers serve");
    cluster.brokers[0].restart().expect("the first broker restarts");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
fn a_cluster_with_dedicated_controllers_survives_the_loss_of_one() {
    let mut cluster = Cluster::with_controllers(3).expect("six nodes");
    assert_eq!(quorum(&cluster), (3, 3));
    let controller = &cluster.controllers_at()[1];
    let run = |words: &[&str]| CmdOutput::by_sapwood(&[words, &[controller]].concat());
    let output = run(&["cluster", "quorum", "--bootstrap-controller"]).expect("sapwood runs");
    assert!(output.out.contains("102  ") && output.out.contains("observer"), "{output:?}");
    let output = run(&["topic", "create", "apart", "--brokers"]).expect("sapwood runs");
    assert!(output.err.contains("is a controller, not a broker"), "{output:?}");
    let endurance = Endurance::on(cluster.bootstrap(), "apart").expect("the client");
    let created = run_cli(&cluster, &["topic", "create", "apart", "-p", "3", "-r", "3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(300, &mut shipping).expect("records are acknowledged");
    cluster.controllers[0].kill();
    cluster.brokers[0].kill();
    endurance.await_more(300, &mut shipping).expect("the other brokers serve");
    succeeds_in_time(&cluster, &["topic", "create", "another", "-p", "1", "-r", "2"]);
    cluster.brokers[0].restart().expect("the broker restarts");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
fn a_leader_that_was_frozen_does_not_continue_as_leader() {
    let cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "frozen").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(100, &mut shipping).expect("records are acknowledged");
    // The first broker is usually the active controller too.
    let first = cluster.brokers[0].pid();
    signal::freeze(first);
    // Wait for more records than were in flight, which shows that the other brokers have taken
    // over.
    let others = endurance.await_more(200, &mut shipping);
    signal::thaw(first);
    others.expect("the other brokers serve");
    endurance.await_more(200, &mut shipping).expect("all brokers serve");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}
