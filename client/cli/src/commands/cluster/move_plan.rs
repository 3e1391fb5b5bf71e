//! A plan of `drain` or `balance`: the moves between brokers, and between the log directories of
//! each broker.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use client::admin::{Admin, ClusterInventory};
use jiff::SignedDuration;
use protocol::ids::{NodeId, TopicPartition};
use protocol::placement::{DiskMove, Load, Move, Planner, balance_disks};

use crate::commands::placement;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, counted, size, table};

/// The maximum number of moves between log directories in one request. Brokers reject requests that
/// are too large.
const DISK_MOVES_MAX: usize = 1_000;

const MOVE_COLUMNS: &[Column] = &[
    Column::text("partition"),
    Column::text("replicas"),
    Column::text("new_replicas"),
    Column::number("copied_bytes").titled("to copy"),
];

const BROKER_COLUMNS: &[Column] = &[
    Column::number("broker"),
    Column::text("size"),
    Column::text("replicas"),
    Column::text("leaders"),
    Column::text("traffic"),
];

const DISK_COLUMNS: &[Column] = &[
    Column::text("partition"),
    Column::number("broker"),
    Column::text("log_dir"),
    Column::text("new_log_dir"),
    Column::number("copied_bytes").titled("to copy"),
];

/// The planned moves between brokers, and between the log directories of each broker.
pub(super) struct Plan<'a> {
    pub(super) inventory: &'a ClusterInventory,
    pub(super) planner: Planner,
    before: BTreeMap<NodeId, Load>,
    /// The moves between log directories, for each broker that has any.
    disks: BTreeMap<NodeId, Vec<DiskMove>>,
}

impl<'a> Plan<'a> {
    /// Starts with no moves.
    pub(super) fn new(inventory: &'a ClusterInventory) -> Self {
        let planner = inventory.planner();
        Self { inventory, before: planner.loads(), planner, disks: BTreeMap::new() }
    }

    /// Balances the brokers, and then the replicas that stay on each broker over its log
    /// directories.
    pub(super) fn balance(&mut self) {
        self.planner.balance();
        let moves = self.planner.moves();
        for (id, broker) in self.inventory.brokers.iter().filter(|(_, broker)| !broker.is_moving())
        {
            let leaving = moves.iter().filter(|one| !one.replicas.contains(id));
            let leaving: BTreeSet<_> = leaving.map(|one| &one.partition.id).collect();
            let disks = broker
                .disks(|one| !leaving.contains(one) && !self.inventory.ongoing.contains_key(one));
            self.disks.insert(*id, balance_disks(&disks));
        }
        self.disks.retain(|_, moves| !moves.is_empty());
    }

    /// Empties the log directories of a broker that `is_draining` accepts. Fails with a replica
    /// that fits into no other directory.
    pub(super) fn drain_disks(
        &mut self,
        id: NodeId,
        is_draining: impl Fn(&str) -> bool,
    ) -> Result<(), TopicPartition> {
        let moves = self.inventory.brokers.get(&id).map(|broker| broker.drain_disks(is_draining));
        self.disks
            .extend(moves.transpose()?.filter(|moves| !moves.is_empty()).map(|moves| (id, moves)));
        Ok(())
    }

    /// Describes the plan in a phrase that begins with a verb. Returns `None` if it moves nothing.
    pub(super) fn action(&self) -> Option<String> {
        let moves = self.planner.moves();
        let local = self.disks.values().flatten();
        let bytes = moves.iter().map(Move::bytes).chain(local.clone().map(|one| one.bytes)).sum();
        let reassign = format!("reassign {}", counted(moves.len(), "partition"));
        let relocate =
            format!("move {} between log directories", counted(local.count(), "replica"));
        let action = match (moves.is_empty(), self.disks.is_empty()) {
            (true, true) => return None,
            (false, true) => reassign,
            (true, false) => relocate,
            (false, false) => format!("{reassign}, {relocate},"),
        };
        Some(format!("{action} and copy {}", size(bytes)))
    }

    /// Describes the time that the busiest broker needs at this rate, in a phrase that follows
    /// [`Self::action`].
    pub(super) fn duration(&self, rate: u64) -> String {
        let mut incoming = BTreeMap::<NodeId, u64>::new();
        for one in self.planner.moves() {
            for id in one.added() {
                *incoming.entry(id).or_default() += one.partition.bytes;
            }
        }
        let local = self.disks.values().map(|moves| moves.iter().map(|one| one.bytes).sum::<u64>());
        let seconds = incoming.into_values().chain(local).max().unwrap_or(0).div_ceil(rate.max(1));
        let time = SignedDuration::from_secs(seconds.max(1).try_into().unwrap_or(i64::MAX));
        format!(", in about {time:#} at {}/s per broker", size(rate))
    }

    /// Prints the moves, and the load of each broker before and after them.
    pub(super) fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let mut disks = Listing::new(DISK_COLUMNS).unabridged();
        for (id, moves) in &self.disks {
            for DiskMove { partition, bytes, from, to } in moves {
                let copied = Cell::bytes((*bytes).try_into().ok());
                disks.row([
                    partition.to_string().into(),
                    (*id).into(),
                    from.as_str().into(),
                    to.as_str().into(),
                    copied,
                ]);
            }
        }
        let has_traffic = self.inventory.traffic().is_some();
        let loads = loads_listing(&self.before, &self.planner.loads(), has_traffic);
        for listing in [moves_listing(&self.planner.moves()), disks, loads] {
            if !listing.is_empty() {
                table(out, &listing)?;
                writeln!(out)?;
            }
        }
        Ok(())
    }

    /// Starts all moves.
    pub(super) async fn start(&self, admin: &Admin) -> Result<(), Failure> {
        admin.reassign(&placement::targets(&self.planner.moves())).await?;
        let mut outcome = Outcome::default();
        for (id, moves) in &self.disks {
            for moves in moves.chunks(DISK_MOVES_MAX) {
                let targets = moves.iter().map(|one| (one.partition.clone(), one.to.clone()));
                for (_, started) in admin.move_replicas(*id, &targets.collect()).await? {
                    outcome.record(started);
                }
            }
        }
        outcome.done()
    }

    /// Returns whether no replica is still in the log directory that it should have left.
    pub(super) async fn are_disks_done(&self, admin: &Admin) -> Result<bool, Failure> {
        for (id, moves) in &self.disks {
            let left: BTreeSet<_> = moves.iter().map(|one| (&one.from, &one.partition)).collect();
            let partitions: Vec<_> = moves.iter().map(|one| one.partition.clone()).collect();
            for (path, dir) in admin.log_dirs_with(*id, &partitions).await? {
                // The failure of a directory that no replica leaves does not matter.
                let is_source = moves.iter().any(|one| one.from == path);
                if is_source
                    && dir?.partitions.iter().any(|one| left.contains(&(&path, &one.partition)))
                {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

fn moves_listing(moves: &[Move]) -> Listing {
    let listed = |ids: &[NodeId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let mut listing = Listing::new(MOVE_COLUMNS).unabridged();
    for one in moves {
        let [before, after] =
            [&one.partition.replicas, &one.replicas].map(|ids| listed(ids).into());
        let copied = Cell::bytes(one.bytes().try_into().ok());
        listing.row([one.partition.id.to_string().into(), before, after, copied]);
    }
    listing
}

fn loads_listing(
    before: &BTreeMap<NodeId, Load>,
    after: &BTreeMap<NodeId, Load>,
    has_traffic: bool,
) -> Listing {
    let mut listing = Listing::new(BROKER_COLUMNS).unabridged();
    for ((id, before), after) in before.iter().zip(after.values()) {
        listing.row([
            (*id).into(),
            format!("{} -> {}", size(before.bytes), size(after.bytes)).into(),
            format!("{} -> {}", before.replicas, after.replicas).into(),
            format!("{} -> {}", before.leaders, after.leaders).into(),
            if has_traffic {
                format!("{}/s -> {}/s", size(before.traffic), size(after.traffic)).into()
            } else {
                "unknown".into()
            },
        ]);
    }
    listing
}
