//! An inventory: the brokers, disks and replicas of a cluster, as input for the planners in
//! [`protocol::placement`]. The command line and the brokers both use it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::{NodeId, TopicPartition};
use protocol::messages::DescribeLogDirsResponse;
use protocol::placement::{Broker, Disk, DiskMove, Partition, Planner, State, drain_disks};
use protocol::traffic::Traffic;

use super::log_dirs::log_dir;
use super::{LogDir, Reassignment};

/// The brokers of a cluster with their log directories, and its partitions.
#[derive(Clone, Debug, Default)]
pub struct ClusterInventory {
    /// The live brokers.
    pub brokers: BTreeMap<NodeId, BrokerInventory>,
    /// The replicas of each partition, the preferred leader first.
    pub replicas: BTreeMap<TopicPartition, Vec<NodeId>>,
    /// The reassignments in progress.
    pub ongoing: BTreeMap<TopicPartition, Reassignment>,
}

/// A live broker.
#[derive(Clone, Debug, Default)]
pub struct BrokerInventory {
    /// `broker.rack`.
    pub rack: Option<Arc<str>>,
    /// Its working log directories. A broker that did not respond has none, and so gets no
    /// replicas.
    pub dirs: Vec<LogDir>,
    /// The free space that each directory keeps in reserve.
    pub reserve: u64,
}

impl ClusterInventory {
    /// Returns a planner for the cluster as it will be when the reassignments in progress have
    /// ended.
    pub fn planner(&self) -> Planner {
        let mut brokers: Vec<_> = self.brokers.iter().map(|(id, one)| one.broker(*id)).collect();
        let sizes = self.sizes();
        let rates = self.traffic().unwrap_or_default();
        let mut partitions = Vec::with_capacity(self.replicas.len());
        for (id, replicas) in &self.replicas {
            let mut replicas = replicas.clone();
            let bytes = sizes.get(id).copied().unwrap_or(0);
            if let Some(moving) = self.ongoing.get(id) {
                replicas.clone_from(&moving.replicas);
                replicas.retain(|id| !moving.removing.contains(id));
                for broker in brokers.iter_mut().filter(|one| moving.adding.contains(&one.id)) {
                    broker.headroom =
                        broker.headroom.map(|headroom| headroom.saturating_sub(bytes));
                }
            }
            let traffic = rates.get(id).copied().unwrap_or_default();
            partitions.push(Partition { id: id.clone(), replicas, bytes, traffic });
        }
        Planner::new(brokers, partitions)
    }

    /// Returns the size of each partition, which is that of its largest replica.
    pub fn sizes(&self) -> BTreeMap<&TopicPartition, u64> {
        let mut sizes = BTreeMap::new();
        let dirs = self.brokers.values().flat_map(|broker| &broker.dirs);
        for replica in dirs.flat_map(|dir| &dir.partitions) {
            let size: &mut u64 = sizes.entry(&replica.partition).or_default();
            *size = replica.size_bytes.try_into().unwrap_or(0).max(*size);
        }
        sizes
    }

    /// Returns the traffic of each partition, or `None` if a broker or a replica has not reported
    /// it. With partial figures, the planner would mistake busy brokers for idle ones.
    pub fn traffic(&self) -> Option<BTreeMap<&TopicPartition, Traffic>> {
        if self.brokers.values().any(|broker| broker.dirs.is_empty()) {
            return None;
        }
        let mut rates = BTreeMap::new();
        let dirs = self.brokers.values().flat_map(|broker| &broker.dirs);
        for replica in dirs.flat_map(|dir| &dir.partitions).filter(|one| !one.is_future) {
            let traffic: &mut Traffic = rates.entry(&replica.partition).or_default();
            *traffic = replica.traffic?.max(*traffic);
        }
        Some(rates)
    }
}

impl BrokerInventory {
    /// Returns the working log directories in a response of broker `id`.
    pub fn dirs_in(id: NodeId, response: &DescribeLogDirsResponse) -> Vec<LogDir> {
        response.results.iter().filter_map(|result| log_dir(id, result).ok()).collect()
    }

    /// Returns whether all of its working log directories are cordoned.
    pub fn is_cordoned(&self) -> bool {
        !self.dirs.is_empty() && self.dirs.iter().all(|dir| dir.is_cordoned)
    }

    /// Returns its state and its free space for new replicas.
    pub fn broker(&self, id: NodeId) -> Broker {
        let uncordoned = self.dirs.iter().filter(|dir| !dir.is_cordoned);
        let headroom = uncordoned.map(|dir| self.headroom(dir)).sum();
        let state = match headroom {
            // Metadata responses still list a broker that has just failed.
            _ if self.dirs.is_empty() => State::Down,
            _ if self.is_cordoned() => State::Cordoned,
            Some(0) => State::Full,
            _ => State::Available,
        };
        Broker { id, rack: self.rack.clone(), state, headroom }
    }

    /// Returns whether one of its replicas is moving between its log directories.
    pub fn is_moving(&self) -> bool {
        self.dirs.iter().flat_map(|dir| &dir.partitions).any(|replica| replica.is_future)
    }

    /// Returns the directories that take part in balancing, with the replicas that `is_included`
    /// accepts.
    pub fn disks(&self, is_included: impl Fn(&TopicPartition) -> bool) -> Vec<Disk> {
        let uncordoned =
            self.dirs.iter().filter(|dir| !dir.is_cordoned && dir.total_bytes.is_some());
        uncordoned.map(|dir| self.disk(dir, &is_included)).collect()
    }

    /// Plans the moves that empty the directories that `is_draining` accepts. Replicas that are
    /// already being moved are skipped.
    ///
    /// # Errors
    /// A replica for which no other uncordoned directory has enough free space.
    pub fn drain_disks(
        &self,
        is_draining: impl Fn(&str) -> bool,
    ) -> Result<Vec<DiskMove>, TopicPartition> {
        let (draining, remaining): (Vec<_>, Vec<_>) =
            self.dirs.iter().partition(|dir| is_draining(&dir.path));
        let incoming = remaining.iter().flat_map(|dir| &dir.partitions).filter(|one| one.is_future);
        let incoming: BTreeSet<_> = incoming.map(|one| &one.partition).collect();
        let draining =
            draining.into_iter().map(|dir| self.disk(dir, |one| !incoming.contains(one)));
        let mut others = self.disks(|_| true);
        others.retain(|disk| !is_draining(&disk.path));
        drain_disks(&draining.collect::<Vec<_>>(), &others)
    }

    fn disk(&self, dir: &LogDir, is_included: impl Fn(&TopicPartition) -> bool) -> Disk {
        let current =
            dir.partitions.iter().filter(|one| !one.is_future && is_included(&one.partition));
        let replicas =
            current.map(|one| (one.partition.clone(), one.size_bytes.try_into().unwrap_or(0)));
        let capacity = dir.total_bytes.unwrap_or(0).unsigned_abs();
        let headroom = self.headroom(dir).unwrap_or(0);
        Disk { path: dir.path.clone(), capacity, headroom, replicas: replicas.collect() }
    }

    fn headroom(&self, dir: &LogDir) -> Option<u64> {
        Some(dir.usable_bytes?.unsigned_abs().saturating_sub(self.reserve))
    }
}
