//! Replica placement: chooses the brokers that host each partition. The controller and the
//! command-line tools both use it.
//!
//! Brokers are ranked first by their [`State`], and then by how many replicas of the partition
//! their rack already has (KIP-36). [`place`] assigns new partitions to equally ranked brokers
//! round-robin. A [`Planner`] changes existing partitions: it uses only brokers in
//! [`State::Available`], and prefers those with less load. [`balance_disks`] balances the log
//! directories of one broker, and [`drain_disks`] empties some of them. All are pure functions of
//! their input.

mod balance;
mod create;
mod disks;
mod planner;
#[cfg(test)]
mod tests;
mod traffic;

use std::sync::Arc;

use crate::ids::NodeId;

pub use balance::Imbalance;
pub use create::place;
pub use disks::{Disk, DiskMove, balance_disks, drain_disks};
pub use planner::{Load, Move, Partition, Planner};

/// A broker's readiness for new replicas, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It is running and accepts records.
    Available,
    /// It is running, but an operator has cordoned all its log directories (KIP-1066).
    Cordoned,
    /// It is running, but its disks are full or do not respond.
    Full,
    /// It is not running, or is about to stop.
    Down,
}

/// A broker that may get replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// Its id.
    pub id: NodeId,
    /// Its rack. Brokers without a rack count as one rack.
    pub rack: Option<Arc<str>>,
    /// Its state.
    pub state: State,
    /// The number of bytes that it can still store, if known.
    pub headroom: Option<u64>,
}

impl Broker {
    /// Ranks this broker for a replica of a partition whose other replicas are on `others`. Lower
    /// is better.
    fn rank<'a>(&self, others: impl Iterator<Item = &'a Self>) -> (State, usize) {
        (self.state, others.filter(|other| other.rack == self.rack).count())
    }
}
