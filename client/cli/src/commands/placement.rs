//! Placement: choosing new replicas for partitions.
//!
//! Replicas stay where they are if possible, since moving one copies all of its records. A new replica goes to the broker
//! with the fewest replicas, preferably in a rack without another replica of the partition.

use std::collections::BTreeMap;

use client::cluster::{ClusterView, Partition};
use protocol::ids::{NodeId, TopicPartition};

/// A partition with its new replicas, beginning with the preferred leader.
pub(crate) type Move = (TopicPartition, Vec<NodeId>);

/// The live brokers, with the number of replicas on each.
pub(crate) struct Plan<'a> {
    view: &'a ClusterView,
    load: BTreeMap<NodeId, usize>,
}

impl<'a> Plan<'a> {
    /// Creates a plan from the current state. The load only includes topics in the view.
    pub(crate) fn new(view: &'a ClusterView) -> Self {
        let mut load: BTreeMap<NodeId, usize> = view.brokers.keys().map(|id| (*id, 0)).collect();
        let partitions = view.topics.values().flat_map(|topic| &topic.partitions);
        for id in partitions.flat_map(|partition| &partition.replicas) {
            load.entry(*id).and_modify(|count| *count += 1);
        }
        Self { view, load }
    }

    fn rack(&self, id: &NodeId) -> Option<&str> {
        self.view.brokers.get(id)?.rack.as_deref()
    }

    /// Returns the best broker for a new replica, excluding those in `beside`, or `None` if no broker is left.
    fn next(&self, beside: &[NodeId]) -> Option<NodeId> {
        let others = self.load.iter().filter(|(id, _)| !beside.contains(id));
        let best = others.min_by_key(|(id, count)| (self.shares_rack(id, beside), **count));
        best.map(|(id, _)| *id)
    }

    /// Returns whether a broker is in the same rack as one of `others`.
    fn shares_rack(&self, id: &NodeId, others: &[NodeId]) -> bool {
        let rack = self.rack(id);
        rack.is_some() && others.iter().any(|other| self.rack(other) == rack)
    }

    fn add(&mut self, id: NodeId) {
        self.load.entry(id).and_modify(|count| *count += 1);
    }

    fn remove(&mut self, id: NodeId) {
        self.load.entry(id).and_modify(|count| *count = count.saturating_sub(1));
    }

    /// Returns the replicas of a partition after changing their number. Offline replicas are removed first, then the last in the list.
    pub(crate) fn with_replicas(&mut self, partition: &Partition, factor: usize) -> Vec<NodeId> {
        let mut replicas = partition.replicas.clone();
        replicas.sort_by_key(|id| !self.view.brokers.contains_key(id));
        replicas.truncate(factor);
        while replicas.len() < factor
            && let Some(next) = self.next(&replicas)
        {
            self.add(next);
            replicas.push(next);
        }
        replicas
    }

    /// Returns the moves that drain a broker. Fails with the first partition that no other broker can take.
    pub(crate) fn without(mut self, leaving: NodeId) -> Result<Vec<Move>, TopicPartition> {
        self.load.remove(&leaving);
        let mut moves = Vec::new();
        for (id, partition) in partitions(self.view) {
            let Some(place) = partition.replicas.iter().position(|id| *id == leaving) else {
                continue;
            };
            let mut replicas = partition.replicas.clone();
            let others: Vec<NodeId> =
                replicas.iter().copied().filter(|other| *other != leaving).collect();
            let Some(next) = self.next(&others) else { return Err(id) };
            self.add(next);
            replicas[place] = next;
            moves.push((id, replicas));
        }
        Ok(moves)
    }

    /// Returns the moves that give each broker the same number of replicas and of preferred leaders. No partition ends
    /// up in fewer racks.
    pub(crate) fn balanced(mut self) -> Vec<Move> {
        let total: usize = self.load.values().sum();
        let fair = total / self.load.len().max(1);
        let mut wanted: BTreeMap<TopicPartition, Vec<NodeId>> = BTreeMap::new();
        for (id, partition) in partitions(self.view) {
            let mut replicas = partition.replicas.clone();
            for place in 0..replicas.len() {
                let from = replicas[place];
                let mut others = replicas.clone();
                others.remove(place);
                let Some(to) = self.next(&replicas) else { break };
                let [has, gets] = [from, to].map(|id| self.load.get(&id).copied().unwrap_or(0));
                let loses_rack =
                    self.shares_rack(&to, &others) && !self.shares_rack(&from, &others);
                // Only move replicas from brokers above the average to those below, so that nothing moves twice.
                if has > gets + 1 && (has > fair + 1 || gets < fair) && !loses_rack {
                    self.remove(from);
                    self.add(to);
                    replicas[place] = to;
                }
            }
            wanted.insert(id, replicas);
        }
        self.spread_leaders(&mut wanted);
        let is = |id: &TopicPartition| self.view.partition(id).map(|one| one.replicas.as_slice());
        wanted.into_iter().filter(|(id, replicas)| is(id) != Some(replicas)).collect()
    }

    /// Makes another replica the preferred leader if its broker leads fewer partitions. This copies no data.
    fn spread_leaders(&self, wanted: &mut BTreeMap<TopicPartition, Vec<NodeId>>) {
        let mut leads: BTreeMap<NodeId, usize> = self.load.keys().map(|id| (*id, 0)).collect();
        for first in wanted.values().filter_map(|replicas| replicas.first()) {
            *leads.entry(*first).or_default() += 1;
        }
        for replicas in wanted.values_mut() {
            let count = |id: &NodeId| leads.get(id).copied().unwrap_or(usize::MAX);
            let fewest = (0..replicas.len()).min_by_key(|place| count(&replicas[*place]));
            let Some(fewest) =
                fewest.filter(|place| count(&replicas[*place]) + 1 < count(&replicas[0]))
            else {
                continue;
            };
            *leads.entry(replicas[0]).or_default() -= 1;
            *leads.entry(replicas[fewest]).or_default() += 1;
            replicas.swap(0, fewest);
        }
    }
}

/// Iterates over all partitions of a view.
pub(crate) fn partitions(view: &ClusterView) -> impl Iterator<Item = (TopicPartition, &Partition)> {
    view.topics.values().flat_map(|topic| {
        let id = |partition: &Partition| TopicPartition {
            topic: topic.name.clone(),
            partition: partition.index,
        };
        topic.partitions.iter().map(move |partition| (id(partition), partition))
    })
}

#[cfg(test)]
mod tests {
    use client::Address;
    use client::cluster::{Broker, Topic};
    use protocol::ids::{LeaderEpoch, PartitionIndex, TopicId, TopicName};

    use super::*;

    /// Creates a view of brokers in these racks, numbered from 1, and a topic with these replicas.
    fn view(racks: &[Option<&str>], replicas: &[&[i32]]) -> ClusterView {
        let brokers = (1..).map(NodeId).zip(racks).map(|(id, rack)| {
            let rack = rack.map(ToOwned::to_owned);
            (id, Broker { id, address: Address::new("localhost", 9092), rack })
        });
        let partition = |(index, replicas): (i32, &&[i32])| Partition {
            index: PartitionIndex(index),
            leader: None,
            leader_epoch: LeaderEpoch::NONE,
            replicas: replicas.iter().copied().map(NodeId).collect(),
            in_sync: Vec::new(),
            offline: Vec::new(),
        };
        let name = TopicName::new("logs").expect("a valid name");
        let topic = Topic {
            name: name.clone(),
            id: TopicId::ZERO,
            internal: false,
            partitions: (0..).zip(replicas).map(partition).collect(),
        };
        ClusterView {
            brokers: brokers.collect(),
            topics: [(name, topic.into())].into(),
            ..ClusterView::default()
        }
    }

    fn ids(replicas: &[NodeId]) -> Vec<i32> {
        replicas.iter().map(|id| id.get()).collect()
    }

    fn placed_from(replicas: &[i32], factor: usize, racks: &[Option<&str>]) -> Vec<i32> {
        let view = view(racks, &[replicas]);
        let topic = view.topics.values().next().expect("there is one");
        let mut plan = Plan { view: &view, load: view.brokers.keys().map(|id| (*id, 0)).collect() };
        ids(&plan.with_replicas(&topic.partitions[0], factor))
    }

    #[test]
    fn new_replicas_go_to_other_racks() {
        assert_eq!(placed_from(&[3], 3, &[None; 4]), [3, 1, 2]);
        let racks = [Some("a"), Some("a"), Some("b"), Some("c")];
        assert_eq!(placed_from(&[2], 3, &racks), [2, 3, 4]);
    }

    #[test]
    fn surplus_replicas_on_dead_brokers_are_removed_first_and_then_the_last_ones() {
        assert_eq!(placed_from(&[2, 3, 1], 2, &[None; 3]), [2, 3]);
        assert_eq!(placed_from(&[9, 3, 1], 2, &[None; 3]), [3, 1]);
    }

    #[test]
    fn a_leaving_broker_is_replaced_by_the_one_with_the_fewest_replicas() {
        let view = view(&[None; 4], &[&[1, 2], &[2, 3], &[3, 2]]);
        let moves = Plan::new(&view).without(NodeId(2)).expect("there are other brokers");
        let moves: Vec<_> = moves.iter().map(|(id, to)| (id.partition.get(), ids(to))).collect();
        assert_eq!(moves, [(0, vec![1, 4]), (1, vec![1, 3]), (2, vec![3, 4])]);
    }

    #[test]
    fn a_broker_without_a_replacement_cannot_leave() {
        let view = view(&[None; 2], &[&[1, 2]]);
        assert!(Plan::new(&view).without(NodeId(2)).is_err());
    }

    #[test]
    fn a_new_broker_gets_its_share_of_replicas_and_leaders() {
        let view = view(&[None; 3], &[&[1, 2][..]; 6]);
        let moves = Plan::new(&view).balanced();
        let mut after: Vec<Vec<i32>> = vec![vec![1, 2]; 6];
        for (id, to) in &moves {
            after[usize::try_from(id.partition.get()).expect("small")] = ids(to);
        }
        let keeps = |id| after.iter().filter(|replicas| replicas.contains(&id)).count();
        let leads = |id| after.iter().filter(|replicas| replicas[0] == id).count();
        assert_eq!([1, 2, 3].map(keeps), [4, 4, 4], "{after:?}");
        assert_eq!([1, 2, 3].map(leads), [2, 2, 2], "{after:?}");
        assert_eq!(Plan::new(&self::view(&[None; 3], &[&[1, 2], &[2, 3], &[3, 1]])).balanced(), []);
    }

    #[test]
    fn balancing_keeps_partitions_spread_over_racks() {
        let racks = [Some("a"), Some("a"), Some("b")];
        let view = view(&racks, &[&[1, 3][..]; 4]);
        for (_, replicas) in Plan::new(&view).balanced() {
            assert!(replicas.contains(&NodeId(3)), "{replicas:?}");
        }
    }
}
