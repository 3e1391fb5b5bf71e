//! Balances a cluster. These are the goals, most important first:
//!
//! 1. The replicas of each partition are in different racks.
//! 2. Each topic is spread evenly over the brokers.
//! 3. Each broker stores the same number of bytes, within [a tolerance](TOLERANCE_PERCENT).
//! 4. Each broker has the same number of replicas.
//! 5. Each broker is the preferred leader of about the same number of partitions, in each topic and
//!    in total. This step copies no data.
//! 6. Each broker has about the same [traffic](super::traffic).
//!
//! Every move improves one goal and does not harm a more important one, so planning terminates, and
//! a balanced cluster needs no moves. A partition with a replica on a broker that is down stays as
//! it is. A cordoned broker may lose replicas, but gets none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::State;
use super::planner::{Load, Node, Planned, Planner};
use super::traffic::MoveKind;
use crate::ids::NodeId;

/// The tolerated deviation of a broker's bytes from the average.
const TOLERANCE_PERCENT: u64 = 5;

/// A deviation that is always tolerated, so that an almost empty cluster does not move replicas
/// just to balance bytes.
const TOLERANCE_BYTES_MIN: u64 = 1 << 20;

/// A quantity that should be the same on all brokers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    TopicReplicas,
    Bytes,
    Replicas,
}

impl Goal {
    /// Returns a broker's quantity, and the amount that one replica of the partition contributes to
    /// it.
    fn measure(self, node: &Node, partition: &Planned) -> (u64, u64) {
        match self {
            Self::TopicReplicas => (node.topics[partition.topic].replicas, 1),
            Self::Bytes => (node.weight, partition.weight),
            Self::Replicas => (node.load.replicas, 1),
        }
    }
}

/// The moves that a pass may make.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// Only moves that take neither broker past the average, so that no other move has to
    /// compensate for them.
    Direct,
    /// Any move that narrows a gap. Racks and large partitions can put the average out of reach.
    Any,
}

/// The reasons to start a plan without an operator's request. They leave a margin, so that ordinary
/// fluctuations cause no moves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Imbalance {
    /// True if the plan is needed regardless of traffic.
    pub is_significant: bool,
    /// The brokers whose traffic the last goal lowers by more than twice its tolerance.
    pub overloaded: BTreeSet<NodeId>,
}

impl Planner {
    /// Plans the moves that balance racks, topics, bytes, replicas, preferred leaders and traffic,
    /// in this order of importance.
    pub fn balance(&mut self) -> Imbalance {
        let before = self.loads();
        self.balance_layout();
        let is_significant = self.is_significant(&before);
        let before = self.loads();
        // An exchange harms no other goal, but may enable a move that improves one.
        let kinds = [MoveKind::Leaders, MoveKind::Replicas, MoveKind::WarmLeaders];
        while kinds.into_iter().any(|kind| self.balance_traffic(kind)) {
            while self.balance_traffic(MoveKind::Leaders) {}
            self.balance_layout();
        }
        let margin = 2 * self.traffic_average_and_tolerance().1;
        let mut after = self.loads();
        after.retain(|id, load| load.traffic + margin < before[id].traffic);
        Imbalance { is_significant, overloaded: after.into_keys().collect() }
    }

    /// Pursues all goals except traffic.
    fn balance_layout(&mut self) {
        let equalize = |planner: &mut Self, goal| {
            planner.equalize(goal, Pass::Direct) || planner.equalize(goal, Pass::Any)
        };
        while self.spread_over_racks()
            || equalize(self, Goal::TopicReplicas)
            || equalize(self, Goal::Bytes)
            || self.swap_for_bytes()
            || equalize(self, Goal::Replicas)
        {}
        while self.spread_leaders() {}
    }

    /// Returns whether the plan spreads a partition over more racks, or changes the load of a
    /// broker by more than twice the tolerance.
    fn is_significant(&self, before: &BTreeMap<NodeId, Load>) -> bool {
        let after = self.loads();
        let changes = |select: fn(&Load) -> u64, threshold: fn(u64) -> u64| {
            let average = after.values().map(select).sum::<u64>() / after.len().max(1) as u64;
            let mut each = before.values().zip(after.values());
            each.any(|(before, after)| select(before).abs_diff(select(after)) > threshold(average))
        };
        let count = |average: u64| (average * 2 * TOLERANCE_PERCENT / 100).max(1);
        let racks = |replicas: &[NodeId]| {
            let nodes = self.nodes.iter().filter(|node| replicas.contains(&node.broker.id));
            nodes.map(|node| &node.broker.rack).collect::<BTreeSet<_>>().len()
        };
        changes(|load| load.bytes, |average| 2 * tolerance(average))
            || changes(|load| load.replicas, count)
            || changes(|load| load.leaders, count)
            || self.moves().iter().any(|one| racks(&one.replicas) > racks(&one.partition.replicas))
    }

    /// Returns whether a partition may change.
    pub(super) fn is_movable(&self, index: usize) -> bool {
        let mut replicas = self.partitions[index].replicas.iter();
        replicas.all(|node| self.nodes[*node].broker.state != State::Down)
    }

    /// Returns the number of a partition's replicas in the rack of `node`, not counting the one on
    /// `except`.
    fn in_rack(&self, index: usize, node: usize, except: usize) -> usize {
        let others = self.partitions[index].replicas.iter().filter(|other| **other != except);
        self.nodes[node].broker.rank(others.map(|other| &self.nodes[*other].broker)).1
    }

    /// Returns whether a replica can move without making the partition's spread over racks worse.
    pub(super) fn may_move(&self, index: usize, from: usize, to: usize) -> bool {
        let replicas = &self.partitions[index].replicas;
        replicas.contains(&from)
            && !replicas.contains(&to)
            && self.fits(index, to)
            && self.is_movable(index)
            && self.in_rack(index, to, from) <= self.in_rack(index, from, from)
    }

    /// Moves replicas out of racks that have several replicas of a partition. Returns whether it
    /// has moved any.
    fn spread_over_racks(&mut self) -> bool {
        // Wait until all running brokers have a rack. Otherwise, the first broker with a rack would
        // get a replica of every partition.
        let mut brokers = self.nodes.iter().map(|node| &node.broker);
        if brokers.any(|broker| broker.state != State::Down && broker.rack.is_none()) {
            return false;
        }
        let mut has_changed = false;
        for index in 0..self.partitions.len() {
            let Planned { replicas, topic, .. } = &self.partitions[index];
            let most_colocated = replicas.iter().copied().max_by_key(|at| {
                let node = &self.nodes[*at];
                (self.in_rack(index, *at, *at), node.topics[*topic].replicas, node.weight)
            });
            let Some(from) = most_colocated.filter(|_| self.is_movable(index)) else { continue };
            let others: Vec<usize> = replicas.iter().copied().filter(|at| *at != from).collect();
            if let Ok(to) = self.best_broker(index, &others)
                && self.in_rack(index, to, from) < self.in_rack(index, from, from)
            {
                self.replace(index, from, to);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Returns the brokers that are expected to carry an equal share.
    pub(super) fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| matches!(node.broker.state, State::Available | State::Full))
    }

    /// Returns the range in which a broker's bytes count as balanced, unless there are no
    /// partitions.
    pub(super) fn bytes_band(&self) -> Option<RangeInclusive<u64>> {
        Some(self.band(Goal::Bytes, self.partitions.first()?))
    }

    /// Returns the range in which a quantity counts as balanced.
    fn band(&self, goal: Goal, partition: &Planned) -> RangeInclusive<u64> {
        let total: u64 = self.running().map(|node| goal.measure(node, partition).0).sum();
        let count = self.running().count().max(1) as u64;
        let tolerance = match goal {
            Goal::Bytes => tolerance(total / count),
            Goal::TopicReplicas | Goal::Replicas => 0,
        };
        (total / count).saturating_sub(tolerance)..=total.div_ceil(count) + tolerance
    }

    /// Moves at most one replica of each partition. Starts with the largest partitions to balance
    /// bytes, and with the smallest to balance replica counts.
    fn equalize(&mut self, goal: Goal, pass: Pass) -> bool {
        let count = self.partitions.len();
        let mut has_changed = false;
        for number in 0..count {
            let index = if goal == Goal::Bytes { number } else { count - 1 - number };
            if let Some((from, to)) = self.best_move(index, goal, pass) {
                self.replace(index, from, to);
                has_changed = true;
            }
        }
        has_changed
    }

    fn best_move(&self, index: usize, goal: Goal, pass: Pass) -> Option<(usize, usize)> {
        let partition = &self.partitions[index];
        let band = self.band(goal, partition);
        let bytes_band = self.band(Goal::Bytes, partition);
        let helps = |from: &Node, to: &Node| {
            let (high, amount) = goal.measure(from, partition);
            let (low, _) = goal.measure(to, partition);
            let is_direct = high - amount >= *band.start() && low + amount <= *band.end();
            let keeps_spread =
                from.topics[partition.topic].replicas > to.topics[partition.topic].replicas;
            let narrows = match goal {
                Goal::TopicReplicas => high > low + 1,
                // Moving a replica that is almost as large as the gap would only reverse the
                // imbalance.
                Goal::Bytes => {
                    let is_needed = is_uneven(high, low, &band);
                    keeps_spread
                        && is_needed
                        && amount > 0
                        && low + amount + amount.div_ceil(4) <= high
                }
                Goal::Replicas => {
                    let after = [from.weight - partition.weight, to.weight + partition.weight];
                    let keeps_bytes = after.iter().all(|weight| bytes_band.contains(weight));
                    high > low + 1 && keeps_spread && (keeps_bytes || partition.weight == 0)
                }
            };
            narrows && (is_direct || pass == Pass::Any)
        };
        let pairs =
            partition.replicas.iter().flat_map(|from| (0..self.nodes.len()).map(|to| (*from, to)));
        let useful = pairs.filter(|(from, to)| {
            helps(&self.nodes[*from], &self.nodes[*to]) && self.may_move(index, *from, *to)
        });
        useful.max_by_key(|(from, to)| {
            let [from, to] = [from, to].map(|at| &self.nodes[*at]);
            let gap = |goal: Goal| {
                i128::from(goal.measure(from, partition).0)
                    - i128::from(goal.measure(to, partition).0)
            };
            (gap(goal), gap(Goal::Bytes), gap(Goal::Replicas))
        })
    }

    /// Exchanges large replicas for smaller ones of the same topic. This balances bytes when every
    /// single move would unbalance a topic.
    fn swap_for_bytes(&mut self) -> bool {
        let Some(band) = self.bytes_band() else { return false };
        let mut by_weight: Vec<usize> = (0..self.nodes.len()).collect();
        by_weight.sort_by_key(|node| self.nodes[*node].weight);
        let pairs = by_weight.iter().rev().flat_map(|from| by_weight.iter().map(|to| (*from, *to)));
        pairs.into_iter().any(|(from, to)| self.swap_between(from, to, &band))
    }

    fn swap_between(&mut self, from: usize, to: usize, band: &RangeInclusive<u64>) -> bool {
        let gap = |planner: &Self| {
            let high = planner.nodes[from].weight;
            let low = planner.nodes[to].weight;
            is_uneven(high, low, band).then(|| high - low)
        };
        if gap(self).is_none() {
            return false;
        }
        let candidates =
            self.partitions.iter().enumerate().filter(|(at, _)| self.may_move(*at, to, from));
        let mut candidates: BTreeSet<_> =
            candidates.map(|(at, one)| (one.topic, one.weight, at)).collect();
        let mut has_changed = false;
        for index in 0..self.partitions.len() {
            let (Some(gap), Planned { topic, weight, .. }) = (gap(self), &self.partitions[index])
            else {
                break;
            };
            // Both replicas are copied, which is only worthwhile if their sizes differ by at least
            // a fifth.
            let least = weight.saturating_sub(gap / 2);
            let most = weight - weight.div_ceil(5);
            if *weight == 0 || least > most || !self.may_move(index, from, to) {
                continue;
            }
            let smallest = candidates.range((*topic, least, 0)..=(*topic, most, usize::MAX)).next();
            if let Some(smaller) = smallest.copied().filter(|(.., at)| self.may_move(*at, to, from))
            {
                candidates.remove(&smaller);
                self.replace(index, from, to);
                self.replace(smaller.2, to, from);
                has_changed = true;
            }
        }
        has_changed
    }

    fn spread_leaders(&mut self) -> bool {
        let mut has_changed = false;
        for index in 0..self.partitions.len() {
            let Planned { replicas, topic, .. } = &self.partitions[index];
            let leads = |position: usize| {
                let node = &self.nodes[replicas[position]];
                (node.topics[*topic].leaders, node.load.leaders)
            };
            let may_lead = |position: &usize| {
                let state = self.nodes[replicas[*position]].broker.state;
                matches!(state, State::Available | State::Cordoned)
            };
            let Some(best) = (1..replicas.len()).filter(may_lead).min_by_key(|at| leads(*at))
            else {
                continue;
            };
            let (in_topic, in_total) = leads(best);
            if (in_topic + 1, in_total + 1) < leads(0) && self.is_movable(index) {
                let mut replicas = replicas.clone();
                replicas.swap(0, best);
                self.assign(index, replicas);
                has_changed = true;
            }
        }
        has_changed
    }
}

/// Returns the tolerated deviation from a share of this many bytes.
pub(super) fn tolerance(share: u64) -> u64 {
    (share / 100 * TOLERANCE_PERCENT).max(TOLERANCE_BYTES_MIN)
}

/// Returns whether load should move between two brokers. Rack constraints can keep both brokers
/// outside the balanced range, so a small gap between them is tolerated too.
pub(super) fn is_uneven(high: u64, low: u64, band: &RangeInclusive<u64>) -> bool {
    (high > *band.end() || low < *band.start()) && high > low + (band.end() - band.start()) / 2
}
