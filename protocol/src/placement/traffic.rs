//! Balances the traffic of the brokers. This is the least important goal of
//! [balancing](super::balance).
//!
//! A busy broker hands a hot partition to a quiet broker, and takes a cooler one in return if a
//! count would otherwise become less even. So traffic only chooses among layouts that meet the
//! other goals, and those never undo its choice when the traffic drops or is unknown.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use super::State;
use super::planner::{Load, Planned, Planner};

/// The tolerated deviation of a broker's traffic from the average.
const TOLERANCE_PERCENT: u64 = 10;

/// A deviation that is always tolerated, in bytes per second.
const TOLERANCE_MIN: u64 = 64 << 10;

/// The least traffic that is worth copying a replica for, in bytes per second.
const COPY_GAIN_MIN: u64 = 1 << 20;

/// The number of a broker's hottest partitions that are considered for one exchange. This limits
/// the time for planning.
const CANDIDATES_MAX: usize = 64;

/// The kind of move with which a pass may shift traffic.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MoveKind {
    /// It changes preferred leaders, which copies no data.
    Leaders,
    /// It moves replicas.
    Replicas,
    /// It changes the preferred leaders of many partitions, of which none is hot by itself.
    WarmLeaders,
}

/// The transfer of a broker's role in one partition to another broker.
#[derive(Clone, Copy)]
struct RoleTransfer {
    index: usize,
    topic: usize,
    /// The load that is transferred. Its bytes are the partition's [weight](Planned::weight).
    load: Load,
    /// The bytes that it adds to the copying that is already planned.
    copied: u64,
    /// True if the topic is spread at least as evenly afterwards.
    keeps_spread: bool,
}

/// The bounds within which a pass works.
struct Bounds {
    kind: MoveKind,
    /// The range in which a broker's traffic counts as balanced.
    traffic: RangeInclusive<u64>,
    /// The range in which a broker's bytes count as balanced.
    bytes: RangeInclusive<u64>,
    /// The least traffic that an exchange must shift. This limits the number of moves.
    gain_min: u64,
}

impl Planner {
    /// Shifts traffic from busy brokers to quiet ones, the widest gaps first. Returns whether it
    /// has changed anything.
    pub(super) fn balance_traffic(&mut self, kind: MoveKind) -> bool {
        let Some(bytes) = self.bytes_band() else { return false };
        let (average, tolerance) = self.traffic_average_and_tolerance();
        let gain_min = match kind {
            MoveKind::Leaders | MoveKind::WarmLeaders => (average / 100).max(1),
            MoveKind::Replicas => (tolerance / 2).max(COPY_GAIN_MIN),
        };
        let traffic = average.saturating_sub(tolerance)..=average + tolerance;
        let bounds = Bounds { kind, traffic, bytes, gain_min };
        let mut by_traffic: Vec<usize> = (0..self.nodes.len()).collect();
        by_traffic.sort_by_key(|node| self.nodes[*node].load.traffic);
        let mut has_changed = false;
        for from in by_traffic.iter().rev().copied() {
            // One large exchange per broker and pass, so that the next one goes to the broker that
            // is then the quietest.
            let mut each = by_traffic.iter().copied();
            let mut found = each.find_map(|to| Some((to, self.best_exchange(from, to, &bounds)?)));
            while let Some((to, (given, taken))) = found.take() {
                self.transfer_role(given, from, to);
                if let Some(taken) = taken {
                    self.transfer_role(taken, to, from);
                }
                has_changed = true;
                // A pass for each small exchange would take too long.
                if kind == MoveKind::WarmLeaders && self.nodes[to].load.traffic < average {
                    found = self.best_exchange(from, to, &bounds).map(|next| (to, next));
                }
            }
        }
        has_changed
    }

    /// Returns the average traffic of a broker, and the tolerated deviation from it.
    pub(super) fn traffic_average_and_tolerance(&self) -> (u64, u64) {
        let total: u64 = self.running().map(|node| node.load.traffic).sum();
        let average = total / self.running().count().max(1) as u64;
        (average, (average / 100 * TOLERANCE_PERCENT).max(TOLERANCE_MIN))
    }

    /// Returns the partition that `from` should give to `to`, and the one that it should take in
    /// return, if any. The best exchange narrows the gap the most per copied byte.
    fn best_exchange(
        &self,
        from: usize,
        to: usize,
        bounds: &Bounds,
    ) -> Option<(usize, Option<usize>)> {
        let busy = &self.nodes[from];
        let quiet = &self.nodes[to];
        if !super::balance::is_uneven(busy.load.traffic, quiet.load.traffic, &bounds.traffic) {
            return None;
        }
        let gap = busy.load.traffic - quiet.load.traffic;
        let gain_min = match bounds.kind {
            MoveKind::WarmLeaders => (busy.load.traffic / busy.load.leaders.max(1) / 4).max(1),
            MoveKind::Leaders | MoveKind::Replicas => bounds.gain_min,
        };
        let score = |given: RoleTransfer, taken: Option<RoleTransfer>| {
            let back = taken.map_or(Load::default(), |taken| taken.load);
            let gain = given.load.traffic.checked_sub(back.traffic)?;
            let keeps_counts = match taken {
                None => given.keeps_spread && keeps_counts(given.load, busy.load, quiet.load),
                Some(taken) => {
                    let keeps_spread = given.keeps_spread && taken.keeps_spread;
                    given.load.leaders == back.leaders
                        && (given.topic == taken.topic || keeps_spread)
                }
            };
            let bytes = given.load.bytes;
            let after = [busy.weight + back.bytes - bytes, quiet.weight + bytes - back.bytes];
            let keeps_bytes = after.iter().all(|weight| bounds.bytes.contains(weight))
                || after[0].abs_diff(after[1]) <= busy.weight.abs_diff(quiet.weight);
            // Shifting almost as much as the gap would only reverse the imbalance.
            let narrows = gain >= gain_min && gain + gain.div_ceil(4) <= gap;
            let cost = given.copied + 1 + taken.map_or(0, |taken| taken.copied + 1);
            (narrows && keeps_counts && keeps_bytes)
                .then(|| gain as f64 * (gap - gain) as f64 / cost as f64)
        };
        let returns = self.role_transfers(to, from, bounds.kind).map(Some);
        let returns: Vec<_> = returns.chain([None]).collect();
        let mut hot: Vec<_> = self
            .role_transfers(from, to, bounds.kind)
            .filter(|one| one.load.traffic >= gain_min)
            .collect();
        hot.sort_by_key(|one| Reverse(one.load.traffic));
        let pairs = hot
            .into_iter()
            .take(CANDIDATES_MAX)
            .flat_map(|given| returns.iter().map(move |taken| (given, *taken)));
        let useful = pairs.filter_map(|(given, taken)| Some((score(given, taken)?, given, taken)));
        let (_, given, taken) = useful.max_by(|one, other| one.0.total_cmp(&other.0))?;
        Some((given.index, taken.map(|taken| taken.index)))
    }

    /// Returns the roles that one broker can hand to another with this kind of move.
    fn role_transfers(
        &self,
        from: usize,
        to: usize,
        kind: MoveKind,
    ) -> impl Iterator<Item = RoleTransfer> {
        let source = &self.nodes[from];
        let destination = &self.nodes[to];
        let may_lead = matches!(destination.broker.state, State::Available | State::Cordoned);
        self.partitions.iter().enumerate().filter_map(move |(index, partition)| {
            let Planned { before, topic, weight, replicas } = partition;
            let position = replicas.iter().position(|node| *node == from)?;
            let traffic = partition.traffic(position);
            let leaders = u64::from(position == 0);
            let (load, copied) = match kind {
                MoveKind::Leaders | MoveKind::WarmLeaders
                    if position == 0
                        && may_lead
                        && replicas.contains(&to)
                        && self.is_movable(index) =>
                {
                    (
                        Load {
                            leaders,
                            traffic: traffic - partition.traffic(1),
                            ..Load::default()
                        },
                        0,
                    )
                }
                MoveKind::Replicas if self.may_move(index, from, to) => {
                    let had = |id| before.replicas.contains(id);
                    let is_extra = had(&source.broker.id) && !had(&destination.broker.id);
                    (
                        Load { replicas: 1, leaders, bytes: *weight, traffic },
                        if is_extra { before.bytes } else { 0 },
                    )
                }
                _ => return None,
            };
            let keeps_spread =
                keeps_counts(load, source.topics[*topic], destination.topics[*topic]);
            Some(RoleTransfer { index, topic: *topic, load, copied, keeps_spread })
        })
    }

    /// Gives `to` the position of `from` among a partition's replicas. If both have a replica, they
    /// trade positions.
    fn transfer_role(&mut self, index: usize, from: usize, to: usize) {
        let traded = self.partitions[index].replicas.iter().map(|node| match *node {
            node if node == from => to,
            node if node == to => from,
            node => node,
        });
        self.assign(index, traded.collect());
    }
}

/// Returns whether the counts of replicas and leaders are at least as even after `moved` was
/// transferred.
fn keeps_counts(moved: Load, from: Load, to: Load) -> bool {
    (moved.replicas == 0 || from.replicas > to.replicas)
        && (moved.leaders == 0 || from.leaders > to.leaders)
}
