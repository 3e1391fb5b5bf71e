//! Runs many seeds for a test, and reports those that violate a guarantee.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use super::{Outcome, Scale, run, write_log};

/// Checks that no seed violates a guarantee. For the default seeds, returns how often each kind of
/// fault occurred, because runs without faults prove nothing. `test` is the filter that selects the
/// calling test.
pub fn check_seeds(
    test: &str,
    default_seeds: &std::ops::Range<u64>,
    scale: Scale,
) -> Option<BTreeMap<&'static str, u32>> {
    let seeds = seeds(default_seeds);
    if let Ok(filter) = std::env::var("SAPWOOD_LOG") {
        write_log(&filter);
    }
    let is_only_seed = seeds.end == seeds.start + 1;
    let outcomes = run_all(seeds.clone(), scale);
    let failed: Vec<_> = outcomes.iter().filter(|run| !run.violations.is_empty()).collect();
    let reports: Vec<String> =
        failed.iter().map(|outcome| report(outcome, (test, scale), is_only_seed)).collect();
    assert!(
        failed.is_empty(),
        "{} of {} runs violated a guarantee:\n{}",
        failed.len(),
        outcomes.len(),
        reports.concat()
    );

    let mut fault_counts: BTreeMap<&str, u32> = BTreeMap::new();
    for (kind, count) in outcomes.iter().flat_map(|run| &run.fault_counts) {
        *fault_counts.entry(kind).or_default() += count;
    }
    println!("{fault_counts:?}");
    (seeds == *default_seeds).then_some(fault_counts)
}

/// Checks that two runs of a seed are identical.
pub fn assert_repeatable(seed: u64, scale: Scale) {
    let [first, second] = [run(seed, scale), run(seed, scale)];
    let first_difference =
        first.events.iter().zip(&second.events).find(|(one, other)| one != other);
    assert_eq!(first.trace, second.trace, "the runs of seed {seed} differ at {first_difference:?}");
}

/// The number of failed runs to report. After that many failures, no more runs are started.
/// `SAPWOOD_REPORTS` changes it.
const REPORTS: u64 = 3;

fn reports() -> u64 {
    let wanted = std::env::var("SAPWOOD_REPORTS").ok();
    wanted.map_or(REPORTS, |text| text.parse().expect("SAPWOOD_REPORTS must be a number"))
}

/// The selected seeds: one, a range, or the default ones.
fn seeds(default_seeds: &std::ops::Range<u64>) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("SAPWOOD_SEEDS") else { return default_seeds.clone() };
    let number =
        |text: &str| text.parse::<u64>().expect("SAPWOOD_SEEDS must be a number or a range a..b");
    match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => number(&text)..number(&text) + 1,
    }
}

/// Runs the seeds on all processors, until a few have violated a guarantee.
fn run_all(seeds: std::ops::Range<u64>, scale: Scale) -> Vec<Outcome> {
    let next = AtomicU64::new(seeds.start);
    let failed = AtomicU64::new(0);
    let reports = reports();
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let worker = || {
        let take = || {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            let is_enough = failed.load(Ordering::Relaxed) >= reports;
            (seed < seeds.end && !is_enough).then_some(seed)
        };
        let count_failure = |outcome: &Outcome| {
            if let Some(first) = outcome.violations.first() {
                failed.fetch_add(1, Ordering::Relaxed);
                // With `--nocapture`, a long search prints each failure as soon as it is found.
                println!("seed {}: {first}", outcome.seed);
            }
        };
        let drop_events = |mut outcome: Outcome| {
            if outcome.violations.is_empty() {
                // Drop the events of a successful run: nothing reads them, and thousands of runs
                // are kept.
                outcome.events = Vec::new();
            }
            outcome
        };
        let outcomes = std::iter::from_fn(take).map(|seed| run_with_watchdog(seed, scale));
        outcomes.inspect(count_failure).map(drop_events).collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("no run panics")).collect()
    })
}

/// The real time after which a run probably hangs. Most take less than a second.
const HANG_WARNING_DELAY: Duration = Duration::from_secs(300);

/// Runs a seed, and names it if it seems to hang. A busy loop stops the virtual clock, so no timeout
/// inside the run can report it.
fn run_with_watchdog(seed: u64, scale: Scale) -> Outcome {
    std::thread::scope(|scope| {
        let (running, finished) = mpsc::channel::<()>();
        scope.spawn(move || {
            if finished.recv_timeout(HANG_WARNING_DELAY) == Err(RecvTimeoutError::Timeout) {
                // The test runner would hold back the output of `eprintln!` until the test ends.
                let _ = writeln!(std::io::stderr(), "the run of seed {seed} seems to hang");
            }
        });
        let outcome = run(seed, scale);
        drop(running);
        outcome
    })
}

/// Returns the report of a failed run. If this was the only seed that ran, the report lists all
/// events.
fn report(outcome: &Outcome, (test, scale): (&str, Scale), is_only_seed: bool) -> String {
    let is_short = matches!(scale, Scale::SingleBroker | Scale::Cluster | Scale::Replicas);
    let executable = if is_short { "sim" } else { "scenarios" };
    let mut text = String::new();
    if is_only_seed {
        for event in outcome.events.iter() {
            text.push_str(&format!("{event}\n"));
        }
    }
    for found in outcome.violations.iter().take(5) {
        text.push_str(&format!("  {found}\n"));
    }
    let seed = outcome.seed;
    format!(
        "{text}seed {seed} violated a guarantee. To repeat it:\n  SAPWOOD_SEEDS={seed} cargo test --workspace --test {executable} {test}\nFor the log of the brokers, add SAPWOOD_LOG=debug\n"
    )
}
