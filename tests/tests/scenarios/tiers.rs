//! Logs whose old records are in an object store.

use sapwood_tests::sim::PartialFailure::Tiers;
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::{assert_repeatable, check_seeds};

#[test]
fn tiered_logs_lose_no_record() {
    let counts = check_seeds("tiered_logs", &(0..12), Partial(Tiers));
    let requests = ["PUT requests", "GET requests", "LIST requests", "DELETE requests"];
    assert!(counts.is_none_or(|all| requests.iter().all(|kind| all.contains_key(kind))));
}

#[test]
#[ignore = "soak tier"]
fn a_seed_with_a_store_gives_the_same_run_each_time() {
    for seed in 0..2 {
        assert_repeatable(seed, Partial(Tiers));
    }
}

#[test]
#[ignore = "soak tier"]
fn five_thousand_seeds_pass_with_a_failing_store() {
    let counts = check_seeds("tiered_logs", &(0..5_000), Partial(Tiers));
    // Seven faults of the store, nine other faults, five changes by the owner, and four kinds of
    // requests.
    assert!(counts.is_none_or(|all| all.len() == 25 && all.values().all(|count| *count >= 50)));
}
