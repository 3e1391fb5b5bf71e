//! Runs brokers under simulation (docs/internals/testing.md): whatever goes wrong, they keep all promises to clients.

mod planted;

use sapwood_tests::sim::{Scale, assert_repeatable, judge};

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The seeds that run by default. `SAPWOOD_SEEDS=from..to` selects others.
const SEEDS: std::ops::Range<u64> = 0..20;
/// The seeds for clusters.
const CLUSTER_SEEDS: std::ops::Range<u64> = 0..12;
/// The seeds for the replicas of one partition.
const REPLICA_SEEDS: std::ops::Range<u64> = 0..1_000;
#[test]
fn one_broker_keeps_its_promises_under_faults() {
    let fault_counts = judge("promises", &SEEDS, Scale::Alone);
    assert!(fault_counts.is_none_or(|all| !all.is_empty()));
}

#[test]
fn clusters_work_correctly_under_faults() {
    let fault_counts = judge("clusters", &CLUSTER_SEEDS, Scale::Cluster);
    assert!(fault_counts.is_none_or(|all| !all.is_empty()));
}

#[test]
#[ignore = "soak tier"]
fn the_first_seeds_inject_every_kind_of_fault() {
    let alone = judge("promises", &(0..200), Scale::Alone);
    assert!(alone.is_none_or(|all| all.len() == 9 && all.values().all(|count| *count >= 20)));
    let cluster = judge("clusters", &(0..400), Scale::Cluster);
    assert!(cluster.is_none_or(|all| all.len() == 21 && all.values().all(|count| *count >= 5)));
}

#[test]
fn replicas_keep_every_record_in_any_order_of_messages() {
    let fault_counts = judge("replicas", &REPLICA_SEEDS, Scale::Replicas);
    assert!(
        fault_counts.is_none_or(|all| all.len() == 18 && all.values().all(|count| *count >= 100))
    );
}

/// The end of the soak tier's range of seeds. The default tests run only the start of that range.
const ALL_SEEDS: u64 = 10_000;

#[test]
#[ignore = "soak tier"]
fn ten_thousand_seeds_pass() {
    judge("promises", &(SEEDS.end..ALL_SEEDS), Scale::Alone);
    judge("clusters", &(CLUSTER_SEEDS.end..ALL_SEEDS), Scale::Cluster);
    judge("replicas", &(REPLICA_SEEDS.end..20 * ALL_SEEDS), Scale::Replicas);
}

#[test]
fn a_seed_gives_the_same_run_each_time() {
    assert_all_repeatable(1_000..1_006);
}

#[test]
#[ignore = "soak tier"]
fn more_seeds_give_the_same_run_each_time() {
    assert_all_repeatable(1_006..1_030);
}

fn assert_all_repeatable(seeds: std::ops::Range<u64>) {
    let scales = [Scale::Alone, Scale::Cluster, Scale::Replicas];
    for (seed, scale) in seeds.zip(scales.into_iter().cycle()) {
        assert_repeatable(seed, scale);
    }
}
