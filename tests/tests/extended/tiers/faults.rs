//! The loss of a disk, a leader, a remote segment or the whole store.

use std::fs;
use std::path::Path;

use client::admin::Election;
use protocol::ErrorCode;
use protocol::ids::NodeId;
use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::fixtures::log_files::overwrite;
use sapwood_tests::fixtures::replicas::{nodes, until};
use sapwood_tests::fixtures::tiers::{EARLIEST, EARLIEST_LOCAL, LATEST, TempStore};
use sapwood_tests::process::{Cluster, run_sapwood, wait};
use sapwood_tests::test_client::partition;

use super::log::Log;
use super::{END, HISTORY, LIMIT, Tiered};

/// Checks that a fetch fails with an error that consumers retry. The Java consumer throws on
/// others, such as `REQUEST_TIMED_OUT`, and skips records after `OFFSET_OUT_OF_RANGE`.
#[track_caller]
fn assert_unavailable(log: &Log, offset: i64) {
    let retried = [
        ErrorCode::KafkaStorageError,
        ErrorCode::OffsetNotAvailable,
        ErrorCode::ReplicaNotAvailable,
    ];
    assert_eq!(log.offset(EARLIEST), 0);
    let (code, _) = log.fetch(offset);
    assert!(retried.contains(&code), "offset {offset}: {code:?}");
}

#[tokio::test]
async fn a_partition_that_has_lost_its_directory_continues_after_its_history() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    tiered.broker.stop().expect("the broker stops");
    fs::remove_dir_all(tiered.broker.properties().log_dir().join("logs-0")).expect("it is removed");
    tiered.broker.restart().expect("the broker restarts");
    // It fails if the only replica leads already.
    drop(tiered.log.client().admin().elect_leaders(Election::Unclean, None).await);

    assert_eq!(tiered.log.offset(LATEST), HISTORY);
    tiered.log.write(HISTORY..END);
    tiered.log.assert_has(0..END).await;
}

#[tokio::test]
async fn a_new_replica_copies_only_the_tail_and_serves_the_history_when_it_leads() {
    let folder = TempStore::create();
    let cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        folder.configure(properties);
    });
    let mut cluster = cluster.expect("three brokers");
    let mut log = Log::at(cluster.brokers[0].address());
    log.create_with_history("--replica-assignment 1:2 -c min.insync.replicas=1");
    log.write(HISTORY..END);

    let client = log.client();
    let topic = Log::topic();
    let moves = [(partition(&topic, 0), nodes(&[1, 3]))];
    client.admin().reassign(&moves).await.expect("the move begins");
    until(&client, &topic, |_, isr| isr.len() == 2 && isr.contains(&NodeId(3))).await;
    let copy = cluster.brokers[2].properties().log_dir().join("logs-0");
    assert_eq!(segment_bases(&copy), [HISTORY]);

    cluster.brokers[0].kill();
    log.leader = cluster.brokers[2].address();
    log.await_offset(LATEST, END);
    log.assert_has(0..END).await;

    // The new leader continues the uploads.
    log.run("topic alter logs -c local.retention.ms=1");
    log.await_offset(EARLIEST_LOCAL, END);
    log.assert_has(0..END).await;
}

fn segment_bases(dir: &Path) -> Vec<i64> {
    let names = fs::read_dir(dir).expect("the partition").flatten().map(|it| it.file_name());
    names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok()).collect()
}

#[tokio::test]
async fn a_missing_or_damaged_remote_segment_is_a_retriable_error_until_it_is_trimmed() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    let names = folder.remote_segment_names();
    let missing = names[2];
    let damaged = names[5];
    fs::remove_file(folder.root().join(missing.key())).expect("the remote segment is removed");
    overwrite(&folder.root().join(damaged.key()), 100, b"damage");

    let check = |log: &Log| {
        assert_unavailable(log, missing.remote_segment.first.get());
        assert_unavailable(log, damaged.remote_segment.first.get());
        for intact in
            [0, missing.remote_segment.first.get() - 1, missing.remote_segment.end.get(), HISTORY]
        {
            let is_served = || log.fetch(intact).0.is_none().then_some(());
            wait::until("an intact remote segment", LIMIT, is_served).expect("it is served");
        }
    };
    check(&tiered.log);
    // A new leader does not find the missing remote segment in its listing.
    tiered.crash_and_restart();
    check(&tiered.log);

    let start = damaged.remote_segment.end.get();
    tiered.log.run(&format!("topic trim logs -o {start} -y"));
    tiered.log.assert_has(start..END).await;
}

#[tokio::test]
async fn an_unavailable_store_blocks_no_produce_and_costs_no_record() {
    let folder = TempStore::create();
    let tiered = Tiered::with_history(&folder);
    let log = &tiered.log;
    let away = folder.root().with_file_name("away");
    fs::rename(folder.root(), &away).expect("the store is made unavailable");
    log.write(HISTORY..2 * HISTORY);
    log.run("topic alter logs -c local.retention.ms=1");
    log.await_retention().await;

    assert_eq!(log.offset(EARLIEST_LOCAL), HISTORY);
    assert_eq!(log.fetch(HISTORY).0, ErrorCode::None);
    assert_unavailable(log, 0);
    assert!(!folder.root().exists(), "the broker has written to an empty mount point");

    fs::rename(&away, folder.root()).expect("the store returns");
    log.await_offset(EARLIEST_LOCAL, 2 * HISTORY);
    log.assert_has(0..2 * HISTORY).await;
}

#[test]
fn a_search_by_time_finds_a_local_record_while_the_store_is_unavailable() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    fs::rename(folder.root(), folder.root().with_file_name("away"))
        .expect("the store is made unavailable");
    // A new leader does not know the times of the remote segments.
    tiered.crash_and_restart();
    assert_eq!(tiered.log.offset(tiered.log.time_of(HISTORY + 5)), HISTORY + 5);
}

#[test]
fn the_tools_name_the_records_that_the_store_cannot_serve() {
    let folder = TempStore::create();
    let tiered = Tiered::with_history(&folder);
    fs::rename(folder.root(), folder.root().with_file_name("away"))
        .expect("the store is made unavailable");
    assert_unavailable(&tiered.log, 0);
    for command in ["consume logs -e", "consume logs -n 1", "dump logs"] {
        let words = format!("topic {command} --timeout 3s");
        let error = run_sapwood(&tiered.log.leader.to_string(), &words).expect_err(&words);
        assert!(error.to_string().contains("logs-0 at offset 0; the last error"), "{error}");
    }
}
