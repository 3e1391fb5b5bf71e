//! Switches that are abandoned, and copying back after the source has been down or written to.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use client::admin::{
    Acl, AclFilter, ConfigChange, LinkAction, LinkChange, LinkDescription, LinkState, Resource,
};
use client::producer::{ProducerOptions, Record};
use protocol::ids::PartitionIndex;
use sapwood_tests::process::{ran, wait};
use sapwood_tests::test_client::{TestClient, partition};

use super::{Joined, LIMIT};

impl Joined {
    async fn describe(&self) -> LinkDescription {
        self.here.admin().describe_links(Some("old")).await.expect("the link").remove(0)
    }

    pub(super) async fn source_acls(&self) -> Vec<Acl> {
        self.source.admin().describe_acls(&AclFilter::default()).await.expect("the ACLs")
    }

    /// Starts a switch, which an open transaction delays, and kills the broker during the hold. Returns false if the switch ended first.
    pub(super) async fn kill_during_hold(&mut self, fence: bool) -> bool {
        let acls = if fence { self.source_acls().await } else { Vec::new() };
        let producer = self.here.leave_open("t", self.record(-1)).await.expect("a transaction");
        let holding = async {
            // The switch occupies the ordinary connection.
            let watcher = TestClient::to(self.brokers[1].address());
            loop {
                let links = watcher.admin().describe_links(Some("old")).await.expect("the link");
                // The fence for one user has an entry and a marker.
                if links[0].topics[0].state == LinkState::Switching
                    && (!fence || self.source_acls().await.len() == acls.len() + 2)
                {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let (admin, action) = (self.here.admin(), LinkAction::Switch);
        let change = LinkChange { link: "old".into(), action, fence, ..LinkChange::default() };
        let is_held = tokio::select! {
            _ = admin.change_link(change) => false,
            () = holding => true,
        };
        if is_held {
            self.brokers[1].kill();
            self.brokers[1].restart().expect("a restart");
        }
        producer.abort_transaction().await.expect("the transaction ends");
        is_held
    }
}

/// Regression test: after a power failure, a consumer moved back to the end of the copy, and read records twice.
#[tokio::test]
async fn a_joined_copy_reports_its_end_only_once_it_has_caught_up() {
    use protocol::messages::OffsetForLeaderEpochRequest;
    use protocol::messages::offset_for_leader_epoch_request::{
        OffsetForLeaderPartition, OffsetForLeaderTopic,
    };

    let mut link = Joined::start().await;
    link.here.write([link.record(0)]).await.expect("a record");
    link.await_ends(1).await;
    link.brokers.iter_mut().for_each(|broker| broker.kill());
    link.brokers[1].restart().expect("a restart");
    let wanted =
        OffsetForLeaderPartition::default().with_current_leader_epoch(-1).with_leader_epoch(0);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(protocol::StrBytes::from("orders").into())
        .with_partitions(vec![wanted]);
    let (request, here) = (
        OffsetForLeaderEpochRequest::default().with_topics(vec![topic]),
        TestClient::to(link.brokers[1].address()),
    );
    let end = async || {
        let response = here
            .cluster()
            .any()
            .await
            .expect("a connection")
            .call(&request)
            .await
            .expect("a response");
        response.topics[0].partitions[0].end_offset
    };
    assert_eq!(end().await, -1);
    link.brokers[0].restart().expect("a restart");
    wait::until_async("the end", LIMIT, async || end().await == 1).await.expect("in time");
}

#[tokio::test]
#[ignore = "slow: waits until a hold expires"]
async fn the_hold_of_an_abandoned_switch_expires_and_loses_nothing() {
    let mut link = Joined::start().await;
    link.here.write([link.record(0)]).await.expect("a record");
    wait::until_async("a hold", LIMIT, async || link.kill_during_hold(false).await)
        .await
        .expect("in time");
    link.here.write([link.record(1)]).await.expect("the write waits for the end of the hold");
    assert_eq!(link.describe().await.topics[0].state, LinkState::Joined);
    assert_eq!(link.values(&link.source).await, [0, 1]);
    link.change(LinkAction::Switch).await;
    assert_eq!(link.values(&link.here).await, [0, 1]);
}

#[tokio::test]
#[ignore = "slow: restarts the source"]
async fn copying_back_catches_up_with_many_small_batches_after_the_source_was_down() {
    let mut link = Joined::with_partitions(3).await;
    link.change(LinkAction::Switch).await;
    link.brokers[0].kill();
    let options = ProducerOptions { batch_bytes: 1, ..ProducerOptions::default() };
    let producer = link.here.producer(options).expect("a producer");
    let mut deliveries = Vec::new();
    for number in 0..600_i32 {
        let record = link.record(number.into()).partition(PartitionIndex(number % 3));
        deliveries.push(producer.send(record).await.expect("room for the record"));
    }
    for delivery in deliveries {
        delivery.await.expect("the source is not needed");
    }
    link.brokers[0].restart().expect("a restart");
    link.change(LinkAction::SwitchBack).await;
    producer.write(link.record(600).partition(PartitionIndex(0))).await.expect("its next sequence");
    let copied = link.source.read_all(&link.topic, 3).await.expect("records");
    for index in 0..3 {
        let values = copied[&partition(&link.topic, index)].iter();
        let values: Vec<_> = values.map(|it| it.value.clone().expect("a value")).collect();
        let expected: Vec<_> = (index..=600).step_by(3).map(|it| it.to_string()).collect();
        assert_eq!(values, expected);
    }
}

#[tokio::test]
#[ignore = "slow: waits for the periodic check of the source"]
async fn a_write_to_the_source_after_the_switch_is_reported_and_rules_out_switching_back() {
    let link = Joined::start().await;
    link.change(LinkAction::Switch).await;
    link.here.write([link.record(0)]).await.expect("a record");
    link.await_ends(1).await;
    link.source.write([link.record(-1)]).await.expect("a stray record");
    let is_reported =
        async || link.describe().await.problems.iter().any(|it| it.contains("another producer"));
    wait::until_async("a report", LIMIT, is_reported).await.expect("in time");
    // Both logs now have the same length, but not the same records.
    link.here.write([link.record(1)]).await.expect("this cluster continues");
    let failed = link.try_change(LinkAction::SwitchBack, false).await;
    assert!(failed.iter().any(|check| check.text.contains("another producer")), "{failed:?}");
    assert_eq!(link.values(&link.here).await, [0, 1]);
}

/// Regression: the record after the rejected one was sent without waiting, and took its offset.
#[tokio::test]
#[ignore = "slow: restarts the source"]
async fn copying_back_waits_at_a_batch_that_is_too_large_for_the_source() {
    let mut link = Joined::start().await;
    link.change(LinkAction::Switch).await;
    let topic = Resource::Topic("orders".into());
    let limit = |change| [("max.message.bytes".to_owned(), change)];
    let lower = limit(ConfigChange::Set("500".into()));
    link.source.admin().alter_configs(&topic, &lower, false).await.expect("a lower limit");
    link.brokers[0].kill();
    let large = Record::new(link.topic.clone(), format!("{:01000}", 2));
    for record in [link.record(0), link.record(1), large, link.record(3)] {
        link.here.write([record]).await.expect("the source is not needed");
    }
    link.brokers[0].restart().expect("a restart");
    let is_reported =
        async || link.describe().await.problems.iter().any(|it| it.contains("write offset 2"));
    wait::until_async("a report", LIMIT, is_reported).await.expect("in time");
    assert_eq!(link.values(&link.source).await, [0, 1]);
    let default = limit(ConfigChange::Delete);
    link.source.admin().alter_configs(&topic, &default, false).await.expect("the default limit");
    link.await_ends(4).await;
    assert_eq!(link.values(&link.source).await, [0, 1, 2, 3]);
}

/// Regression: the copy took a log that ended with its own batch for aligned, and went on with lag 0.
#[tokio::test]
#[ignore = "slow: switches twice, and restarts both sides"]
async fn a_source_that_loses_a_batch_after_a_switch_back_stops_the_copy() {
    for replacements in [1, 2, 0] {
        let mut link = Joined::start().await;
        link.change(LinkAction::Switch).await;
        link.here.write([link.record(0)]).await.expect("a record");
        link.await_ends(1).await;
        let dir = link.brokers[0].properties().log_dir().to_owned();
        let backup = tempfile::tempdir().expect("a directory");
        let copy = |from: &Path, to: &Path| {
            let mut copy = Command::new("cp");
            ran("cp", copy.arg("-a").arg(from.join("orders-0")).arg(to), LIMIT).expect("a copy");
        };
        link.brokers[0].stop().expect("a clean shutdown");
        copy(&dir, backup.path());
        link.brokers[0].restart().expect("a restart");
        link.here.write([link.record(1)]).await.expect("a record");
        link.change(LinkAction::SwitchBack).await;

        link.brokers.iter_mut().for_each(|broker| _ = broker.stop().expect("a clean shutdown"));
        std::fs::remove_dir_all(dir.join("orders-0")).expect("the log is removed");
        copy(backup.path(), &dir);
        link.brokers[0].restart().expect("a restart");
        for _ in 0..replacements {
            link.source.write([link.record(-1)]).await.expect("another record");
        }
        link.brokers[1].restart().expect("a restart");
        link.here = TestClient::to(link.brokers[1].address());
        let has_stopped = async || link.describe().await.topics[0].stopped.is_some();
        wait::until_async("the copy to stop", LIMIT, has_stopped).await.expect("in time");
        link.change(LinkAction::Leave).await;
        assert_eq!(link.here.extent(&partition(&link.topic, 0)).await.expect("offsets"), (0, 2));
    }
}
