//! Plans changes to the replicas of existing partitions. Replicas stay where they are if possible,
//! since a move copies all their records.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Broker, State};
use crate::ids::{NodeId, TopicName, TopicPartition};
use crate::traffic::Traffic;

/// A partition counts as empty if it is smaller than the average size divided by this number.
/// Moving it would not help to balance bytes.
const NEGLIGIBLE: u64 = 100;

/// A partition, as it is before the plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// Its topic and index.
    pub id: TopicPartition,
    /// Its replicas, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The size of one replica.
    pub bytes: u64,
    /// Its traffic, or zeros if that is not known.
    pub traffic: Traffic,
}

/// A partition whose replicas change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The partition before the move.
    pub partition: Partition,
    /// Its new replicas, the preferred leader first.
    pub replicas: Vec<NodeId>,
}

impl Move {
    /// Returns the brokers that have to copy the partition.
    pub fn added(&self) -> impl Iterator<Item = NodeId> {
        self.replicas.iter().copied().filter(|id| !self.partition.replicas.contains(id))
    }

    /// Returns the number of bytes that the move copies.
    pub fn bytes(&self) -> u64 {
        self.partition.bytes * self.added().count() as u64
    }
}

/// The load of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The number of its replicas.
    pub replicas: u64,
    /// The number of partitions whose preferred leader it is.
    pub leaders: u64,
    /// The size of its replicas.
    pub bytes: u64,
    /// The bytes per second that it receives and sends for its replicas, including replication, if
    /// the preferred leaders lead.
    pub traffic: u64,
}

/// A cluster, and the changes that were planned for it so far. Brokers and topics are referred to
/// by their index.
#[derive(Clone, Debug)]
pub struct Planner {
    pub(super) nodes: Vec<Node>,
    /// The partitions, largest first.
    pub(super) partitions: Vec<Planned>,
    /// The indexes of each topic's partitions.
    by_topic: BTreeMap<TopicName, Vec<usize>>,
}

/// A broker and its planned load.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) broker: Broker,
    pub(super) load: Load,
    /// The load of each topic.
    pub(super) topics: Vec<Load>,
    /// The sum of the [weights](Planned::weight) of its replicas.
    pub(super) weight: u64,
    /// The total size of the replicas that it has to copy. Outgoing replicas are not subtracted,
    /// since they are deleted only after the move.
    incoming: u64,
}

/// A partition and its planned replicas.
#[derive(Clone, Debug)]
pub(super) struct Planned {
    pub(super) before: Partition,
    pub(super) topic: usize,
    /// Its size, or 0 if that is [negligible](NEGLIGIBLE).
    pub(super) weight: u64,
    pub(super) replicas: Vec<usize>,
}

impl Planned {
    /// Returns the traffic of the replica at a position. Each replica receives the records, and the
    /// leader also sends them to its followers and to consumers.
    pub(super) fn traffic(&self, position: usize) -> u64 {
        let Traffic { bytes_in, bytes_out } = self.before.traffic;
        match position {
            0 => bytes_in * self.replicas.len() as u64 + bytes_out,
            _ => bytes_in,
        }
    }
}

impl Planner {
    /// Starts with no changes. A broker that has replicas but is not in `brokers` counts as down.
    pub fn new(brokers: Vec<Broker>, mut partitions: Vec<Partition>) -> Self {
        let mut brokers: BTreeMap<_, _> = brokers.into_iter().map(|one| (one.id, one)).collect();
        for id in partitions.iter().flat_map(|partition| partition.replicas.iter().copied()) {
            brokers.entry(id).or_insert(Broker {
                id,
                rack: None,
                state: State::Down,
                headroom: None,
            });
        }
        let ids: Vec<NodeId> = brokers.keys().copied().collect();
        let topics: BTreeSet<TopicName> =
            partitions.iter().map(|one| one.id.topic.clone()).collect();
        let topics = Vec::from_iter(topics);
        let node = |broker| Node {
            broker,
            load: Load::default(),
            topics: vec![Load::default(); topics.len()],
            weight: 0,
            incoming: 0,
        };
        let nodes = brokers.into_values().map(node).collect();
        let mut planner = Self { nodes, partitions: Vec::new(), by_topic: BTreeMap::new() };
        let total: u64 = partitions.iter().map(|partition| partition.bytes).sum();
        let least = total / (NEGLIGIBLE * partitions.len().max(1) as u64);
        partitions.sort_by_key(|partition| Reverse(partition.bytes));
        for (index, before) in partitions.into_iter().enumerate() {
            let replicas =
                before.replicas.iter().map(|id| ids.partition_point(|one| one < id)).collect();
            let topic = topics.partition_point(|name| *name < before.id.topic);
            let weight = if before.bytes < least { 0 } else { before.bytes };
            planner.by_topic.entry(before.id.topic.clone()).or_default().push(index);
            planner.partitions.push(Planned { before, topic, weight, replicas: Vec::new() });
            planner.assign(index, replicas);
        }
        planner
    }

    /// Returns the load of each broker after the planned moves.
    pub fn loads(&self) -> BTreeMap<NodeId, Load> {
        self.nodes.iter().map(|node| (node.broker.id, node.load)).collect()
    }

    /// Returns the planned moves, ordered by partition.
    pub fn moves(&self) -> Vec<Move> {
        let moves = self.partitions.iter().filter_map(|planned| {
            let replicas: Vec<_> =
                planned.replicas.iter().map(|at| self.nodes[*at].broker.id).collect();
            let has_changed = replicas != planned.before.replicas;
            has_changed.then(|| Move { partition: planned.before.clone(), replicas })
        });
        let mut moves: Vec<_> = moves.collect();
        moves.sort_by(|one, other| one.partition.id.cmp(&other.partition.id));
        moves
    }

    /// Moves all replicas off a broker.
    ///
    /// # Errors
    /// A partition that no other broker can take.
    pub fn drain(&mut self, id: NodeId) -> Result<(), TopicPartition> {
        let Some(leaving) = self.nodes.iter().position(|node| node.broker.id == id) else {
            return Ok(());
        };
        self.nodes[leaving].broker.state = State::Down;
        for index in 0..self.partitions.len() {
            let mut others = self.partitions[index].replicas.clone();
            others.retain(|node| *node != leaving);
            if others.len() < self.partitions[index].replicas.len() {
                let to = self.best_broker(index, &others)?;
                self.replace(index, leaving, to);
            }
        }
        Ok(())
    }

    /// Changes the replication factor of a topic. A decrease first removes replicas on brokers that
    /// are down, and then replicas from the end of the list.
    ///
    /// # Errors
    /// A partition that no other broker can take.
    pub fn replicate(&mut self, topic: &TopicName, factor: usize) -> Result<(), TopicPartition> {
        for index in self.by_topic.get(topic).cloned().unwrap_or_default() {
            let mut replicas = self.partitions[index].replicas.clone();
            if replicas.len() > factor {
                replicas.sort_by_key(|node| self.nodes[*node].broker.state == State::Down);
                replicas.truncate(factor);
            }
            while replicas.len() < factor {
                replicas.push(self.best_broker(index, &replicas)?);
            }
            self.assign(index, replicas);
        }
        Ok(())
    }

    /// Returns the best broker for a new replica of a partition whose other replicas are on
    /// `others`.
    pub(super) fn best_broker(
        &self,
        index: usize,
        others: &[usize],
    ) -> Result<usize, TopicPartition> {
        let partition = &self.partitions[index];
        let candidates =
            (0..self.nodes.len()).filter(|at| !others.contains(at) && self.fits(index, *at));
        let best = candidates.min_by_key(|at| {
            let node = &self.nodes[*at];
            let rank = node.broker.rank(others.iter().map(|other| &self.nodes[*other].broker));
            (rank, node.topics[partition.topic].replicas, node.weight, node.load.replicas)
        });
        best.ok_or_else(|| partition.before.id.clone())
    }

    /// Returns whether a broker is available and has free space for a partition.
    pub(super) fn fits(&self, index: usize, node: usize) -> bool {
        let Node { broker, incoming, .. } = &self.nodes[node];
        let before = &self.partitions[index].before;
        let has_space = broker.headroom.is_none_or(|headroom| incoming + before.bytes <= headroom);
        broker.state == State::Available && (has_space || before.replicas.contains(&broker.id))
    }

    /// Moves one replica of a partition, and keeps its position in the list.
    pub(super) fn replace(&mut self, index: usize, from: usize, to: usize) {
        let replicas = self.partitions[index].replicas.iter();
        self.assign(index, replicas.map(|node| if *node == from { to } else { *node }).collect());
    }

    /// Sets the replicas of a partition, and updates the loads.
    pub(super) fn assign(&mut self, index: usize, replicas: Vec<usize>) {
        self.count(index, |sum, amount| *sum -= amount);
        self.partitions[index].replicas = replicas;
        self.count(index, |sum, amount| *sum += amount);
    }

    fn count(&mut self, index: usize, apply: fn(&mut u64, u64)) {
        let partition @ Planned { before, topic, weight, replicas } = &self.partitions[index];
        for (position, node) in replicas.iter().enumerate() {
            let node = &mut self.nodes[*node];
            for load in [&mut node.load, &mut node.topics[*topic]] {
                apply(&mut load.replicas, 1);
                apply(&mut load.leaders, u64::from(position == 0));
                apply(&mut load.bytes, before.bytes);
                apply(&mut load.traffic, partition.traffic(position));
            }
            apply(&mut node.weight, *weight);
            if !before.replicas.contains(&node.broker.id) {
                apply(&mut node.incoming, before.bytes);
            }
        }
    }
}
