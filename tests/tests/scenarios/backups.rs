//! Backups under faults, and the clusters that are restored from them.

use sapwood_tests::sim::PartialFailure::Backups;
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::{assert_repeatable, judge};

#[test]
fn consistent_backups_restore_a_possible_state() {
    let counts = judge("consistent_backups", &(0..2 * Backups.cases()), Partial(Backups));
    let kinds = ["consistent", "inconsistent", "restore on one node", "restore on three nodes"];
    assert!(counts.is_none_or(|all| kinds.iter().all(|kind| all.contains_key(kind))));
}

#[test]
fn a_seed_with_a_restore_gives_the_same_run_each_time() {
    (0..2).for_each(|seed| assert_repeatable(seed, Partial(Backups)));
}

#[test]
#[ignore = "soak tier"]
fn a_thousand_seeds_pass_with_a_second_cluster() {
    let counts = judge("consistent_backups", &(0..1_000), Partial(Backups));
    // Seven faults of the store, nine other faults, three kinds of backups, two kinds of restores, and the surviving producer.
    assert!(counts.is_none_or(|all| all.len() == 22 && all.values().all(|count| *count >= 50)));
}
