//! Clusters of three broker processes that die and are restarted, while librdkafka writes and reads.

mod balancing;
mod chart;
mod console;
mod copies;
mod deletions;
mod guard_rails;
mod identity;
mod kubernetes;
mod links;
mod procedures;
mod producer_ids;
mod reassignments;
mod release;
mod replicas;
mod secured;
mod siege;
mod switches;
mod unclean;
mod upgrade;
mod zookeeper;

use protocol::StrBytes;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{BrokerId, FetchRequest, ProduceResponse, TopicName};
use rand::{RngExt, SeedableRng};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Cluster, CmdOutput, Properties, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use std::fs;
use std::os::unix::fs::FileExt;
use std::time::Duration;

/// The number of kills, and of clean shutdowns.
const KILLS: u32 = 20;
const STOPS: u32 = 9;
/// Half the client's socket timeout, so that a missing response fails the test instead of looking like a short stall.
const TIMEOUT: Duration = Duration::from_secs(30);

#[test]
fn no_record_is_lost_duplicated_or_reordered_while_brokers_are_killed_and_restarted() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "cluster").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    let mut rng = rand::rngs::StdRng::seed_from_u64(3);
    let mut slowest = [Duration::ZERO; 2];
    for turn in 0..KILLS + STOPS {
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        let victim = &mut cluster.brokers[rng.random_range(0..3)];
        let is_killed = turn < KILLS;
        match is_killed {
            true => victim.kill(),
            false => drop(victim.stop().expect("a clean shutdown")),
        }
        let dead = wait::now();
        // Wait for more records than were in flight when the broker died.
        endurance.await_more_within(TIMEOUT, 50, &mut shipping).expect("the other brokers serve");
        let pause = &mut slowest[usize::from(is_killed)];
        *pause = dead.elapsed().max(*pause);
        victim.restart().expect("the broker restarts");
        wait::pause(Duration::from_millis(rng.random_range(0..1_000)));
    }
    println!("the longest pause was {:?} after a kill, {:?} after a stop", slowest[1], slowest[0]);
    endurance.run("commits").expect("no acknowledged commit is lost");
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
fn three_brokers_killed_at_once_lose_nothing() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "all").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    for _ in 0..5 {
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        cluster.brokers.iter_mut().for_each(|broker| broker.kill());
        std::thread::scope(|scope| {
            for broker in &mut cluster.brokers {
                scope.spawn(|| broker.restart().expect("the broker restarts"));
            }
        });
    }
    endurance.await_more(100, &mut shipping).expect("records are acknowledged at the end");
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
}

/// The numbers of voters and observers in the controller quorum.
fn quorum(cluster: &Cluster) -> (usize, usize) {
    let table = run_cli(cluster, &["cluster", "quorum"]).out;
    let role = |line: &str| line.split_whitespace().nth(1).map(str::to_owned);
    let roles: Vec<String> =
        table.lines().skip_while(|line| !line.starts_with("NODE")).filter_map(role).collect();
    let count = |role: &str| roles.iter().filter(|one| *one == role).count();
    (count("leader") + count("voter"), count("observer"))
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
    wait::until("three controllers to vote", Duration::from_secs(30), votes)
        .unwrap_or_else(|late| panic!("{late:?}, {:?}", run_cli(&cluster, &["cluster", "quorum"])));
    succeeds_in_time(&cluster, &["topic", "alter", "grows", "--replicas", "3"]);
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    // The clients know only the first broker until they refresh their metadata.
    wait::pause(2 * Endurance::METADATA_REFRESH);
    cluster.brokers[0].kill();
    endurance.await_more(100, &mut shipping).expect("the other brokers serve");
    cluster.brokers[0].restart().expect("the first broker restarts");
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
}

/// Runs `sapwood` with these arguments against this cluster, and returns its output.
fn run_cli(cluster: &Cluster, words: &[&str]) -> CmdOutput {
    let servers = cluster.bootstrap();
    CmdOutput::by_sapwood(&[words, &["--brokers", &servers]].concat()).expect("the command runs")
}

/// Repeats a command until it succeeds, like a script for rolling restarts.
fn succeeds_in_time(cluster: &Cluster, words: &[&str]) {
    let ends_well = || (run_cli(cluster, words).code == Some(0)).then_some(());
    wait::until("the command to succeed", Duration::from_secs(30), ends_well)
        .unwrap_or_else(|late| panic!("{words:?}: {late:?}, {:?}", run_cli(cluster, words)));
}

#[test]
fn a_health_check_tells_whether_a_broker_can_be_stopped() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "orders", "-p", "3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    cluster.brokers[2].kill();
    let refused = || run_cli(&cluster, &["cluster", "health", "--can-stop", "1"]);
    assert_ne!(refused().code, Some(0), "another broker is already down");
    let is_explained = || refused().out.contains("1 of 3 voters would remain").then_some(());
    wait::until("the silence to be noticed", Duration::from_secs(30), is_explained)
        .unwrap_or_else(|late| panic!("{late:?}, {:?}", refused()));
    let unknown = run_cli(&cluster, &["cluster", "health", "--can-stop", "9"]);
    assert!(unknown.out.contains("broker 9 is not running"), "{unknown:?}");
    cluster.brokers[2].restart().expect("the broker comes back");
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
}

#[test]
fn a_cluster_with_dedicated_controllers_survives_the_loss_of_one() {
    let mut cluster = Cluster::with_controllers(3).expect("six nodes");
    assert_eq!(quorum(&cluster), (3, 3));
    let controller = &cluster.controllers_at()[1];
    let asked = |words: &[&str]| CmdOutput::by_sapwood(&[words, &[controller]].concat());
    let told = asked(&["cluster", "quorum", "--bootstrap-controller"]).expect("sapwood runs");
    assert!(told.out.contains("102  ") && told.out.contains("observer"), "{told:?}");
    let told = asked(&["topic", "create", "apart", "--brokers"]).expect("sapwood runs");
    assert!(told.err.contains("is a controller, not a broker"), "{told:?}");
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
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
}

#[test]
fn a_broker_can_be_drained_forgotten_and_added_again() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let does = |cluster: &Cluster, words: &str| {
        let output = run_cli(cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
        output.out
    };
    does(&cluster, "topic create kept -p 6 -r 2");
    does(&cluster, "bench produce -t kept --no-create --verify -n 3000");
    let stuck = run_cli(&cluster, &["cluster", "forget", "3", "--yes"]);
    assert!(stuck.err.contains("it is running"), "{stuck:?}");
    // The second command has nothing left to plan, but must still wait for the reassignments that the first one started.
    does(&cluster, "cluster drain 3 --yes");
    does(&cluster, "cluster drain 3 --yes --wait");
    cluster.brokers[2].stop().expect("a clean shutdown");
    does(&cluster, "cluster forget 3 --yes");
    assert_eq!(quorum(&cluster), (2, 0));
    does(&cluster, "bench consume -t kept --verify");
    cluster.brokers[2].restart().expect("the broker joins again");
    let votes = || (quorum(&cluster) == (3, 0)).then_some(());
    wait::until("the controller to vote", Duration::from_secs(30), votes).expect("in time");
    let plan = does(&cluster, "cluster balance --yes --wait");
    assert!(plan.contains("kept-"), "{plan}");
    let nothing = does(&cluster, "cluster balance --yes");
    assert!(nothing.contains("nothing to move"), "{nothing}");
    does(&cluster, "bench consume -t kept --verify");
}

/// Regression test: the new broker got its share of replicas in alphabetical order, which left it with only the empty ones.
#[tokio::test]
async fn a_fourth_broker_gets_its_share_of_the_bytes() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let does = |cluster: &Cluster, words: &str| {
        let output = run_cli(cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
        output.out
    };
    does(&cluster, "topic create empty -p 24 -r 3");
    does(&cluster, "topic create full -p 12 -r 3");
    does(&cluster, "bench produce -t full --no-create --verify -n 30000 -s 1000");
    cluster.join("broker").expect("a fourth broker");
    let plan = does(&cluster, "cluster balance --yes --wait");
    let admin = sapwood_tests::test_client::TestClient::to(cluster.brokers[0].address()).admin();
    let is_level = async || {
        let brokers = admin.log_dirs().await.expect("the log dirs").into_iter();
        let dirs = brokers.flat_map(|(_, dirs)| dirs.expect("it responds")).flatten();
        let sizes: Vec<i64> =
            dirs.map(|dir| dir.partitions.iter().map(|one| one.size_bytes).sum()).collect();
        let average = sizes.iter().sum::<i64>() / 4;
        sizes.len() == 4 && sizes.iter().all(|size| (size - average).abs() <= average / 10)
    };
    wait::until_async("equal bytes", Duration::from_secs(30), is_level).await.expect(&plan);
    assert!(does(&cluster, "cluster balance --yes").contains("nothing to move"));
    does(&cluster, "bench consume -t full --verify");
}

/// The isolated broker's last metadata still shows a healthy cluster.
#[test]
fn an_isolated_broker_reports_that_it_is_isolated() {
    let cluster = Cluster::start(3).expect("three brokers");
    let others = [cluster.brokers[1].pid(), cluster.brokers[2].pid()];
    others.iter().copied().for_each(signal::freeze);
    let alone = cluster.brokers[0].address().to_string();
    let health =
        || CmdOutput::by_sapwood(&["cluster", "health", "--brokers", &alone]).expect("output");
    let is_told = || health().out.contains("no majority of the controllers responds").then_some(());
    let told = wait::until("the isolation to be noticed", Duration::from_secs(30), is_told);
    let last = health();
    others.iter().copied().for_each(signal::thaw);
    told.unwrap_or_else(|late| panic!("{late:?}, {last:?}"));
    assert_eq!(last.code, Some(10), "{last:?}");
    assert!(last.out.contains("broker 2 does not respond"), "{last:?}");
    succeeds_in_time(&cluster, &["cluster", "health"]);
}

/// Settings that detect an unresponsive broker after three seconds.
fn short_timeouts(_: usize, properties: &mut Properties) {
    properties.set("broker.session.timeout.ms", "3000").set("broker.heartbeat.interval.ms", "500");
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
    // Wait for more records than were in flight, which shows that the other brokers have taken over.
    let others = endurance.await_more(200, &mut shipping);
    signal::thaw(first);
    others.expect("the other brokers serve");
    endurance.await_more(200, &mut shipping).expect("all brokers serve");
    endurance.finish(&mut shipping).expect("the client saw no faults");
    endurance.verify().expect("no acknowledged record is lost");
}

/// Previously, each request's timeout began when the previous one was answered. A client with five requests in flight was blocked for
/// minutes, and so was the metadata request behind them, which would have named the new leader.
#[test]
fn pipelined_produce_requests_time_out_together() {
    let cluster = Cluster::start(3).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "late", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let mut client = RawClient::connect(cluster.brokers[0].address());
    let mut write = |count| -> Vec<i16> {
        let answers = client.ask_at_once(count, 9, &one_record("late", 1_000));
        let code = |answer: &ProduceResponse| answer.responses[0].partition_responses[0].error_code;
        answers.iter().map(code).collect()
    };
    wait::until("the leader to serve", Duration::from_secs(30), || (write(1) == [0]).then_some(()))
        .expect("in time");
    let others = [cluster.brokers[1].pid(), cluster.brokers[2].pid()];
    others.iter().copied().for_each(signal::freeze);
    let began = wait::now();
    let answers = write(5);
    let took = began.elapsed();
    others.iter().copied().for_each(signal::thaw);
    assert_eq!(answers, [7; 5], "REQUEST_TIMED_OUT");
    assert!(took < Duration::from_secs(3), "requests did not time out together: {took:?}");
}

#[test]
fn replication_is_throttled_to_the_configured_rate() {
    assert_throttled("follower", "*");
}

/// Regression test: the leader looked for the follower in its list of throttled replicas, whereas Kafka's tools list the leader.
#[test]
fn a_listed_leader_throttles_its_followers() {
    assert_throttled("leader", "0:1");
}

fn assert_throttled(side: &str, replicas: &str) {
    let cluster = Cluster::start(2).expect("two brokers");
    let does = |words: &str| {
        let output = run_cli(&cluster, &words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
    };
    let held_back = format!("-c {side}.replication.throttled.replicas={replicas}");
    does(&format!("topic create slow --replica-assignment 1 {held_back}"));
    does("bench produce -t slow --no-create --verify -s 1000 -n 12000");
    does(&format!("cluster config set {side}.replication.throttled.rate=2000000"));
    let began = wait::now();
    does("cluster drain 1 --yes --wait");
    // The move copies 12 MB at 2 MB per second, but the first 2 MB may be copied without delay.
    assert!(began.elapsed() >= Duration::from_secs(4), "{:?}", began.elapsed());
}

/// Puts each broker in its own rack, such as r1 for broker 1.
fn in_racks(id: usize, properties: &mut Properties) {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    properties.set("broker.rack", &format!("r{id}")).set("replica.selector.class", selector);
}

#[test]
fn a_consumer_fetches_from_the_replica_in_its_rack() {
    let cluster = Cluster::start_with(3, in_racks).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "near", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let words = "bench produce -t near --no-create -n 500".split(' ').collect::<Vec<_>>();
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    let fetch = |broker: usize, rack: &'static str| {
        let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_static_str("near")))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_max_bytes(1 << 20)
            .with_replica_id(BrokerId(-1))
            .with_rack_id(StrBytes::from_static_str(rack))
            .with_topics(vec![topic]);
        let mut client = RawClient::connect(cluster.brokers[broker - 1].address());
        let answer = client.ask(11, &request).responses.remove(0).partitions.remove(0);
        let bytes = answer.records.map_or(0, |records| records.len());
        (answer.error_code, answer.preferred_read_replica.0, bytes > 0)
    };
    let is_sent = || (fetch(1, "r3") == (0, 3, false)).then_some(());
    wait::until("broker 3 to be in sync", Duration::from_secs(30), is_sent)
        .unwrap_or_else(|late| panic!("{late:?}, {:?}", fetch(1, "r3")));
    assert_eq!(fetch(3, "r3"), (0, -1, true), "the replica serves it");
    assert_eq!(fetch(1, "r1"), (0, -1, true), "the leader is in the same rack");
    assert_eq!(fetch(1, ""), (0, -1, true), "the client has no rack");
    assert_eq!(fetch(1, "r9"), (0, -1, true), "no replica is in that rack");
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

/// Settings that verify full segments every second.
fn often_verified(_: usize, properties: &mut Properties) {
    properties.set("log.segment.bytes", "1048576").set("log.verify.interval.ms", "1000");
}

#[test]
fn a_damaged_segment_is_restored_from_another_replica() {
    let cluster = Cluster::start_with(3, often_verified).expect("three brokers");
    let created = run_cli(&cluster, &["topic", "create", "old", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let words = "bench produce -t old --no-create -s 1000 -n 4000".split(' ').collect::<Vec<_>>();
    assert_eq!(run_cli(&cluster, &words).code, Some(0));
    let leader_and_follower = [1, 2];
    for broker in leader_and_follower {
        let dir = cluster.brokers[broker - 1].properties().log_dir();
        let path = dir.join("old-0/00000000000000000000.log");
        // Compare only the data: the file may end with preallocated space, which is released meanwhile.
        let data = || fs::read(&path).map(|bytes| bytes[..900_000].to_vec()).ok();
        let whole = data().expect("the first segment is full");
        let file = fs::OpenOptions::new().write(true).open(&path).expect("the segment exists");
        file.write_all_at(&[!whole[500_000]], 500_000).expect("overwrite a byte");
        let is_mended = || (data().as_ref() == Some(&whole)).then_some(());
        wait::until("the segment to be repaired", Duration::from_secs(60), is_mended)
            .unwrap_or_else(|late| panic!("broker {broker}: {late:?}"));
    }
}
