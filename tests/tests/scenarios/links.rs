//! Two clusters with a link, and a careless operator of links.

use std::collections::BTreeMap;

use sapwood_tests::sim::{Scale, assert_repeatable, check_seeds};

/// The seeds for two clusters with a link.
const LINK_SEEDS: std::ops::Range<u64> = 0..3;
/// The seeds for a careless operator of links.
const CARELESS_SEEDS: std::ops::Range<u64> = 0..8;

#[test]
fn links_keep_every_record_through_a_switch_and_faults() {
    let counts = check_seeds("links_keep", &LINK_SEEDS, Scale::Link);
    let kinds = ["switch", "fault at the source", "fault here", "run without faults"];
    assert_occurred(counts.as_ref(), &kinds, 1);
}

#[test]
fn a_careless_operator_loses_only_what_a_forced_command_lists() {
    let counts = check_seeds("careless", &CARELESS_SEEDS, Scale::Careless);
    assert_occurred(counts.as_ref(), &["switch", "refusal", "chain"], 1);
}

#[test]
#[ignore = "soak tier"]
fn many_careless_migrations_pass() {
    let counts = check_seeds("careless", &(CARELESS_SEEDS.end..2_000), Scale::Careless);
    let commands = ["switch", "finish", "forced finish"];
    assert_occurred(counts.as_ref(), &commands, 200);
    let cases = [
        "chain",
        "second attempt",
        "lost source",
        "lost tail",
        "compaction",
        "deleted topic",
        "transaction",
    ];
    assert_occurred(counts.as_ref(), &cases, 100);
}

#[test]
#[ignore = "soak tier"]
fn many_migrations_pass() {
    let counts = check_seeds("links_keep", &(LINK_SEEDS.end..100), Scale::Link);
    let common = ["switch", "fault at the source", "fault here"];
    assert_occurred(counts.as_ref(), &common, 50);
    let faults = ["power cut", "kill", "cut connections", "late source", "lossy source"];
    assert_occurred(counts.as_ref(), &faults, 10);
    let cases = [
        "run without faults",
        "truncated copy",
        "switch with transactions",
        "writer before a switch",
        "writer after a switch",
    ];
    assert_occurred(counts.as_ref(), &cases, 5);
}

#[test]
#[ignore = "soak tier"]
fn a_seed_gives_the_same_migration_each_time() {
    assert_repeatable(2, Scale::Link);
}

/// Asserts that each kind of event has occurred at least `min` times, unless other seeds were
/// selected.
fn assert_occurred(counts: Option<&BTreeMap<&str, u32>>, kinds: &[&str], min: u32) {
    let Some(counts) = counts else { return };
    for kind in kinds {
        let count = counts.get(kind).copied().unwrap_or(0);
        assert!(count >= min, "{kind:?} occurred {count} times, fewer than {min}: {counts:?}");
    }
}
