//! Throttles: limits for replication during a reassignment (KIP-73).
//!
//! Topic settings list the throttled replicas, and broker settings limit the rate. `--execute` sets
//! both, and `--verify` removes them when all reassignments have ended.

use std::collections::{BTreeMap, BTreeSet};

use client::admin::{ConfigChange, Reassignment, Resource};
use client::cluster::TopicSelection;
use protocol::ids::{NodeId, TopicName, TopicPartition};

use super::assignment::{Replica, Replicas};
use crate::kafka_scripts::{JavaException, LazyAdmin, Output, broker_ids, hash_map_order};

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const LOG_DIRS_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

/// The source and target replicas of a partition.
#[derive(Clone, Debug, Default)]
struct PartitionMove {
    from: BTreeSet<NodeId>,
    to: BTreeSet<NodeId>,
}

/// Throttles replication for the moves from `current` to `targets`, and for reassignments in
/// progress.
pub(super) async fn throttle_replication(
    client: &LazyAdmin,
    ongoing: &BTreeMap<TopicPartition, Reassignment>,
    current: &Replicas,
    targets: &Replicas,
    bytes_per_second: i64,
) -> Result<(), JavaException> {
    let copies = copies(ongoing, current, targets);
    let mut topics: BTreeMap<&TopicName, [BTreeSet<String>; 2]> = BTreeMap::new();
    for (id, partition_move) in &copies {
        let [from, to] = topics.entry(&id.topic).or_default();
        let named = |broker: &NodeId| format!("{}:{broker}", id.partition);
        from.extend(partition_move.from.iter().map(named));
        to.extend(partition_move.to.iter().map(named));
    }
    for (topic, [from, to]) in topics {
        let listed = |replicas: BTreeSet<String>| {
            ConfigChange::Set(replicas.into_iter().collect::<Vec<_>>().join(","))
        };
        let changes = [
            (LEADER_REPLICAS.to_owned(), listed(from)),
            (FOLLOWER_REPLICAS.to_owned(), listed(to)),
        ];
        alter(client, &Resource::Topic(topic.to_string()), &changes).await?;
    }
    let brokers = copies
        .values()
        .flat_map(|partition_move| partition_move.from.iter().chain(&partition_move.to));
    limit(client, brokers.copied(), &[LEADER_RATE, FOLLOWER_RATE], bytes_per_second).await
}

/// Limits the rate of moves between log directories on the brokers of these replicas.
pub(super) async fn throttle_log_dir_moves(
    client: &LazyAdmin,
    replicas: impl Iterator<Item = &Replica>,
    bytes_per_second: i64,
) -> Result<(), JavaException> {
    limit(client, replicas.map(|replica| replica.broker), &[LOG_DIRS_RATE], bytes_per_second).await
}

async fn limit(
    client: &LazyAdmin,
    brokers: impl Iterator<Item = NodeId>,
    rates: &[&str],
    bytes_per_second: i64,
) -> Result<(), JavaException> {
    let set = |rate: &&str| ((*rate).to_owned(), ConfigChange::Set(bytes_per_second.to_string()));
    let changes: Vec<_> = rates.iter().map(set).collect();
    for broker in brokers.collect::<BTreeSet<_>>() {
        alter(client, &Resource::Broker(Some(broker)), &changes).await?;
    }
    Ok(())
}

/// Returns the sources and targets of replication. Reassignments in progress keep their sources.
fn copies(
    ongoing: &BTreeMap<TopicPartition, Reassignment>,
    current: &Replicas,
    targets: &Replicas,
) -> BTreeMap<TopicPartition, PartitionMove> {
    let known = |(id, moving): (&TopicPartition, &Reassignment)| {
        let to: BTreeSet<NodeId> = moving.adding.iter().copied().collect();
        let from = moving.replicas.iter().copied().filter(|broker| !to.contains(broker)).collect();
        (id.clone(), PartitionMove { from, to })
    };
    let mut copies: BTreeMap<TopicPartition, PartitionMove> = ongoing.iter().map(known).collect();
    for (id, target) in targets {
        let current_replicas = || current.get(id).into_iter().flatten().copied().collect();
        let partition_move = copies.entry(id.clone()).or_insert_with(|| PartitionMove {
            from: current_replicas(),
            ..PartitionMove::default()
        });
        partition_move.to =
            target.iter().copied().filter(|id| !partition_move.from.contains(id)).collect();
    }
    copies
}

/// Removes all throttles from the topics of these partitions. Also removes the rate limits from
/// every broker, since the source brokers are no longer known.
pub(super) async fn clear(
    client: &LazyAdmin,
    partitions: &Replicas,
    output: &mut Output,
) -> Result<(), JavaException> {
    let view = client.admin.cluster().refresh(TopicSelection::Brokers).await?;
    let mut brokers: BTreeSet<NodeId> = view.brokers.keys().copied().collect();
    brokers.extend(partitions.values().flatten());
    let brokers = broker_ids::set_order(brokers.into_iter().collect());
    let count = plural(brokers.len());
    let ids = broker_ids::joined(&brokers);
    output.line(format!("Clearing broker-level throttles on broker{count} {ids}"));
    for broker in brokers {
        let rates = [LEADER_RATE, FOLLOWER_RATE, LOG_DIRS_RATE];
        delete(client, &Resource::Broker(Some(broker)), &rates).await?;
    }
    let topics: BTreeSet<String> = partitions.keys().map(|id| id.topic.to_string()).collect();
    let topics = hash_map_order(topics.into_iter().collect(), String::clone);
    let count = plural(topics.len());
    let names = topics.join(",");
    output.line(format!("Clearing topic-level throttles on topic{count} {names}"));
    for topic in topics {
        delete(client, &Resource::Topic(topic), &[LEADER_REPLICAS, FOLLOWER_REPLICAS]).await?;
    }
    Ok(())
}

/// Returns the plural ending of a noun.
pub(super) fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

async fn delete(
    client: &LazyAdmin,
    resource: &Resource,
    names: &[&str],
) -> Result<(), JavaException> {
    let changes: Vec<_> =
        names.iter().map(|name| ((*name).to_owned(), ConfigChange::Delete)).collect();
    alter(client, resource, &changes).await
}

async fn alter(
    client: &LazyAdmin,
    resource: &Resource,
    changes: &[(String, ConfigChange)],
) -> Result<(), JavaException> {
    client.admin.alter_configs(resource, changes, false).await.map_err(JavaException::wrapped)
}
