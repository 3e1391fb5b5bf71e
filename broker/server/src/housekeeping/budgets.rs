//! The tasks of the whole cluster, which the live broker with the lowest id runs: the budgets of topics, and the expiry of the trash.
//!
//! Two brokers may briefly both run them. That is harmless, because leaders and the controller check every request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::PurgeTopics;
use engine::metadata::{Image, Topic};
use engine::partition::budget::{Excess, oldest_segments};
use futures::future::join_all;
use protocol::extension::{
    self, DescribeSegments, Extension, NewStart, PartitionSegments, TrimToBudget,
};
use protocol::ids::{NodeId, TopicId};
use protocol::messages::DescribeClusterRequest;
use tokio::time::{sleep, timeout};
use tracing::info;

use crate::node::Broker;

/// The interval between two rounds.
const INTERVAL: Duration = Duration::from_secs(10);

/// The time that another broker may take to respond.
const RESPONSE_WAIT: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(super) async fn run(broker: &Arc<Broker>) {
    loop {
        sleep(INTERVAL).await;
        let image = broker.image();
        if image.brokers().active().next().is_some_and(|first| first.id == broker.node_id) {
            tokio::join!(enforce_budgets(broker, &image), expire_trash(broker, &image));
        }
    }
}

/// Sends a request to a broker. This broker calls `local` instead, since it may be unable to reach its own advertised address.
pub(super) async fn call<E: Extension>(
    broker: &Arc<Broker>,
    to: NodeId,
    request: E,
    local: fn(&Broker, &E) -> E::Response,
) -> Option<E::Response> {
    if to == broker.node_id {
        return broker.blocking(move |broker| local(broker, &request)).await.ok();
    }
    let request = DescribeClusterRequest::default()
        .with_unknown_tagged_fields(extension::encode(E::TAG, &request));
    let response =
        timeout(RESPONSE_WAIT, Box::pin(broker.peers.call_for_task("budgets", to, &request, 0)))
            .await;
    extension::decode(response.ok()?.ok()?.unknown_tagged_fields.remove(&E::TAG)?).ok()
}

async fn enforce_budgets(broker: &Arc<Broker>, image: &Arc<Image>) {
    let known = Arc::clone(image);
    let budgets = broker.blocking(move |broker| {
        let budget = |topic: &Arc<Topic>| {
            Some((
                topic.id,
                broker
                    .budget(
                        &known,
                        (&topic.name, topic.id),
                        &broker.resolve_topic(&known, &topic.name),
                    )
                    .bytes?,
            ))
        };
        known.topics().iter().filter_map(budget).collect::<BTreeMap<_, _>>()
    });
    let Some(budgets) = budgets.await.ok().filter(|budgets| !budgets.is_empty()) else { return };
    let ids: Vec<_> = image.brokers().active().map(|one| one.id).collect();
    let responses =
        join_all(ids.iter().map(|id| {
            call(broker, *id, DescribeSegments {}, |broker, _| broker.describe_segments())
        }))
        .await;
    // A partition whose leader does not respond counts as empty. One that a former leader reports too must count only once.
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
    let trim = |((leader, budget), partitions)| {
        call(broker, leader, TrimToBudget { budget, partitions }, Broker::trim_to_budget)
    };
    join_all(requests.into_iter().map(trim)).await;
}

async fn expire_trash(broker: &Broker, image: &Image) {
    let (now, delay) = (broker.platform.clock.now(), broker.config().topics.topic_delete_delay_ms);
    let expired = image
        .trash()
        .oldest_first()
        .into_iter()
        .take_while(|it| now.wall.get().saturating_sub(it.deleted_at.get()) >= delay);
    let topics: Vec<_> = expired.map(|it| (it.topic.id, it.deleted_at)).collect();
    if topics.is_empty() || !broker.peers.clock_check.is_trusted(now) {
        return;
    }
    for purged in broker
        .controller
        .submit_within(PurgeTopics { topics }, RESPONSE_WAIT)
        .await
        .into_iter()
        .flatten()
    {
        info!(topic = %purged.name, id = %purged.id, "purged a deleted topic, because topic.delete.delay.ms has passed");
    }
}
