//! Each request to a store has a price, so their number for a known load must not grow.

use client::producer::Record;
use protocol::ids::TimestampMs;
use sapwood_tests::fixtures::console_client::ConsoleClient;
use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, TempStore};
use sapwood_tests::process::wait;
use sapwood_tests::test_client::partitions_of;

use super::log::Log;
use super::{HISTORY, LIMIT, Tiered};

/// A remote segment ends with the batch that fills it, which is the ninth.
const REMOTE_SEGMENTS: u64 = 15;
/// Garbage collections are due at multiples of their interval since 1970.
const CENTURY_MS: &str = "3153600000000";

/// Returns the numbers of PUT, GET, LIST and DELETE requests.
fn requests(tiered: &Tiered) -> [u64; 4] {
    ["copy", "fetch", "list", "delete"].map(|kind| tiered.metric(&format!("{kind}_requests_total")))
}

/// Checks the requests since the last check.
#[track_caller]
fn assert_at_most(limits: [u64; 4], now: [u64; 4], counted: &mut [u64; 4]) {
    let new: [u64; 4] = std::array::from_fn(|kind| now[kind] - counted[kind]);
    assert!(new.iter().zip(limits).all(|(new, limit)| *new <= limit), "{new:?} exceeds {limits:?}");
    *counted = now;
}

#[tokio::test]
async fn a_remote_segment_costs_one_put_and_three_gets_and_an_idle_partition_nothing() {
    let folder = TempStore::create();
    let tiered = Tiered::start_with(&folder, |properties| {
        properties
            .set("remote.backup.interval.ms", "3600000")
            .set("remote.gc.interval.ms", CENTURY_MS);
    });
    // An empty backup announces the cluster, and a consistent one follows.
    let is_ready = || (requests(&tiered)[0] == 2 && folder.backups().len() == 1).then_some(());
    wait::until("the first backups", LIMIT, is_ready).expect("the store is confirmed");
    let log = &tiered.log;
    let mut counted = requests(&tiered);

    // Each step allows for the periodic listing of the backups.
    log.run("topic create idle -p 20 -c remote.storage.enable=true -c local.retention.ms=1");
    log.create_with_history("-p 1");
    // The leader reads each remote segment back before its records are offloaded.
    assert_at_most([REMOTE_SEGMENTS, REMOTE_SEGMENTS, 1, 0], requests(&tiered), &mut counted);
    let remote_segments = folder.remote_segments();
    assert_eq!(
        (remote_segments.len() as u64, folder.keys().len() as u64),
        (REMOTE_SEGMENTS, REMOTE_SEGMENTS + 2)
    );
    let batch_bytes: u64 = remote_segments.iter().map(|remote_segment| remote_segment.bytes).sum();
    let written = tiered.metric("copy_bytes_total");
    assert!(written < batch_bytes + batch_bytes / 50, "{written} bytes for {batch_bytes}");

    let confirmed = tiered.metric("fetch_bytes_total");

    // One GET reads the index, and one the batches.
    log.assert_has(0..HISTORY).await;
    assert_at_most([0, 2 * REMOTE_SEGMENTS, 1, 0], requests(&tiered), &mut counted);
    let read = tiered.metric("fetch_bytes_total") - confirmed;
    assert!((batch_bytes..=written).contains(&read), "{read} bytes of {written}");

    // The cache serves the next reader.
    log.assert_has(0..HISTORY).await;
    assert_at_most([0, 0, 1, 0], requests(&tiered), &mut counted);
}

#[tokio::test]
async fn a_search_of_one_hour_reads_little_of_the_month_after_it() {
    const HOUR_MS: i64 = 3_600_000;
    const PER_HOUR: i64 = 30;
    const RECORDS: i64 = 30 * 24 * PER_HOUR;
    let folder = TempStore::create();
    let tiered = Tiered::start(&folder);
    let log = &tiered.log;
    log.create("-p 1 -c remote.storage.enable=true -c retention.ms=-1");
    let began_ms = wait::wall_ms() - 31 * 24 * HOUR_MS;
    let client = log.client();
    let record = |n: i64| {
        let time = TimestampMs(began_ms + n * HOUR_MS / PER_HOUR);
        Record::new(Log::topic(), "x".repeat(1000)).timestamp(time)
    };
    for day in 0..30 {
        let numbers = day * 24 * PER_HOUR..(day + 1) * 24 * PER_HOUR;
        client.write(numbers.map(record)).await.expect("the records of a day");
    }
    log.run("topic alter logs -c local.retention.ms=1h");
    log.await_offset(EARLIEST_LOCAL, RECORDS);

    let before = tiered.metric("fetch_bytes_total");
    let console_client = ConsoleClient { address: tiered.http, headers: String::new() };
    let range = format!("from={}&to={}", began_ms + 48 * HOUR_MS, began_ms + 49 * HOUR_MS);
    let page = console_client.complete(&format!("/topics/logs/records?{range}"));
    assert!(page.contains("data-stops-early>"), "{page}");
    let lines = console_client.complete(&format!("/topics/logs/search?{range}"));
    assert!(lines.contains("\"summary\":\"30 matches"), "{lines}");
    let file = console_client.complete(&format!("/topics/logs/download?{range}"));
    assert_eq!(file.lines().count(), 30);
    // The commands search other days, which the cache does not have.
    let hour_of = |day: i64| [0, 1].map(|hour| began_ms + (day * 24 + hour) * HOUR_MS);
    let [from, to] = hour_of(5);
    assert_eq!(log.run(&format!("topic consume logs --from {from} --to {to}")).lines().count(), 30);
    let [from, to] = hour_of(8);
    assert_eq!(log.run(&format!("topic consume logs -o @{from}:{to}")).lines().count(), 30);
    let [from, to] = hour_of(11);
    let dump = log.run(&format!("topic dump logs --from {from} --to {to}"));
    assert_eq!(dump.matches(&"x".repeat(1000)).count(), 30);
    let read = tiered.metric("fetch_bytes_total") - before;
    let stored: u64 = folder.remote_segments().iter().map(|segment| segment.bytes).sum();
    assert!(read < stored / 3, "{read} bytes of {stored}");
}

#[tokio::test]
async fn a_backup_costs_two_puts_for_any_number_of_partitions_and_an_idle_cluster_only_lists() {
    const PARTITIONS: i32 = 100;
    const INTERVAL_MS: u64 = 200;
    let folder = TempStore::create();
    let tiered = Tiered::start_with(&folder, |properties| {
        properties
            .set("remote.backup.interval.ms", &INTERVAL_MS.to_string())
            .set("remote.backup.keep.ms", "3600000")
            .set("remote.gc.interval.ms", CENTURY_MS);
    });
    // Returns the last backup generation, once its backup has been written and older ones have
    // expired.
    let settle = || {
        for _ in 0..3 {
            tiered.await_backup();
        }
        folder.backups().last().expect("a backup").backup_generation
    };
    tiered.log.create(&format!("-p {PARTITIONS}"));
    let mut backup_generation = settle();

    for partitions in [1, PARTITIONS, 0] {
        let began = wait::now();
        let mut counted = requests(&tiered);
        let records = partitions_of(&Log::topic(), partitions).map(|topic_partition| {
            Record::new(topic_partition.topic, "x").partition(topic_partition.partition)
        });
        if partitions > 0 {
            tiered.log.client().write(records).await.expect("the records are acknowledged");
        }
        let before = std::mem::replace(&mut backup_generation, settle());
        let backups = backup_generation - before;
        assert!(backups < 50 && (backups == 0) == (partitions == 0), "{backups} backups");

        // Each interval lists the backups. A backup writes an incremental segment and itself, lists
        // the incremental segments, and lets an older one expire.
        let now = requests(&tiered);
        let intervals = began.elapsed().as_millis() as u64 / INTERVAL_MS + 2;
        assert_at_most([2 * backups, 0, backups + intervals, backups], now, &mut counted);
    }
    assert!(
        folder.keys().iter().any(|key| key.starts_with("incremental-segments/"))
            && folder.remote_segments().is_empty()
    );
}
