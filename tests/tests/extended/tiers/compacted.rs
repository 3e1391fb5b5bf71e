//! Compacted topics, which are uploaded only for the backup.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use bytes::Bytes;
use client::producer::Record;
use protocol::ids::Offset;
use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::fixtures::tiers::{LATEST, TempStore};
use sapwood_tests::process::{Cluster, Properties, wait};
use storage::remote::{RemoteSegment, verified_batches};

use super::log::{Log, value_of};
use super::{LIMIT, Tiered};

const COMPACTED: &str = "-c cleanup.policy=compact -c segment.bytes=1048576 -c compression.type=uncompressed \
                         -c min.cleanable.dirty.ratio=0.01 -c delete.retention.ms=1";

/// The number of records that fill more than a segment.
const SEGMENT_RECORDS: i64 = 1_100;

/// For each key, whether its last record has a value.
type Keys = BTreeMap<Bytes, bool>;

fn eager_cleaner(properties: &mut Properties) {
    properties.set("log.cleaner.backoff.ms", "20");
}

/// Starts a broker whose topic has the key `gone`, and waits until the store has it.
async fn start(folder: &TempStore) -> Tiered {
    let tiered = Tiered::start_with(folder, eager_cleaner);
    tiered.log.create(&format!("-p 1 {COMPACTED}"));
    put_remote_segment(&tiered.log, "gone").await;
    await_store(folder, |_, keys| has_value(keys, "gone"));
    tiered
}

async fn put(log: &Log, key: &'static str) {
    log.client().write([Record::new(Log::topic(), "value").key(key)]).await.expect("a record");
}

/// Writes a record that fills a remote segment.
async fn put_remote_segment(log: &Log, key: &'static str) {
    let record = Record::new(Log::topic(), Bytes::from(vec![b'x'; 256 << 10])).key(key);
    log.client().write([record]).await.expect("a record");
}

async fn delete(log: &Log, key: &'static str) {
    log.client().write([Record::tombstone(Log::topic()).key(key)]).await.expect("a tombstone");
}

/// Writes large records, which cycle through this many keys.
async fn fill(log: &Log, records: i64, keys: i64) {
    let record =
        |at: i64| Record::new(Log::topic(), value_of(at)).key(format!("filler-{}", at % keys));
    log.client().write((0..records).map(record)).await.expect("the records");
}

/// Returns, for each record with this key, whether it has a value.
async fn records_of(log: &Log, key: &str) -> Vec<bool> {
    let read = log.client().read_all(&Log::topic(), 1).await.expect("the topic is read");
    let records = read.into_values().flatten();
    records
        .filter(|it| it.key.as_deref() == Some(key.as_bytes()))
        .map(|it| it.value.is_some())
        .collect()
}

/// Waits for a pass of the cleaner that has seen all earlier records.
async fn compact(log: &Log) {
    put(log, "witness").await;
    put(log, "witness").await;
    fill(log, SEGMENT_RECORDS, 1).await;
    let began = wait::now();
    while records_of(log, "witness").await.len() > 1 {
        assert!(began.elapsed() < LIMIT, "the log is not compacted");
    }
}

async fn compact_until_gone(log: &Log) {
    let began = wait::now();
    while !records_of(log, "gone").await.is_empty() {
        assert!(began.elapsed() < LIMIT, "the tombstone stays");
        compact(log).await;
    }
}

fn has_value(keys: &Keys, key: &str) -> bool {
    keys.get(key.as_bytes()) == Some(&true)
}

/// Reads the store as a restore does. Returns `None` unless its remote segments are one sequence
/// from the start of the log.
fn replay(folder: &TempStore) -> Option<(Vec<RemoteSegment>, Keys)> {
    let mut names = folder.remote_segment_names();
    let mut keys = Keys::new();
    let mut end = Offset::ZERO;
    // A failed upload may leave its object, and the cleaner may run before the next attempt. The
    // smaller remote segment counts.
    names.sort_by_key(|name| {
        (name.remote_segment.first, name.remote_segment.end, name.remote_segment.bytes)
    });
    names.dedup_by_key(|it| {
        (it.remote_segment.epoch_range, it.remote_segment.first, it.remote_segment.end)
    });
    for name in &names {
        if std::mem::replace(&mut end, name.remote_segment.end) != name.remote_segment.first {
            return None;
        }
        let object = Bytes::from(fs::read(folder.root().join(name.key())).ok()?);
        for batch in
            verified_batches(object.slice(..name.remote_segment.bytes as usize)).expect("batches")
        {
            for record in batch.records().expect("records") {
                let record = record.expect("a record");
                keys.insert(Bytes::copy_from_slice(record.key.as_deref()?), record.value.is_some());
            }
        }
    }
    Some((names.iter().map(|name| name.remote_segment).collect(), keys))
}

#[track_caller]
fn await_store(
    folder: &TempStore,
    is_wanted: impl Fn(&[RemoteSegment], &Keys) -> bool,
) -> (Vec<RemoteSegment>, Keys) {
    let found =
        || replay(folder).filter(|(remote_segments, keys)| is_wanted(remote_segments, keys));
    wait::until("the store", LIMIT, found)
        .unwrap_or_else(|_| panic!("it has {:?}", folder.remote_segments()))
}

#[tokio::test]
async fn a_tombstone_stays_until_the_store_has_it() {
    let folder = TempStore::create();
    let tiered = start(&folder).await;
    let log = &tiered.log;
    let away = folder.root().with_file_name("away");
    fs::rename(folder.root(), &away).expect("the store is made unavailable");
    delete(log, "gone").await;
    let deleted = Offset(log.offset(LATEST));
    for _ in 0..3 {
        compact(log).await;
    }
    assert_eq!(records_of(log, "gone").await, [false], "only the value is removed");

    fs::rename(&away, folder.root()).expect("the store returns");
    let (_, keys) = await_store(&folder, |remote_segments, _| {
        remote_segments.iter().any(|remote_segment| remote_segment.end >= deleted)
    });
    assert!(!has_value(&keys, "gone"));
    compact_until_gone(log).await;
}

#[tokio::test]
async fn a_broker_that_no_longer_uploads_removes_tombstones() {
    let folder = TempStore::create();
    let mut tiered = start(&folder).await;
    tiered.await_collections();
    let restarted = tiered.broker.restart_with(|properties| {
        properties.remove("remote.store.url");
    });
    restarted.expect("the broker restarts");
    tiered.log.await_offset(LATEST, 1);
    delete(&tiered.log, "gone").await;
    compact_until_gone(&tiered.log).await;
    put_remote_segment(&tiered.log, "large").await;

    // The old remote segment has the value, so it must not be continued.
    let restarted = tiered.broker.restart_with(|properties| folder.configure(properties));
    restarted.expect("the broker restarts");
    let (_, keys) = await_store(&folder, |_, keys| has_value(keys, "witness"));
    assert!(!has_value(&keys, "gone"));
}

#[tokio::test]
async fn a_full_copy_replaces_obsolete_remote_segments_in_the_same_leader_epoch() {
    let folder = TempStore::create();
    let tiered = start(&folder).await;
    let first = folder.remote_segments()[0].epoch_range;
    let log = &tiered.log;
    let count = 4 * SEGMENT_RECORDS;
    fill(log, count, count).await;
    await_store(&folder, |_, keys| has_value(keys, "filler-4000"));

    let small = |at: i64| Record::new(Log::topic(), "small").key(format!("filler-{at}"));
    log.client().write((0..count).map(small)).await.expect("the records");
    compact(log).await;
    let (remote_segments, keys) = await_store(&folder, |remote_segments, keys| {
        let bytes: u64 = remote_segments.iter().map(|remote_segment| remote_segment.bytes).sum();
        bytes < 3_000_000 && has_value(keys, "filler-4000")
    });
    assert!(has_value(&keys, "gone"));
    for RemoteSegment { epoch_range, .. } in remote_segments {
        assert!(
            epoch_range.epoch == first.epoch && epoch_range.generation() > first.generation(),
            "{epoch_range:?}"
        );
    }
}

#[tokio::test]
async fn the_value_of_a_deleted_key_is_removed_from_the_store_after_the_compaction_lag() {
    let folder = TempStore::create();
    let tiered = start(&folder).await;
    let log = &tiered.log;
    // The obsolete value is less than half of the remote segments, so their size does not trigger a
    // full copy.
    put_remote_segment(log, "kept").await;
    put_remote_segment(log, "also kept").await;
    await_store(&folder, |_, keys| has_value(keys, "also kept"));
    log.run("topic alter logs -c max.compaction.lag.ms=200");
    delete(log, "gone").await;
    // As in Kafka, only an append ends a segment that is older than the lag.
    let deleted = wait::now();
    while deleted.elapsed() < Duration::from_millis(300) {
        put(log, "later").await;
    }
    put(log, "later").await;
    let is_purged = || {
        let bytes: u64 =
            folder.remote_segments().iter().map(|remote_segment| remote_segment.bytes).sum();
        (bytes < 3 * (256 << 10)).then_some(())
    };
    wait::until("the full copy", LIMIT, is_purged).expect("the value is gone");
    await_store(&folder, |_, keys| has_value(keys, "kept") && !has_value(keys, "gone"));
}

#[tokio::test]
async fn a_damaged_copy_is_replaced() {
    let folder = TempStore::create();
    let _tiered = start(&folder).await;
    let damaged = folder.remote_segment_names()[0];
    fs::remove_file(folder.root().join(damaged.key())).expect("the remote segment is removed");
    await_store(&folder, |remote_segments, keys| {
        has_value(keys, "gone")
            && remote_segments[0].epoch_range != damaged.remote_segment.epoch_range
    });
}

#[tokio::test]
async fn a_new_leader_continues_the_copy() {
    let folder = TempStore::create();
    let cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        folder.configure(properties);
    });
    let mut cluster = cluster.expect("three brokers");
    let mut log = Log::at(cluster.brokers[0].address());
    log.create(&format!("--replica-assignment 1:2 -c min.insync.replicas=1 {COMPACTED}"));
    put_remote_segment(&log, "before").await;
    await_store(&folder, |_, keys| has_value(keys, "before"));

    cluster.brokers[0].kill();
    log.leader = cluster.brokers[1].address();
    log.await_offset(LATEST, 1);
    fill(&log, SEGMENT_RECORDS, SEGMENT_RECORDS).await;
    await_store(&folder, |_, keys| has_value(keys, "before") && has_value(keys, "filler-500"));
}
