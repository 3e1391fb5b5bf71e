//! The settings that decide whether records are offloaded.

use std::fs;

use client::admin::{FeatureChange, UpgradeType};
use engine::metadata::REMOTE_VERSION;
use sapwood_tests::fixtures::tiers::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST_TIERED, TempStore,
};
use sapwood_tests::process::{Sapwood, run_sapwood, wait};

use super::log::Log;
use super::{END, HISTORY, LIMIT, Tiered, await_remote_segments};

/// Runs a command that must fail with this text.
#[track_caller]
fn assert_refused(log: &Log, words: &str, text: &str) {
    let error = run_sapwood(&log.leader.to_string(), words).expect_err(words).to_string();
    // The error begins with the command.
    let (_, message) = error.split_once("]: ").expect("a message");
    assert!(message.contains(text), "{error}");
}

#[tokio::test]
async fn a_topic_that_is_only_backed_up_keeps_its_local_log() {
    let folder = TempStore::create();
    let tiered = Tiered::start(&folder);
    let log = &tiered.log;
    log.create("-p 1 -c segment.bytes=1048576 -c local.retention.ms=1h");
    log.write(0..HISTORY);
    let is_uploaded = || {
        folder.remote_segments().into_iter().find(|remote_segment| remote_segment.end.get() > 3_000)
    };
    wait::until("the uploads", LIMIT, is_uploaded).expect("the topic is backed up");
    tiered.await_collections();
    log.await_retention().await;

    let offsets = [EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD].map(|it| log.offset(it));
    assert_eq!(offsets, [0, -1, -1]);
    fs::rename(folder.root(), folder.root().with_file_name("away"))
        .expect("the store is made unavailable");
    log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn disabling_tiering_gives_up_the_history_only_with_delete_on_disable() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    let log = &tiered.log;
    let disable = "topic alter logs -c remote.storage.enable=false";
    assert_refused(log, disable, "remote.log.delete.on.disable");
    assert_refused(log, "topic alter logs -c remote.backup.enable=false", "remote.backup.enable");
    assert_refused(log, "topic alter logs -c cleanup.policy=compact", "cleanup.policy");
    log.assert_has(0..END).await;

    let disable = format!("{disable} -c remote.log.delete.on.disable=true");
    assert_refused(log, &disable, "this change deletes up to ");
    log.run(&format!("{disable} -y"));
    log.await_offset(EARLIEST, HISTORY);
    await_remote_segments(&folder, &[]);
    log.assert_has(HISTORY..END).await;
}

#[test]
fn a_cache_that_is_too_small_for_reads_is_refused() {
    let started = Sapwood::start_with(|it| _ = it.set("remote.cache.bytes", "1048576"));
    let error = started.map(drop).expect_err("the broker does not start");
    assert!(format!("{error:#}").contains("remote.cache.bytes"), "{error:#}");
}

/// Clients do not see the feature. But once it is enabled, level 0 is a downgrade, and so an
/// upgrade to it is refused.
async fn is_feature_enabled(log: &Log) -> bool {
    let changes = [FeatureChange { name: REMOTE_VERSION.into(), level: 0 }];
    log.client().admin().update_features(&changes, UpgradeType::Upgrade, true).await.is_err()
}

#[tokio::test]
async fn only_a_url_enables_the_feature() {
    let folder = TempStore::create();
    let broker = Sapwood::start_with(|properties| {
        folder.configure(properties);
        properties.remove("remote.store.url");
    });
    let mut broker = broker.expect("a broker");
    let log = Log::at(broker.address());
    log.create("-p 1");
    log.write(0..512);
    log.await_retention().await;
    assert_refused(&log, "topic alter logs -c remote.storage.enable=true", "remote.store.url");
    assert!(!is_feature_enabled(&log).await);

    // The records from before the URL are uploaded too.
    broker.restart_with(|properties| folder.configure(properties)).expect("the broker restarts");
    let first_remote_segment =
        wait::until("a remote segment", LIMIT, || folder.remote_segments().first().copied());
    assert_eq!(first_remote_segment.expect("the topic is backed up").first.get(), 0);
    assert!(is_feature_enabled(&log).await);
}
