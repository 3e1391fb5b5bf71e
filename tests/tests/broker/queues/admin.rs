//! The offsets and the settings of a share group, and its deletion.

use std::collections::BTreeMap;

use client::admin::{FeatureChange, UpgradeType};

use super::*;

/// The member's session and the leader's window outlive the member's place in the group.
#[tokio::test]
async fn a_reset_or_a_deletion_fences_a_window_that_is_still_loaded() {
    let queue = Queue::start(&[]).await;
    let admin = queue.client().admin();
    let start = BTreeMap::from([(partition(&name(TOPIC), 0), Offset(2))]);
    queue.write(5);
    let mut ada = queue.join("ada");
    ada.take(5);
    ada.acknowledge(0..5, AcknowledgeType::Accept);
    let refused = admin.alter_share_offsets(GROUP, &start).await.expect_err("it has a member");
    assert_eq!(refused.code(), Some(ErrorCode::NonEmptyGroup));
    assert!(admin.delete_groups(&[GROUP]).await.expect("a response")[0].1.is_err());
    ada.heartbeat(-1);
    admin.alter_share_offsets(GROUP, &start).await.expect("it is empty");
    assert_eq!(queue.progress().await, (Some(2), Some(3)));
    let mut bob = queue.join("bob");
    assert_eq!(bob.take(9), counted(2..5, 1));
    bob.heartbeat(-1);
    admin.delete_groups(&[GROUP]).await.expect("a response").remove(0).1.expect("it is deleted");
    assert_eq!(admin.list_groups().await.expect("a list"), []);
    let mut eve = queue.join("eve");
    assert_eq!(eve.take(9), counted(0..5, 1));
    assert_ne!(bob.try_acknowledge(2..5, AcknowledgeType::Accept), ErrorCode::None);
    eve.acknowledge(0..5, AcknowledgeType::Accept);
    eve.leave();
    admin
        .delete_share_offsets(GROUP, &[TOPIC])
        .await
        .expect("a response")
        .remove(0)
        .1
        .expect("they are deleted");
    assert_eq!(queue.progress().await, (None, None));
}

#[tokio::test]
async fn a_start_beyond_the_end_of_the_partition_is_explained() {
    let queue = Queue::start(&[]).await;
    let start = BTreeMap::from([(partition(&name(TOPIC), 0), Offset(3))]);
    queue.client().admin().alter_share_offsets(GROUP, &start).await.expect("it is empty");
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.assert_idle();
    let is_explained =
        || queue.run("group describe workers").contains("beyond the end").then_some(());
    wait::until("the reason", LIMIT, is_explained).expect("the leader gives it");
    queue.write(4);
    assert_eq!(ada.acquire_offsets(9), [3, 4]);
}

#[tokio::test]
async fn a_new_partition_is_read_from_its_start() {
    let queue = Queue::start(&[("share.auto.offset.reset", "latest")]).await;
    let mut ada = queue.join("ada");
    queue.client().admin().create_partitions(&name(TOPIC), 2).await.expect("another partition");
    let second = partition(&name(TOPIC), 1);
    queue
        .client()
        .write([Record::new(name(TOPIC), "job").partition(second.partition)])
        .await
        .expect("it is written");
    ada.join();
    let offsets = queue.client().admin().share_offsets(GROUP).await.expect("the offsets");
    assert_eq!((offsets[&second].start, offsets[&second].lag), (Some(Offset::ZERO), Some(1)));
}

#[tokio::test]
async fn settings_stay_within_the_limits_of_the_broker() {
    let queue = Queue::start(&[]).await;
    for (setting, reason) in [
        (
            ("share.delivery.count.limit", "1001"),
            "at most 1000 (the broker's group.share.max.delivery.count.limit)",
        ),
        (("share.session.timeout.ms", "45"), "at least 45000"),
        (("share.auto.offset.reset", "by_duration:1h"), "by_duration:PnDTnHnMn.nS"),
        (("share.delivery.delay.ms", "90000000"), "share.delivery.delay.max.ms"),
    ] {
        let refused = queue.set(&[setting]).await.expect_err(reason);
        assert!(
            refused.code() == Some(ErrorCode::InvalidConfig)
                && refused.to_string().contains(reason),
            "{refused}"
        );
    }
}

#[tokio::test]
async fn locks_and_deliveries_are_raised_and_limited_without_a_restart() {
    let queue = Queue::start(&[]).await;
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.take(1);
    let long = [("share.record.lock.duration.ms", "7200000"), ("share.delivery.count.limit", "40")];
    queue.set(&long).await.expect("they are valid");
    let await_lock = |ada: &mut Worker, lock| {
        let is_reported = || (ada.fetch(1, 10).acquisition_lock_timeout_ms == lock).then_some(());
        wait::until("the new lock", LIMIT, is_reported).expect("it applies");
    };
    await_lock(&mut ada, 7_200_000);
    for count in 2..=30 {
        ada.acknowledge(0..1, AcknowledgeType::Release);
        assert_eq!(ada.take(1), [(0, count)]);
    }
    queue.run("cluster config set group.share.max.record.lock.duration.ms=60000");
    await_lock(&mut ada, 60_000);
}

#[tokio::test]
async fn share_groups_need_their_feature() {
    let queue = Queue::start(&[]).await;
    let off = [FeatureChange { name: "share.version".into(), level: 0 }];
    queue
        .client()
        .admin()
        .update_features(&off, UpgradeType::SafeDowngrade, false)
        .await
        .expect("it is lowered");
    let mut ada = Worker {
        client: RawClient::connect(queue.broker.address()),
        member: "ada",
        topic: queue.id,
        epoch: 0,
    };
    assert_eq!(
        [ada.heartbeat(0).error_code, ada.fetch(1, 0).error_code].map(code),
        [ErrorCode::UnsupportedVersion; 2]
    );
}
