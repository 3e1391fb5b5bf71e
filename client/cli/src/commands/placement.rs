//! Describes a cluster to the [`Planner`]: its brokers with their free space, and its partitions with their sizes.

use std::collections::BTreeMap;

use client::Error;
use client::admin::{Admin, LogDir, Resource};
use client::cluster::{ClusterView, Wanted};
use protocol::ids::{NodeId, TopicPartition};
use protocol::placement::{Broker, Move, Partition, Planner, State};

use crate::terminal;

/// The setting for the free space that each log directory keeps in reserve.
const RESERVE: &str = "storage.min.free.bytes";

/// Returns a planner for the cluster as it will be when the reassignments in progress have ended.
pub(crate) async fn planner(admin: &Admin) -> Result<Planner, Error> {
    let ongoing = admin.reassignments().await?;
    let view = admin.cluster().refresh(Wanted::All).await?;
    let (mut brokers, mut partitions) = (brokers(&view), partitions(&view));
    let mut log_dirs = log_dirs(admin).await?;
    let mut sizes: BTreeMap<TopicPartition, u64> = BTreeMap::new();
    for broker in &mut brokers {
        let dirs = log_dirs.remove(&broker.id).unwrap_or_default();
        let reserve = if dirs.is_empty() { 0 } else { reserve(admin, broker.id).await };
        let room = |dir: &LogDir| Some(dir.usable_bytes?.unsigned_abs().saturating_sub(reserve));
        broker.room = dirs.iter().map(room).sum();
        broker.state = if broker.room == Some(0) { State::Full } else { State::Open };
        for replica in dirs.into_iter().flat_map(|dir| dir.partitions) {
            let size = sizes.entry(replica.partition).or_default();
            *size = replica.size_bytes.try_into().unwrap_or(0).max(*size);
        }
    }
    for partition in &mut partitions {
        partition.bytes = sizes.get(&partition.id).copied().unwrap_or(0);
        let Some(moving) = ongoing.get(&partition.id) else { continue };
        partition.replicas.clone_from(&moving.replicas);
        partition.replicas.retain(|id| !moving.removing.contains(id));
        for broker in brokers.iter_mut().filter(|broker| moving.adding.contains(&broker.id)) {
            broker.room = broker.room.map(|room| room.saturating_sub(partition.bytes));
        }
    }
    Ok(Planner::new(brokers, partitions))
}

/// Returns the working log directories of the brokers that respond, and warns about the others. Fails if none responds.
async fn log_dirs(admin: &Admin) -> Result<BTreeMap<NodeId, Vec<LogDir>>, Error> {
    let each = admin.log_dirs().await?;
    let is_any_known = each.iter().any(|(_, dirs)| dirs.is_ok());
    let mut known = BTreeMap::new();
    for (id, dirs) in each {
        match dirs {
            Ok(dirs) => drop(known.insert(id, dirs.into_iter().flatten().collect())),
            Err(error) if is_any_known => {
                terminal::note(format!(
                    "warning: broker {id} gets no replicas, because its free space is unknown: {error}"
                ));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(known)
}

/// Returns a broker's `storage.min.free.bytes`, or 0 if the broker has no such setting or does not report it.
async fn reserve(admin: &Admin, id: NodeId) -> u64 {
    let described = admin.describe_configs(&[Resource::Broker(Some(id))]).await.unwrap_or_default();
    let mut entries = described.into_iter().flat_map(|(_, entries)| entries.unwrap_or_default());
    let entry = entries.find(|entry| entry.name == RESERVE);
    entry.and_then(|entry| entry.value?.parse().ok()).unwrap_or(0)
}

/// Returns the live brokers of a view, without their free space.
pub(crate) fn brokers(view: &ClusterView) -> Vec<Broker> {
    let brokers = view.brokers.values().map(|broker| {
        let rack = broker.rack.as_deref().map(Into::into);
        Broker { id: broker.id, rack, state: State::Open, room: None }
    });
    brokers.collect()
}

/// Returns the partitions of a view, without their sizes.
pub(crate) fn partitions(view: &ClusterView) -> Vec<Partition> {
    let partitions = view.topics.values().flat_map(|topic| {
        topic.partitions.iter().map(|partition| Partition {
            id: TopicPartition { topic: topic.name.clone(), partition: partition.index },
            replicas: partition.replicas.clone(),
            bytes: 0,
        })
    });
    partitions.collect()
}

/// Returns the new replicas of each partition, for a reassignment.
pub(crate) fn targets(moves: &[Move]) -> Vec<(TopicPartition, Vec<NodeId>)> {
    moves.iter().map(|one| (one.partition.id.clone(), one.replicas.clone())).collect()
}
