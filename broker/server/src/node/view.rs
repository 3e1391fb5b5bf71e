//! The parts of a [`Broker`] that other crates, such as the console, may look at.

use std::sync::{Arc, OnceLock};

use platform::Platform;
use protocol::ids::NodeId;
use raft::RaftHost;

use super::Broker;
use super::access::Access;
use super::access::requesters::Requesters;
use super::coordinators::groups::Groups;
use super::coordinators::transactions::Transactions;
use super::partitions::Partitions;
use super::partitions::disk_space::DiskSpace;
use super::partitions::hosted::Registry;
use super::partitions::logs::Logs;
use super::peers::Peers;
use super::peers::clock_check::ClockCheck;
use super::peers::reports::Reporter;
use super::replication::Replication;
use crate::auth::Authorizer;
use crate::telemetry::Metrics;

impl Broker {
    /// Returns `node.id`.
    pub fn node_id(&self) -> NodeId {
        self.node_id
    }

    /// Returns the id of the cluster.
    pub fn cluster_id(&self) -> &Arc<str> {
        &self.cluster_id
    }

    /// Returns the clock, randomness, disk and workers.
    pub fn platform(&self) -> &Platform {
        &self.platform
    }

    /// Returns this node's part in the metadata quorum.
    pub fn controller(&self) -> &Arc<RaftHost> {
        &self.controller
    }

    /// Returns the counters and histograms.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.metrics
    }

    /// Returns the recent losses of records that the metadata does not show.
    pub fn notices(&self) -> &super::notices::Notices {
        &self.notices
    }

    /// Returns the hosted partitions.
    pub fn registry(&self) -> &Registry {
        &self.partitions.registry
    }

    /// Returns the recent rate at which producers write to a partition that this broker leads, in bytes per second.
    pub fn write_rate(&self, hosted: &super::partitions::hosted::HostedPartition) -> u64 {
        hosted.traffic.rates(self.platform.clock.instant()).map_or(0, |rates| rates.bytes_in)
    }

    /// Returns the log dirs.
    pub fn logs(&self) -> &Logs {
        &self.partitions.logs
    }

    /// Returns the free space of the log dirs.
    pub fn disk_space(&self) -> &DiskSpace {
        &self.partitions.disk_space
    }

    /// Returns the state of the partitions and their disks.
    pub fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// Returns the group coordinators.
    pub fn groups(&self) -> &Arc<Groups> {
        &self.coordinators.groups
    }

    /// Returns the transaction coordinators.
    pub fn transactions(&self) -> &Arc<Transactions> {
        &self.coordinators.transactions
    }

    /// Returns the state of replication.
    pub fn replication(&self) -> &Replication {
        &self.replication
    }

    /// Returns the comparison of this node's clock with the others.
    pub fn clock_check(&self) -> &ClockCheck {
        &self.peers.clock_check
    }

    /// Returns the slot in which the console registers to answer other consoles.
    pub fn reporter(&self) -> &OnceLock<Arc<dyn Reporter>> {
        &self.peers.reporter
    }

    /// Returns the state of the other nodes.
    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Returns the authorizer, or `None` if everything is allowed.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.access.authorizer.as_ref()
    }

    /// Returns the principals that recently changed topics and configurations.
    pub fn requesters(&self) -> &Requesters {
        &self.access.requesters
    }

    /// Returns the record of logins and decisions.
    pub fn access(&self) -> &Access {
        &self.access
    }
}
