//! Exactly-once semantics. Tests our producer with both transaction versions, and runs clients that copy records between topics in
//! transactions while those clients and the brokers are killed.

mod bank;
mod fenced;
mod lost;
mod refused;

use std::sync::Arc;
use std::time::Duration;

use client::Error;
use client::admin::{FeatureChange, NewTopic, UpgradeType};
use client::consumer::GroupMetadata;
use client::offsets::{Committed, CommittedOffset, Isolation};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ErrorCode;
use protocol::ids::{Offset, TopicName};
use rand::{RngExt, SeedableRng};
use sapwood_tests::peers::{Copiers, Peer, apache};
use sapwood_tests::process::{Cluster, Properties, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition, partitions_of};

const PARTITIONS: i32 = 4;
const RECORDS: u32 = 20_000;
const KILLS: usize = 12;

#[test]
fn each_record_is_copied_once_while_copiers_and_brokers_are_killed() {
    copied_once(1, Copiers::of);
}

#[test]
#[ignore = "slow tier"]
fn each_record_is_copied_once_for_ten_minutes() {
    copied_once(22, Copiers::of);
}

#[test]
#[ignore = "slow tier"]
fn each_record_is_copied_once_by_java_clients_in_the_consumer_protocol() {
    let copier = |bootstrap: &str, name: &str| {
        let mut java = Peer::java("4.4.0", "Copier").expect("the copier").into_command();
        java.args([bootstrap, name]);
        java
    };
    copied_once(1, |bootstrap| Copiers::with_command(bootstrap, copier));
}

/// Kafka's own test program for transactions. It aborts every third transaction.
#[test]
#[ignore = "slow tier"]
fn each_record_is_copied_once_by_kafkas_own_copier() {
    let copier = |bootstrap: &str, name: &str| {
        let copier = apache::tool("org.apache.kafka.tools.TransactionalMessageCopier");
        let mut java = copier.expect("Kafka's tools");
        java.args(["--broker-list", bootstrap, "--transactional-id", name]);
        java.args(["--input-topic", "from", "--input-partition", "-1", "--output-topic", "to"]);
        java.args(["--consumer-group", "copiers", "--group-mode", "--use-group-metadata"]);
        java.args(["--transaction-size", "50", "--transaction-timeout", "10000"]);
        java.arg("--enable-random-aborts");
        java
    };
    copied_once(1, |bootstrap| Copiers::with_command(bootstrap, copier));
}

/// Settings that quickly detect a killed member of the consumer protocol.
fn short_timeouts(_: usize, properties: &mut Properties) {
    properties
        .set("group.consumer.session.timeout.ms", "6000")
        .set("group.consumer.heartbeat.interval.ms", "1000");
}

fn copied_once(rounds: u32, copiers: impl FnOnce(String) -> anyhow::Result<Copiers>) {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let mut copiers = copiers(cluster.bootstrap()).expect("the client");
    let mut rng = rand::rngs::StdRng::seed_from_u64(7);
    for round in 0..rounds {
        copiers.fill(round * RECORDS..(round + 1) * RECORDS);
        for turn in 0..KILLS {
            wait::pause(Duration::from_millis(rng.random_range(500..2_500)));
            let at = rng.random_range(0..3);
            match turn % 3 {
                0 => copiers.kill(turn % 2),
                _ => {
                    cluster.brokers[at].kill();
                    wait::pause(Duration::from_millis(rng.random_range(0..800)));
                    cluster.brokers[at].restart().expect("the broker restarts");
                }
            }
            copiers.revive();
        }
    }
    copiers.finish(rounds * RECORDS);
}

/// Sends one record to each partition.
async fn send(producer: &Producer, topic: &TopicName, value: &'static str) -> Result<(), Error> {
    for of in partitions_of(topic, PARTITIONS) {
        let record = Record::new(of.topic, value).partition(of.partition);
        drop(producer.send(record).await?);
    }
    Ok(())
}

async fn aborts_commits_and_is_fenced(version: i16) {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let level = FeatureChange { name: "transaction.version".into(), level: version };
    let (admin, downgrade) = (client.admin(), UpgradeType::SafeDowngrade);
    admin.update_features(&[level], downgrade, false).await.expect("the feature is updated");
    let coins = client.create(NewTopic::new("coins").partitions(PARTITIONS)).await;
    let coins = coins.expect("the topic");
    let options =
        || ProducerOptions { transactional_id: Some("bank".into()), ..ProducerOptions::default() };
    let client = TestClient::to(broker.address());
    let bank = client.producer(options()).expect("a producer");
    assert!(matches!(bank.begin_transaction(), Err(Error::Invalid(_))), "it is not initialized");
    bank.init_transactions().await.expect("the producer is initialized");
    assert!(matches!(send(&bank, &coins, "none").await, Err(Error::Invalid(_))));
    for (value, commits) in
        [("aborted", false), ("first", true), ("aborted", false), ("last", true)]
    {
        bank.begin_transaction().expect("no other transaction is open");
        send(&bank, &coins, value).await.expect("the records are accepted");
        match commits {
            true => bank.commit_transaction().await.expect("the commit succeeds"),
            false => {
                bank.flush().await;
                bank.abort_transaction().await.expect("the abort succeeds");
            }
        }
    }
    let read = client.read_as(&coins, PARTITIONS, Isolation::ReadCommitted).await;
    for (of, records) in read.expect("the topic is read") {
        let values: Vec<_> = records.iter().filter_map(|record| record.value.as_deref()).collect();
        assert_eq!(values, [b"first".as_slice(), b"last"], "{of}");
    }
    let tellers = GroupMetadata {
        group: "tellers".into(),
        generation: -1,
        member: String::new(),
        instance: None,
    };
    for (offset, commits) in [(1, true), (2, false)] {
        let place = CommittedOffset::at(Offset(offset));
        let offsets = Committed::from([(partition(&coins, 0), place)]);
        bank.begin_transaction().expect("no other transaction is open");
        bank.send_offsets_to_transaction(&offsets, &tellers).await.expect("the offsets");
        match commits {
            true => bank.commit_transaction().await.expect("the commit succeeds"),
            false => bank.abort_transaction().await.expect("the abort succeeds"),
        }
    }
    let committed = client.admin().committed_offsets("tellers").await.expect("the offsets");
    let committed = committed[&partition(&coins, 0)].as_ref().map(|at| at.offset);
    assert_eq!(committed, Some(Offset(1)));

    let other = client.producer(options()).expect("a producer");
    other.init_transactions().await.expect("the second producer fences the first");
    bank.begin_transaction().expect("the fenced producer does not know yet");
    send(&bank, &coins, "of nobody").await.expect("the records are accepted");
    assert!(bank.commit_transaction().await.is_err(), "the producer is fenced");
    let fenced = bank.abort_transaction().await.expect_err("the producer is fenced");
    assert_eq!(fenced.code(), Some(ErrorCode::ProducerFenced), "{fenced}");
    assert_eq!(bank.begin_transaction(), Err(fenced));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn our_producer_commits_aborts_and_is_fenced() {
    aborts_commits_and_is_fenced(2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn our_producer_also_supports_the_first_transaction_version() {
    aborts_commits_and_is_fenced(1).await;
}

/// If the producer accepted a record after the commit had stopped waiting for records, that record would end up in the next transaction, or
/// in one that never ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_sent_during_a_commit_are_part_of_the_transaction() {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let coins = client.create(NewTopic::new("coins").partitions(1)).await.expect("the topic");
    let transactional_id = Some("bank".into());
    let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
    let bank = Arc::new(client.producer(options).expect("a producer"));
    bank.init_transactions().await.expect("the producer is initialized");
    let mut taken = 0;
    for _ in 0..10 {
        bank.begin_transaction().expect("no other transaction is open");
        send_one(&bank, &coins).await.expect("the transaction is open");
        let (teller, topic) = (Arc::clone(&bank), coins.clone());
        let teller = tokio::spawn(async move {
            let mut taken = 1;
            while send_one(&teller, &topic).await.is_ok() {
                taken += 1;
                tokio::task::yield_now().await;
            }
            taken
        });
        bank.commit_transaction().await.expect("the commit succeeds");
        taken += teller.await.expect("the task sees the end of the transaction");
    }
    let read = client.read_as(&coins, 1, Isolation::ReadCommitted).await.expect("read the topic");
    assert_eq!(read[&partition(&coins, 0)].len(), taken);
}

async fn send_one(producer: &Producer, topic: &TopicName) -> Result<(), Error> {
    producer.send(Record::new(topic.clone(), "coin")).await.map(drop)
}
