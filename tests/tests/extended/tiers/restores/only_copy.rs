//! No default and no advice loses the only copy of some records.

use std::collections::BTreeSet;
use std::fs;

use client::wording::size;
use engine::metadata::backup::{Backup, BackupKind};
use protocol::fields::text;
use protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use protocol::messages::{BrokerId, OffsetForLeaderEpochRequest};
use sapwood_tests::fixtures::restores::restore;
use sapwood_tests::fixtures::tiers::{EARLIEST, EARLIEST_LOCAL, LATEST, TempStore};
use sapwood_tests::process::{CmdOutput, NewCluster, Properties, run_sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use tempfile::TempDir;

use super::{assert_unchanged, files};
use crate::tiers::{END, HISTORY, LIMIT, Tiered};

/// Starts a node, which must exit by itself.
fn start_expecting_failure(node: &Properties) -> CmdOutput {
    let file = node.write().expect("the configuration").display().to_string();
    CmdOutput::by_sapwood(&["server", "start", "--config", &file]).expect("sapwood runs")
}

#[tokio::test]
async fn a_broker_that_has_lost_its_volume_exits_and_names_the_restore() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_local_retention(&folder);
    tiered.await_backup();
    tiered.broker.kill();
    let node = tiered.broker.properties().clone();
    fs::remove_dir_all(node.log_dir()).expect("the volume is lost");
    let before = files(&folder.root());

    // A supervisor starts it again and again.
    for _ in 0..2 {
        let refusal = start_expecting_failure(&node);
        assert!(
            refusal.code != Some(0) && refusal.err.contains("`sapwood server restore`"),
            "{refusal:?}"
        );
    }
    assert_unchanged(&folder.root(), &before);
    restore(&node, "");
    tiered.broker.restart().expect("the restored broker starts");
    tiered.log.assert_has(0..END).await;
}

#[test]
fn an_empty_node_creates_no_cluster_on_a_store_that_has_only_remote_segments() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    fs::remove_dir_all(folder.root().join("backups")).expect("the backups are not copied yet");
    let dir = TempDir::new().expect("a directory");
    let mut node = Properties::alone(dir.path());
    folder.configure(&mut node);
    let refusal = start_expecting_failure(&node);
    assert!(
        refusal.code != Some(0) && refusal.err.contains("records without a backup"),
        "{refusal:?}"
    );
}

#[test]
fn empty_controllers_create_no_cluster_on_a_store_with_backups() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let new =
        NewCluster::of(1, |_, properties| folder.configure(properties)).expect("the settings");
    for _ in 0..2 {
        let refusal = start_expecting_failure(&new.nodes[0]);
        assert!(
            refusal.code != Some(0) && refusal.err.contains("does not create a new cluster"),
            "{refusal:?}"
        );
    }
}

#[tokio::test]
async fn a_claim_refuses_the_backups_of_another_cluster_and_a_discard_names_their_records() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let remote_segments = folder.remote_segments();
    let other_cluster = Tiered::beside(&folder);
    let advice = other_cluster.log.await_advice("foreign backups");
    assert!(advice.contains("sapwood server restore") && !advice.contains("claim"), "{advice}");

    let refusal = run_sapwood(&other_cluster.bootstrap(), "cluster backups claim -y")
        .expect_err("it was not restored");
    assert!(format!("{refusal:?}").contains("was not restored from"), "{refusal:?}");
    let loss = other_cluster.log.run("cluster backups discard --dry-run");
    // The incremental segments of the kept backups count too. Their size depends on how far the
    // uploads were behind.
    let mut incremental_segments = BTreeSet::new();
    for name in folder.backups().iter().filter(|name| name.kind != BackupKind::Empty) {
        // The other cluster's own backups have no incremental segments, and may expire meanwhile.
        let Ok(content) = fs::read(folder.root().join(name.key())) else { continue };
        incremental_segments
            .extend(Backup::decode(&content).expect("a backup").incremental_segments);
    }
    let bytes = remote_segments
        .iter()
        .map(|remote_segment| remote_segment.bytes)
        .chain(incremental_segments.iter().map(|incremental_segment| incremental_segment.bytes))
        .sum();
    assert!(loss.contains(&format!("\n{} of \"logs\"", size(bytes))), "{loss}");
    other_cluster.await_collections();
    assert_eq!(folder.remote_segments(), remote_segments);
}

#[tokio::test]
async fn a_restore_keeps_the_retention_of_a_configuration_that_is_lost() {
    let folder = TempStore::create();
    let old =
        Tiered::start_with(&folder, |properties| _ = properties.set("log.retention.hours", "2160"));
    old.log.create("-p 1");
    old.log.write(0..HISTORY);
    old.lose();

    // The records are three hours old.
    let new = Tiered::start_with(&folder, |properties| {
        let report = restore(properties.set("log.retention.hours", "1"), "");
        assert!(report["notes"].to_string().contains("log.retention.ms=7776000000"), "{report}");
    });
    new.log.await_retention().await;
    new.log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn a_broker_without_its_store_is_unhealthy_and_a_download_needs_none() {
    let folder = TempStore::create();
    let mut old = Tiered::with_local_retention(&folder);
    old.await_backup();
    old.broker
        .restart_with(|properties| _ = properties.remove("remote.store.url"))
        .expect("the broker restarts");
    assert!(old.log.await_advice("object store of broker 1").contains("server restore --download"));
    run_sapwood(&old.bootstrap(), "cluster health").expect_err("its history cannot be read");
    drop(old);

    let new = Tiered::start_with(&folder, |properties| {
        restore(properties, "--download");
        properties.remove("remote.store.url");
    });
    assert_eq!([EARLIEST, EARLIEST_LOCAL, LATEST].map(|it| new.log.offset(it)), [0, 0, END]);
    new.log.assert_has(0..END).await;
    new.log.run("cluster health");
    assert!(!new.log.run("topic describe logs").contains("remote.storage.enable"));
}

#[test]
fn the_end_of_the_old_clusters_epoch_is_known_after_its_records_have_left_the_disk() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let (mut new, _) = Tiered::restored(&folder, "");
    new.log.await_offset(LATEST, END);
    new.log.write(END..2 * HISTORY);
    new.log.run("topic alter logs -c local.retention.ms=1");
    new.log.await_offset(EARLIEST_LOCAL, 2 * HISTORY);
    new.crash_and_restart();

    let partition =
        OffsetForLeaderPartition::default().with_current_leader_epoch(-1).with_leader_epoch(0);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(text("logs").into())
        .with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_topics(vec![topic]);
    let mut client = RawClient::connect(new.broker.address());
    let answer = || {
        Some(client.call(4, &request).topics.remove(0).partitions.remove(0))
            .filter(|it| it.error_code == 0)
    };
    let end = wait::until("the end of the epoch", LIMIT, answer).expect("the leader finds it");
    assert_eq!((end.leader_epoch, end.end_offset), (0, END));
}
