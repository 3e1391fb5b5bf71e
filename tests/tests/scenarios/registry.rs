//! The schema registry on brokers that fail.

use sapwood_tests::sim::PartialFailure::Registry;
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::{assert_repeatable, check_seeds};

#[test]
fn registered_schemas_keep_their_ids() {
    let counts = check_seeds("registered_schemas", &(0..8), Partial(Registry));
    let kinds = ["kept schemas", "purged subjects", "unclean election"];
    assert!(counts.is_none_or(|all| kinds.iter().all(|kind| all.get(kind) > Some(&0))));
}

#[test]
#[ignore = "soak tier"]
fn a_seed_with_a_registry_gives_the_same_run_each_time() {
    for seed in 2..4 {
        assert_repeatable(seed, Partial(Registry));
    }
}

#[test]
#[ignore = "soak tier"]
fn a_thousand_seeds_pass_with_a_registry() {
    let counts = check_seeds("registered_schemas", &(0..1_000), Partial(Registry));
    // Six faults, and two kinds of changes.
    assert!(counts.is_none_or(|all| all.len() == 8 && all.values().all(|count| *count >= 50)));
}
