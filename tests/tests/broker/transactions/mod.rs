//! Exactly-once semantics of our producer, with both transaction versions.

mod fenced;
mod refused;

use std::sync::Arc;

use client::Error;
use client::admin::{FeatureChange, NewTopic, UpgradeType};
use client::consumer::GroupMetadata;
use client::offsets::{Committed, CommittedOffset, Isolation};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ErrorCode;
use protocol::ids::{Offset, TopicName};
use sapwood_tests::process::Sapwood;
use sapwood_tests::test_client::{TestClient, partition, partitions_of};

const PARTITIONS: i32 = 4;

/// Sends one record to each partition.
async fn send(producer: &Producer, topic: &TopicName, value: &'static str) -> Result<(), Error> {
    for topic_partition in partitions_of(topic, PARTITIONS) {
        let record = Record::new(topic_partition.topic, value).partition(topic_partition.partition);
        drop(producer.send(record).await?);
    }
    Ok(())
}

async fn aborts_commits_and_is_fenced(version: i16) {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let level = FeatureChange { name: "transaction.version".into(), level: version };
    let admin = client.admin();
    let downgrade = UpgradeType::SafeDowngrade;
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
        if commits {
            bank.commit_transaction().await.expect("the commit succeeds")
        } else {
            bank.flush().await;
            bank.abort_transaction().await.expect("the abort succeeds");
        }
    }
    let read = client.read_as(&coins, PARTITIONS, Isolation::ReadCommitted).await;
    for (topic_partition, records) in read.expect("the topic is read") {
        let values: Vec<_> = records.iter().filter_map(|record| record.value.as_deref()).collect();
        assert_eq!(values, [b"first".as_slice(), b"last"], "{topic_partition}");
    }
    let group_metadata = GroupMetadata {
        group: "tellers".into(),
        generation: -1,
        member: String::new(),
        instance: None,
    };
    for (offset, commits) in [(1, true), (2, false)] {
        let position = CommittedOffset::at(Offset(offset));
        let offsets = Committed::from([(partition(&coins, 0), position)]);
        bank.begin_transaction().expect("no other transaction is open");
        bank.send_offsets_to_transaction(&offsets, &group_metadata).await.expect("the offsets");
        if commits {
            bank.commit_transaction().await.expect("the commit succeeds")
        } else {
            bank.abort_transaction().await.expect("the abort succeeds")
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

/// If the producer accepted a record after the commit had stopped waiting for records, that record
/// would end up in the next transaction, or in one that never ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_sent_during_a_commit_are_part_of_the_transaction() {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let coins = client.create(NewTopic::new("coins").partitions(1)).await.expect("the topic");
    let transactional_id = Some("bank".into());
    let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
    let bank = Arc::new(client.producer(options).expect("a producer"));
    bank.init_transactions().await.expect("the producer is initialized");
    let mut accepted = 0;
    for _ in 0..10 {
        bank.begin_transaction().expect("no other transaction is open");
        send_one(&bank, &coins).await.expect("the transaction is open");
        let sender = Arc::clone(&bank);
        let topic = coins.clone();
        let sender = tokio::spawn(async move {
            let mut accepted = 1;
            while send_one(&sender, &topic).await.is_ok() {
                accepted += 1;
                tokio::task::yield_now().await;
            }
            accepted
        });
        bank.commit_transaction().await.expect("the commit succeeds");
        accepted += sender.await.expect("the task sees the end of the transaction");
    }
    let read = client.read_as(&coins, 1, Isolation::ReadCommitted).await.expect("read the topic");
    assert_eq!(read[&partition(&coins, 0)].len(), accepted);
}

async fn send_one(producer: &Producer, topic: &TopicName) -> Result<(), Error> {
    producer.send(Record::new(topic.clone(), "coin")).await.map(drop)
}
