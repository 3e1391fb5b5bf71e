//! Backups under faults, and the clusters that are restored from them.

use sapwood_tests::sim::PartialFailure::{Backups, DamagedObjects, LargeStore};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::{assert_repeatable, check_seeds};

#[test]
fn consistent_backups_restore_a_possible_state() {
    // An unoptimized run takes half a minute, so only the soak tier covers all cases.
    let Some(counts) = check_seeds("consistent_backups", &(0..3), Partial(Backups)) else { return };
    assert!(counts.contains_key("consistent"));
    assert!(counts.keys().any(|kind| kind.starts_with("restore on")));
}

#[test]
#[ignore = "soak tier"]
fn a_seed_with_a_restore_gives_the_same_run_each_time() {
    assert_repeatable(0, Partial(Backups));
}

#[test]
#[ignore = "soak tier"]
fn a_thousand_seeds_pass_with_a_second_cluster() {
    assert_repeatable(1, Partial(Backups));
    let counts = check_seeds("consistent_backups", &(0..1_000), Partial(Backups));
    // Seven faults of the store, nine other faults, three kinds of backups, two kinds of restores,
    // and the surviving producer.
    assert!(counts.is_none_or(|all| all.len() == 22 && all.values().all(|count| *count >= 50)));
}

#[test]
fn damaged_objects_are_repaired_or_shown() {
    check_seeds("damaged_objects", &(0..4), Partial(DamagedObjects));
    // The response to a repair is lost, and a garbage collection finds the new remote segment
    // before the leader tries again.
    check_seeds("damaged_objects", &(2_260..2_261), Partial(DamagedObjects));
}

#[test]
#[ignore = "soak tier"]
fn five_thousand_seeds_pass_with_a_store_that_damages_objects() {
    let counts = check_seeds("damaged_objects", &(0..5_000), Partial(DamagedObjects));
    // Remote segments, incremental segments, backups, the only copy of some records, and the last
    // copy on a follower.
    assert!(counts.is_none_or(|all| all.len() == 5 && all.values().all(|count| *count >= 200)));
}

/// It measures the memory of its process, so it must run alone.
#[test]
#[ignore = "soak tier"]
fn a_large_store_delays_neither_backups_nor_readers() {
    let Some(figures) = check_seeds("a_large_store", &(0..1), Partial(LargeStore)) else { return };
    println!("{figures:#?}");
    assert!(figures["milliseconds until an old offset is read"] <= 5_000);
    assert!(figures["longest seconds between backups"] <= 65);
    assert!(figures["megabytes more"] <= 50);
}
