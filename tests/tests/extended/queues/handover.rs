//! Planned changes of leader. Previously, each of them dropped the locks, so another worker got a
//! record that was being worked on.

use client::cluster::TopicSelection;
use protocol::ids::NodeId;
use protocol::messages::ElectLeadersRequest;
use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::fixtures::replicas::{self, nodes};
use sapwood_tests::process::{Cluster, signal};

use super::*;

/// Three brokers. Broker 1 leads a topic with two records of one key, and Ada holds the first.
struct Fixture {
    cluster: Cluster,
    client: TestClient,
    ada: Worker,
}

impl Fixture {
    async fn start(settings: &[(&str, &str)]) -> Self {
        let cluster = Cluster::start_with(3, |id, properties| {
            short_timeouts(id, properties);
            for (key, value) in settings.iter() {
                _ = properties.set(key, value);
            }
        })
        .expect("a cluster");
        let client = TestClient::to(cluster.brokers[2].address());
        let run = |words: &str| run_sapwood(&cluster.bootstrap(), words).expect(words);
        run(&format!("topic create {TOPIC} --replica-assignment 1:2:3"));
        run(&format!(
            "group config set {GROUP} share.auto.offset.reset=earliest share.key.order=true share.record.lock.duration.ms=600000"
        ));
        client.write([job("a"), job("a")]).await.expect("records");
        let view = client.cluster().require(&[name(TOPIC)]).await.expect("metadata");
        let topic = view.topics[&name(TOPIC)].id.0;
        let is_assigned = |id| {
            let mut member = worker(&cluster, id, "ada", topic);
            let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![text(GROUP)]);
            member.client.call(6, &find);
            member.heartbeat(0).assignment.is_some_and(|it| !it.topic_partitions.is_empty())
        };
        wait::until("an assignment", LIMIT, || (1..=3).find(|id| is_assigned(*id))).expect("one");
        let mut ada = worker(&cluster, 1, "ada", topic);
        assert_eq!(ada.take(9), [(0, 1)]);
        Self { cluster, client, ada }
    }

    fn bob_at(&self, id: i32) -> Worker {
        worker(&self.cluster, id, "bob", self.ada.topic)
    }

    fn run(&self, words: &str) -> String {
        run_sapwood(&self.cluster.brokers[2].address().to_string(), words).expect(words)
    }

    async fn reassign(&self, replicas: &[i32]) {
        let moves = [(partition(&name(TOPIC), 0), nodes(replicas))];
        self.client.admin().reassign(&moves).await.expect("it begins");
    }

    /// Runs the preferred elections, and returns the result for the topic.
    fn elect(&self, timeout_ms: i32) -> ErrorCode {
        let request =
            ElectLeadersRequest::default().with_topic_partitions(None).with_timeout_ms(timeout_ms);
        let response = RawClient::connect(self.cluster.brokers[2].address()).call(2, &request);
        let topic =
            response.replica_election_results.iter().find(|result| result.topic.as_str() == TOPIC);
        code(topic.expect("the topic needs an election").partition_result[0].error_code)
    }

    async fn leader(&self) -> Option<i32> {
        let view = self.client.cluster().refresh(TopicSelection::one(&name(TOPIC))).await.ok()?;
        view.partition(&partition(&name(TOPIC), 0))?.leader.map(NodeId::get)
    }

    /// Waits until broker 1 says that it has paused the partition, which it must still lead.
    async fn await_pause(&self) {
        let is_paused = async || {
            assert_eq!(self.leader().await, Some(1), "the partition has moved at once");
            let queues = self.client.admin().describe_queues(GROUP).await.expect("the queues");
            let mut blockers = queues.items.iter().flat_map(|it| &it.1.blockers);
            blockers.any(|reason| reason.contains("group.share.handover.timeout.ms"))
        };
        wait::until_async("the pause", LIMIT, is_paused).await.expect("the leader explains it");
    }

    async fn await_move(&self) {
        let client = TestClient::to(self.cluster.brokers[1].address());
        replicas::until(&client, &name(TOPIC), |leader, _| leader == Some(NodeId(2))).await;
    }

    /// Waits until broker 2 leads, and checks the first records that it delivers. Its high
    /// watermark may be behind at first.
    async fn assert_after_the_move(&self, expected: &[(i64, i16)]) {
        self.await_move().await;
        let mut bob = self.bob_at(2);
        let mut all = Vec::new();
        let has_enough = || {
            let response = bob.fetch(9, 1_000);
            if results(&response).any(|it| !it.acquired_records.is_empty()) {
                all.extend(acquired(&response));
            }
            (all.len() >= expected.len()).then_some(())
        };
        wait::until("records", LIMIT, has_enough).expect("the new leader delivers");
        assert_eq!(all, expected);
    }
}

fn worker(cluster: &Cluster, id: i32, member: &'static str, topic: Uuid) -> Worker {
    let client = RawClient::connect(cluster.brokers[id as usize - 1].address());
    Worker { client, member, topic, epoch: 0 }
}

fn job(key: &'static str) -> Record {
    Record::new(name(TOPIC), "job").key(key)
}

/// Defines a test for each way to move the partition to broker 2.
macro_rules! moves {
    ($($name:ident: $settings:expr, |$fixture:ident| $begin:expr;)+) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            let mut $fixture = Fixture::start(&$settings).await;
            $begin;
            $fixture.await_pause().await;
            $fixture.client.write([job("b")]).await.expect("producers are served");
            $fixture.bob_at(1).assert_idle();
            assert_eq!($fixture.leader().await, Some(1));
            $fixture.ada.acknowledge(0..1, AcknowledgeType::Accept);
            $fixture.assert_after_the_move(&[(1, 1), (2, 1)]).await;
        }
    )+};
}

moves! {
    an_election_waits_for_the_locks: [], |fixture| {
        fixture.reassign(&[2, 1, 3]).await;
        assert_eq!(fixture.elect(100), ErrorCode::RequestTimedOut);
        assert!(fixture.run("topic elect jobs --timeout 6s").contains("share groups have finished"));
    };
    an_automatic_election_waits_for_the_locks:
        [("auto.leader.rebalance.enable", "true"), ("leader.imbalance.check.interval.seconds", "1")],
        |fixture| fixture.reassign(&[2, 1, 3]).await;
    a_reassignment_waits_for_the_locks: [], |fixture| fixture.reassign(&[2, 3]).await;
    a_stopping_broker_gives_up_its_other_partitions_and_waits_for_the_locks: [], |fixture| {
        let other = replicas::create(&fixture.client, 1, &[1, 2, 3], 1).await;
        signal::terminate(fixture.cluster.brokers[0].pid());
        replicas::until(&fixture.client, &other, |leader, _| leader == Some(NodeId(2))).await;
    };
}

#[tokio::test(flavor = "multi_thread")]
async fn an_election_that_ends_in_time_succeeds() {
    let mut fixture = Fixture::start(&[]).await;
    fixture.ada.acknowledge(0..1, AcknowledgeType::Accept);
    fixture.reassign(&[2, 1, 3]).await;
    assert_eq!(fixture.elect(60_000), ErrorCode::None);
    fixture.assert_after_the_move(&[(1, 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_cannot_hold_up_a_move_beyond_the_limit() {
    let mut fixture = Fixture::start(&[]).await;
    fixture.reassign(&[2, 3]).await;
    fixture.await_pause().await;
    fixture.ada.acknowledge(0..1, AcknowledgeType::Renew);
    fixture.run("cluster config set group.share.handover.timeout.ms=500");
    fixture.assert_after_the_move(&[(0, 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_signal_ends_the_wait_of_a_stopping_broker() {
    let mut fixture = Fixture::start(&[]).await;
    signal::terminate(fixture.cluster.brokers[0].pid());
    fixture.await_pause().await;
    assert!(fixture.cluster.brokers[0].stop().expect("it stops").success());
    assert!(fixture.cluster.brokers[0].child().output().contains("waiting for share groups to"));
    fixture.assert_after_the_move(&[(0, 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn delivery_resumes_when_a_move_is_cancelled() {
    let mut fixture = Fixture::start(&[]).await;
    fixture.reassign(&[2, 3]).await;
    fixture.await_pause().await;
    fixture.client.write([job("b")]).await.expect("a record");
    fixture.reassign(&[1, 2, 3]).await;
    assert_eq!(fixture.bob_at(1).take(9), [(2, 1)]);
    fixture.ada.acknowledge(0..1, AcknowledgeType::Accept);
    assert_eq!(fixture.ada.take(1), [(1, 1)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_epoch_of_the_same_leader_keeps_the_locks_and_stores_the_outcomes() {
    let mut fixture = Fixture::start(&[]).await;
    fixture.reassign(&[1, 2]).await;
    let client = TestClient::to(fixture.cluster.brokers[0].address());
    replicas::until(&client, &name(TOPIC), |_, in_sync| in_sync.len() == 2).await;
    fixture.client.write([job("b"), job("b")]).await.expect("records");
    let mut bob = fixture.bob_at(1);
    assert_eq!(bob.take(9), [(2, 1)]);
    bob.acknowledge(2..3, AcknowledgeType::Accept);
    fixture.ada.acknowledge(0..1, AcknowledgeType::Accept);
    fixture.cluster.brokers[0].kill();
    fixture.await_move().await;
    fixture.cluster.brokers[0].restart().expect("it starts");
    fixture.assert_after_the_move(&[(1, 1), (3, 1)]).await;
}
