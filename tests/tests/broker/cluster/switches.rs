//! Joins and switches links whose source is another Sapwood cluster. The tests with Apache Kafka as the source are in `compat`.

mod failures;
mod handover;
mod members;
mod old_clients;
mod queues;
mod relay;
mod rights;

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use client::admin::{
    Committed, CommittedOffset, LinkAction, LinkChange, LinkCheck, LinkSpec, NewTopic,
};
use client::offsets::Isolation;
use client::producer::{ProducerOptions, Record};
use protocol::ids::{Offset, TopicName};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);

/// Two brokers, and a joined topic.
struct Joined {
    source: TestClient,
    here: TestClient,
    topic: TopicName,
    /// The source, unless it is Apache Kafka, and the broker with the link.
    brokers: Vec<Sapwood>,
}

impl Joined {
    async fn start() -> Self {
        Self::with_partitions(1).await
    }

    async fn with_partitions(count: i32) -> Self {
        let (old, new) = (Sapwood::start().expect("a source"), Sapwood::start().expect("a broker"));
        Self::of(old, new, count).await
    }

    /// Creates the topic at `old`, and joins it at `new`.
    async fn of(old: Sapwood, new: Sapwood, count: i32) -> Self {
        Self::between([old.address(), new.address()], vec![old, new], count).await
    }

    async fn between([old, new]: [SocketAddr; 2], brokers: Vec<Sapwood>, count: i32) -> Self {
        let (source, here) = (TestClient::to(old), TestClient::to(new));
        let topic =
            source.create(NewTopic::new("orders").partitions(count)).await.expect("a topic");
        let bootstrap = old.to_string();
        let spec = LinkSpec { name: "old".into(), bootstrap, ..LinkSpec::default() };
        here.admin().create_link(spec).await.expect("the link is created");
        let joined = Self { source, here, topic, brokers };
        joined.await_ends(0).await;
        joined.change(LinkAction::Join).await;
        joined
    }

    /// Returns the failed checks of a change.
    async fn try_change(&self, action: LinkAction, dry_run: bool) -> Vec<LinkCheck> {
        let change = LinkChange { link: "old".into(), action, dry_run, ..LinkChange::default() };
        let checks = self.here.admin().change_link(change).await.expect("the change is valid");
        checks.into_iter().filter(|check| !check.passed).collect()
    }

    /// Makes a change. Like `--wait`, it tries again, because a switch gives up if a busy machine cannot finish it within the hold.
    async fn change(&self, action: LinkAction) {
        let mut failed = Vec::new();
        let has_changed = async || {
            failed = self.try_change(action, false).await;
            failed.is_empty()
        };
        let changed = wait::until_async("the change", LIMIT, has_changed).await;
        assert!(changed.is_ok(), "{action}: {failed:?}");
    }

    fn record(&self, number: i64) -> Record {
        Record::new(self.topic.clone(), number.to_string())
    }

    /// Waits until both logs end at this offset.
    async fn await_ends(&self, end: i64) {
        let of = partition(&self.topic, 0);
        for client in [&self.source, &self.here] {
            let has_all = async || client.extent(&of).await.is_ok_and(|found| found.1 == end);
            wait::until_async("the end of the log", LIMIT, has_all).await.expect("in time");
        }
    }

    /// Returns the values of the committed records.
    async fn values(&self, client: &TestClient) -> Vec<i64> {
        let read = client.read_as(&self.topic, 1, Isolation::ReadCommitted).await.expect("records");
        let values = read.into_values().flatten().map(|record| record.value.expect("a value"));
        values.map(|value| String::from_utf8_lossy(&value).parse().expect("a number")).collect()
    }

    async fn commit(&self, offset: i64) {
        let offset = CommittedOffset::at(Offset(offset));
        let offsets = Committed::from([(partition(&self.topic, 0), offset)]);
        self.here.admin().commit_offsets("readers", &offsets).await.expect("a commit");
    }

    async fn committed(&self, client: &TestClient) -> Option<i64> {
        let mut offsets = client.admin().committed_offsets("readers").await.expect("offsets");
        offsets.remove(&partition(&self.topic, 0)).flatten().map(|it| it.offset.get())
    }

    /// Writes numbered records one by one while `work` runs, and once more after it. Returns their number.
    async fn write_during(&self, options: ProducerOptions, work: impl Future<Output = ()>) -> i64 {
        let is_transactional = options.transactional_id.is_some();
        let (producer, is_done) =
            (self.here.producer(options).expect("a producer"), Cell::new(false));
        if is_transactional {
            producer.init_transactions().await.expect("a producer id");
        }
        let writing = async {
            let mut count = 0;
            loop {
                let is_last = is_done.get();
                if is_transactional {
                    producer.begin_transaction().expect("a transaction");
                }
                producer.write(self.record(count)).await.expect("no write fails");
                if is_transactional {
                    producer.commit_transaction().await.expect("no commit fails");
                }
                count += 1;
                if is_last {
                    return count;
                }
            }
        };
        let working = async {
            work.await;
            is_done.set(true);
        };
        tokio::join!(writing, working).0
    }
}

#[tokio::test]
async fn a_producer_continues_through_a_switch_and_both_clusters_get_each_record_once() {
    let link = Joined::start().await;
    let count =
        link.write_during(ProducerOptions::default(), link.change(LinkAction::Switch)).await;
    link.await_ends(count).await;
    for client in [&link.source, &link.here] {
        assert_eq!(link.values(client).await, (0..count).collect::<Vec<_>>());
    }
}

#[tokio::test]
#[ignore = "slow: switches three times"]
async fn records_and_offsets_follow_a_link_that_switches_back_and_forth() {
    let link = Joined::start().await;
    link.here.write([link.record(-1), link.record(-1), link.record(-1)]).await.expect("records");
    let switching = async {
        link.commit(1).await;
        assert_eq!(link.committed(&link.source).await, Some(1), "the commit is forwarded");
        link.change(LinkAction::Switch).await;
        assert_eq!(link.committed(&link.here).await, Some(1), "the offset is handed over");
        link.commit(2).await;
        link.change(LinkAction::SwitchBack).await;
        assert_eq!(link.committed(&link.source).await, Some(2), "the offset is handed back");
        link.change(LinkAction::Switch).await;
    };
    let count = link.write_during(ProducerOptions::default(), Box::pin(switching)).await;
    link.await_ends(3 + count).await;
    for client in [&link.source, &link.here] {
        assert_eq!(link.values(client).await[3..], (0..count).collect::<Vec<_>>());
    }
    link.change(LinkAction::Finish).await;
}

#[tokio::test]
#[ignore = "slow: creates transaction coordinators in two clusters"]
async fn a_transactional_producer_continues_through_a_switch_and_rules_out_switching_back() {
    let link = Joined::start().await;
    let options =
        ProducerOptions { transactional_id: Some("t".into()), ..ProducerOptions::default() };
    let count = link.write_during(options, link.change(LinkAction::Switch)).await;
    let has_all = async || link.values(&link.here).await == (0..count).collect::<Vec<_>>();
    wait::until_async("the last marker", LIMIT, has_all)
        .await
        .expect("each record is committed once");
    let is_reported = async || {
        let failed = link.try_change(LinkAction::SwitchBack, true).await;
        failed.iter().any(|check| check.text.contains("belongs to a transaction"))
    };
    wait::until_async("the obstacle", LIMIT, is_reported).await.expect("the reason is reported");
}

#[tokio::test]
#[ignore = "slow: waits until the checks give up"]
async fn a_producer_at_the_source_prevents_the_switch() {
    let (link, is_done) = (Joined::start().await, Cell::new(false));
    let producer = link.source.producer(ProducerOptions::default()).expect("a producer");
    producer.write(link.record(0)).await.expect("a direct write");
    let writing = async {
        while !is_done.get() {
            producer.write(link.record(0)).await.expect("a direct write");
        }
    };
    let switching = async {
        let failed = link.try_change(LinkAction::Switch, false).await;
        is_done.set(true);
        failed
    };
    let ((), failed) = tokio::join!(writing, switching);
    assert!(failed.iter().any(|check| check.text.contains("orders-0 (producer id ")), "{failed:?}");
    link.here.write([link.record(1)]).await.expect("the topic is still joined");
    assert_eq!(link.values(&link.source).await.last(), Some(&1));
}
