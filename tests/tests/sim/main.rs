//! Runs brokers under simulation (docs/internals/testing.md): whatever goes wrong, they keep all promises to clients.

mod partial;
mod planted;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use sapwood_tests::sim::{Outcome, Scale, run, write_log};

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The seeds that run by default. `SAPWOOD_SEEDS=from..to` selects others.
const SEEDS: std::ops::Range<u64> = 0..20;
/// The seeds for clusters.
const CLUSTER_SEEDS: std::ops::Range<u64> = 0..12;
/// The seeds for the replicas of one partition.
const REPLICA_SEEDS: std::ops::Range<u64> = 0..1_000;
/// The seeds for two clusters with a link.
const LINK_SEEDS: std::ops::Range<u64> = 0..3;

/// The seeds for a careless operator of links.
const CARELESS_SEEDS: std::ops::Range<u64> = 0..8;

/// The number of failed runs to report. After that many failures, no more runs are started. `SAPWOOD_REPORTS` changes it.
const REPORTS: u64 = 3;

fn reports() -> u64 {
    let wanted = std::env::var("SAPWOOD_REPORTS").ok();
    wanted.map_or(REPORTS, |text| text.parse().expect("SAPWOOD_REPORTS must be a number"))
}

/// The selected seeds: one, a range, or the default ones.
fn seeds(usual: &std::ops::Range<u64>) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("SAPWOOD_SEEDS") else { return usual.clone() };
    let number =
        |text: &str| text.parse::<u64>().expect("SAPWOOD_SEEDS must be a number or a range a..b");
    match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => number(&text)..number(&text) + 1,
    }
}

/// Runs the seeds on all processors, until a few have broken a promise.
fn run_all(seeds: std::ops::Range<u64>, scale: Scale) -> Vec<Outcome> {
    let (next, broken) = (AtomicU64::new(seeds.start), AtomicU64::new(0));
    let reports = reports();
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let share = || {
        let take = || {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            let is_enough = broken.load(Ordering::Relaxed) >= reports;
            (seed < seeds.end && !is_enough).then_some(seed)
        };
        let note = |outcome: &Outcome| {
            if let Some(first) = outcome.violations.first() {
                broken.fetch_add(1, Ordering::Relaxed);
                // With `--nocapture`, a long search prints each failure as soon as it is found.
                println!("seed {}: {first}", outcome.seed);
            }
        };
        let judged = |mut outcome: Outcome| {
            if outcome.violations.is_empty() {
                // Drop the events of a successful run: nothing reads them, and thousands of runs are kept.
                outcome.events = Vec::new();
            }
            outcome
        };
        let outcomes = std::iter::from_fn(take).map(|seed| run(seed, scale));
        outcomes.inspect(note).map(judged).collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(share)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("no run panics")).collect()
    })
}

/// Returns the report of a failed run. If this was the only seed that ran, the report lists all events.
fn report(outcome: &Outcome, test: &str, is_alone: bool) -> String {
    let mut text = String::new();
    if is_alone {
        outcome.events.iter().for_each(|event| text.push_str(&format!("{event}\n")));
    }
    outcome.violations.iter().take(5).for_each(|found| text.push_str(&format!("  {found}\n")));
    let seed = outcome.seed;
    format!(
        "{text}seed {seed} broke a promise. To repeat it:\n  SAPWOOD_SEEDS={seed} cargo test --workspace --test sim {test}\nFor the log of the brokers, add SAPWOOD_LOG=debug\n"
    )
}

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

#[test]
fn links_keep_every_record_through_switches_and_faults() {
    let counts = judge("links", &LINK_SEEDS, Scale::Link);
    let kinds =
        ["switch", "switch back", "fault at the source", "fault here", "run without faults"];
    assert_occurred(counts.as_ref(), &kinds, 1);
}

#[test]
fn a_careless_operator_loses_only_what_a_forced_command_lists() {
    let counts = judge("careless", &CARELESS_SEEDS, Scale::Careless);
    assert_occurred(counts.as_ref(), &["join", "switch", "refusal", "chain"], 1);
}

/// Regressions: after `leave`, a copy passed a gap that had held an abort marker (223). While the link was joined, `finish --force` took the
/// source's offsets for those of the copy, and did not list an open transaction (253).
#[test]
fn the_seeds_that_have_found_faults_in_links_pass() {
    for (seed, scale) in [(223, Scale::Careless), (253, Scale::Careless), (18, Scale::Link)] {
        assert_eq!(run(seed, scale).violations, [], "seed {seed}");
    }
}

#[test]
#[ignore = "soak tier"]
fn many_careless_migrations_pass() {
    let counts = judge("careless", &(CARELESS_SEEDS.end..2_000), Scale::Careless);
    let commands = ["join", "leave", "switch", "switch back", "finish", "forced finish"];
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

/// Asserts that each kind of event has occurred at least `min` times, unless other seeds were selected.
fn assert_occurred(counts: Option<&BTreeMap<&str, u32>>, kinds: &[&str], min: u32) {
    let Some(counts) = counts else { return };
    for kind in kinds {
        let count = counts.get(kind).copied().unwrap_or(0);
        assert!(count >= min, "{kind:?} occurred {count} times, fewer than {min}: {counts:?}");
    }
}

/// Checks that no seed breaks a promise. For the default seeds, returns how often each kind of fault occurred, because runs without faults
/// prove nothing.
fn judge(
    test: &str,
    usual: &std::ops::Range<u64>,
    scale: Scale,
) -> Option<BTreeMap<&'static str, u32>> {
    let seeds = seeds(usual);
    if let Ok(filter) = std::env::var("SAPWOOD_LOG") {
        write_log(&filter);
    }
    let is_alone = seeds.end == seeds.start + 1;
    let outcomes = run_all(seeds.clone(), scale);
    let broken: Vec<_> = outcomes.iter().filter(|run| !run.violations.is_empty()).collect();
    let reports: Vec<String> =
        broken.iter().map(|outcome| report(outcome, test, is_alone)).collect();
    assert!(
        broken.is_empty(),
        "{} of {} runs broke a promise:\n{}",
        broken.len(),
        outcomes.len(),
        reports.concat()
    );

    let mut fault_counts: BTreeMap<&str, u32> = BTreeMap::new();
    for (kind, count) in outcomes.iter().flat_map(|run| &run.fault_counts) {
        *fault_counts.entry(kind).or_default() += count;
    }
    println!("{fault_counts:?}");
    (seeds == *usual).then_some(fault_counts)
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
#[ignore = "soak tier"]
fn many_migrations_pass() {
    let counts = judge("links", &(LINK_SEEDS.end..100), Scale::Link);
    let common = ["switch", "switch back", "fault at the source", "fault here"];
    assert_occurred(counts.as_ref(), &common, 50);
    let faults = ["power cut", "kill", "cut connections", "late source", "lossy source"];
    assert_occurred(counts.as_ref(), &faults, 10);
    let cases =
        ["run without faults", "truncated copy", "writer before a switch", "writer after a switch"];
    assert_occurred(counts.as_ref(), &cases, 5);
}

#[test]
#[ignore = "soak tier"]
fn a_seed_gives_the_same_migration_each_time() {
    assert_repeatable(2, Scale::Link);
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

fn assert_repeatable(seed: u64, scale: Scale) {
    let [first, second] = [run(seed, scale), run(seed, scale)];
    let parted = first.events.iter().zip(&second.events).find(|(one, other)| one != other);
    assert_eq!(first.trace, second.trace, "the runs of seed {seed} differ at {parted:?}");
}
