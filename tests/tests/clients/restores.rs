//! Kafka Streams across the loss of all brokers, with a real S3 server as the store.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use sapwood_tests::fixtures::restores::restore_cluster;
use sapwood_tests::fixtures::tiers::await_backup;
use sapwood_tests::peers::{Peer, SeaweedFs, apache};
use sapwood_tests::process::{
    Child, Cluster, NewCluster, committed_numbers, run_sapwood, wait, write_numbers,
};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(180);
/// A number that the application's own input does not reach.
const AFTER_THE_RESTORE: usize = 1_000_000;

/// Starts `tests/peers/groups/TwoStages.java`, with its state and its output in `dir`.
fn start_application(cluster: &Cluster, dir: &Path, options: &[&str]) -> Child {
    let peer = Peer::with_streams(apache::VERSION, "TwoStages").expect("the peer");
    let mut java = peer.into_command();
    java.arg(cluster.bootstrap()).arg(dir.join("state")).args(options);
    Child::start("Kafka Streams", &mut java, &dir.join("output")).expect("it starts")
}

/// Returns the committed results: each number, and the count of its last digit so far.
fn results(cluster: &Cluster) -> Vec<(usize, usize)> {
    let read = "topic consume counts -o start -e -q --read-committed";
    let lines = run_sapwood(&cluster.bootstrap(), read).expect("the results");
    let parse = |line: &str| {
        let (number, count) = line.split_once(' ')?;
        Some((number.parse().ok()?, count.parse().ok()?))
    };
    lines.lines().map(|line| parse(line).expect(line)).collect()
}

#[test]
#[ignore = "slow: starts Kafka Streams, SeaweedFS and two clusters"]
fn kafka_streams_with_two_stages_counts_exactly_after_a_restore() {
    let store = SeaweedFs::start().expect("SeaweedFS");
    let three_nodes = || {
        let new = NewCluster::of(3, |_, properties| {
            store.configure(properties, "streams");
            properties
                .set("remote.backup.interval.ms", "1000")
                .set("transaction.state.log.replication.factor", "3");
        });
        new.expect("the settings")
    };
    let dirs = [(); 2].map(|()| TempDir::new().expect("a directory"));
    let old = three_nodes().start().expect("three brokers");
    run_sapwood(&old.bootstrap(), "topic create numbers counts -p 3").expect("the topics");
    let application = start_application(&old, dirs[0].path(), &["feed"]);
    let is_busy = || Some(results(&old)).filter(|results| results.len() >= 1_000);
    let before = wait::until_slowly("the first results", LIMIT, is_busy).expect("it counts");
    await_backup(old.brokers[0].address());
    // This kills the brokers in mid-stream, and removes their disks.
    drop(old);
    drop(application);

    let new = restore_cluster(three_nodes());
    let kept = BTreeSet::from_iter(results(&new));
    assert!(before.iter().all(|result| kept.contains(result)), "committed results are lost");

    // These numbers cover each pair of input partition and last digit, so all earlier numbers are
    // processed before their results are complete.
    let last = AFTER_THE_RESTORE..AFTER_THE_RESTORE + 30;
    write_numbers(&new.bootstrap(), "numbers", last.clone()).expect("more numbers");
    let _application = start_application(&new, dirs[1].path(), &[]);
    let has_last = |results: &Vec<(usize, usize)>| {
        last.clone().all(|wanted| results.iter().any(|(number, _)| *number == wanted))
    };
    let is_done = || Some(results(&new)).filter(has_last);
    let after = wait::until_slowly("the last results", LIMIT, is_done).expect("it continues");

    let mut counts = [0; 10];
    for &(number, count) in &after {
        counts[number % 10] += 1;
        assert_eq!(count, counts[number % 10], "the count at {number}");
    }
    let mut input = committed_numbers(&new.bootstrap(), "numbers").expect("the input");
    let mut counted = Vec::from_iter(after.iter().map(|(number, _)| *number));
    input.sort_unstable();
    counted.sort_unstable();
    assert_eq!(counted, input);
}
