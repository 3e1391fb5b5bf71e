//! Raising and lowering `share.version` and `streams.version`.

use client::admin::{FeatureChange, NewTopic, UpgradeType};
use client::share::AcknowledgeType::Release;
use protocol::ErrorCode;
use protocol::ids::TopicName;
use sapwood_tests::process::{Sapwood, run_sapwood};
use sapwood_tests::test_client::TestClient;

use crate::moving_groups::{EARLIEST, WORKERS, Worker, prepare, set, write};

/// Sets the levels of both features.
async fn change(
    client: &TestClient,
    levels: [i16; 2],
    upgrade_type: UpgradeType,
) -> Result<(), String> {
    let changes = ["share.version", "streams.version"].into_iter().zip(levels);
    let changes = changes.map(|(name, level)| FeatureChange { name: name.into(), level });
    let changed =
        client.admin().update_features(&Vec::from_iter(changes), upgrade_type, false).await;
    changed.map_err(|error| error.to_string())
}

async fn assert_disabled(client: &TestClient) {
    let refusal = client.admin().share_offsets(WORKERS).await.expect_err("no share groups");
    assert_eq!(refusal.code(), Some(ErrorCode::UnsupportedVersion), "{refusal}");
}

#[tokio::test]
async fn share_groups_are_not_enabled_over_a_state_topic_that_would_lose_records() {
    let broker = Sapwood::start_with(prepare).expect("a broker");
    let client = TestClient::to(broker.address());
    let address = broker.address().to_string();
    change(&client, [0, 0], UpgradeType::SafeDowngrade).await.expect("a downgrade");
    let topic = client.create(NewTopic::new(TopicName::SHARE_GROUP_STATE)).await.expect("a topic");
    let refusal = change(&client, [2, 1], UpgradeType::Upgrade).await.expect_err("a foreign topic");
    assert!(refusal.contains("__share_group_state exists without cleanup.policy"), "{refusal}");
    assert_disabled(&client).await;
    client.admin().delete_topics(&[topic]).await.expect("a response");
    run_sapwood(&address, "cluster upgrade --yes").expect("an upgrade");
}

#[tokio::test]
async fn a_downgrade_keeps_the_progress_of_groups_and_never_disables_dead_letter_topics() {
    let broker = Sapwood::start_with(prepare).expect("a broker");
    let client = TestClient::to(broker.address());
    let address = broker.address();
    let jobs = client.create(NewTopic::new("jobs").partitions(1)).await.expect("a topic");
    set(&client, WORKERS, EARLIEST).await;
    set(&client, WORKERS, ("errors.deadletterqueue.topic.name", "dlq.jobs")).await;
    write(&client, &jobs, 3).await;
    Worker::acquire(&client, &jobs, &[0, 1, 2]).await.leave(Release, &[1]).await;
    let refusal =
        change(&client, [1, 1], UpgradeType::SafeDowngrade).await.expect_err("a dead-letter topic");
    assert!(refusal.contains("group \"workers\" has errors.deadletterqueue"), "{refusal}");
    set(&client, WORKERS, ("errors.deadletterqueue.topic.name", "")).await;
    change(&client, [0, 0], UpgradeType::SafeDowngrade).await.expect("a downgrade");
    assert_disabled(&client).await;
    run_sapwood(&address.to_string(), "cluster upgrade --yes").expect("an upgrade");
    Worker::acquire(&client, &jobs, &[1]).await.leave(Release, &[]).await;
}
