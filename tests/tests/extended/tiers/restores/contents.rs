//! The state that a restore keeps, and the state that it does not.

use std::collections::BTreeMap;
use std::fs;

use client::producer::Record;
use protocol::ids::{Offset, TopicName};
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::fixtures::restores::{restore, restore_cluster};
use sapwood_tests::fixtures::tiers::{EARLIEST, EARLIEST_LOCAL, LATEST, TempStore, await_backup};
use sapwood_tests::process::{
    Cluster, NewCluster, has_each_number_once, run_sapwood, wait, write_numbers,
};
use sapwood_tests::test_client::{TestClient, partition};
use serde_json::{Value, json};

use super::files;
use crate::tiers::log::{Log, value_of};
use crate::tiers::{END, HISTORY, LIMIT, Tiered};

fn run(cluster: &Cluster, words: &str) -> String {
    run_sapwood(&cluster.bootstrap(), words).expect(words)
}

fn json_of(cluster: &Cluster, words: &str) -> Value {
    serde_json::from_str(&run(cluster, &format!("{words} -o json"))).expect("JSON")
}

/// Describes all that a restore keeps, except for the progress of share groups.
fn describe(cluster: &Cluster) -> Value {
    let records = run(cluster, "topic consume orders -o start -e -q -f %p:%o:%d:%v\\n");
    let mut records = Vec::from_iter(records.lines());
    records.sort_unstable();
    let group = json_of(cluster, "group describe readers");
    let partitions = group[0]["partitions"].as_array().expect("the group's partitions");
    let offsets = Vec::from_iter(partitions.iter().map(|partition| &partition["committed_offset"]));
    let export = run(cluster, "cluster export");
    // The number of replicas depends on that of the brokers.
    let settings = Vec::from_iter(export.lines().filter(|line| !line.contains("replicas:")));
    let topic = json_of(cluster, "topic describe orders");
    json!({ "records": records, "offsets": offsets, "settings": settings, "id": topic[0]["id"] })
}

async fn assert_everything_survives(old_nodes: usize, new_nodes: usize) {
    let folder = TempStore::create();
    let nodes = |count| {
        let new = NewCluster::of(count, |_, properties| {
            folder.configure(properties);
            properties.enable_scram_and_acls();
        });
        new.expect("the settings")
    };
    let old = nodes(old_nodes).start().expect("the brokers");
    for words in [
        "topic create orders secrets -p 3 -c retention.ms=90d",
        "cluster config set log.retention.ms=1000000000",
        "group config set workers share.auto.offset.reset=earliest",
        "user create ada --password hers",
        "acl create --allow ada --topic orders --operation read",
        "quota set --client billing --produce 10MB",
    ] {
        run(&old, words);
    }
    write_numbers(&old.bootstrap(), "orders", 0..300).expect("records");
    run(&old, "group seek readers -t orders --to 40 --execute");
    let first = partition(&TopicName::new("orders").expect("a valid name"), 0);
    let admin = |cluster: &Cluster| TestClient::to(cluster.brokers[0].address()).admin();
    let start = BTreeMap::from([(first.clone(), Offset(7))]);
    admin(&old).alter_share_offsets("workers", &start).await.expect("the group is empty");
    let before = describe(&old);
    let old_id = json_of(&old, "cluster info")["cluster_id"].clone();
    assert_eq!(before["offsets"], json!([40, 40, 40]));
    await_backup(old.brokers[0].address());
    drop(old);

    let new = restore_cluster(nodes(new_nodes));
    assert_eq!(describe(&new), before);
    assert_ne!(json_of(&new, "cluster info")["cluster_id"], old_id);
    let progress = admin(&new).share_offsets("workers").await.expect("the share group");
    assert_eq!(progress[&first].start, Some(Offset(7)));
    let ada = login(new.brokers[0].properties().scram_address(), "SCRAM-SHA-256", "ada", "hers");
    let visible = with(&ada, &["topic", "list", "-o", "name"]);
    assert_eq!(visible.out, "orders\n", "{visible:?}");

    write_numbers(&new.bootstrap(), "orders", 300..330).expect("more records");
    has_each_number_once(&new.bootstrap(), "orders", 330).expect("all records");
}

#[tokio::test]
async fn one_node_is_restored_to_one() {
    assert_everything_survives(1, 1).await;
}

#[tokio::test]
async fn one_node_is_restored_to_three() {
    assert_everything_survives(1, 3).await;
}

#[tokio::test]
async fn three_nodes_are_restored_to_one() {
    assert_everything_survives(3, 1).await;
}

#[tokio::test]
async fn three_nodes_are_restored_to_three() {
    assert_everything_survives(3, 3).await;
}

#[tokio::test]
async fn the_history_stays_in_the_store_and_uploads_continue_after_it() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let (new, _) = Tiered::restored(&folder, "");
    let log = &new.log;
    assert_eq!([EARLIEST, EARLIEST_LOCAL, LATEST].map(|it| log.offset(it)), [0, HISTORY, END]);
    log.assert_has(0..END).await;

    log.write(END..2 * HISTORY);
    log.run("topic alter logs -c local.retention.ms=1");
    log.await_offset(EARLIEST_LOCAL, 2 * HISTORY);
    log.assert_has(0..2 * HISTORY).await;
}

#[tokio::test]
async fn a_topic_that_is_not_tiered_keeps_the_records_that_a_restore_leaves_in_the_store() {
    let folder = TempStore::create();
    let old = Tiered::start(&folder);
    old.log.create("-p 1");
    old.log.write(0..END);
    let has_remote_segments = || {
        let topic: Value =
            serde_json::from_str(&old.log.run("topic describe logs -o json")).ok()?;
        (topic[0]["store"][0]["remote_end_offset"].as_i64() > Some(0)).then_some(())
    };
    wait::until_slowly("the remote segments", LIMIT, has_remote_segments).expect("they count");
    old.lose();
    let mut new = Tiered::start_with(&folder, |properties| {
        restore(properties.set("log.cleaner.backoff.ms", "100"), "");
    });
    new.log.run("cluster backups claim -y");
    new.log.await_retention().await;
    new.await_collections();
    new.crash_and_restart();
    assert!(new.log.offset(EARLIEST_LOCAL) > 0);
    new.log.assert_has(0..END).await;

    new.log.run("topic alter logs -c cleanup.policy=compact");
    let warnings = |new: &mut Tiered| {
        new.broker.child().output().matches("a log is not compacted while").count()
    };
    wait::until("the warning", LIMIT, || (warnings(&mut new) > 0).then_some(()))
        .expect("it is logged");
    new.await_collections();
    assert_eq!(warnings(&mut new), 1);
}

/// Returns the last value of each key, and the number of records.
async fn table(log: &Log) -> (BTreeMap<Vec<u8>, Vec<u8>>, usize) {
    log.offset(LATEST);
    let read = log.client().read_all(&Log::topic(), 1).await.expect("the topic is read");
    let mut table = BTreeMap::new();
    let mut count = 0;
    for record in read.into_values().flatten() {
        let key = record.key.expect("a key").to_vec();
        match record.value {
            Some(value) => table.insert(key, value.to_vec()),
            None => table.remove(&key),
        };
        count += 1;
    }
    (table, count)
}

#[tokio::test]
async fn a_compacted_topic_is_restored_to_the_disk_without_its_deleted_keys() {
    let folder = TempStore::create();
    let old = Tiered::start_with(&folder, |it| _ = it.set("log.cleaner.backoff.ms", "100"));
    let log = &old.log;
    let client = old.log.client();
    log.create("-p 1 -c cleanup.policy=compact -c segment.bytes=1048576");
    let record = |key: i64, value| Record::new(Log::topic(), value_of(value)).key(key.to_string());
    // Keys 10 and 11 are written only once.
    let updates = (0..HISTORY).map(|number| record(number % 10, number));
    client.write([record(10, 0), record(11, 0)].into_iter().chain(updates)).await.expect("records");
    let is_compacted = async || table(log).await.1 < HISTORY as usize;
    wait::until_async("the cleaner", LIMIT, is_compacted).await.expect("it runs");
    client.write([Record::tombstone(Log::topic()).key("11")]).await.expect("a tombstone");
    let (before, _) = table(log).await;
    assert_eq!(before.len(), 11);
    old.lose();

    let (new, _) = Tiered::restored(&folder, "");
    fs::rename(folder.root(), folder.root().with_file_name("away"))
        .expect("the store is made unavailable");
    assert_eq!(new.log.offset(LATEST), HISTORY + 3);
    assert!(table(&new.log).await.0 == before);
}

#[tokio::test]
async fn a_topic_in_the_trash_can_be_undeleted_after_a_restore() {
    let folder = TempStore::create();
    let old = Tiered::with_local_retention(&folder);
    old.await_backup();
    old.log.run("topic delete logs -y");
    old.lose();
    let (new, _) = Tiered::restored(&folder, "");
    assert_eq!(new.log.run("topic list -o name"), "");
    new.log.run("topic undelete logs");
    new.log.assert_has(0..END).await;
}

#[tokio::test]
async fn a_topic_without_a_backup_stays_out_of_the_store_and_starts_empty_at_its_end() {
    let folder = TempStore::create();
    let old = Tiered::start(&folder);
    old.log.create("-p 1 -c remote.backup.enable=false");
    old.log.write(0..64);
    old.lose();
    let value = value_of(63);
    let has_value = |bytes: &Vec<u8>| bytes.windows(value.len()).any(|it| it == value.as_bytes());
    assert!(!files(&folder.root()).values().any(has_value));

    let (new, report) = Tiered::restored(&folder, "");
    assert_eq!(report["without_backup"], json!(["logs"]));
    assert_eq!([EARLIEST, LATEST].map(|it| new.log.offset(it)), [64, 64]);
    new.log.write(64..96);
    new.log.assert_has(64..96).await;
}
