//! Our versions of Kafka's scripts must match Apache Kafka's own tools: the same output, line by
//! line, and the same exit code.
//!
//! The command lines are data, one per row: `tests/scripts/kafka-tools/*.txt`. Each file is run
//! twice against one broker, with Kafka's tools and with ours, using the same topic and group
//! names. Everything that the file created is deleted between the runs. Rows can be:
//!
//! ```text
//! # a comment
//! file NAME TEXT                 creates a file, which rows refer to as {dir}/NAME; \n in the text ends a line; each of the two runs
//!                                starts with {dir} empty
//! set sapwood … [<< TEXT]        prepares something with our own command line
//! member kafka-console-consumer …  starts our consumer as a group member, and waits for its first record
//! streams GROUP TOPIC            lets a member join a streams group, and waits for its tasks
//! leave                          stops all members; this also happens at the end of the file
//! kafka-topics {b} --list        a command to compare; {b} stands for --bootstrap-server ADDRESS, {a} for ADDRESS, {c} and
//!                                {ac} for those of the broker's controller
//! ```
//!
//! Standard error is compared too, except for log lines and stack traces. [`normalize::of`] normalizes
//! what differs between runs. `SAPWOOD_TEST_BROKER=kafka` runs both sets of tools against Apache
//! Kafka. `SAPWOOD_TEST_ONLY` selects one file.

mod bench;
mod controllers;
mod harness;
mod moves;
mod normalize;
mod row;
mod transactions;

use bench::Bench;

/// The files of the soak tier. The other tiers have shorter tests of their scripts.
const SOAK_FILES: [&str; 7] = [
    "delegation-tokens",
    "dump-log",
    "features",
    "leader-election",
    "reassign-partitions",
    "storage",
    "transactions",
];

#[test]
fn the_applets_print_what_kafkas_own_tools_print() {
    compare(|file| !SOAK_FILES.contains(&file));
}

#[test]
#[ignore = "slow: runs three hundred commands twice"]
fn the_other_applets_print_what_kafkas_own_tools_print() {
    compare(|file| SOAK_FILES.contains(&file));
}

fn compare(is_chosen: impl Fn(&str) -> bool) {
    let bench = Bench::new().expect("a broker, Kafka's tools and ours");
    let differences = bench.compare_all(is_chosen).expect("all scripts run");
    assert!(differences.is_empty(), "{} differ\n\n{}", differences.len(), differences.join("\n\n"));
}
