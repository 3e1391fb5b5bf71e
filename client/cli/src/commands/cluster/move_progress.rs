//! The progress of moves: the replicas that are being copied, and an estimate of the time left.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use client::Error;
use client::admin::{Admin, ClusterInventory};
use jiff::SignedDuration;
use protocol::ids::{NodeId, TopicPartition};
use tokio::time::Instant;

use super::move_settings::MoveSettings;
use crate::commands::placement;
use crate::output::{counted, size};

/// The period over which speeds are measured.
const WINDOW: Duration = Duration::from_secs(30);

/// The minimum period for measuring the speed of copying, which comes in bursts. Until then, the
/// estimate uses the throttle.
const WINDOW_MIN: Duration = Duration::from_secs(5);

/// The minimum period over which the bytes left must have grown before the moves count as outpaced.
const OUTPACED_MIN: Duration = Duration::from_secs(20);

/// A partition that is moving.
#[derive(Clone, Debug)]
pub(super) struct Moving {
    pub(super) partition: TopicPartition,
    pub(super) route: Route,
    /// The size of a complete replica.
    bytes: u64,
    /// The brokers that copy it, each with the bytes that it has so far.
    copies: Vec<(NodeId, u64)>,
}

/// The origin and the destination of a move.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    /// A reassignment.
    Brokers { from: Vec<NodeId>, to: Vec<NodeId> },
    /// A move between two log directories of a broker.
    Disks { broker: NodeId, from: String, to: String },
}

impl Moving {
    /// Lists all moves in progress.
    pub(super) async fn all(admin: &Admin) -> Result<Vec<Self>, Error> {
        let ongoing = admin.reassignments().await?;
        Ok(Self::from_inventory(&ClusterInventory {
            ongoing,
            brokers: placement::log_dirs(admin).await?,
            ..ClusterInventory::default()
        }))
    }

    /// Lists the moves in an inventory.
    pub(super) fn from_inventory(inventory: &ClusterInventory) -> Vec<Self> {
        let sizes = inventory.sizes();
        let mut replicas = BTreeMap::new();
        for (id, dir) in
            inventory.brokers.iter().flat_map(|(id, one)| one.dirs.iter().map(|dir| (*id, dir)))
        {
            for one in &dir.partitions {
                let bytes = u64::try_from(one.size_bytes).unwrap_or(0);
                replicas.insert((&one.partition, id, one.is_future), (&dir.path, bytes));
            }
        }
        let between_brokers = inventory.ongoing.iter().map(|(partition, one)| {
            let without = |those: &[NodeId]| {
                one.replicas.iter().copied().filter(|id| !those.contains(id)).collect()
            };
            let copied = |id| replicas.get(&(partition, id, false)).map_or(0, |(_, bytes)| *bytes);
            Self {
                partition: partition.clone(),
                route: Route::Brokers { from: without(&one.adding), to: without(&one.removing) },
                bytes: sizes.get(partition).copied().unwrap_or(0),
                copies: one.adding.iter().map(|id| (*id, copied(*id))).collect(),
            }
        });
        let futures = replicas.iter().filter(|((.., is_future), _)| *is_future);
        let between_disks = futures.filter_map(|(&(partition, broker, _), &(to, copied))| {
            let &(from, bytes) = replicas.get(&(partition, broker, false))?;
            let route = Route::Disks { broker, from: from.clone(), to: to.clone() };
            Some(Self {
                partition: partition.clone(),
                route,
                bytes,
                copies: vec![(broker, copied)],
            })
        });
        between_brokers.chain(between_disks).collect()
    }

    /// Returns the number of bytes that it copies in total.
    pub(super) fn total(&self) -> u64 {
        self.bytes * self.copies.len() as u64
    }

    /// Returns the number of bytes that it has copied.
    pub(super) fn copied(&self) -> u64 {
        self.copies.iter().map(|(_, copied)| self.bytes.min(*copied)).sum()
    }
}

/// The copies that share a throttle: those of one broker, from other brokers (`false`) or between
/// its disks (`true`).
type CopyGroup = (NodeId, bool);

/// The size of each partition in each copy group, and the bytes that are left to copy.
type Sample = BTreeMap<CopyGroup, BTreeMap<TopicPartition, (u64, u64)>>;

/// Estimates the time left from successive samples.
#[derive(Debug, Default)]
pub(super) struct Estimator {
    samples: VecDeque<(Instant, Sample)>,
}

/// An estimate of the time that the moves need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Estimate {
    /// They need about this long.
    Left(Duration),
    /// Their speed is not known.
    Unknown,
    /// Producers write this many bytes per second to the partitions that a broker copies, which is
    /// more than it has copied.
    Outpaced { written: u64, broker: NodeId },
    /// They are paused.
    Paused,
}

impl Estimator {
    /// Adds a sample, and returns the estimate for the slowest broker.
    pub(super) fn update(
        &mut self,
        now: Instant,
        moves: &[Moving],
        settings: MoveSettings,
    ) -> Estimate {
        if settings.is_paused {
            self.samples.clear();
            return Estimate::Paused;
        }
        let mut sample = Sample::new();
        for one in moves {
            for (broker, copied) in &one.copies {
                let group =
                    sample.entry((*broker, matches!(one.route, Route::Disks { .. }))).or_default();
                group.insert(one.partition.clone(), (one.bytes, one.bytes.saturating_sub(*copied)));
            }
        }
        while self.samples.len() > 1 && now - self.samples[0].0 > WINDOW {
            self.samples.pop_front();
        }
        self.samples.push_back((now, sample));
        let (began, first) = &self.samples[0];
        let (_, last) = &self.samples[self.samples.len() - 1];
        let each =
            last.keys().map(|group| estimate(*group, [first, last], now - *began, settings.rate));
        each.max().unwrap_or(Estimate::Unknown)
    }
}

fn estimate(
    group: CopyGroup,
    samples: [&Sample; 2],
    period: Duration,
    rate: Option<u64>,
) -> Estimate {
    let empty = BTreeMap::new();
    let [first, last] = samples.map(|sample| sample.get(&group).unwrap_or(&empty));
    let per_second = |bytes: u64| (bytes as f64 / period.as_secs_f64().max(1.0)) as u64;
    let grown = last.iter().filter_map(|(id, (bytes, _))| bytes.checked_sub(first.get(id)?.0));
    let written = per_second(grown.sum());
    let [before, left] = [first, last].map(|all| all.values().map(|(_, left)| left).sum::<u64>());
    let measured = per_second(before.saturating_sub(left));
    // Moves that have begun since the first sample add to the bytes left, but say nothing about the
    // speed.
    let has_fallen_behind = left > before && last.keys().all(|id| first.contains_key(id));
    let speed = match rate {
        _ if period >= WINDOW_MIN && measured > 0 => measured,
        _ if period >= OUTPACED_MIN && has_fallen_behind => {
            return Estimate::Outpaced { written, broker: group.0 };
        }
        Some(rate) if period < WINDOW_MIN || left == 0 => rate.max(1),
        _ => return Estimate::Unknown,
    };
    Estimate::Left(Duration::from_secs(left.div_ceil(speed)))
}

impl Estimate {
    /// Describes the estimate, with a remedy if the moves cannot finish.
    pub(super) fn text(self) -> String {
        match self {
            Self::Left(left) => format!(
                "about {:#} left",
                SignedDuration::try_from(left).unwrap_or(SignedDuration::MAX)
            ),
            Self::Unknown => "the time left is unknown".into(),
            Self::Paused => "paused until `sapwood cluster moves resume`".into(),
            Self::Outpaced { written, broker } => format!(
                "falling behind: producers write {}/s, which is more than broker {broker} copies; check its disks and network, and the throttles that `kafka-reassign-partitions.sh` sets",
                size(written)
            ),
        }
    }
}

/// The reasons why a move that has nothing to copy may not end.
pub(super) const WAIT_HINT: &str = "a move may wait for a replica that is out of sync (see `sapwood topic describe`), or for share groups to finish their records";

/// Returns whether everything is copied, and yet a reassignment has not ended.
pub(super) fn are_waiting(moves: &[Moving]) -> bool {
    moves.iter().all(|one| one.copied() == one.total())
        && moves.iter().any(|one| matches!(one.route, Route::Brokers { .. }))
}

/// Describes the progress in one line.
pub(super) fn summary(moves: &[Moving], estimate: Estimate) -> String {
    let left = moves.iter().map(|one| one.total() - one.copied()).sum();
    let hint = if are_waiting(moves) { format!("; {WAIT_HINT}") } else { String::new() };
    format!(
        "{} in progress, {} to copy, {}{hint}",
        counted(moves.len(), "move"),
        size(left),
        estimate.text(),
    )
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicName};

    use super::*;

    /// Returns the estimate after samples of (second, size, copied bytes), with a throttle of 100
    /// bytes per second.
    fn after(samples: &[(u64, u64, u64)]) -> Option<Estimate> {
        let mut estimator = Estimator::default();
        let start = Instant::now();
        let topic = TopicName::new("t").expect("a valid name");
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        let settings = MoveSettings { rate: Some(100), ..MoveSettings::default() };
        let update = |_, &(second, bytes, copied): &(u64, u64, u64)| {
            let route = Route::Brokers { from: vec![NodeId(1)], to: vec![NodeId(2)] };
            let moving = Moving {
                partition: partition.clone(),
                route,
                bytes,
                copies: vec![(NodeId(2), copied)],
            };
            Some(estimator.update(start + Duration::from_secs(second), &[moving], settings))
        };
        samples.iter().fold(None, update)
    }

    #[test]
    fn the_time_left_follows_the_throttle_and_then_the_measured_speed() {
        let left = |seconds| Some(Estimate::Left(Duration::from_secs(seconds)));
        assert_eq!(after(&[(0, 1_000, 0)]), left(10));
        assert_eq!(after(&[(0, 1_000, 0), (1, 1_150, 250)]), left(9));
        assert_eq!(after(&[(0, 1_000, 0), (10, 1_000, 200)]), left(40));
        assert_eq!(after(&[(0, 1_000, 0), (10, 1_000, 0)]), Some(Estimate::Unknown));
        let outpaced = Estimate::Outpaced { written: 150, broker: NodeId(2) };
        assert_eq!(after(&[(0, 1_000, 0), (20, 4_000, 2_000)]), Some(outpaced));
    }
}
