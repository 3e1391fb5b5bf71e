//! Tiered topics combined with the scrubber, moves between disks, quotas, links and the tools. The
//! simulation `tiered_features` has the cases that need a full disk or much time.

use std::ops::Range;
use std::path::Path;

use client::admin::{ConfigChange, LinkSpec};
use client::producer::Record;
use sapwood_tests::fixtures::log_files::overwrite;
use sapwood_tests::fixtures::tiers::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, TempStore,
};
use sapwood_tests::fixtures::two_disks::TwoDisks;
use sapwood_tests::process::wait;
use sapwood_tests::test_client::partition;
use serde_json::Value;

use super::log::{Log, value_of};
use super::{END, HISTORY, LIMIT, Tiered};

#[tokio::test]
async fn the_store_replaces_a_segment_that_no_replica_can_repair() {
    let folder = TempStore::create();
    let tiered = Tiered::start_with(&folder, |it| _ = it.set("log.verify.interval.ms", "2000"));
    let log = &tiered.log;
    log.create("-p 1 -c remote.storage.enable=true -c segment.bytes=1048576");
    log.write(0..HISTORY);
    let is_uploaded = || (log.offset(EARLIEST_PENDING_UPLOAD) > HISTORY / 2).then_some(());
    wait::until("the uploads", LIMIT, is_uploaded).expect("in time");
    let segment = tiered.broker.properties().log_dir().join("logs-0/00000000000000000000.log");
    overwrite(&segment, 100, b"damage");

    // A segment has 32 batches.
    log.await_offset(EARLIEST_LOCAL, 1_024);
    assert_eq!(log.offset(EARLIEST), 0);
    log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn uploads_continue_during_and_after_a_move_between_disks() {
    let folder = TempStore::create();
    let dirs = |root: &Path| ["a", "b"].map(|name| root.join(name));
    let Tiered { broker, log, .. } = Tiered::start_with(&folder, |properties| {
        let [a, b] = dirs(properties.dir());
        properties.set("log.dirs", &format!("{},{}", a.display(), b.display()));
    });
    let disks = TwoDisks { dirs: dirs(broker.properties().dir()), broker };
    log.create_with_history("-p 1");
    log.write(HISTORY..END);
    let topic_partition = partition(&Log::topic(), 0);
    let to = usize::from(disks.dirs[0].join("logs-0").exists());
    disks.throttle(ConfigChange::Set("1".into())).await;
    assert_eq!(disks.start_move(&topic_partition, &disks.dirs[to]).await, None);

    log.write(END..2 * HISTORY);
    log.run("topic alter logs -c local.retention.ms=1");
    log.await_offset(EARLIEST_LOCAL, 2 * HISTORY);
    disks.throttle(ConfigChange::Delete).await;
    disks.await_only_in(&topic_partition, to).await;
    log.write(2 * HISTORY..3 * HISTORY);
    log.await_offset(EARLIEST_LOCAL, 3 * HISTORY);
    log.assert_has(0..3 * HISTORY).await;
}

#[tokio::test]
async fn a_storage_quota_counts_only_local_bytes() {
    let folder = TempStore::create();
    let tiered = Tiered::start(&folder);
    let log = &tiered.log;
    let await_usage = |percent: Range<i64>| {
        let is_reached = || {
            let rows: Vec<Value> =
                serde_json::from_str(&log.run("quota list --usage -o json")).expect("a list");
            let row = rows.into_iter().find(|row| row["quota"] == "storage_bytes")?;
            row["used_percent"].as_i64().filter(|used| percent.contains(used))
        };
        wait::until_slowly("the usage", LIMIT, is_reached).expect("it is reached");
    };
    log.create("-p 1 -c remote.storage.enable=true");
    log.write(0..HISTORY);
    log.run("quota set --topic logs --storage 2MB");
    await_usage(150..i64::MAX);

    log.run("topic alter logs -c local.retention.ms=1h");
    await_usage(0..50);
    log.write(HISTORY..END);
    log.assert_has(0..END).await;
}

#[tokio::test]
async fn a_link_copies_from_store_to_store_and_the_copy_outlives_its_source() {
    let folders = [TempStore::create(), TempStore::create()];
    let mut source = Tiered::with_history(&folders[0]);
    let target = Tiered::start(&folders[1]);
    let log = &target.log;
    let bootstrap = source.broker.address().to_string();
    let spec = LinkSpec { name: "old".into(), bootstrap, ..LinkSpec::default() };
    log.client().admin().create_link(spec).await.expect("the link is created");
    // The copy has the tiering of its source, and its local retention runs.
    log.await_offset(EARLIEST_LOCAL, HISTORY);
    log.assert_has(0..HISTORY).await;

    log.run("link switch old --wait 1m");
    source.broker.kill();
    let records = (HISTORY..END).map(|offset| Record::new(Log::topic(), value_of(offset)));
    log.client().write(records).await.expect("the source is not needed");
    log.run("topic alter logs -c local.retention.ms=1");
    log.await_offset(EARLIEST_LOCAL, END);
    log.assert_has(0..END).await;
}

#[test]
fn the_tools_take_no_empty_response_of_a_slow_store_for_the_end() {
    let folder = TempStore::create();
    let mut tiered = Tiered::start_with(&folder, |properties| {
        properties
            .set("remote.fetch.max.wait.ms", "1")
            .set("remote.log.manager.fetch.max.bytes.per.second", "3000000");
    });
    tiered.log.create_with_history("-p 1");
    let lines = String::from_iter((0..HISTORY).map(|offset| value_of(offset) + "\n"));
    assert!(tiered.log.run("topic consume logs -e") == lines);

    // The restart empties the cache.
    tiered.crash_and_restart();
    tiered.log.await_offset(LATEST, HISTORY);
    let file = folder.root().with_file_name("dump").display().to_string();
    tiered.log.run(&format!("topic dump logs --file {file}"));
    tiered.log.run(&format!("topic load copy --file {file}"));
    assert!(tiered.log.run("topic consume copy -e") == lines);
}
