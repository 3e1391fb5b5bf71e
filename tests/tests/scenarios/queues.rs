//! Queues whose workers fail, and whose leaders move as planned.

use sapwood_tests::sim::PartialFailure::Queues;
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::{assert_repeatable, check_seeds};

/// The cases without which a rule would hold vacuously.
const CASES: [&str; 15] = [
    "full response",
    "load by a new leader",
    "load for new workers",
    "election during a job",
    "reassignment during a job",
    "removal of a follower during a job",
    "restart during a job",
    "dead letter",
    "oversized dead letter",
    "dead letter that waited for a name",
    "last delivery",
    "backoff after a release",
    "backoff after an expired lock",
    "backoff after a kill",
    "backoff after a close",
];

/// Runs the first seeds, and checks that each case occurs at least this often.
fn check_first(seeds: u64, min_count: u32) {
    let Some(counts) = check_seeds("queues_hand_out_work", &(0..seeds), Partial(Queues)) else {
        return;
    };
    for case in CASES {
        assert!(counts.get(case) >= Some(&min_count), "{case} is too rare: {counts:?}");
    }
}

#[test]
fn queues_hand_out_work() {
    check_first(18, 1);
}

#[test]
#[ignore = "soak tier"]
fn a_seed_with_a_queue_gives_the_same_run_each_time() {
    for seed in 1..4 {
        assert_repeatable(seed, Partial(Queues));
    }
}

#[test]
#[ignore = "soak tier"]
fn five_thousand_seeds_pass_with_a_queue() {
    check_first(5_000, 200);
}
