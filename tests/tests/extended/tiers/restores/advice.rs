//! Following the advice of `doctor` and of the runbooks ends the problem, and loses no record.

use std::fs;

use protocol::ids::NodeId;
use sapwood_tests::fixtures::cluster::{short_timeouts, succeeds_in_time};
use sapwood_tests::fixtures::log_files::overwrite;
use sapwood_tests::fixtures::replicas::until;
use sapwood_tests::fixtures::restores::restore;
use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, LATEST, TempStore};
use sapwood_tests::process::{Cluster, wait};

use crate::tiers::log::Log;
use crate::tiers::{END, HISTORY, LIMIT, Tiered};

/// Starts three brokers that look for no damage.
fn start_cluster(folder: &TempStore) -> Cluster {
    let cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        folder.configure(properties);
        properties.set("remote.gc.interval.ms", "3153600000000");
    });
    cluster.expect("three brokers")
}

/// Starts a cluster in which broker 2 is down, and has the only local copy of the history.
fn miss_an_offload(folder: &TempStore) -> (Cluster, Log) {
    let mut cluster = start_cluster(folder);
    let log = Log::at(cluster.brokers[0].address());
    log.create("--replica-assignment 1:2 -c min.insync.replicas=1 -c remote.storage.enable=true");
    log.write(0..HISTORY);
    wait::until("the remote segments", LIMIT, || {
        (folder.remote_segments().len() >= 14).then_some(())
    })
    .expect("the topic is uploaded");
    cluster.brokers[1].stop().expect("the follower stops");
    log.run("topic alter logs -c local.retention.ms=1h");
    log.await_offset(EARLIEST_LOCAL, HISTORY);
    (cluster, log)
}

#[tokio::test]
async fn a_replica_that_has_missed_an_offload_finds_and_repairs_damage_when_it_is_started() {
    let folder = TempStore::create();
    let (mut cluster, log) = miss_an_offload(&folder);
    let names = folder.remote_segment_names();
    fs::remove_file(folder.root().join(names[2].key())).expect("the remote segment is removed");
    overwrite(&folder.root().join(names[5].key()), 100, b"damage");

    cluster.brokers[1].restart().expect("the follower starts");
    until(&log.client(), &Log::topic(), |_, isr| isr.contains(&NodeId(2))).await;
    succeeds_in_time(&cluster, &["cluster", "health"]);
    log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn a_replica_that_has_missed_an_offload_keeps_its_records_for_a_new_bucket() {
    let folder = TempStore::create();
    let (mut cluster, log) = miss_an_offload(&folder);
    // The follower may not know that the last batch is committed.
    let last_remote_segment = *folder.remote_segment_names().last().expect("a remote segment");
    let saved =
        fs::read(folder.root().join(last_remote_segment.key())).expect("the remote segment");
    fs::rename(folder.root(), folder.root().with_file_name("lost")).expect("the bucket is lost");
    fs::create_dir(folder.root()).expect("a new bucket");

    cluster.brokers[1].restart().expect("the follower starts");
    assert!(log.await_advice("object store of broker 1").contains("cluster backups init"));
    succeeds_in_time(&cluster, &["cluster", "backups", "init", "-y"]);
    let path = folder.root().join(last_remote_segment.key());
    fs::create_dir_all(path.parent().expect("a prefix")).expect("its directory");
    fs::write(path, saved).expect("the remote segment is put back");
    until(&log.client(), &Log::topic(), |_, isr| isr.contains(&NodeId(2))).await;
    for offset in [0, last_remote_segment.remote_segment.first.get() - 1] {
        let is_served = || log.fetch(offset).0.is_none().then_some(());
        wait::until("a repaired remote segment", LIMIT, is_served).expect("it is served");
    }
    log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn a_lower_min_isr_resumes_writes_while_a_replica_waits_for_the_store() {
    let folder = TempStore::create();
    let (mut cluster, log) = miss_an_offload(&folder);
    log.run("topic alter logs -c min.insync.replicas=2");
    let moved = folder.root().with_file_name("moved");
    fs::rename(folder.root(), &moved).expect("the store is unavailable");
    // The first write of a restarted broker, such as a probe, would create a missing directory.
    fs::write(folder.root(), "").expect("a file takes its place");

    cluster.brokers[1].restart().expect("the follower starts");
    log.await_advice("object store of broker 2");
    assert!(log.run("topic list --under-min-isr").contains("logs"));
    log.run("topic alter logs -c min.insync.replicas=1");
    log.write(HISTORY..END);

    fs::remove_file(folder.root()).expect("the file is removed");
    fs::rename(&moved, folder.root()).expect("the store is back");
    until(&log.client(), &Log::topic(), |_, isr| isr.contains(&NodeId(2))).await;
    log.assert_has(0..END).await;
}

#[tokio::test]
async fn a_broker_without_the_store_of_the_others_serves_the_history_once_it_has_their_url() {
    let folder = TempStore::create();
    let mut cluster = start_cluster(&folder);
    let log = Log::at(cluster.brokers[0].address());
    log.create_with_history("--replica-assignment 1");
    let restarted =
        cluster.brokers[0].restart_with(|properties| _ = properties.remove("remote.store.url"));
    restarted.expect("the broker restarts");
    assert!(log.await_advice("object store of broker 1").contains("remote.store.url"));
    log.await_offset(LATEST, HISTORY);
    log.write(HISTORY..END);

    let restarted = cluster.brokers[0].restart_with(|properties| folder.configure(properties));
    restarted.expect("the broker restarts");
    log.await_no_advice("object store of broker 1");
    log.assert_has(0..END).await;
}

#[tokio::test]
async fn a_rehearsal_becomes_a_real_restore_with_empty_directories() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let mut tiered = Tiered::start_with(&folder, |properties| {
        restore(properties.set("remote.store.read.only", "true"), "");
    });
    let advice = tiered.log.await_advice("object store of broker 1");
    assert!(advice.contains("empty its directories, and restore it without"), "{advice}");

    tiered.broker.kill();
    let restarted = tiered.broker.restart_with(|properties| {
        fs::remove_dir_all(properties.log_dir()).expect("the directory is emptied");
        restore(properties.remove("remote.store.read.only"), "");
    });
    restarted.expect("the restored broker starts");
    tiered.log.await_no_advice("object store of broker 1");
    assert!(tiered.log.await_advice("foreign backups").contains("cluster backups claim"));
    tiered.log.run("cluster backups claim -y");
    tiered.log.await_no_advice("foreign backups");
    tiered.log.await_offset(LATEST, END);
    tiered.log.write(END..END + 64);
    tiered.await_backup();
    tiered.await_collections();
    tiered.log.assert_has(0..END + 64).await;
}

#[tokio::test]
async fn two_clusters_in_one_store_keep_their_records_when_one_gets_its_own() {
    let shared = TempStore::create();
    let owner = Tiered::with_local_retention(&shared);
    let mut other_cluster = Tiered::beside(&shared);
    other_cluster.log.create_with_history("-p 1");
    let advice = other_cluster.log.await_advice("foreign backups");
    assert!(advice.contains("give each cluster its own remote.store.url"), "{advice}");

    other_cluster.await_backup();
    other_cluster.broker.stop().expect("the broker stops");
    let own = TempStore::create();
    let restarted = other_cluster.broker.restart_with(|properties| own.configure(properties));
    restarted.expect("the broker restarts");
    let advice = other_cluster.log.await_advice("object store of broker 1");
    assert!(advice.contains("copy all objects of the old one"), "{advice}");
    for key in shared.keys() {
        let copy = own.root().join(&key);
        fs::create_dir_all(copy.parent().expect("a prefix")).expect("its directory");
        // The other cluster's garbage collection may have deleted it since.
        drop(fs::copy(shared.root().join(&key), copy));
    }

    for tiered in [&other_cluster, &owner] {
        tiered.log.await_no_advice("object store of broker 1");
        tiered.log.await_advice("foreign backups");
        tiered.log.run("cluster backups discard -y");
        tiered.log.await_no_advice("foreign backups");
        tiered.await_collections();
    }
    other_cluster.log.assert_has(0..HISTORY).await;
    owner.log.assert_has(0..END).await;
}
