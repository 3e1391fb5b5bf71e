//! Planned changes of leader neither lose nor duplicate a line that was written with `acks=1`, even
//! with `min.acks=1` (docs/decisions/handovers.md).

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use sapwood_tests::fixtures::cluster::{await_all_brokers, succeeds_in_time};
use sapwood_tests::peers::shipper::{History, Library, Role};
use sapwood_tests::process::{Cluster, run_sapwood, wait};

const BROKERS: usize = 4;
/// The lines that each shipper writes in a second.
const RATE: u32 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Restart,
    Election,
    FullDisk,
    Drain,
    Balance,
}

/// Each election returns the leaderships that the change before it has moved.
const CYCLE: [Change; 6] = [
    Change::Restart,
    Change::Election,
    Change::FullDisk,
    Change::Election,
    Change::Drain,
    Change::Balance,
];

#[test]
fn each_planned_change_loses_and_duplicates_nothing() {
    ship_through(CYCLE.len(), 0);
}

/// It also prints the pauses. `SAPWOOD_BINARY` selects another build to compare with.
#[test]
#[ignore = "soak tier"]
fn two_hundred_planned_changes_lose_and_duplicate_none_of_a_million_lines() {
    ship_through(200, 1_000_000);
}

fn ship_through(changes: usize, lines_min: u32) {
    let mut cluster = Cluster::start_with(BROKERS, |_, properties| {
        properties.set("offsets.topic.replication.factor", "3").set("min.insync.replicas", "2");
    })
    .expect("four brokers");
    await_all_brokers(&cluster);
    let bootstrap = cluster.bootstrap();
    run_sapwood(&bootstrap, "topic create logs -p 4 -r 3 -c min.acks=1").expect("a topic");
    let shippers = [Library::Java, Library::Librdkafka].map(|library| {
        let installed = library.install().expect("the client");
        installed.start(Role::Ship(RATE), &bootstrap, "logs", 0).expect("the shipper starts")
    });
    for shipper in &shippers {
        shipper.await_progress().expect("lines are acknowledged");
    }

    let began = wait::now();
    let mut times = Vec::new();
    for iteration in 0..changes {
        let change = CYCLE[iteration % CYCLE.len()];
        let broker = iteration / CYCLE.len() % BROKERS + 1;
        succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", &broker.to_string()]);
        let from_ms = wait::wall_ms();
        apply_change(&mut cluster, change, broker);
        times.push((change, from_ms..wait::wall_ms()));
    }
    let time_needed = Duration::from_secs((lines_min / (2 * RATE)).into());
    wait::pause(time_needed.saturating_sub(began.elapsed()));

    let histories = shippers.map(|shipper| shipper.finish().expect("all lines are acknowledged"));
    // Lines with `acks=1` are not visible until the followers have them.
    wait::pause(Duration::from_secs(1));
    let topic = run_sapwood(&bootstrap, "topic consume logs -e").expect("the topic is read");
    let mut anomalies = Vec::new();
    for history in &histories {
        let (lost, duplicated) = history.lost_and_duplicated(&topic);
        let library = history.library;
        let lines = history.operations.len();
        println!("{library:?}: {lines} lines, {} lost, {duplicated} duplicated", lost.len());
        print_pauses(history, &times);
        anomalies.push((lost.len(), duplicated));
    }
    assert_eq!(anomalies, [(0, 0); 2], "lost and duplicated lines");
}

fn apply_change(cluster: &mut Cluster, change: Change, broker: usize) {
    let bootstrap = cluster.bootstrap();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect("the command succeeds");
    match change {
        Change::Restart => {
            cluster.brokers[broker - 1].stop().expect("a clean shutdown");
            cluster.brokers[broker - 1].restart().expect("the broker restarts");
        }
        // It fails until the preferred replicas are in sync again.
        Change::Election => succeeds_in_time(cluster, &["topic", "elect", "logs"]),
        Change::FullDisk => {
            let key = "storage.min.free.bytes";
            run(&format!("cluster config set --broker {broker} {key}={}", 1_u64 << 60));
            let leads_nothing = || {
                let brokers = run("cluster brokers -o csv");
                let row = brokers.lines().find(|row| row.starts_with(&format!("{broker},")))?;
                (row.split(',').nth(5) == Some("0")).then_some(())
            };
            wait::until("other leaders", Duration::from_secs(30), leads_nothing).expect("in time");
            run(&format!("cluster config unset --broker {broker} {key}"));
        }
        Change::Drain => {
            run(&format!("cluster drain {broker} --yes --wait"));
            run(&format!("cluster uncordon {broker}"));
        }
        Change::Balance => drop(run("cluster balance --yes --wait")),
    }
}

/// Prints the longest time for which a line has waited in a change: the median and the maximum of
/// each kind.
fn print_pauses(history: &History, times: &[(Change, Range<i64>)]) {
    let mut pauses: BTreeMap<Change, Vec<i64>> = BTreeMap::new();
    for (change, time) in times {
        let during = history.operations.iter().filter(|line| time.contains(&line.began_ms));
        let longest = during.map(|line| line.ended_ms - line.began_ms).max();
        pauses.entry(*change).or_default().extend(longest);
    }
    for (change, mut pauses) in pauses {
        pauses.sort_unstable();
        if let Some(longest) = pauses.last() {
            println!("  {change:?}: median {} ms, at most {longest} ms", pauses[pauses.len() / 2]);
        }
    }
}
