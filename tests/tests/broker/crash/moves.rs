//! Moves of replicas between the log dirs of a broker: under load, with crashes, and with invalid
//! requests.

use std::fs;
use std::path::Path;
use std::time::Duration;

use client::admin::{ConfigChange, NewTopic};
use client::producer::Record;
use protocol::ErrorCode;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::two_disks::TwoDisks;
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::test_client::partition;

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test]
async fn a_throttled_move_survives_restarts_and_ends_when_the_throttle_is_removed() {
    let mut disks = TwoDisks::start();
    let partition = disks.begin_slow_move().await;
    disks.broker.kill();
    disks.broker.restart().expect("the broker recovers");
    disks.broker.stop().expect("a clean shutdown");
    disks.broker.restart().expect("the broker restarts");
    assert_eq!(disks.replica_states(&partition).await, [Some(false), Some(true)]);
    disks.throttle(ConfigChange::Delete).await;
    disks.await_only_in(&partition, 1).await;
    disks.assert_complete(&partition).await;
}

#[tokio::test]
async fn a_move_to_the_current_dir_cancels_the_move_permanently() {
    let mut disks = TwoDisks::start();
    let partition = disks.begin_slow_move().await;
    assert_eq!(disks.start_move(&partition, &disks.dirs[0]).await, None);
    disks.broker.kill();
    disks.broker.restart().expect("the broker recovers");
    assert_eq!(disks.replica_states(&partition).await, [Some(false), None]);
    disks.await_only_in(&partition, 0).await;
    disks.assert_complete(&partition).await;
}

#[tokio::test]
async fn deleting_a_topic_removes_the_copy_of_its_replica_even_if_the_move_is_still_queued() {
    let disks = TwoDisks::start();
    disks.begin_slow_move().await;
    let topic = disks.client().create(NewTopic::new("queued").partitions(1)).await;
    let topic_partition = partition(&topic.expect("a topic"), 0);
    disks.await_only_in(&topic_partition, 1).await;
    assert_eq!(disks.start_move(&topic_partition, &disks.dirs[0]).await, None);
    assert_eq!(disks.subdirs(&topic_partition).len(), 2);
    disks
        .admin()
        .delete_topics(std::slice::from_ref(&topic_partition.topic))
        .await
        .expect("the topic is deleted");
    let is_trash = |path: &std::path::PathBuf| path.to_string_lossy().ends_with("-trash");
    let is_gone = || {
        (disks.subdirs(&topic_partition).len() <= 1
            && disks.subdirs(&topic_partition).iter().all(is_trash))
        .then_some(())
    };
    wait::until("the copy to be removed, and the replica to be in the trash", LIMIT, is_gone)
        .expect("in time");
}

#[tokio::test]
async fn an_unfinished_copy_never_replaces_an_original_that_was_lost() {
    let mut disks = TwoDisks::start();
    let partition = disks.begin_slow_move().await;
    disks.broker.kill();
    fs::remove_dir_all(disks.dirs[0].join(partition.to_string())).expect("the original is deleted");
    disks.broker.restart().expect("the broker starts");
    let output = disks.broker.child().output();
    assert!(output.contains("records of these replicas are missing"), "{output}");
    assert!(
        disks.subdirs(&partition).iter().any(|path| path.to_string_lossy().ends_with("-stray"))
    );
}

#[tokio::test]
async fn a_replica_is_created_in_the_dir_that_was_requested_for_it_earlier() {
    let disks = TwoDisks::start();
    let topic = TopicName::new("later").expect("a valid name");
    let partitions = [0, 1, 2].map(|index| partition(&topic, index));
    for topic_partition in &partitions {
        let error = disks.start_move(topic_partition, &disks.dirs[1]).await;
        assert_eq!(error, Some(ErrorCode::UnknownTopicOrPartition));
    }
    disks.client().create(NewTopic::new("later").partitions(3)).await.expect("the topic");
    for topic_partition in &partitions {
        disks.await_only_in(topic_partition, 1).await;
    }
}

#[tokio::test]
async fn an_impossible_move_is_rejected_and_leaves_nothing_behind() {
    let mut disks = TwoDisks::start();
    let long = disks.client().create(NewTopic::new("l".repeat(249)).partitions(1)).await;
    let long = partition(&long.expect("a topic"), 0);
    let topic_partition = partition(
        &disks.client().create(NewTopic::new("t").partitions(1)).await.expect("a topic"),
        0,
    );
    disks.await_only_in(&topic_partition, 1).await;
    assert_eq!(
        disks.start_move(&topic_partition, Path::new("/etc")).await,
        Some(ErrorCode::LogDirNotFound)
    );
    assert_eq!(
        disks.start_move(&long, &disks.dirs[1]).await,
        Some(ErrorCode::InvalidTopicException)
    );

    disks
        .client()
        .write([Record::new(topic_partition.topic.clone(), "x")])
        .await
        .expect("a record");
    disks.broker.stop().expect("a clean shutdown");
    let reserve_everything = |properties: &mut Properties| {
        properties.set("storage.min.free.bytes", &i64::MAX.to_string());
    };
    disks.broker.restart_with(reserve_everything).expect("the broker restarts");
    assert_eq!(
        disks.start_move(&topic_partition, &disks.dirs[0]).await,
        Some(ErrorCode::KafkaStorageError)
    );
    disks.await_only_in(&topic_partition, 1).await;
}
