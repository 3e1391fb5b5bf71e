//! The operator, who makes only planned changes.

use std::time::Duration;

use anyhow::Result;
use client::admin::{ConfigChange, ReplicationFactor, Resource};
use engine::metadata::Partition;
use futures::future::try_join_all;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::{Instant, sleep};

use super::Queue;
use super::plan::{DEAD_LETTER_ENABLE_KEY, DEAD_LETTER_TOPIC_KEY, DEAD_LETTERS, GROUP};
use crate::sim::partial::harness::Harness;

const MOVES: usize = 3;
const OPERATOR: u32 = 3;

/// A change that gives a partition a new leader epoch.
#[derive(Clone, Copy, Debug)]
pub(super) enum Move {
    Election,
    /// A reassignment removes the leader.
    Reassignment,
    FollowerRemoval,
    /// The leader shuts down, and starts again.
    Restart,
}

impl Move {
    const ALL: [Self; 4] =
        [Self::Election, Self::Reassignment, Self::FollowerRemoval, Self::Restart];

    /// Returns its name in the statistics, if a job runs when it begins.
    fn name(self) -> &'static str {
        match self {
            Self::Election => "election during a job",
            Self::Reassignment => "reassignment during a job",
            Self::FollowerRemoval => "removal of a follower during a job",
            Self::Restart => "restart during a job",
        }
    }
}

/// Moves some leaders, preferably while their jobs run.
pub(super) async fn move_leaders(harness: &mut Harness, queue: &Queue) -> Result<()> {
    for _ in (0..MOVES).filter(|_| queue.plan.brokers > 1) {
        sleep(Duration::from_millis(harness.rng.random_range(2_000..8_000))).await;
        let planned_move = *Move::ALL.choose(&mut harness.rng).expect("not empty");
        let mut partitions: Vec<_> =
            queue.plan.partitions().sample(&mut harness.rng, 3).cloned().collect();
        let is_busy = |topic_partition: &TopicPartition| {
            queue.model().is_any_running(|job| job.topic_partition == *topic_partition)
        };
        if let Some(busy) = queue.plan.partitions().into_iter().find(is_busy) {
            queue.model().count(planned_move.name());
            partitions.retain(|topic_partition| *topic_partition != busy);
            partitions.insert(0, busy);
        }
        Box::pin(carry_out(harness, queue, planned_move, &partitions)).await?;
    }
    Ok(())
}

/// Makes a move, and waits until all replicas are back in sync. A restart concerns the leader of
/// the first partition.
pub(super) async fn carry_out(
    harness: &mut Harness,
    queue: &Queue,
    planned_move: Move,
    partitions: &[TopicPartition],
) -> Result<()> {
    harness.log_event(format!("the operator begins: {planned_move:?} of {partitions:?}"));
    queue.model().begin_move();
    match planned_move {
        Move::Election => {
            reassign(harness, partitions, |[leader, one, other]| vec![one, other, leader]).await?;
            try_join_all(
                partitions.iter().map(|topic_partition| harness.elect_preferred(topic_partition)),
            )
            .await?;
        }
        Move::Reassignment => {
            reassign(harness, partitions, |[_, one, other]| vec![one, other]).await?
        }
        Move::FollowerRemoval => {
            reassign(harness, partitions, |[leader, one, _]| vec![leader, one]).await?
        }
        Move::Restart => {
            let leader = roles(harness, &partitions[0])[0];
            harness.node(leader).stop().await;
            harness.start_stopped().await?;
        }
    }
    harness.log_event("the operator is done");
    queue.model().end_move();
    reassign(harness, partitions, Vec::from).await?;
    for topic in harness.world.metadata.image().topics().iter() {
        for (partition, _) in topic.numbered() {
            let topic_partition = TopicPartition { topic: topic.name.clone(), partition };
            harness
                .until(&topic_partition, "a full ISR", |now| now.isr.len() == queue.plan.brokers)
                .await?;
        }
    }
    Ok(())
}

/// Gives partitions the replicas that `choose` returns for their [roles], and waits for that.
async fn reassign(
    harness: &Harness,
    partitions: &[TopicPartition],
    choose: impl Fn([NodeId; 3]) -> Vec<NodeId>,
) -> Result<()> {
    let target = |topic_partition: &TopicPartition| {
        (topic_partition.clone(), Some(choose(roles(harness, topic_partition))))
    };
    let targets: Vec<_> = partitions.iter().map(target).collect();
    for (_, begun) in harness.admin().reassign_each(&targets, ReplicationFactor::MayChange).await? {
        begun?;
    }
    for (topic_partition, replicas) in &targets {
        let is_done = |now: &Partition| {
            now.reassignment.is_none() && Some(&*now.replicas) == replicas.as_deref()
        };
        harness.until(topic_partition, "its new replicas", is_done).await?;
    }
    Ok(())
}

/// Returns the leader of a partition, and then the other brokers.
fn roles(harness: &Harness, topic_partition: &TopicPartition) -> [NodeId; 3] {
    let mut brokers = harness.world.shape.brokers();
    let leader = harness.partition(topic_partition).leader;
    brokers.sort_by_key(|id| Some(*id) != leader);
    brokers.try_into().expect("a cluster has three brokers")
}

/// In some runs, lets dead letters wait for their topic, and unsets its name meanwhile.
pub(super) async fn unset_dead_letter_topic(queue: &Queue) -> Result<()> {
    let mut rng = queue.rng(OPERATOR);
    if !queue.plan.has_dead_letters || rng.random() {
        return Ok(());
    }
    let topic = Resource::Topic(DEAD_LETTERS.into());
    let group = Resource::Group(GROUP.into());
    let set = |value: &str| ConfigChange::Set(value.to_owned());
    let mut change = async |resource, key: &str, change| {
        sleep(Duration::from_millis(rng.random_range(1_000..7_000))).await;
        let began = Instant::now();
        let changes = [(key.to_owned(), change)];
        queue.admin.alter_configs(resource, &changes, false).await.map(|()| began)
    };
    change(&topic, DEAD_LETTER_ENABLE_KEY, set("false")).await?;
    let unset_at = change(&group, DEAD_LETTER_TOPIC_KEY, ConfigChange::Delete).await?;
    change(&topic, DEAD_LETTER_ENABLE_KEY, set("true")).await?;
    change(&group, DEAD_LETTER_TOPIC_KEY, set(DEAD_LETTERS)).await?;
    queue.model().without_dead_letter_topic = Some(unset_at..Instant::now());
    Ok(())
}
