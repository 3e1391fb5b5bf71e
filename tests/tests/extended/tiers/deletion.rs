//! Deletions move the log start, and the garbage collection removes the unneeded remote segments.

use protocol::ErrorCode;
use sapwood_tests::fixtures::tiers::{EARLIEST, TempStore};
use sapwood_tests::process::{run_sapwood, wait};
use storage::remote::IncrementalSegmentName;

use super::{END, HISTORY, LIMIT, Tiered, await_remote_segments};

#[tokio::test]
async fn a_trim_inside_a_remote_segment_survives_a_crash() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    let mut remote_segments = folder.remote_segments();
    tiered.log.run("topic trim logs -o 1001 -y");
    tiered.crash_and_restart();

    let log = &tiered.log;
    assert_eq!((log.offset(EARLIEST), log.offset(log.time_of(1_000))), (1_001, 1_001));
    assert_eq!(log.fetch(1_000).0, ErrorCode::OffsetOutOfRange);
    remote_segments.retain(|remote_segment| remote_segment.end.get() > 1_001);
    await_remote_segments(&folder, &remote_segments);
    log.assert_has(1_001..END).await;
}

#[tokio::test]
async fn retention_deletes_whole_remote_segments_by_size_and_by_time() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_history(&folder);
    let remote_segments = folder.remote_segments();

    // Without one more remote segment, the log would be a byte below its limit.
    let limit =
        remote_segments[5..].iter().map(|remote_segment| remote_segment.bytes).sum::<u64>() + 1;
    tiered.log.run(&format!("topic alter logs -c retention.bytes={limit} -y"));
    tiered.log.await_offset(EARLIEST, remote_segments[4].first.get());
    await_remote_segments(&folder, &remote_segments[4..]);

    // A new leader knows the ages only from a listing.
    tiered.crash_and_restart();
    let start = remote_segments[8].first.get();
    let age = wait::wall_ms() - tiered.log.time_of(start + 1);
    let lowering = format!("topic alter logs -c retention.ms={age}");
    let prompt = run_sapwood(&tiered.log.leader.to_string(), &lowering).expect_err("it asks");
    assert!(format!("{prompt:?}").contains("this change deletes up to "), "{prompt:?}");
    let age = wait::wall_ms() - tiered.log.time_of(start + 1);
    tiered.log.run(&format!("topic alter logs -c retention.ms={age} -y"));
    tiered.log.await_offset(EARLIEST, start);
    await_remote_segments(&folder, &remote_segments[8..]);
    tiered.log.assert_has(start..HISTORY).await;
}

#[test]
fn each_way_to_lower_the_retention_of_a_topic_names_the_history_that_it_deletes() {
    let folder = TempStore::create();
    // The records are three hours old.
    let tiered =
        Tiered::start_with(&folder, |properties| _ = properties.set("log.retention.hours", "1"));
    tiered.log.create_with_history("-p 1 -c retention.ms=90d -c local.retention.ms=80d");
    let assert_asks = |command: &str, bytes: &str| {
        let prompt = run_sapwood(&tiered.log.leader.to_string(), command).expect_err(command);
        assert!(format!("{prompt:?}").contains(&format!("(about {bytes})")), "{prompt:?}");
    };
    assert_asks("topic alter logs -c retention.ms=1h", "4.0 MiB");
    assert_asks("topic alter logs --unset retention.ms", "4.0 MiB");
    assert_asks("topic alter logs -c retention.bytes=1MiB", "3.0 MiB");
    assert_asks("topic config set logs retention.ms=1h", "4.0 MiB");
    assert_asks("topic config unset logs retention.ms", "4.0 MiB");
    assert_asks("cluster config set log.retention.bytes=1048576", "3.0 MiB");
    // The topic's own setting overrides this default.
    tiered.log.run("cluster config set log.retention.ms=1000");
    tiered.log.run("topic alter logs -c retention.ms=60d");

    tiered.log.run("cluster config set log.retention.ms=7776000000");
    tiered.log.run("topic config unset logs retention.ms local.retention.ms");
    assert_asks("cluster config set log.retention.ms=3600000", "4.0 MiB");
    assert_asks("cluster config unset log.retention.ms", "4.0 MiB");
}

#[tokio::test]
async fn a_deleted_topic_keeps_its_history_until_it_is_purged() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    let remote_segments = folder.remote_segments();
    tiered.log.run("topic delete logs -y");
    tiered.await_collections();
    tiered.crash_and_restart();
    assert_eq!(folder.remote_segments(), remote_segments);

    tiered.log.run("topic undelete logs");
    tiered.log.assert_has(0..END).await;
    tiered.log.run("topic delete logs --purge -y");
    await_remote_segments(&folder, &[]);
    let has_no_incremental_segment = || {
        folder.keys().iter().all(|key| IncrementalSegmentName::parse(key).is_none()).then_some(())
    };
    wait::until("the garbage collection", LIMIT, has_no_incremental_segment)
        .expect("no record is left");
}

#[tokio::test]
async fn a_second_cluster_in_the_store_stops_both_garbage_collections_until_its_backups_are_discarded()
 {
    let folder = TempStore::create();
    let first = Tiered::with_history(&folder);
    let own = folder.remote_segments();
    let second = Tiered::beside(&folder);
    second.log.create_with_history("-p 1");
    let all = folder.remote_segments();
    assert!(all.len() > own.len() && own.iter().all(|remote_segment| all.contains(remote_segment)));

    let start = own[8].first.get();
    for tiered in [&first, &second] {
        tiered.log.run(&format!("topic trim logs -o {start} -y"));
    }
    for tiered in [&first, &second] {
        tiered.await_collections();
        assert!(tiered.metric("foreign_backups") > 0);
    }
    assert_eq!(folder.remote_segments(), all);
    second.log.assert_has(start..HISTORY).await;

    drop(second);
    first.log.run("cluster backups discard -y");
    await_remote_segments(&folder, &own[8..]);
    first.log.assert_has(start..HISTORY).await;
}
