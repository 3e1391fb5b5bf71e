//! Runs brokers under simulation (docs/internals/testing.md): whatever goes wrong, they keep all
//! guarantees to clients.

mod mutations;

use std::ops::Range;

use sapwood_tests::sim::{Scale, assert_repeatable, check_seeds};

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The seeds of the extended tier. `SAPWOOD_SEEDS=from..to` selects others.
const SEEDS: Range<u64> = 0..20;
/// The seeds for clusters.
const CLUSTER_SEEDS: Range<u64> = 0..12;
/// The seeds for the replicas of one partition.
const REPLICA_SEEDS: Range<u64> = 0..1_000;

/// Returns whether tests try all their cases, as in `tests/run extended`, or only a few.
fn tries_all_cases() -> bool {
    std::env::var_os("SAPWOOD_ALL_CASES").is_some()
}

/// Returns the seeds of the extended tier, or the few of the default tier.
fn all_or_few(all: Range<u64>, few: Range<u64>) -> Range<u64> {
    if tries_all_cases() { all } else { few }
}

#[test]
fn one_broker_keeps_its_guarantees_under_faults() {
    let fault_counts = check_seeds("guarantees", &all_or_few(SEEDS, 0..3), Scale::SingleBroker);
    assert!(fault_counts.is_none_or(|all| !all.is_empty()));
}

#[test]
fn clusters_work_correctly_under_faults() {
    // Seed 0 takes as long as the next three together.
    let fault_counts = check_seeds("clusters", &all_or_few(CLUSTER_SEEDS, 1..4), Scale::Cluster);
    assert!(fault_counts.is_none_or(|all| !all.is_empty()));
}

/// Regression: a move between log dirs outlasted its replica on a slow disk, and then put the old
/// replica back into the fetcher.
#[test]
fn a_replica_that_is_removed_and_added_during_a_move_catches_up() {
    check_seeds("removed_and_added_during_a_move", &(653..654), Scale::Cluster);
}

#[test]
#[ignore = "soak tier"]
fn the_first_seeds_inject_every_kind_of_fault() {
    let single_broker = check_seeds("guarantees", &(0..200), Scale::SingleBroker);
    assert!(
        single_broker.is_none_or(|all| all.len() == 9 && all.values().all(|count| *count >= 20))
    );
    let cluster = check_seeds("clusters", &(0..400), Scale::Cluster);
    assert!(cluster.is_none_or(|all| all.len() == 21 && all.values().all(|count| *count >= 5)));
}

#[test]
fn replicas_keep_every_record_in_any_order_of_messages() {
    let fault_counts = check_seeds("replicas", &all_or_few(REPLICA_SEEDS, 0..100), Scale::Replicas);
    let Some(fault_counts) = fault_counts else { return };
    assert!(!fault_counts.is_empty());
    if tries_all_cases() {
        assert!(fault_counts.len() == 18 && fault_counts.values().all(|count| *count >= 100));
    }
}

/// The end of the soak tier's range of seeds. The other tiers run only the start of that range.
const ALL_SEEDS: u64 = 10_000;

#[test]
#[ignore = "soak tier"]
fn ten_thousand_seeds_pass() {
    check_seeds("guarantees", &(SEEDS.end..ALL_SEEDS), Scale::SingleBroker);
    check_seeds("clusters", &(CLUSTER_SEEDS.end..ALL_SEEDS), Scale::Cluster);
    check_seeds("replicas", &(REPLICA_SEEDS.end..20 * ALL_SEEDS), Scale::Replicas);
}

#[test]
fn a_seed_gives_the_same_run_each_time() {
    assert_all_repeatable(all_or_few(1_000..1_006, 1_000..1_001));
}

#[test]
#[ignore = "soak tier"]
fn more_seeds_give_the_same_run_each_time() {
    assert_all_repeatable(1_006..1_030);
}

fn assert_all_repeatable(seeds: Range<u64>) {
    let scales = [Scale::SingleBroker, Scale::Cluster, Scale::Replicas];
    for (seed, scale) in seeds.zip(scales.into_iter().cycle()) {
        assert_repeatable(seed, scale);
    }
}
