//! The share group `workers` and the streams group `counter`, for the tests that move them between
//! clusters and releases.

use std::net::SocketAddr;
use std::time::Duration;

use client::admin::{ConfigChange, Resource};
use client::producer::Record;
use client::share::{AcknowledgeType, Delivery, ShareConsumer, ShareOptions};
use protocol::ids::TopicName;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::streams::{StreamsGroupHeartbeatRequest, Subtopology, Topology};
use protocol::messages::{FindCoordinatorRequest, GroupId, OffsetCommitRequest};
use protocol::{StrBytes, fields};
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::{TestClient, partition};

pub(crate) const WORKERS: &str = "workers";
pub(crate) const COUNTER: &str = "counter";
pub(crate) const EARLIEST: (&str, &str) = ("share.auto.offset.reset", "earliest");
const LIMIT: Duration = Duration::from_secs(90);

/// Lets a single node of either program have both types of groups, and start them quickly.
pub(crate) fn prepare(node: &mut Properties) {
    node.set("share.coordinator.state.topic.num.partitions", "1")
        .set("share.coordinator.state.topic.replication.factor", "1")
        .set("share.coordinator.state.topic.min.isr", "1")
        .set("group.streams.initial.rebalance.delay.ms", "0");
}

/// Sets a key of a group. An empty value deletes it.
pub(crate) async fn set(client: &TestClient, group: &str, (key, value): (&str, &str)) {
    let change =
        if value.is_empty() { ConfigChange::Delete } else { ConfigChange::Set(value.into()) };
    let group = Resource::Group(group.into());
    let changes = [(key.to_owned(), change)];
    client.admin().alter_configs(&group, &changes, false).await.expect("a valid setting");
}

pub(crate) async fn setting(client: &TestClient, group: &str, key: &str) -> Option<String> {
    let group = Resource::Group(group.into());
    let entries = client.admin().describe_configs_with_synonyms(&group).await.expect("settings");
    entries.into_iter().find(|entry| entry.name == key)?.value
}

pub(crate) async fn write(client: &TestClient, topic: &TopicName, count: usize) {
    client.write(vec![Record::new(topic.clone(), "job"); count]).await.expect("records");
}

/// A member of the share group, with the records that it holds.
pub(crate) struct Worker {
    consumer: ShareConsumer,
    pub(crate) held: Vec<Delivery>,
}

impl Worker {
    /// Joins the group, and asserts that it gets the records with these offsets first.
    pub(crate) async fn acquire(client: &TestClient, topic: &TopicName, offsets: &[i64]) -> Self {
        let options = ShareOptions::in_group(WORKERS);
        let mut consumer = ShareConsumer::new(&client.cluster(), options, vec![topic.clone()]);
        let mut held = Vec::new();
        let has_all = async || {
            held.extend(consumer.poll(Duration::from_millis(200)).await.expect("no error"));
            held.len() >= offsets.len()
        };
        drop(wait::until_async("the records", LIMIT, has_all).await);
        assert_eq!(held.iter().map(|it| it.record.offset.get()).collect::<Vec<_>>(), offsets);
        Self { consumer, held }
    }

    /// Gives these records this acknowledgement, accepts the others, and leaves.
    pub(crate) async fn leave(mut self, acknowledge_type: AcknowledgeType, offsets: &[i64]) {
        for delivery in &self.held {
            let is_named = offsets.contains(&delivery.record.offset.get());
            self.consumer.acknowledge(
                delivery,
                if is_named { acknowledge_type } else { AcknowledgeType::Accept },
            );
        }
        self.consumer.close().await.expect("the acknowledgements are stored");
    }
}

/// A member of the streams group, which has the task of the first partition.
pub(crate) struct Counter {
    client: RawClient,
    next: StreamsGroupHeartbeatRequest,
    topic: StrBytes,
}

impl Counter {
    pub(crate) fn join(address: SocketAddr, topic: &TopicName) -> Self {
        let mut client = RawClient::connect(address);
        let topic = fields::text(topic);
        let source_topics = vec![topic.clone()];
        let subtopology =
            Subtopology { subtopology_id: "0".into(), source_topics, ..Default::default() };
        let mut next = StreamsGroupHeartbeatRequest {
            group_id: COUNTER.into(),
            member_id: "member".into(),
            process_id: Some("process".into()),
            rebalance_timeout_ms: 60_000,
            topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        };
        let mut last = None;
        let joined = wait::until("a task", LIMIT, || {
            let found = client.call(3, &FindCoordinatorRequest::default().with_key(COUNTER.into()));
            client = RawClient::connect(format!("{}:{}", found.host, found.port).parse().ok()?);
            let response = last.insert(client.call(0, &next));
            if response.error_code == 0 {
                (next.member_epoch, next.topology) = (response.member_epoch, None);
            }
            response.active_tasks.take().filter(|tasks| !tasks.is_empty())
        });
        assert!(joined.is_ok(), "{last:?}");
        Self { client, next, topic }
    }

    /// Commits an offset, and leaves.
    pub(crate) fn leave_at(mut self, offset: i64) {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(self.topic.into())
            .with_partitions(vec![partition]);
        let commit = OffsetCommitRequest::default()
            .with_group_id(GroupId(COUNTER.into()))
            .with_member_id(self.next.member_id.clone())
            .with_generation_id_or_member_epoch(self.next.member_epoch)
            .with_topics(vec![topic]);
        assert_eq!(self.client.call(9, &commit).topics[0].partitions[0].error_code, 0);
        self.next.member_epoch = -1;
        assert_eq!(self.client.call(0, &self.next).error_code, 0);
    }

    /// Returns the offset that the group has committed.
    pub(crate) async fn offset(client: &TestClient, topic: &TopicName) -> Option<i64> {
        let mut offsets = client.admin().committed_offsets(COUNTER).await.expect("offsets");
        offsets.remove(&partition(topic, 0)).flatten().map(|it| it.offset.get())
    }
}
