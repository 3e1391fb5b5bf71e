//! The budgets of topics, which the live broker with the lowest id enforces.
//!
//! Two brokers may briefly both do that. It is harmless, because leaders check every request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{Image, Topic};
use engine::partition::budget::{Excess, oldest_segments};
use futures::future::join_all;
use protocol::extension::{DescribeSegments, Extension, NewStart, PartitionSegments, TrimToBudget};
use protocol::ids::{NodeId, TopicId};
use tokio::time::timeout;

use crate::logs::Partitions;

/// The interval between two rounds.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time that another broker may take to respond.
const RESPONSE_WAIT: Duration = Duration::from_secs(2);

/// The `retention.topic.bytes` of the topics that have one.
type Budgets = BTreeMap<TopicId, i64>;

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>) {
    loop {
        partitions.ticks.wait(INTERVAL).await;
        let image = partitions.image();
        if !is_lowest_live_broker(&partitions, &image) {
            continue;
        }
        let budgets = partitions.blocking(|partitions| collect_budgets(partitions)).await;
        if let Some(budgets) = budgets.ok().filter(|budgets| !budgets.is_empty()) {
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
    let budget = |topic: &Arc<Topic>| {
        let config = partitions.resolve_topic(&image, &topic.name);
        Some((topic.id, partitions.policy(&topic.name, &config).budget_bytes?))
    };
    let limited = partitions.evictable_topics(&image, |policy| policy.budget_bytes.is_some());
    limited.into_iter().filter_map(budget).collect()
}

async fn enforce_budgets(partitions: &Arc<Partitions>, image: &Image, budgets: &Budgets) {
    let ids: Vec<_> = image.brokers().active().map(|one| one.id).collect();
    let responses = join_all(ids.iter().map(|id| {
        call(partitions, *id, DescribeSegments {}, |partitions, _| partitions.describe_segments())
    }))
    .await;
    // A partition whose leader does not respond counts as empty. One that a former leader reports
    // too must count only once.
    let mut topics = BTreeMap::<TopicId, BTreeMap<i32, (NodeId, PartitionSegments)>>::new();
    let mut reported: Vec<_> = ids
        .into_iter()
        .zip(responses)
        .flat_map(|(id, all)| all.into_iter().flatten().map(move |it| (id, it)))
        .collect();
    reported.sort_by_key(|(_, it)| it.leader_epoch);
    for (leader, log) in reported {
        topics.entry(TopicId(log.topic_id)).or_default().insert(log.partition, (leader, log));
    }
    let mut requests = BTreeMap::<_, Vec<_>>::new();
    for (logs, budget) in topics.iter().filter_map(|(id, logs)| Some((logs, *budgets.get(id)?))) {
        let excess = logs.values().map(|(_, log)| log.bytes).fold(-budget, i64::saturating_add);
        let starts = oldest_segments(
            &Vec::from_iter(logs.values().map(|(_, log)| &log.segments[..])),
            Excess::AtMost(excess),
        );
        for ((leader, log), start) in
            logs.values().zip(starts).filter_map(|(log, start)| Some((log, start?.get())))
        {
            let new = NewStart {
                topic_id: log.topic_id,
                partition: log.partition,
                leader_epoch: log.leader_epoch,
                start,
            };
            requests.entry((*leader, budget)).or_default().push(new);
        }
    }
    let trim = |((leader, budget), starts)| {
        call(
            partitions,
            leader,
            TrimToBudget { budget, partitions: starts },
            Partitions::trim_to_budget,
        )
    };
    join_all(requests.into_iter().map(trim)).await;
}
