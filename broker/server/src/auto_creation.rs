//! Topics that are created automatically: on first use, and the internal topics of coordinators.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, CreateTopics, NewTopic};
use protocol::ErrorCode;
use protocol::ids::{TopicId, TopicName};
use tracing::{info, warn};

use crate::context::NodeContext;
use crate::logs::Partitions;

/// The maximum time that a response waits for the partitions of a new topic to be opened. That
/// takes milliseconds. If it takes longer, the client is told to retry.
const HOSTED_WAIT: Duration = Duration::from_secs(5);

/// The maximum number of topics that a line in the log names.
const NAMED_MAX: usize = 10;

/// Lets the controller choose the number of partitions (KIP-464).
const DEFAULT: i32 = -1;

/// Creates topics automatically, and waits until their partitions are open.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TopicCreator<'a> {
    node: &'a NodeContext,
    partitions: &'a Partitions,
}

impl<'a> TopicCreator<'a> {
    pub(crate) fn new(node: &'a NodeContext, partitions: &'a Partitions) -> Self {
        Self { node, partitions }
    }

    /// Creates missing topics that a client has requested, with the default settings. Returns those
    /// that the controller has refused.
    pub(crate) async fn auto_create(self, names: Vec<TopicName>) -> Vec<(String, ApiError)> {
        let new_topic = |name: &TopicName| match &**name {
            TopicName::CONSUMER_OFFSETS => self.offsets_topic(),
            TopicName::TRANSACTION_STATE => self.transactions_topic(),
            TopicName::SHARE_GROUP_STATE => self.share_state_topic(),
            _ => self.plain_topic(name),
        };
        let refused = self.create(names.iter().map(new_topic).collect()).await;
        self.await_hosted(names).await;
        refused
    }

    /// Waits until this broker hosts the partitions of `names` that it should lead.
    pub(crate) async fn await_hosted(self, mut names: Vec<TopicName>) {
        let mut changed = self.partitions.registry.changed.subscribe();
        let hosted = changed.wait_for(|_| {
            // Each pass of the reconciler wakes this, so a topic that is ready is not checked
            // again.
            while names.pop_if(|name| self.hosts(name)).is_some() {}
            names.is_empty()
        });
        if tokio::time::timeout(HOSTED_WAIT, hosted).await.is_err() {
            let topics = listed(names.iter());
            warn!(topics, "the partitions of new topics are not open yet");
        }
    }

    /// Returns whether every partition of the topic that this broker should lead is served. True
    /// for a deleted topic.
    fn hosts(self, name: &TopicName) -> bool {
        let image = self.node.image();
        let Some(topic) = image.topic(name) else { return true };
        let topics = self.partitions.registry.topics();
        let led_here =
            topic.numbered().filter(|(_, partition)| partition.leader == Some(self.node.id));
        led_here.map(|(index, _)| index).all(|index| {
            let hosted = topics.by_id(topic.id).and_then(|hosted| hosted.partition(index));
            hosted.is_some_and(|hosted| hosted.lock_briefly().is_ok_and(|it| it.leader().is_ok()))
        })
    }

    /// Creates topics, and logs one line for each kind of outcome: a client may ask for thousands
    /// at once. Returns those that the controller has refused.
    pub(crate) async fn create(self, topics: Vec<NewTopic>) -> Vec<(String, ApiError)> {
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let outcomes = match self
            .node
            .controller
            .submit(CreateTopics { topics, validate_only: false })
            .await
        {
            Ok(outcomes) => outcomes,
            Err(error) => {
                let topics = listed(names.iter());
                warn!(topics, %error, "cannot create topics on first use");
                return Vec::new();
            }
        };
        let mut created = Vec::new();
        let mut refused = Vec::new();
        for (name, outcome) in names.iter().zip(outcomes) {
            match outcome {
                Ok(_) => created.push(name),
                // Another client created it first.
                Err(refusal) if refusal.code == ErrorCode::TopicAlreadyExists => {}
                Err(refusal) => refused.push((name.clone(), refusal)),
            }
        }
        if !created.is_empty() {
            info!(topics = listed(created.into_iter()), "created topics on first use");
        }
        if let Some((_, refusal)) = refused.first() {
            let topics = listed(refused.iter().map(|(name, _)| name));
            warn!(topics, %refusal, "cannot create topics on first use");
        }
        refused
    }

    /// Returns the topic for committed offsets. It is compacted and kept forever, and has the
    /// configured number of partitions. Its replication factor is capped at the number of brokers,
    /// so that a single broker needs no extra settings.
    fn offsets_topic(self) -> NewTopic {
        let groups = &self.node.config().groups;
        let partitions = groups.offsets_topic_num_partitions;
        let replication_factor = groups.offsets_topic_replication_factor;
        let segment_bytes = groups.offsets_topic_segment_bytes;
        self.coordinators_topic(
            TopicName::CONSUMER_OFFSETS,
            partitions,
            replication_factor,
            segment_bytes,
        )
    }

    /// Returns the topic for transaction state. It has few records, but losing one could undo a
    /// commit or abort decision, so it must be replicated if the cluster has several brokers.
    fn transactions_topic(self) -> NewTopic {
        let transactions = &self.node.config().transactions;
        let topic = self.coordinators_topic(
            TopicName::TRANSACTION_STATE,
            transactions.transaction_state_log_num_partitions,
            transactions.transaction_state_log_replication_factor,
            transactions.transaction_state_log_segment_bytes,
        );
        with_min_isr(topic, transactions.transaction_state_log_min_isr)
    }

    /// Returns the topic for the state of share groups. Its records are changes, so it is never
    /// compacted: its coordinators prune it.
    fn share_state_topic(self) -> NewTopic {
        let queues = &self.node.config().queues;
        let mut topic = self.coordinators_topic(
            TopicName::SHARE_GROUP_STATE,
            queues.state_topic_num_partitions,
            queues.state_topic_replication_factor,
            queues.state_topic_segment_bytes,
        );
        topic.configs.retain(|(key, _)| **key != *"cleanup.policy");
        topic.configs.extend([
            set("cleanup.policy", "delete"),
            set("retention.ms", "-1"),
            set("retention.bytes", "-1"),
        ]);
        with_min_isr(topic, queues.state_topic_min_isr.into())
    }

    /// Returns the topic of the schema registry. It has as many replicas as the committed offsets,
    /// and one of three may fail.
    pub(crate) fn schemas_topic(self) -> NewTopic {
        let groups = &self.node.config().groups;
        let mut topic = self.coordinators_topic(
            TopicName::SCHEMAS,
            1,
            groups.offsets_topic_replication_factor,
            groups.offsets_topic_segment_bytes,
        );
        topic.configs.push(set("unclean.leader.election.enable", "false"));
        let min_isr = if topic.replication_factor >= 3 { 2 } else { 1 };
        with_min_isr(topic, min_isr)
    }

    fn coordinators_topic(
        self,
        name: &str,
        partitions: i32,
        replication_factor: i16,
        segment_bytes: usize,
    ) -> NewTopic {
        let brokers =
            i16::try_from(self.node.image().brokers().active().count()).unwrap_or(i16::MAX);
        // 1 MiB is the smallest valid `segment.bytes`, and creating an internal topic must not
        // fail.
        let segment_bytes = segment_bytes.max(1 << 20);
        NewTopic {
            partitions,
            replication_factor: replication_factor.min(brokers.max(1)),
            configs: vec![
                set("cleanup.policy", "compact"),
                set("compression.type", "producer"),
                set("segment.bytes", &segment_bytes.to_string()),
            ],
            ..self.plain_topic(name)
        }
    }

    pub(crate) fn plain_topic(self, name: &str) -> NewTopic {
        NewTopic {
            name: name.to_owned(),
            id: TopicId(self.node.platform.random.uuid()),
            partitions: DEFAULT,
            replication_factor: -1,
            assignments: Vec::new(),
            configs: Vec::new(),
        }
    }
}

fn set(key: &str, value: &str) -> (Arc<str>, Option<Arc<str>>) {
    (key.into(), Some(value.into()))
}

/// Sets `min.insync.replicas`, but not above the replication factor.
fn with_min_isr(mut topic: NewTopic, min_isr: i32) -> NewTopic {
    let min_isr = min_isr.min(topic.replication_factor.into());
    topic.configs.push(set("min.insync.replicas", &min_isr.to_string()));
    topic
}

/// Formats topics for a log line: the first few names, and a count of the rest.
fn listed<T: fmt::Display>(topics: impl ExactSizeIterator<Item = T>) -> String {
    let others = topics.len().saturating_sub(NAMED_MAX);
    let named: Vec<String> = topics.take(NAMED_MAX).map(|topic| topic.to_string()).collect();
    let named = named.join(", ");
    if others == 0 { named } else { format!("{named} and {others} more") }
}
