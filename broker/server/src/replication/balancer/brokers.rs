//! Balances the brokers. The live broker with the lowest id is in charge.
//!
//! It makes one plan and carries it out in small batches. Planning again after each batch could
//! undo earlier moves, because some moves only make sense together. It abandons the plan if the
//! brokers change, or if a batch is refused or cancelled.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use client::admin::ClusterInventory;
use engine::controller::{AlterReassignments, BalanceReplicas, ElectLeaders, Reassign};
use engine::machine::Instant;
use engine::metadata::Image;
use futures::future::join_all;
use protocol::ids::{NodeId, TopicPartition};
use protocol::placement::{Move, State};
use tracing::{info, warn};

use super::schedule::{BalanceSchedule, Overloads};
use crate::replication::Replication;

/// The maximum number of partitions that move at once.
const BATCH_MAX: usize = 8;

/// The number of intervals between checks of a batch that has not finished.
const TIMEOUT_INTERVALS: u32 = 5;

/// Balances the load between the cluster's brokers.
#[derive(Debug, Default)]
pub(super) struct BrokerBalancer {
    schedule: BalanceSchedule<NodeId>,
    overloads: Overloads,
    /// The moves of the current plan that have not started yet.
    waiting: VecDeque<Move>,
    /// The latest batch.
    started: Vec<Move>,
    /// When that batch was started or last checked.
    supervised_at: Instant,
}

impl BrokerBalancer {
    /// Returns whether a plan is being carried out.
    pub(super) fn is_busy(&self) -> bool {
        !self.waiting.is_empty() || !self.started.is_empty()
    }

    /// Continues the current plan, or looks for an imbalance if a check is due. The cluster must be
    /// stable.
    pub(super) async fn step(&mut self, replication: &Arc<Replication>) {
        let image = replication.node.image();
        let clock = replication.node.platform.clock;
        if live(&image).next() != Some(replication.node.id) {
            *self = Self::default();
        } else if self.is_busy() {
            match self.advance(replication, &image).await {
                Ok(()) if self.is_busy() => return,
                Ok(()) => info!("automatic balancing has finished"),
                Err(reason) => warn!(reason, "automatic balancing has abandoned its plan"),
            }
            self.waiting = VecDeque::new();
            self.started = Vec::new();
            self.schedule.start_cooldown(clock.instant());
        } else {
            let interval = replication.node.config().replication.cluster_balance_interval;
            if self.schedule.begin_check(clock.instant(), interval) {
                self.check(replication, &image).await;
            }
        }
    }

    /// Reports a batch that takes long, and cancels its moves to brokers that no longer accept
    /// records. Such a move would block all further balancing.
    pub(super) async fn supervise(&mut self, replication: &Replication) {
        let image = replication.node.image();
        let now = replication.node.platform.clock.instant();
        let interval = replication.node.config().replication.cluster_balance_interval;
        let max_wait = interval.saturating_mul(TIMEOUT_INTERVALS);
        if self.started.is_empty() || now.since(self.supervised_at) < max_wait {
            return;
        }
        self.supervised_at = now;
        let is_unavailable =
            |id| image.brokers().get(id).is_none_or(|broker| !broker.is_writable());
        let mut partitions = Vec::new();
        for planned_move in &self.started {
            let id = &planned_move.partition.id;
            let Some(known) = image.partition(&id.topic, id.partition) else { continue };
            if known.reassignment.is_none() || !known.replicas.starts_with(&planned_move.replicas) {
                continue;
            }
            if planned_move.added().any(is_unavailable) {
                warn!(partition = %id, "automatic balancing is cancelling a move to an unavailable broker");
                let topic = id.topic.to_string();
                let partition = id.partition;
                partitions.push(Reassign { topic, partition, replicas: None });
            } else {
                info!(partition = %id, "automatic balancing is waiting for a move; `sapwood cluster moves` shows its progress");
            }
        }
        if !partitions.is_empty() {
            // The next check repeats a request that has failed.
            let request = AlterReassignments { partitions, may_change_factor: true };
            let _ = replication.node.controller.submit(request).await;
        }
    }

    async fn check(&mut self, replication: &Arc<Replication>, image: &Image) {
        let Some(mut inventory) = take_inventory(replication, image).await else { return };
        for topic in image.topics().iter() {
            inventory.replicas.extend(topic.numbered().map(|(partition, known)| {
                (TopicPartition { topic: topic.name.clone(), partition }, known.replicas.to_vec())
            }));
        }
        let available = available_brokers(&inventory).into_keys().collect();
        let planned = replication.node.platform.workers.run(move || {
            let mut planner = inventory.planner();
            let imbalance = planner.balance();
            (planner.moves(), imbalance)
        });
        let Ok((moves, imbalance)) = planned.await else { return };
        let is_overloaded = self.overloads.record(imbalance.overloaded);
        if self.schedule.end_check(available, imbalance.is_significant || is_overloaded) {
            self.overloads = Overloads::default();
            let partitions = moves.len();
            let bytes = moves.iter().map(Move::bytes).sum::<u64>();
            info!(partitions, bytes, "automatic balancing has begun");
            self.waiting = moves.into();
        }
    }

    /// Completes the latest batch, and starts the next one. An error says why the plan is out of
    /// date.
    async fn advance(&mut self, replication: &Replication, image: &Image) -> Result<(), String> {
        finish_batch(replication, image, &std::mem::take(&mut self.started)).await?;
        if self.waiting.is_empty() {
            return Ok(());
        }
        let mut headroom_by_broker = available_brokers(
            &take_inventory(replication, image).await.ok_or("a broker does not respond")?,
        );
        if !headroom_by_broker.keys().eq(self.schedule.targets()) {
            return Err("the available brokers have changed".into());
        }
        let batch = self.waiting.drain(..BATCH_MAX.min(self.waiting.len()));
        let batch: Vec<Move> =
            batch.filter(|planned_move| replicas(image, planned_move).is_some()).collect();
        for (planned_move, id) in batch
            .iter()
            .flat_map(|planned_move| planned_move.added().map(move |id| (planned_move, id)))
        {
            let left = headroom_by_broker
                .get(&id)
                .and_then(|headroom| headroom.checked_sub(planned_move.partition.bytes));
            headroom_by_broker
                .insert(id, left.ok_or_else(|| format!("broker {id} is running out of space"))?);
        }
        let moves = batch.iter().map(|Move { partition: before, replicas }| {
            let topic = before.id.topic.to_string();
            let partition = before.id.partition;
            (
                Reassign { topic, partition, replicas: Some(replicas.clone()) },
                before.replicas.clone(),
            )
        });
        let outcome =
            replication.node.controller.submit(BalanceReplicas { moves: moves.collect() }).await;
        outcome.map_err(|error| error.to_string())?.map_err(|refusal| refusal.to_string())?;
        for Move { partition: before, replicas } in &batch {
            let ids = |ids: &[NodeId]| ids.iter().map(|id| id.get()).collect::<Vec<_>>();
            let from = ids(&before.replicas);
            let to = ids(replicas);
            info!(partition = %before.id, ?from, ?to, "automatic balancing is reassigning a partition");
        }
        self.started = batch;
        self.supervised_at = replication.node.platform.clock.instant();
        Ok(())
    }
}

/// Checks that the moves of a batch have completed, and elects its preferred leaders.
async fn finish_batch(
    replication: &Replication,
    image: &Image,
    batch: &[Move],
) -> Result<(), String> {
    let has_diverged = |planned_move: &&Move| {
        replicas(image, planned_move).is_some_and(|now| *now != *planned_move.replicas)
    };
    if let Some(planned_move) = batch.iter().find(has_diverged) {
        return Err(format!("the move of {} was cancelled or changed", planned_move.partition.id));
    }
    let ids = batch.iter().map(|planned_move| &planned_move.partition.id);
    let partitions: Vec<_> = ids.map(|id| (id.topic.to_string(), id.partition)).collect();
    if !partitions.is_empty() {
        let request = ElectLeaders { partitions: Some(partitions) };
        replication.node.controller.submit(request).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Returns the current replicas of a move's partition, unless its topic was deleted.
fn replicas<'a>(image: &'a Image, planned_move: &Move) -> Option<&'a [NodeId]> {
    let id = &planned_move.partition.id;
    image.partition(&id.topic, id.partition).map(|partition| &*partition.replicas)
}

fn live(image: &Image) -> impl Iterator<Item = NodeId> {
    image.brokers().iter().filter(|broker| broker.may_lead()).map(|broker| broker.id)
}

/// Takes an inventory of the live brokers, without the partitions. Returns `None` if one of them
/// does not respond.
async fn take_inventory(replication: &Replication, image: &Image) -> Option<ClusterInventory> {
    let each = live(image).map(async |id| {
        let mut broker_inventory = super::take_inventory(replication, id).await?;
        // A broker that cannot write would never bring a new replica into sync.
        if !image.brokers().get(id)?.is_writable() {
            broker_inventory.reserve = u64::MAX;
        }
        Some((id, broker_inventory))
    });
    let brokers = join_all(each).await.into_iter().collect::<Option<_>>()?;
    Some(ClusterInventory { brokers, ..ClusterInventory::default() })
}

/// Returns the brokers that accept new replicas, with their free space in bytes.
fn available_brokers(inventory: &ClusterInventory) -> BTreeMap<NodeId, u64> {
    let brokers =
        inventory.brokers.iter().map(|(id, broker_inventory)| broker_inventory.broker(*id));
    let available = brokers.filter(|broker| broker.state == State::Available);
    available.map(|broker| (broker.id, broker.headroom.unwrap_or(u64::MAX))).collect()
}
