//! Kafka's topics and partitions while its log is replayed.
//!
//! Kafka writes the partitions of a topic in any order, and its change records imply the epochs. An
//! image allows neither, so partitions stay in Kafka's form until the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::metadata::{PartitionRecord, Reassignment, Record, TopicRecord};
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};
use protocol::kraft::{self as kafka, SAME_LEADER};
use uuid::Uuid;

/// The directory id of a replica whose broker has not reported its log dir yet.
pub(super) const UNASSIGNED: Uuid = Uuid::from_u128(1);

/// Kafka reserves the directory ids below this one for states such as unassigned and lost.
const FIRST_DIRECTORY: Uuid = Uuid::from_u128(100);

#[derive(Default)]
pub(super) struct Topics {
    by_id: BTreeMap<Uuid, Topic>,
    names: BTreeSet<TopicName>,
}

struct Topic {
    name: TopicName,
    partitions: BTreeMap<i32, kafka::PartitionRecord>,
}

impl Topics {
    pub(super) fn add(&mut self, record: &kafka::TopicRecord) -> Result<(), String> {
        let name = TopicName::new(&record.name).map_err(|error| error.to_string())?;
        if self.by_id.contains_key(&record.topic_id) || !self.names.insert(name.clone()) {
            return Err(format!("topic {name} ({}) already exists", TopicId(record.topic_id)));
        }
        self.by_id.insert(record.topic_id, Topic { name, partitions: BTreeMap::new() });
        Ok(())
    }

    /// Removes a topic, and returns its name.
    pub(super) fn remove(&mut self, id: Uuid) -> Result<TopicName, String> {
        let topic = self.by_id.remove(&id).ok_or_else(|| unknown(id))?;
        self.names.remove(&topic.name);
        Ok(topic.name)
    }

    pub(super) fn put_partition(&mut self, record: kafka::PartitionRecord) -> Result<(), String> {
        self.topic(record.topic_id)?.partitions.insert(record.partition_id, record);
        Ok(())
    }

    pub(super) fn change_partition(
        &mut self,
        change: kafka::PartitionChangeRecord,
    ) -> Result<(), String> {
        let Topic { name, partitions } = self.topic(change.topic_id)?;
        let index = change.partition_id;
        let partition = partitions.get_mut(&index);
        merge(partition.ok_or_else(|| format!("partition {name}-{index} does not exist"))?, change);
        Ok(())
    }

    /// Clears the eligible leader replicas of a topic, or of all topics if the name is empty.
    pub(super) fn clear_eligible(&mut self, name: &str) {
        let topics =
            self.by_id.values_mut().filter(|topic| name.is_empty() || topic.name.as_str() == name);
        for partition in topics.flat_map(|topic| topic.partitions.values_mut()) {
            if partition
                .eligible_leader_replicas
                .iter()
                .chain(&partition.last_known_elr)
                .any(|ids| !ids.is_empty())
            {
                // Kafka applies this as a change, which raises the partition epoch.
                partition.partition_epoch = partition.partition_epoch.saturating_add(1);
            }
            partition.eligible_leader_replicas = None;
            partition.last_known_elr = None;
        }
    }

    /// Appends the records of all topics, with partitions that have no leader.
    pub(super) fn list(&self, records: &mut Vec<Record>) -> Result<(), String> {
        for (id, Topic { name, partitions }) in &self.by_id {
            records.push(TopicRecord { id: TopicId(*id), name: name.clone() }.into());
            for (expected, (index, partition)) in (0..).zip(partitions) {
                if *index != expected {
                    return Err(format!("topic {name} has partition {index}, but not {expected}"));
                }
                records.push(leaderless(partition).into());
            }
        }
        Ok(())
    }

    /// Returns the log dir of each replica that has one.
    pub(super) fn directories(&self) -> BTreeMap<(TopicId, PartitionIndex, NodeId), Uuid> {
        let mut found = BTreeMap::new();
        for partition in self.by_id.values().flat_map(|topic| topic.partitions.values()) {
            let topic = TopicId(partition.topic_id);
            let index = PartitionIndex(partition.partition_id);
            let known = replica_dirs(partition).filter(|(_, dir)| *dir >= FIRST_DIRECTORY);
            found.extend(known.map(|(node, dir)| ((topic, index, NodeId(node)), dir)));
        }
        found
    }

    fn topic(&mut self, id: Uuid) -> Result<&mut Topic, String> {
        self.by_id.get_mut(&id).ok_or_else(|| unknown(id))
    }
}

fn unknown(id: Uuid) -> String {
    format!("no topic has the id {}", TopicId(id))
}

fn replica_dirs(partition: &kafka::PartitionRecord) -> impl Iterator<Item = (i32, Uuid)> {
    partition.replicas.iter().copied().zip(partition.directories.iter().copied())
}

fn merge(partition: &mut kafka::PartitionRecord, change: kafka::PartitionChangeRecord) {
    if let Some(replicas) = change.replicas {
        let before: BTreeMap<i32, Uuid> = replica_dirs(partition).collect();
        let dir = |node: &i32| before.get(node).copied().unwrap_or(UNASSIGNED);
        partition.directories = replicas.iter().map(dir).collect();
        partition.replicas = replicas;
    }
    if let Some(directories) = change.directories.filter(|all| !all.is_empty()) {
        partition.directories = directories;
    }
    if let Some(isr) = change.isr {
        partition.isr = isr;
    }
    if let Some(removing) = change.removing_replicas {
        partition.removing_replicas = removing;
    }
    if let Some(adding) = change.adding_replicas {
        partition.adding_replicas = adding;
    }
    if change.eligible_leader_replicas.is_some() {
        partition.eligible_leader_replicas = change.eligible_leader_replicas;
    }
    if change.last_known_elr.is_some() {
        partition.last_known_elr = change.last_known_elr;
    }
    if change.leader != SAME_LEADER {
        partition.leader = change.leader;
        partition.leader_epoch = partition.leader_epoch.saturating_add(1);
    }
    partition.partition_epoch = partition.partition_epoch.saturating_add(1);
}

fn leaderless(partition: &kafka::PartitionRecord) -> PartitionRecord {
    let is_replica = |id: &i32| partition.replicas.contains(id);
    // Kafka can leave a replica among the eligible ones after a reassignment has removed it.
    let eligible = partition.eligible_leader_replicas.iter().flatten().copied();
    let eligible: Vec<i32> =
        eligible.filter(|id| is_replica(id) && !partition.isr.contains(id)).collect();
    // Without in-sync and eligible replicas, Kafka waits for the last known leader.
    let isr = match partition.last_known_elr.as_deref() {
        Some([last]) if partition.isr.is_empty() && eligible.is_empty() && is_replica(last) => {
            nodes(&[*last])
        }
        _ => nodes(&partition.isr),
    };
    PartitionRecord {
        topic_id: TopicId(partition.topic_id),
        partition: PartitionIndex(partition.partition_id),
        replicas: nodes(&partition.replicas),
        isr,
        leader: None,
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: partition.partition_epoch,
        eligible: nodes(&eligible),
        reassignment: Reassignment {
            adding: nodes(&partition.adding_replicas),
            removing: nodes(&partition.removing_replicas),
        },
    }
}

fn nodes(ids: &[i32]) -> Arc<[NodeId]> {
    ids.iter().copied().map(NodeId).collect()
}
