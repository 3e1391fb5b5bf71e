//! Topics that are created automatically: on first use, and the internal topics of coordinators.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use engine::controller::{
    ApiError, CreateTopics, CreatedTopic, NewTopic, STILL_FORMING, SubmitError, system_min_in_sync,
};
use protocol::ErrorCode;
use protocol::ids::{TopicId, TopicName};
use protocol::system_topics::SystemTopic;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::context::NodeContext;
use crate::logs::Partitions;

/// The maximum time that a response waits for the partitions of a new topic to be opened. That
/// takes milliseconds. If it takes longer, the client is told to retry.
const HOSTED_WAIT: Duration = Duration::from_secs(5);

/// The maximum time that a creation on first use waits for the cluster to form. The client's other
/// requests wait meanwhile, and it asks again.
const FORMING_WAIT: Duration = Duration::from_secs(5);

/// The interval at which a creation is repeated while the cluster is forming.
const FORMING_BACKOFF: Duration = Duration::from_millis(100);

/// The outcome for each topic of a request.
type Outcomes = Vec<Result<CreatedTopic, ApiError>>;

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
        let mut plain = Vec::new();
        let mut refused = Vec::new();
        for name in &names {
            let Some(topic) = SystemTopic::named(name).filter(|_| name.is_internal()) else {
                plain.push(self.plain_topic(name));
                continue;
            };
            let outcomes = self.create_system_topic(topic).await;
            refused.extend(log_outcomes(&[name.to_string()], outcomes));
        }
        if !plain.is_empty() {
            refused.extend(self.create(plain).await);
        }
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

    /// Creates topics, and logs the outcomes. Returns the topics that the controller has refused.
    pub(crate) async fn create(self, topics: Vec<NewTopic>) -> Vec<(String, ApiError)> {
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let request = CreateTopics { topics, validate_only: false };
        log_outcomes(&names, self.submit(request, FORMING_WAIT).await)
    }

    /// Submits a request to the controller. While the cluster is forming, repeats it for the topics
    /// that have to wait, for `wait` at most.
    pub(crate) async fn submit(
        self,
        request: CreateTopics,
        wait: Duration,
    ) -> Result<Outcomes, SubmitError> {
        let deadline = Instant::now() + wait;
        let mut outcomes = self.node.controller.submit(request.clone()).await?;
        while Instant::now() < deadline {
            let mut topics = Vec::new();
            let mut waiting = Vec::new();
            for (topic, outcome) in request.topics.iter().zip(&mut outcomes) {
                if outcome.as_ref().is_err_and(|refusal| refusal.code == STILL_FORMING) {
                    topics.push(topic.clone());
                    waiting.push(outcome);
                }
            }
            if topics.is_empty() {
                break;
            }
            sleep(FORMING_BACKOFF).await;
            let repeated = CreateTopics { topics, validate_only: request.validate_only };
            // An error must not hide the topics that have been created already.
            let decided = match self.node.controller.submit(repeated).await {
                Ok(decided) => decided,
                Err(error) => vec![Err(error.into()); waiting.len()],
            };
            for (outcome, decided) in waiting.into_iter().zip(decided) {
                *outcome = decided;
            }
        }
        Ok(outcomes)
    }

    /// Creates a system topic with its configured replication factor. A cluster that has formed
    /// with fewer brokers gets one replica on each, so that a single broker needs no settings.
    pub(crate) async fn create_system_topic(
        self,
        topic: SystemTopic,
    ) -> Result<Outcomes, SubmitError> {
        let request = |brokers: i16| CreateTopics {
            topics: vec![self.system_topic(topic, brokers)],
            validate_only: false,
        };
        let outcomes = self.submit(request(i16::MAX), FORMING_WAIT).await?;
        if !matches!(&outcomes[..], [Err(refusal)] if refusal.code == ErrorCode::InvalidReplicationFactor)
        {
            return Ok(outcomes);
        }
        // After the reply, the image has every broker that the controller has counted. Fenced ones
        // get replicas too, or an outage would leave the topic with a single copy.
        let brokers = i16::try_from(self.node.image().brokers().len()).unwrap_or(i16::MAX);
        self.submit(request(brokers.max(1)), FORMING_WAIT).await
    }

    /// Returns a system topic with at most one replica for each of this many brokers.
    fn system_topic(self, topic: SystemTopic, brokers: i16) -> NewTopic {
        let config = self.node.config();
        let groups = &config.groups;
        let offsets_factor = groups.offsets_topic_replication_factor.min(brokers);
        let offsets_bytes = groups.offsets_topic_segment_bytes;
        let name = topic.name();
        let min_isr = own_min_isr(topic, &self.node.settings.load());
        match topic {
            SystemTopic::ConsumerOffsets => {
                let partitions = groups.offsets_topic_num_partitions;
                self.compacted_topic(name, partitions, offsets_factor, offsets_bytes)
            }
            // It has few records, but losing one could undo a commit or abort decision.
            SystemTopic::TransactionState => {
                let transactions = &config.transactions;
                let topic = self.compacted_topic(
                    name,
                    transactions.transaction_state_log_num_partitions,
                    transactions.transaction_state_log_replication_factor.min(brokers),
                    transactions.transaction_state_log_segment_bytes,
                );
                with_min_isr(topic, min_isr)
            }
            // Its records are changes, so it is never compacted: its coordinators prune it.
            SystemTopic::ShareGroupState => {
                let queues = &config.queues;
                let mut topic = self.compacted_topic(
                    name,
                    queues.state_topic_num_partitions,
                    queues.state_topic_replication_factor.min(brokers),
                    queues.state_topic_segment_bytes,
                );
                topic.configs.retain(|(key, _)| **key != *"cleanup.policy");
                topic.configs.extend([
                    set("cleanup.policy", "delete"),
                    set("retention.ms", "-1"),
                    set("retention.bytes", "-1"),
                ]);
                with_min_isr(topic, min_isr)
            }
            SystemTopic::Schemas => {
                let mut topic = self.compacted_topic(name, 1, offsets_factor, offsets_bytes);
                topic.configs.push(set("unclean.leader.election.enable", "false"));
                with_min_isr(topic, min_isr)
            }
            SystemTopic::ZooKeeper => unreachable!("the ZooKeeper service creates its own topic"),
        }
    }

    fn compacted_topic(
        self,
        name: &str,
        partitions: i32,
        replication_factor: i16,
        segment_bytes: usize,
    ) -> NewTopic {
        // 1 MiB is the smallest valid `segment.bytes`, and creating an internal topic must not
        // fail.
        let segment_bytes = segment_bytes.max(1 << 20);
        NewTopic {
            partitions,
            replication_factor,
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

/// Returns the value of the broker key for a system topic's minimum ISR, if it has one that is set.
pub(crate) fn own_min_isr(topic: SystemTopic, settings: &Settings) -> Option<i32> {
    let config = settings.broker();
    let (key, value) = match topic {
        SystemTopic::TransactionState => {
            ("transaction.state.log.min.isr", config.transactions.transaction_state_log_min_isr)
        }
        SystemTopic::ShareGroupState => {
            ("share.coordinator.state.topic.min.isr", config.queues.state_topic_min_isr.into())
        }
        SystemTopic::ConsumerOffsets | SystemTopic::Schemas | SystemTopic::ZooKeeper => {
            return None;
        }
    };
    settings.layers().get(key).map(|_| value)
}

/// Sets `min.insync.replicas`, so that the topic does not inherit it.
fn with_min_isr(mut topic: NewTopic, configured: Option<i32>) -> NewTopic {
    let replicas = usize::try_from(topic.replication_factor).unwrap_or(1);
    topic.configs.push(set("min.insync.replicas", &system_min_in_sync(configured, replicas)));
    topic
}

/// Logs one line for each kind of outcome, because a client may ask for thousands of topics at
/// once. Returns the topics that the controller has refused.
fn log_outcomes(
    names: &[String],
    outcomes: Result<Outcomes, SubmitError>,
) -> Vec<(String, ApiError)> {
    let outcomes = match outcomes {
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

/// Formats topics for a log line: the first few names, and a count of the rest.
fn listed<T: fmt::Display>(topics: impl ExactSizeIterator<Item = T>) -> String {
    let others = topics.len().saturating_sub(NAMED_MAX);
    let named: Vec<String> = topics.take(NAMED_MAX).map(|topic| topic.to_string()).collect();
    let named = named.join(", ");
    if others == 0 { named } else { format!("{named} and {others} more") }
}
