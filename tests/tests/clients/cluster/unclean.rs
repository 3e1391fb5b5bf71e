//! An unclean election: an operator gives up records that only a dead broker has, and a consumer
//! reads what is written in their place.

use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Cluster, wait};
use std::fmt::Write as _;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

struct Scenario {
    cluster: Cluster,
    reader: Endurance,
}

impl Scenario {
    /// Writes records that consist of `word` and a number.
    fn write(&self, word: &str, count: usize) {
        let mut lines = String::new();
        for number in 0..count {
            writeln!(lines, "{word} {number}").expect("a string");
        }
        let file = self.reader.dir().join(word);
        std::fs::write(&file, lines).expect("a file of lines");
        let file = file.display().to_string();
        succeeds_in_time(&self.cluster, &["topic", "produce", "t", "--file", &file]);
    }

    /// Waits until the consumer has read `count` records that begin with `word`.
    fn await_read(&self, word: &str, count: usize) {
        let path = self.reader.dir().join("read");
        let seen = || std::fs::read_to_string(&path).unwrap_or_default();
        let of_word = || seen().lines().filter(|line| line.starts_with(word)).count();
        wait::until("all records to be read", LIMIT, || (of_word() >= count).then_some(()))
            .unwrap_or_else(|timeout| panic!("{timeout:?}: {} of {count} \"{word}\"", of_word()));
    }

    fn await_line(&self, words: &[&str], line: &str) {
        let has_it = || {
            let out = run_cli(&self.cluster, words).out;
            let plain = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
            out.lines().any(|one| plain(one).starts_with(line)).then_some(())
        };
        wait::until(line, LIMIT, has_it)
            .unwrap_or_else(|timeout| panic!("{timeout:?}, {:?}", run_cli(&self.cluster, words)));
    }
}

#[test]
fn consumers_continue_after_an_unclean_election_has_lost_records() {
    let cluster = Cluster::start(3).expect("three brokers");
    let reader = Endurance::on(cluster.bootstrap(), "t").expect("librdkafka");
    let mut scenario = Scenario { cluster, reader };
    let settings = ["-c", "min.insync.replicas=1"];
    let create = [&["topic", "create", "t", "--replica-assignment", "1:2"], &settings[..]].concat();
    succeeds_in_time(&scenario.cluster, &create);
    let mut reading = scenario.reader.start("follow").expect("the reader starts");
    scenario.write("kept", 100);
    scenario.await_read("kept", 100);

    scenario.cluster.brokers[1].kill();
    // Partition, leader, leader epoch, replicas, ISR.
    scenario.await_line(&["topic", "describe", "t"], "0 1 0 1,2 1 ");
    scenario.write("lost", 50);
    scenario.await_read("lost", 50);
    scenario.cluster.brokers[0].kill();
    scenario.cluster.brokers[1].restart().expect("the broker restarts");
    scenario.await_line(&["topic", "describe", "t"], "0 - ");

    let refused = run_cli(&scenario.cluster, &["topic", "elect", "t", "--unclean"]);
    assert!(refused.err.contains("confirmation requires a terminal: elect"), "{refused:?}");
    succeeds_in_time(&scenario.cluster, &["topic", "elect", "t", "--unclean", "--yes"]);
    scenario.write("new", 80);
    scenario.await_read("new", 80);

    scenario.cluster.brokers[0].restart().expect("the broker restarts");
    succeeds_in_time(&scenario.cluster, &["cluster", "health"]);
    // The broker that had more records has truncated them, so both logs are now the same.
    succeeds_in_time(&scenario.cluster, &["topic", "elect", "t"]);
    scenario.await_line(&["topic", "describe", "t"], "0 1 ");
    let all =
        run_cli(&scenario.cluster, &["topic", "consume", "t", "-o", "start", "-e", "-f", "%v\\n"]);
    let count = |word: &str| all.out.lines().filter(|line| line.starts_with(word)).count();
    assert_eq!([count("kept"), count("lost"), count("new")], [100, 0, 80], "{all:?}");
    scenario.reader.finish(&mut reading).expect("the reader saw no anomalies");
}
