//! The topics of a run.

use std::time::Duration;

use client::Error;
use client::admin::{Admin, NewTopic};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

use super::plan::{COPIES, EVENTS, EVENTS_PARTITIONS, METRICS, METRICS_PARTITIONS, SETTINGS};

/// The number of partitions of each coordinator's topic.
pub(super) const COORDINATORS: i32 = 3;

pub(super) fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("a valid topic name")
}

/// Returns the partitions whose records are checked at the end.
pub(super) fn partitions() -> impl Iterator<Item = TopicPartition> {
    events(EVENTS).chain([TopicPartition { topic: topic(SETTINGS), partition: PartitionIndex(0) }])
}

/// Returns the partitions of the `events` topic or of the `copies` topic, which have the same
/// partition count.
pub(super) fn events(name: &str) -> impl Iterator<Item = TopicPartition> + use<> {
    partitions_of(name, EVENTS_PARTITIONS)
}

pub(super) fn partitions_of(
    name: &str,
    count: i32,
) -> impl Iterator<Item = TopicPartition> + use<> {
    let topic = topic(name);
    (0..count)
        .map(move |index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) })
}

/// Returns all partitions that the operator may change, including those of the coordinators.
pub(super) fn used_partitions(has_transactions: bool, has_queue: bool) -> Vec<TopicPartition> {
    let metrics = partitions_of(METRICS, METRICS_PARTITIONS);
    let offsets = partitions_of(TopicName::CONSUMER_OFFSETS, COORDINATORS);
    let transactions = partitions_of(TopicName::TRANSACTION_STATE, COORDINATORS);
    let shares = partitions_of(TopicName::SHARE_GROUP_STATE, COORDINATORS).filter(|_| has_queue);
    let all = partitions().chain(metrics).chain(offsets).chain(shares);
    all.chain(transactions.chain(events(COPIES)).filter(|_| has_transactions)).collect()
}

pub(super) async fn make_topics(admin: &Admin, retention: Option<Duration>) -> Result<(), Error> {
    let metrics = NewTopic::new(METRICS).partitions(METRICS_PARTITIONS);
    let metrics = match retention {
        Some(retention) => metrics.config("retention.ms", retention.as_millis().to_string()),
        None => metrics,
    };
    let topics = [
        metrics,
        NewTopic::new(EVENTS).partitions(EVENTS_PARTITIONS),
        NewTopic::new(COPIES).partitions(EVENTS_PARTITIONS),
        NewTopic::new(SETTINGS)
            .partitions(1)
            .config("cleanup.policy", "compact")
            .config("min.cleanable.dirty.ratio", "0.01"),
    ];
    admin
        .create_topics(&topics, false)
        .await?
        .into_iter()
        .try_for_each(|(_, created)| created.map(drop))
}
