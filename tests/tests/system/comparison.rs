//! Runs each suite of `bench/compare` briefly against all its brokers, to check that it still
//! works.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use parking_lot::Mutex;
use sapwood_tests::peers::apache;
use sapwood_tests::process::{binary, build, remove_inherited_settings, run_checked, workspace};

/// The first run of a suite may build librdkafka or inferno.
const LIMIT: Duration = Duration::from_secs(1800);

/// Declares a test for each suite.
macro_rules! suites {
    ($($name:ident),* $(,)?) => {
        $(#[test]
        #[ignore = "soak tier"]
        fn $name() {
            run_briefly(stringify!($name));
        })*

        const SUITES: &[&str] = &[$(stringify!($name)),*];
    };
}

suites!(
    accounting,
    capacity,
    clusters,
    cold,
    commands,
    disk,
    distance,
    flames,
    fleet,
    groups,
    growth,
    hostile,
    indexer,
    pipelines,
    queues,
    schemas,
    search,
    secured,
    startup,
    tester,
    throughput,
    tiers,
    transactions,
);

#[test]
fn every_suite_has_a_test() {
    let files = fs::read_dir(workspace().join("bench/comparison/suites")).expect("the suites");
    let names: Vec<String> =
        files.map(|file| file.expect("a file").file_name().to_string_lossy().into()).collect();
    let modules = names.iter().filter(|name| !name.starts_with("__"));
    let suites: BTreeSet<&str> = modules.map(|name| name.trim_end_matches(".py")).collect();
    assert_eq!(Vec::from_iter(suites), SUITES);
}

fn run_briefly(suite: &str) {
    // The suites install their tools into the same directories, without locks.
    static RUNNING: Mutex<()> = Mutex::new(());
    let _one_at_a_time = RUNNING.lock();
    apache::jars().expect("Kafka's jars");
    let mut compare = Command::new(workspace().join("bench/compare"));
    compare.args([suite, "--brief", "--program"]).arg(binary().expect("the binary"));
    compare.arg("--null-broker").arg(null_broker());
    remove_inherited_settings(&mut compare);
    let output = run_checked("bench/compare", &mut compare, LIMIT).expect("the suite runs");
    let rows = output.lines().filter(|line| line.starts_with('|'));
    assert!(rows.count() > 2, "the table has no figures\n{output}");
}

fn null_broker() -> PathBuf {
    let dir = build("--example", "null-broker").expect("the null broker");
    dir.join("examples/null-broker")
}
