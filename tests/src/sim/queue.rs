//! The share group of a run, from its settings to the check of what it has delivered.

use std::time::Duration;

use client::admin::Admin;
use client::offsets::Isolation;
use protocol::ids::TopicPartition;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::check::queues::Model;
use super::clients::{WORKERS, configure_queue, work};
use super::plan::{DEAD_LETTERS, EVENTS, QueuePlan};
use super::topics::{events, partitions_of};
use super::workload::{Logs, TIMEOUT, read};
use super::world::World;

/// The id of the first worker.
const WORKERS_FROM: u32 = 90;

pub(super) struct Queue {
    plan: QueuePlan,
    model: Model,
}

impl Queue {
    /// Starts the workers, as tasks of `members`.
    pub(super) async fn begin(
        world: &World,
        admin: &Admin,
        plan: &QueuePlan,
        members: &mut JoinSet<()>,
        done: &watch::Sender<bool>,
    ) -> Self {
        if let Err(error) = configure_queue(admin, plan).await {
            world.record_violation(format!("cannot configure the share group: {error}"));
        }
        let model = Model::default();
        for id in (WORKERS_FROM..).take(plan.workers as usize) {
            members.spawn(work(world.clone(), id, model.clone(), done.subscribe()));
        }
        Self { plan: plan.clone(), model }
    }

    /// Waits until the group has finished all records, and checks how it did that.
    pub(super) async fn finish(&self, world: &World, admin: &Admin, logs: &Logs) {
        let log = |topic_partition: &TopicPartition| {
            logs.get(topic_partition).map_or(&[][..], Vec::as_slice)
        };
        // A start offset from before a power cut may lie beyond records that the leader has not
        // looked at yet.
        let drained = async {
            loop {
                let starts = admin.share_offsets(WORKERS).await.unwrap_or_default();
                let is_done = |topic_partition: TopicPartition| {
                    log(&topic_partition).last().is_none_or(|last| {
                        starts.get(&topic_partition).is_some_and(|it| {
                            it.start > Some(last.offset)
                                && it.leader_epoch >= Some(last.leader_epoch.get())
                        })
                    })
                };
                if events(EVENTS).all(is_done) {
                    return;
                }
                sleep(Duration::from_secs(1)).await;
            }
        };
        if timeout(2 * TIMEOUT, drained).await.is_err() {
            let queues = admin.describe_queues(WORKERS).await;
            return world.record_violation(format!(
                "the share group does not finish all records: {queues:?}"
            ));
        }
        let dead_letters = read(
            world,
            admin,
            partitions_of(DEAD_LETTERS, 1).collect(),
            Isolation::ReadUncommitted,
        )
        .await;
        let dead_letters =
            dead_letters.into_iter().flatten().flat_map(|(_, records)| records).collect::<Vec<_>>();
        let violations = events(EVENTS).filter_map(|topic_partition| {
            self.model.violation(log(&topic_partition), &dead_letters, self.plan.has_key_order)
        });
        for what in violations {
            world.record_violation(what);
        }
    }
}
