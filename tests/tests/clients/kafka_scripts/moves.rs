//! Our scripts move partitions between three brokers, and Kafka's own tools must report the same.

use super::harness::Harness;
use sapwood_tests::process::{Cluster, wait};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

impl Harness {
    fn await_move(&self, file: &str) {
        let line = format!("--verify --preserve-throttles --reassignment-json-file {{dir}}/{file}");
        let is_over = || {
            let output = self.ours("kafka-reassign-partitions", &line);
            output.contains("is completed.").then_some(())
        };
        wait::until("the partition to move", LIMIT, is_over).expect("in time");
    }
}

#[test]
fn partitions_are_reassigned_and_their_preferred_leaders_elected() {
    const REASSIGN: &str = "kafka-reassign-partitions";
    let mut harness = Harness::of(Cluster::start(3).expect("three brokers"));
    harness.ours("kafka-topics", "--create --topic a --replica-assignment 1:2");
    harness.write("there.json", r#"{"partitions":[{"topic":"a","partition":0,"replicas":[3,2]}]}"#);
    let execute = "--execute --disallow-replication-factor-change --reassignment-json-file {dir}";
    let output = harness.ours(REASSIGN, &format!("{execute}/there.json --throttle 1000000"));
    assert!(output.ends_with("Successfully started partition reassignment for a-0\n"), "{output}");
    // Use the assignment with log directories, as the script prints it.
    harness.write("back.json", output.lines().nth(2).expect("the assignment before"));
    harness.await_move("there.json");
    let verified = harness.both(REASSIGN, "--verify --reassignment-json-file {dir}/there.json");
    assert!(verified.contains("Clearing broker-level throttles on brokers 1,2,3\n"), "{verified}");
    assert_eq!(harness.both(REASSIGN, "--list"), "No partition reassignments found.\n");

    harness.ours(REASSIGN, &format!("{execute}/back.json"));
    harness.await_move("back.json");
    harness.both(REASSIGN, "--verify --reassignment-json-file {dir}/back.json");

    // Changing the order of replicas copies nothing, and the leader stays the same until there is
    // an election.
    let led_by = |harness: &Harness, id: i32| {
        let output = harness.ours("kafka-topics", "--describe --topic a");
        output.contains(&format!("Leader: {id}\t"))
    };
    let other = if led_by(&harness, 1) { "[2,1]" } else { "[1,2]" };
    let swapped = format!(r#"{{"partitions":[{{"topic":"a","partition":0,"replicas":{other}}}]}}"#);
    harness.write("swapped.json", &swapped);
    harness.ours(REASSIGN, &format!("{execute}/swapped.json"));
    harness.await_move("swapped.json");
    let elected =
        harness.ours("kafka-leader-election", "--election-type preferred --all-topic-partitions");
    assert!(elected.contains("(PREFERRED) for partitions a-0\n"), "{elected}");
    let again = "--election-type preferred --topic a --partition 0";
    let again = harness.both("kafka-leader-election", again);
    assert_eq!(again, "Valid replica already elected for partitions a-0\n");
}

#[test]
fn both_tools_move_replicas_between_log_dirs_and_cancel_the_moves() {
    const REASSIGN: &str = "kafka-reassign-partitions";
    let cluster = Cluster::start_with(2, |_, properties| {
        let root = properties.dir().display().to_string();
        properties.set("log.dirs", &format!("{root}/a,{root}/b"));
    });
    let mut harness = Harness::of(cluster.expect("two brokers"));
    harness.ours("kafka-topics", "--create --topic a --replica-assignment 1");
    let load = "--topic a --num-records 1000 --record-size 100 --throughput -1";
    harness.ours("kafka-producer-perf-test", load);
    for (file, broker, dir) in [("1b", 1, "b"), ("2b", 2, "b"), ("2a", 2, "a")] {
        let dir = harness.cluster.brokers[broker - 1].properties().dir().join(dir);
        let replica = format!(r#""replicas":[{broker}],"log_dirs":["{}"]"#, dir.display());
        harness
            .write(file, &format!(r#"{{"partitions":[{{"topic":"a","partition":0,{replica}}}]}}"#));
    }
    let with =
        |action: &str, file: &str| format!("{action} --reassignment-json-file {{dir}}/{file}");
    let finish = |harness: &mut Harness, file| {
        let is_over = || {
            let output = harness.ours(REASSIGN, &with("--verify", file));
            (output.contains("is completed.") && output.contains("successfully.")).then_some(())
        };
        wait::until("the replica to move", LIMIT, is_over).expect("in time");
        harness.both(REASSIGN, &with("--verify", file));
    };
    let slowly = with("--execute --replica-alter-log-dirs-throttle 1", "1b");
    let cancel = with("--cancel", "1b");
    let ours = [&slowly, &cancel].map(|line| harness.ours(REASSIGN, line));
    let started = harness.kafkas(REASSIGN, &slowly);
    assert!(harness.both(REASSIGN, &with("--verify", "1b")).contains("is still in progress."));
    assert_eq!(ours, [started, harness.kafkas(REASSIGN, &cancel)]);
    assert!(harness.both(REASSIGN, &with("--verify", "1b")).contains("is not being moved"));

    // The replica does not exist on broker 2 until the reassignment has begun.
    harness.ours(REASSIGN, &with("--execute", "2b"));
    finish(&mut harness, "2b");
    harness.kafkas(REASSIGN, &with("--execute", "2a"));
    finish(&mut harness, "2a");
}
