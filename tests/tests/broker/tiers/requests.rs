//! Each request to a store has a price, so their number for a known load must not grow.

use sapwood_tests::fixtures::tiers::Folder;
use sapwood_tests::process::wait;

use super::{HISTORY, LIMIT, Tiered};

/// A run ends with the batch that fills it, which is the ninth.
const RUNS: u64 = 15;
/// Sweeps are due at multiples of their interval since 1970.
const CENTURY_MS: &str = "3153600000000";

/// Returns the numbers of PUT, GET, LIST and DELETE requests.
fn requests(tiered: &Tiered) -> [u64; 4] {
    ["copy", "fetch", "list", "delete"].map(|kind| tiered.metric(&format!("{kind}_requests_total")))
}

/// Checks the requests since the last check.
#[track_caller]
fn assert_at_most(limits: [u64; 4], tiered: &Tiered, counted: &mut [u64; 4]) {
    let now = requests(tiered);
    let new: [u64; 4] = std::array::from_fn(|kind| now[kind] - counted[kind]);
    assert!(new.iter().zip(limits).all(|(new, limit)| *new <= limit), "{new:?} exceeds {limits:?}");
    *counted = now;
}

#[tokio::test]
async fn a_run_costs_one_put_and_two_gets_and_an_idle_partition_nothing() {
    let folder = Folder::create();
    let tiered = Tiered::start_with(&folder, |properties| {
        properties
            .set("remote.backup.interval.ms", "3600000")
            .set("remote.sweep.interval.ms", CENTURY_MS);
    });
    let is_ready = || (tiered.metric("store_unconfirmed") == 0).then_some(());
    wait::until("the first backup", LIMIT, is_ready).expect("the store is confirmed");
    let (log, mut counted) = (&tiered.log, requests(&tiered));

    // Each step allows for the periodic listing of the backups.
    log.run("topic create idle -p 20 -c remote.storage.enable=true -c local.retention.ms=1");
    log.create_with_history("-p 1");
    assert_at_most([RUNS, 0, 1, 0], &tiered, &mut counted);
    let runs = folder.runs();
    assert_eq!((runs.len() as u64, folder.keys().len() as u64), (RUNS, RUNS + 1));
    let batch_bytes: u64 = runs.iter().map(|run| run.bytes).sum();
    let written = tiered.metric("copy_bytes_total");
    assert!(written < batch_bytes + batch_bytes / 50, "{written} bytes for {batch_bytes}");

    // One GET reads the index, and one the batches.
    log.assert_has(0..HISTORY).await;
    assert_at_most([0, 2 * RUNS, 1, 0], &tiered, &mut counted);
    let read = tiered.metric("fetch_bytes_total");
    assert!((batch_bytes..=written).contains(&read), "{read} bytes of {written}");

    // The cache serves the next reader.
    log.assert_has(0..HISTORY).await;
    assert_at_most([0, 0, 1, 0], &tiered, &mut counted);
}
