//! The offsets and transactional ids that move with a switch.

use client::admin::{Committed, CommittedOffset, LinkAction, NewTopic};
use client::cluster::CoordinatorType;
use client::producer::{ProducerOptions, Record};
use protocol::ids::Offset;
use sapwood_tests::process::{Cluster, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

use super::{Joined, LIMIT};

impl Joined {
    fn offsets(&self, offset: i64) -> Committed {
        Committed::from([(partition(&self.topic, 0), CommittedOffset::at(Offset(offset)))])
    }

    /// Waits until a cluster lists a group.
    async fn await_group(client: &TestClient, group: &str) {
        let is_listed = async || {
            let listed = client.admin().list_groups().await;
            listed.is_ok_and(|groups| groups.iter().any(|it| it.group == group))
        };
        wait::until_async("the group", LIMIT, is_listed).await.expect("in time");
    }

    /// Asserts that a switch back fails for this reason.
    async fn assert_stays(&self, reason: &str) {
        let failed = self.try_change(LinkAction::SwitchBack, false).await;
        assert!(failed.iter().any(|check| check.text.contains(reason)), "{failed:?}");
    }
}

#[tokio::test]
#[ignore = "slow: waits for two rounds of copying offsets back"]
async fn an_offset_that_was_committed_at_the_source_is_not_rewound() {
    let link = Joined::start().await;
    link.here.write([link.record(0), link.record(1)]).await.expect("records");
    link.commit(1).await;
    link.change(LinkAction::Switch).await;
    link.source.admin().commit_offsets("readers", &link.offsets(2)).await.expect("a commit");
    // The second group arrives after the round that has copied the first one has ended.
    for group in ["first", "second"] {
        link.here.admin().commit_offsets(group, &link.offsets(1)).await.expect("a commit");
        Joined::await_group(&link.source, group).await;
    }
    assert_eq!(link.committed(&link.source).await, Some(2));
    link.assert_stays("\"readers\" in orders-0 (1 here, 2 at the source)").await;
    assert_eq!(link.committed(&link.source).await, Some(2));
}

#[tokio::test]
#[ignore = "slow: waits for rounds of copying offsets back"]
async fn a_rewind_and_a_deletion_after_the_switch_are_copied_back() {
    let link = Joined::start().await;
    link.here.write([link.record(0), link.record(1)]).await.expect("records");
    link.change(LinkAction::Switch).await;
    let await_copy = async |offset| {
        let is_copied = async || link.committed(&link.source).await == offset;
        wait::until_async("the offset", LIMIT, is_copied).await.expect("in time");
    };
    for offset in [2, 1] {
        link.commit(offset).await;
        await_copy(Some(offset)).await;
    }
    link.here.admin().delete_groups(&["readers"]).await.expect("a deletion");
    await_copy(None).await;
    link.change(LinkAction::Finish).await;
}

#[tokio::test]
#[ignore = "slow: switches"]
async fn a_switch_back_does_not_delete_records_that_the_source_has_deleted() {
    let link = Joined::start().await;
    link.here.write([link.record(0), link.record(1)]).await.expect("records");
    link.change(LinkAction::Switch).await;
    let before = [(partition(&link.topic, 0), Some(Offset(1)))].into();
    link.source.admin().delete_records(&before).await.expect("a deletion");
    link.assert_stays("would be deleted here: orders-0 (offsets 0 to 0)").await;
}

#[tokio::test]
#[ignore = "slow: creates transaction coordinators in two clusters"]
async fn a_newer_producer_at_the_source_prevents_the_finish() {
    let link = Joined::start().await;
    let start = async |client: &TestClient| {
        let options =
            ProducerOptions { transactional_id: Some("t".into()), ..ProducerOptions::default() };
        client.producer(options).expect("a producer").init_transactions().await.expect("an id");
    };
    start(&link.here).await;
    link.change(LinkAction::Switch).await;
    start(&link.source).await;
    let failed = link.try_change(LinkAction::Finish, false).await;
    assert!(failed.iter().any(|check| check.text.contains("have fenced those here")), "{failed:?}");
}

/// Regression: no broker listed the group, so the switch succeeded without its last commit.
#[tokio::test]
#[ignore = "slow: restarts a broker of the source"]
async fn a_switch_waits_for_a_group_whose_coordinator_is_down() {
    let mut cluster = Cluster::start_with(3, |_, properties| {
        properties.set("offsets.topic.replication.factor", "1");
    })
    .expect("a source");
    let client = TestClient::to(cluster.brokers[0].address()).cluster();
    let coordinator = client.coordinator_of(CoordinatorType::Group, "readers").await;
    let place = usize::try_from(coordinator.expect("a coordinator").get() - 1).expect("an index");
    let mut coordinator = cluster.brokers.remove(place);
    let link = Joined::of(cluster.brokers.remove(0), Sapwood::start().expect("a broker"), 1).await;
    link.here.write([link.record(0), link.record(1)]).await.expect("records");
    link.commit(1).await;
    Joined::await_group(&link.here, "readers").await;
    link.commit(2).await;
    coordinator.stop().expect("a clean stop");
    assert!(!link.try_change(LinkAction::Switch, false).await.is_empty());
    coordinator.restart().expect("a restart");
    link.change(LinkAction::Switch).await;
    assert_eq!(link.committed(&link.here).await, Some(2));
}

#[tokio::test]
#[ignore = "slow: waits until the checks give up"]
async fn a_switch_back_takes_no_transaction_away_from_a_topic_outside_the_link() {
    let link = Joined::start().await;
    let options =
        ProducerOptions { transactional_id: Some("old".into()), ..ProducerOptions::default() };
    link.here.producer(options).expect("a producer").init_transactions().await.expect("an id");
    link.change(LinkAction::Switch).await;
    let local = link.here.create(NewTopic::new("local").partitions(1)).await.expect("a topic");
    let record = || Record::new(local.clone(), "1");
    let known = link.here.leave_open("old", record()).await.expect("a transaction");
    link.assert_stays("does not know their producers: \"old\"").await;
    known.commit_transaction().await.expect("the transaction is still coordinated here");
    let _unknown = link.here.leave_open("new", record()).await.expect("a transaction");
    link.assert_stays("does not know their producers: \"new\"").await;
}
