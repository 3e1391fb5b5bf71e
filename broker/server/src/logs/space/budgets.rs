//! The budgets of topics (`retention.topic.bytes`), which the live broker with the lowest id
//! enforces.
//!
//! Two brokers may briefly both do that. It is harmless, because leaders check every request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Image;
use engine::partition::budget::{Excess, oldest_segments};
use futures::future::join_all;
use protocol::extension::{DescribeSegments, Extension, NewStart, PartitionSegments, TrimToBudget};
use protocol::ids::{NodeId, TopicId};
use tokio::time::timeout;

use crate::logs::Partitions;

/// The interval between two passes.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time that another broker may take to respond.
const RESPONSE_WAIT: Duration = Duration::from_secs(2);

/// The `retention.topic.bytes` of the topics that have one.
type Budgets = BTreeMap<TopicId, i64>;

/// The partitions of one topic by their index, each with the leader that has described it.
type TopicSegments = BTreeMap<i32, (NodeId, PartitionSegments)>;

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>) {
    loop {
        partitions.ticks.wait(INTERVAL).await;
        let image = partitions.image();
        if !is_lowest_live_broker(&partitions, &image) {
            continue;
        }
        let budgets = partitions.blocking(|partitions| collect_budgets(partitions)).await;
        if let Ok(budgets) = budgets
            && !budgets.is_empty()
        {
            enforce_budgets(&partitions, &image, &budgets).await;
        }
    }
}

/// Returns whether this broker runs the tasks of the whole cluster.
pub(super) fn is_lowest_live_broker(partitions: &Partitions, image: &Image) -> bool {
    image.brokers().is_lowest_live_broker(partitions.node.id)
}

/// Sends a request to a broker. This broker calls `local` instead, since it may be unable to reach
/// its own advertised address.
pub(super) async fn call<E: Extension>(
    partitions: &Arc<Partitions>,
    to: NodeId,
    request: E,
    local: fn(&Partitions, &E) -> E::Response,
) -> Option<E::Response> {
    if to == partitions.node.id {
        return partitions.blocking(move |partitions| local(partitions, &request)).await.ok();
    }
    let response = Box::pin(partitions.node.peers.call_for_task("budgets", to, &request, 0));
    timeout(RESPONSE_WAIT, response).await.ok()?.ok()?.content
}

fn collect_budgets(partitions: &Partitions) -> Budgets {
    let image = partitions.image();
    let mut budgets = Budgets::new();
    for topic in partitions.evictable_topics(&image, |policy| policy.budget_bytes.is_some()) {
        let config = partitions.resolve_topic(&image, &topic.name);
        if let Some(budget) = partitions.policy(&topic.name, &config).budget_bytes {
            budgets.insert(topic.id, budget);
        }
    }
    budgets
}

/// Deletes the oldest segments of each topic that exceeds its budget, across all its partitions.
async fn enforce_budgets(partitions: &Arc<Partitions>, image: &Image, budgets: &Budgets) {
    let mut starts_by_leader = BTreeMap::<(NodeId, i64), Vec<NewStart>>::new();
    for (topic_id, logs) in describe_topics(partitions, image).await {
        let Some(&budget) = budgets.get(&topic_id) else { continue };
        for (leader, start) in plan_trims(&logs, budget) {
            starts_by_leader.entry((leader, budget)).or_default().push(start);
        }
    }

    // A request that is lost is planned again in the next pass.
    let mut requests = Vec::new();
    for ((leader, budget), starts) in starts_by_leader {
        let request = TrimToBudget { budget, partitions: starts };
        requests.push(call(partitions, leader, request, Partitions::trim_to_budget));
    }
    join_all(requests).await;
}

/// Asks all live brokers for the segments of the partitions that they lead. A partition whose
/// leader does not respond counts as empty.
async fn describe_topics(
    partitions: &Arc<Partitions>,
    image: &Image,
) -> BTreeMap<TopicId, TopicSegments> {
    let brokers: Vec<NodeId> = image.brokers().active().map(|broker| broker.id).collect();
    let mut requests = Vec::new();
    for &broker in &brokers {
        requests.push(call(partitions, broker, DescribeSegments {}, |partitions, _| {
            partitions.describe_segments()
        }));
    }
    let responses = join_all(requests).await;

    let mut reported = Vec::new();
    for (broker, response) in brokers.into_iter().zip(responses) {
        for log in response.unwrap_or_default() {
            reported.push((broker, log));
        }
    }
    // A former leader may report a partition too. The report with the highest epoch replaces the
    // others, so that the partition counts only once.
    reported.sort_by_key(|(_, log)| log.leader_epoch);
    let mut topics = BTreeMap::<TopicId, TopicSegments>::new();
    for (leader, log) in reported {
        topics.entry(TopicId(log.topic_id)).or_default().insert(log.partition, (leader, log));
    }
    topics
}

/// Returns the new log starts for a topic, each with the leader to ask. They never take the topic
/// below its budget.
fn plan_trims(logs: &TopicSegments, budget: i64) -> Vec<(NodeId, NewStart)> {
    let mut excess = -budget;
    let mut segments = Vec::new();
    for (_, log) in logs.values() {
        excess = excess.saturating_add(log.bytes);
        segments.push(&log.segments[..]);
    }
    let starts = oldest_segments(&segments, Excess::AtMost(excess));
    assert_eq!(starts.len(), logs.len(), "each start belongs to the partition at its index");

    let mut trims = Vec::new();
    for ((leader, log), start) in logs.values().zip(starts) {
        let Some(start) = start else { continue };
        let start = NewStart {
            topic_id: log.topic_id,
            partition: log.partition,
            leader_epoch: log.leader_epoch,
            start: start.get(),
        };
        trims.push((*leader, start));
    }
    trims
}
