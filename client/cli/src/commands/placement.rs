//! Collects the inventory of a cluster for the planners: its brokers with their free space, and its
//! partitions with their sizes.

use std::collections::BTreeMap;

use client::Error;
use client::admin::{Admin, BrokerInventory, ClusterInventory, Resource};
use client::cluster::{ClusterView, TopicSelection};
use protocol::ids::{NodeId, TopicPartition};
use protocol::placement::{Broker, Move, Partition, State};
use protocol::traffic::Traffic;

use crate::terminal;

/// The setting for the free space that each log directory keeps in reserve.
const RESERVE: &str = "storage.min.free.bytes";

/// Returns everything that the planners need, and warns about brokers that do not respond.
pub(crate) async fn inventory(admin: &Admin) -> Result<ClusterInventory, Error> {
    let ongoing = admin.reassignments().await?;
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let mut responding = log_dirs(admin).await?;
    let mut brokers = BTreeMap::new();
    for Broker { id, rack, .. } in self::brokers(&view) {
        let mut broker = BrokerInventory { rack, ..responding.remove(&id).unwrap_or_default() };
        if broker.dirs.is_empty() {
            terminal::print_note(format!(
                "warning: broker {id} gets no replicas, because it has not reported a working log directory"
            ));
        } else {
            broker.reserve = reserve(admin, id).await;
        }
        brokers.insert(id, broker);
    }
    let replicas = partitions(&view).into_iter().map(|one| (one.id, one.replicas)).collect();
    Ok(ClusterInventory { brokers, replicas, ongoing })
}

/// Returns the brokers that respond, with only their working log directories filled in. Fails if
/// none responds.
pub(crate) async fn log_dirs(admin: &Admin) -> Result<BTreeMap<NodeId, BrokerInventory>, Error> {
    let each = admin.log_dirs().await?;
    let is_any_known = each.iter().any(|(_, dirs)| dirs.is_ok());
    let mut known = BTreeMap::new();
    for (id, dirs) in each {
        let dirs = match dirs {
            Ok(dirs) => dirs.into_iter().flatten().collect(),
            Err(_) if is_any_known => continue,
            Err(error) => return Err(error),
        };
        known.insert(id, BrokerInventory { dirs, ..BrokerInventory::default() });
    }
    Ok(known)
}

/// Returns the current settings of a broker, by key.
pub(crate) async fn settings(admin: &Admin, id: NodeId) -> Result<BTreeMap<String, String>, Error> {
    let mut described = admin.describe_configs(&[Resource::Broker(Some(id))]).await?;
    let entries = described.pop().map_or(Ok(Vec::new()), |(_, entries)| entries)?;
    Ok(entries.into_iter().filter_map(|entry| Some((entry.name, entry.value?))).collect())
}

/// Returns the free space below which a broker refuses records, or 0 if it does not say.
pub(crate) async fn reserve(admin: &Admin, id: NodeId) -> u64 {
    let settings = settings(admin, id).await.unwrap_or_default();
    settings.get(RESERVE).and_then(|value| value.parse().ok()).unwrap_or(0)
}

/// Returns the live brokers of a view, without their free space.
pub(crate) fn brokers(view: &ClusterView) -> Vec<Broker> {
    let brokers = view.brokers.values().map(|broker| {
        let rack = broker.rack.as_deref().map(Into::into);
        Broker { id: broker.id, rack, state: State::Available, headroom: None }
    });
    brokers.collect()
}

/// Returns the partitions of a view, without their sizes and traffic.
pub(crate) fn partitions(view: &ClusterView) -> Vec<Partition> {
    let partitions = view.topics.values().flat_map(|topic| {
        topic.partitions.iter().map(|partition| Partition {
            id: TopicPartition { topic: topic.name.clone(), partition: partition.index },
            replicas: partition.replicas.clone(),
            bytes: 0,
            traffic: Traffic::default(),
        })
    });
    partitions.collect()
}

/// Returns the new replicas of each partition, for a reassignment.
pub(crate) fn targets(moves: &[Move]) -> Vec<(TopicPartition, Vec<NodeId>)> {
    moves.iter().map(|one| (one.partition.id.clone(), one.replicas.clone())).collect()
}
