//! Balances the log directories of one broker. Each gets a share of the bytes in proportion to its
//! capacity.
//!
//! Every move narrows the gap between two disks, so planning terminates, and balanced disks need no
//! moves.

use std::cmp::Reverse;

use super::balance::tolerance;
use crate::ids::TopicPartition;

/// A log directory that works and is not cordoned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    /// Its path.
    pub path: String,
    /// The size of its file system.
    pub capacity: u64,
    /// The number of bytes that it can still store.
    pub headroom: u64,
    /// Its replicas, with their sizes.
    pub replicas: Vec<(TopicPartition, u64)>,
}

/// A replica that moves to another log directory of its broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskMove {
    /// The partition.
    pub partition: TopicPartition,
    /// The size of the replica.
    pub bytes: u64,
    /// The path of its current directory.
    pub from: String,
    /// The path of its new directory.
    pub to: String,
}

impl DiskMove {
    /// Returns whether a plan is worth starting without an operator's request: it moves more than
    /// twice the tolerance of an average disk.
    pub fn are_significant(moves: &[Self], disks: &[Disk]) -> bool {
        let average = disks.iter().map(Disk::bytes).sum::<u64>() / disks.len().max(1) as u64;
        moves.iter().map(|one| one.bytes).sum::<u64>() > 2 * tolerance(average)
    }
}

impl Disk {
    fn bytes(&self) -> u64 {
        self.replicas.iter().map(|(_, bytes)| bytes).sum()
    }
}

/// The planned load of a disk.
struct DiskLoad {
    /// The bytes above its share; negative if it has less.
    excess: i128,
    tolerance: i128,
    /// Outgoing replicas are not added, since they are deleted only after their move.
    headroom: u64,
}

/// Plans the moves that balance the disks, largest replica first.
pub fn balance_disks(disks: &[Disk]) -> Vec<DiskMove> {
    let mut loads = loads(disks);
    let each = disks.iter().enumerate();
    let mut replicas: Vec<_> =
        each.flat_map(|(at, disk)| disk.replicas.iter().map(move |one| (one, at, at))).collect();
    replicas.sort_by_key(|((partition, bytes), ..)| (Reverse(*bytes), partition.clone()));
    let mut pass = |may_overshoot| {
        let mut has_changed = false;
        for ((_, bytes), _, at) in &mut replicas {
            let Some(to) = target(&loads, *at, *bytes, may_overshoot) else { continue };
            loads[*at].excess -= i128::from(*bytes);
            loads[to].excess += i128::from(*bytes);
            loads[to].headroom -= bytes;
            *at = to;
            has_changed = true;
        }
        has_changed
    };
    while pass(false) || pass(true) {}
    let moved = replicas.into_iter().filter(|(_, from, to)| from != to);
    let moves = moved.map(|((partition, bytes), from, to)| {
        let [from, to] = [from, to].map(|at| disks[at].path.clone());
        DiskMove { partition: partition.clone(), bytes: *bytes, from, to }
    });
    moves.collect()
}

/// Plans the moves that empty the `leaving` disks. Each replica, largest first, goes to the disk
/// that is then the least full.
///
/// # Errors
/// A replica for which none of the `others` has enough free space.
pub fn drain_disks(leaving: &[Disk], others: &[Disk]) -> Result<Vec<DiskMove>, TopicPartition> {
    let mut replicas: Vec<_> =
        leaving.iter().flat_map(|disk| disk.replicas.iter().map(move |one| (one, disk))).collect();
    replicas.sort_by_key(|((_, bytes), _)| Reverse(*bytes));
    let mut targets: Vec<_> =
        others.iter().map(|disk| (disk, disk.bytes(), disk.headroom)).collect();
    let moves = replicas.into_iter().map(|((partition, bytes), from)| {
        // An empty replica counts as one byte, so that such replicas are spread too.
        let size = (*bytes).max(1);
        let with_headroom = targets.iter_mut().filter(|(.., headroom)| *headroom >= size);
        let emptiest = with_headroom.min_by_key(|(disk, used, _)| {
            (u128::from(used + size) << 64) / u128::from(disk.capacity.max(1))
        });
        let (to, used, headroom) = emptiest.ok_or_else(|| partition.clone())?;
        *used += size;
        *headroom -= size;
        Ok(DiskMove {
            partition: partition.clone(),
            bytes: *bytes,
            from: from.path.clone(),
            to: to.path.clone(),
        })
    });
    moves.collect()
}

fn loads(disks: &[Disk]) -> Vec<DiskLoad> {
    let total: u64 = disks.iter().map(Disk::bytes).sum();
    let capacity: u128 = disks.iter().map(|disk| u128::from(disk.capacity)).sum();
    let load = |disk: &Disk| {
        let share = (u128::from(total) * u128::from(disk.capacity) / capacity.max(1)) as u64;
        let excess = i128::from(disk.bytes()) - i128::from(share);
        DiskLoad { excess, tolerance: tolerance(share).into(), headroom: disk.headroom }
    };
    disks.iter().map(load).collect()
}

/// Returns the disk to which a replica should move. With `may_overshoot`, the move may take a disk
/// past its share.
fn target(loads: &[DiskLoad], from: usize, bytes: u64, may_overshoot: bool) -> Option<usize> {
    let with_headroom = loads.iter().enumerate().filter(|(_, load)| load.headroom >= bytes);
    let (to, low) = with_headroom.min_by_key(|(_, load)| load.excess)?;
    let high = &loads[from];
    let bytes = i128::from(bytes);
    let is_needed = high.excess > high.tolerance || low.excess < -low.tolerance;
    // Moving a replica that is almost as large as the gap would only reverse the imbalance.
    let narrows = bytes > 0 && bytes + bytes / 4 < high.excess - low.excess;
    let is_direct = high.excess - bytes >= -high.tolerance && low.excess + bytes <= low.tolerance;
    (is_needed && narrows && (is_direct || may_overshoot)).then_some(to)
}
