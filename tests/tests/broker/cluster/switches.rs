//! Switches links whose source is another Sapwood cluster. Those from Apache Kafka are in
//! `clients/link`.

mod fence;
mod queues;

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use client::admin::{
    Committed, CommittedOffset, LinkAction, LinkChange, LinkCheck, LinkSpec, LinkState, NewTopic,
};
use client::cluster::CoordinatorType;
use client::offsets::Isolation;
use client::producer::Record;
use protocol::ids::{LeaderEpoch, Offset, TopicName};
use sapwood_tests::process::{Child, Cluster, Sapwood, binary, run_sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);

/// Two clusters, and a link that copies a topic with one partition.
struct Linked {
    source: TestClient,
    target: TestClient,
    topic: TopicName,
    /// The source, unless it is Apache Kafka, and the broker with the link.
    brokers: Vec<Sapwood>,
}

impl Linked {
    async fn start() -> Self {
        let old = Sapwood::start().expect("a source");
        Self::of(old, Sapwood::start().expect("a broker")).await
    }

    /// Creates the topic at `old`, and the link at `new`.
    async fn of(old: Sapwood, new: Sapwood) -> Self {
        Self::between([old.address(), new.address()], vec![old, new]).await
    }

    async fn between([old, new]: [SocketAddr; 2], brokers: Vec<Sapwood>) -> Self {
        let source = TestClient::to(old);
        let target = TestClient::to(new);
        let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
        let bootstrap = old.to_string();
        let spec = LinkSpec { name: "old".into(), bootstrap, ..LinkSpec::default() };
        target.admin().create_link(spec).await.expect("the link is created");
        let linked = Self { source, target, topic, brokers };
        linked.await_ends(0).await;
        linked
    }

    /// Returns the failed checks of a change.
    async fn try_change(&self, action: LinkAction, dry_run: bool) -> Vec<LinkCheck> {
        let change = LinkChange { link: "old".into(), action, dry_run, ..LinkChange::default() };
        let checks = self.target.admin().change_link(change).await.expect("the change is valid");
        checks.into_iter().filter(|check| !check.passed).collect()
    }

    /// Makes a change. Like `--wait`, it tries again until the checks pass.
    async fn change(&self, action: LinkAction) {
        let mut failed = Vec::new();
        let has_changed = async || {
            failed = self.try_change(action, false).await;
            failed.is_empty()
        };
        let changed = wait::until_async("the change", LIMIT, has_changed).await;
        assert!(changed.is_ok(), "{action}: {failed:?}");
    }

    async fn assert_refuses(&self, action: LinkAction, reason: &str) {
        let failed = self.try_change(action, true).await;
        assert!(failed.iter().any(|check| check.text.contains(reason)), "{action}: {failed:?}");
    }

    async fn state(&self) -> LinkState {
        self.target.admin().describe_links(Some("old")).await.expect("the link")[0].state
    }

    fn record(&self, number: i64) -> Record {
        Record::new(self.topic.clone(), number.to_string())
    }

    /// Waits until both logs end at this offset.
    async fn await_ends(&self, end: i64) {
        let topic_partition = partition(&self.topic, 0);
        for client in [&self.source, &self.target] {
            let has_all = async || {
                client.offset_bounds(&topic_partition).await.is_ok_and(|found| found.1 == end)
            };
            wait::until_async("the end of the log", LIMIT, has_all).await.expect("in time");
        }
    }

    /// Returns the values of the committed records here.
    async fn values(&self) -> Vec<i64> {
        let read = self.target.read_as(&self.topic, 1, Isolation::ReadCommitted).await;
        let records = read.expect("records").into_values().flatten();
        let values = records.map(|record| record.value.expect("a value"));
        values.map(|value| String::from_utf8_lossy(&value).parse().expect("a number")).collect()
    }

    /// Commits an offset at the source, and returns it.
    async fn commit(&self, offset: i64) -> CommittedOffset {
        let leader_epoch = LeaderEpoch(0);
        let committed = CommittedOffset { leader_epoch, ..CommittedOffset::at(Offset(offset)) };
        let offsets = Committed::from([(partition(&self.topic, 0), committed.clone())]);
        self.source.admin().commit_offsets("readers", &offsets).await.expect("a commit");
        committed
    }

    async fn committed_here(&self) -> Option<CommittedOffset> {
        let mut offsets = self.target.admin().committed_offsets("readers").await.expect("offsets");
        offsets.remove(&partition(&self.topic, 0)).flatten()
    }
}

#[tokio::test]
async fn a_switch_waits_for_the_clients_and_moves_records_offsets_and_transactions() {
    let link = Linked::start().await;
    let aborted = link.source.leave_open("t", link.record(-1)).await.expect("a transaction");
    aborted.abort_transaction().await.expect("an abort");
    let open = link.source.leave_open("t", link.record(0)).await.expect("a transaction");
    link.assert_refuses(
        LinkAction::Switch,
        "are open at the source: \"t\", orders-0 from offset 2",
    )
    .await;
    let address = link.brokers[1].address().to_string();
    let unfenced = run_sapwood(&address, "link switch old --fence --dry-run");
    assert!(unfenced.expect_err("it has no ACLs").to_string().contains("without --fence"));
    open.commit_transaction().await.expect("a commit");
    let committed = link.commit(3).await;
    assert_eq!(link.state().await, LinkState::Copying);

    link.change(LinkAction::Switch).await;
    assert_eq!(link.committed_here().await, Some(committed));
    let restarted = link.target.leave_open("t", link.record(1)).await.expect("a transaction");
    restarted.commit_transaction().await.expect("a commit");
    let has_all = async || link.values().await == [0, 1];
    wait::until_async("the last marker", LIMIT, has_all).await.expect("each record is there once");
    assert_eq!(link.try_change(LinkAction::Finish, true).await, []);

    link.commit(4).await;
    let further = "\"readers\" in orders-0 (3 here, 4 at the source)";
    link.assert_refuses(LinkAction::Finish, further).await;
    // The log here is now the longer one, which must not hide the record.
    link.source.write([link.record(-1)]).await.expect("a stray record");
    link.assert_refuses(LinkAction::Finish, "since the switch: orders-0 (offsets 4 to 4)").await;
}

#[tokio::test]
#[ignore = "slow: waits until the checks give up"]
async fn a_producer_at_the_source_prevents_the_switch_even_if_it_pauses() {
    let link = Linked::start().await;
    link.source.write([link.record(0)]).await.expect("a record");
    link.await_ends(1).await;
    let writing = async {
        loop {
            tokio::time::sleep(Duration::from_secs(2)).await;
            link.source.write([link.record(0)]).await.expect("a record");
        }
    };
    let failed = tokio::select! {
        failed = link.try_change(LinkAction::Switch, false) => failed,
        () = writing => unreachable!("the producer does not stop"),
    };
    assert!(failed.iter().any(|check| check.text.contains("orders-0 (producer id ")), "{failed:?}");
    assert_eq!(link.state().await, LinkState::Copying);
}

/// Regression: the coordinator rejected the handover, which concluded that the group had moved.
#[tokio::test]
#[ignore = "slow: waits for a group to form"]
async fn a_group_with_members_here_prevents_the_switch_until_it_can_take_its_offsets() {
    let link = Linked::start().await;
    link.source.write([link.record(0), link.record(1)]).await.expect("records");
    link.target.create(NewTopic::new("local").partitions(1)).await.expect("a topic");
    let dir = tempfile::tempdir().expect("a directory");
    let mut consume = Command::new(binary().expect("the binary"));
    consume.args(["topic", "consume", "local", "-g", "readers", "-b"]);
    consume.arg(link.brokers[1].address().to_string());
    let member = Child::start("a member", &mut consume, &dir.path().join("log"));
    let mut member = member.expect("it starts");
    let has_joined = async || {
        let group = link.target.admin().describe_any_group("readers").await;
        group.is_ok_and(|group| group.state == "Stable")
    };
    wait::until_async("the member", LIMIT, has_joined).await.expect("in time");
    let committed = link.commit(2).await;
    let blocked = "members here: \"readers\" in orders-0 (none here, 2 at the source)";
    link.assert_refuses(LinkAction::Switch, blocked).await;
    member.stop(LIMIT).expect("it leaves");
    link.change(LinkAction::Switch).await;
    assert_eq!(link.committed_here().await, Some(committed));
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
    let index = usize::try_from(coordinator.expect("a coordinator").get() - 1).expect("an index");
    let mut coordinator = cluster.brokers.remove(index);
    let link = Linked::of(cluster.brokers.remove(0), Sapwood::start().expect("a broker")).await;
    link.source.write([link.record(0), link.record(1)]).await.expect("records");
    link.commit(1).await;
    let is_copied = async || link.committed_here().await.is_some();
    wait::until_async("the first offset", LIMIT, is_copied).await.expect("in time");
    let last = link.commit(2).await;
    coordinator.stop().expect("a clean stop");
    assert!(!link.try_change(LinkAction::Switch, false).await.is_empty());
    coordinator.restart().expect("a restart");
    link.change(LinkAction::Switch).await;
    assert_eq!(link.committed_here().await, Some(last));
}

#[tokio::test]
#[ignore = "slow: switches, and waits for compaction"]
async fn a_copy_is_compacted_from_the_switch_on_and_its_link_can_still_finish() {
    let old = Sapwood::start().expect("a source");
    let new = Sapwood::start_with(|properties| {
        properties.set("log.cleaner.backoff.ms", "100");
    });
    let link = Linked::of(old, new.expect("a broker")).await;
    let settings = "-c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0";
    let source = link.brokers[0].address().to_string();
    run_sapwood(&source, &format!("topic alter orders {settings}")).expect("the settings");
    link.source.write([link.record(0).key("same")]).await.expect("a record");
    link.change(LinkAction::Switch).await;
    let is_compacted = async || {
        link.target.write([link.record(1).key("same")]).await.expect("a record");
        !link.values().await.contains(&0)
    };
    wait::until_async("compaction", LIMIT, is_compacted).await.expect("in time");
    assert_eq!(link.try_change(LinkAction::Finish, false).await, []);
}
