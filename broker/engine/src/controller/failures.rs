//! Failures: replicas that cannot do their job although their broker is alive.
//!
//! Whatever the cause, a broker reports the [`Condition`] of such replicas, and repeats the report
//! while it holds. Reports are soft state. A new controller may therefore elect such a replica,
//! which then refuses to lead until its next report has arrived.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId};

use super::draft::Draft;
use super::leaders::{ClusterEvent, update_leaders_of};
use super::{ApiError, Controller, brokers};
use crate::machine::{Instant, Now};
use crate::metadata::codec::{enums, structs};
use crate::metadata::{Broker, Brokers};

/// A partition, by the id of its topic.
pub(super) type PartitionKey = (TopicId, PartitionIndex);

/// The condition of a replica, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// It can lead and follow.
    Healthy,
    /// Its broker is about to stop. It may still wait for share groups.
    Stopping,
    /// Its broker stops as soon as it has handed over. Only one broker at a time has this
    /// condition, so that two which stop together do not hand over to each other.
    ShuttingDown,
    /// Its disk has space only for the internal topics. It serves readers, and deletes records.
    Full,
    /// Most other brokers cannot connect to its broker. Clients perhaps can.
    Unreachable,
    /// It is [unverified](crate::partition::UnverifiedReason), and must not lead.
    Unverified,
    /// It can do nothing: its disk hangs or has failed (KIP-112), its log cannot be opened, or a
    /// thread has panicked under its lock.
    Failed,
}

/// A broker's list of its unhealthy replicas. It replaces the previous list, and expires unless it
/// is repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaConditions {
    /// The broker.
    pub id: NodeId,
    /// Its epoch.
    pub epoch: i64,
    /// The partitions. Deleted ones are ignored.
    pub partitions: Vec<((TopicId, PartitionIndex), Condition)>,
    /// The leaders that have not answered its fetches for a while, with their broker epochs.
    pub stalled_leaders: Vec<(NodeId, i64)>,
}

/// A report that some of a broker's replicas lack records: a disk was replaced or restored from a
/// backup, or files are missing or damaged. The controller then no longer assumes that these
/// replicas have every acknowledged record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicasLost {
    /// The broker.
    pub id: NodeId,
    /// Its epoch.
    pub epoch: i64,
    /// The partitions.
    pub partitions: Vec<(TopicId, PartitionIndex)>,
}

structs! {
    ReplicaConditions { id, epoch, partitions, stalled_leaders }
    ReplicasLost { id, epoch, partitions }
}

enums! {
    Condition: "unknown condition of a replica" {
        0 => Healthy,
        1 => Full,
        2 => Unreachable,
        3 => Unverified,
        4 => Failed,
        5 => Stopping,
        6 => ShuttingDown,
    }
}

/// The reported conditions of unhealthy replicas. Clones are cheap.
#[derive(Clone, Debug, Default)]
pub(super) struct Conditions {
    reports: BTreeMap<NodeId, Arc<Report>>,
    pub(super) unreachable: BTreeSet<NodeId>,
    /// The brokers that are about to stop, each with its epoch and its stage.
    stopping: BTreeMap<NodeId, (i64, Condition)>,
}

#[derive(Debug)]
struct Report {
    epoch: i64,
    expiry: Instant,
    partitions: BTreeMap<PartitionKey, Condition>,
    stalled_leaders: Vec<(NodeId, i64)>,
}

impl Conditions {
    pub(super) fn of(&self, broker: &Broker, key: PartitionKey) -> Condition {
        let of_broker = if !broker.read_only {
            self.shutdown_stage(broker).unwrap_or(Condition::Healthy)
        } else if self.unreachable.contains(&broker.id) {
            Condition::Unreachable
        } else {
            Condition::Full
        };
        self.reported(broker, key).map_or(of_broker, |reported| of_broker.max(reported))
    }

    /// Returns [`Condition::Stopping`] or [`Condition::ShuttingDown`] for a broker that is about to
    /// stop.
    pub(super) fn shutdown_stage(&self, broker: &Broker) -> Option<Condition> {
        let (epoch, stage) = self.stopping.get(&broker.id)?;
        (*epoch == broker.epoch).then_some(*stage)
    }

    pub(super) fn set_shutdown_stage(&mut self, broker: &Broker, stage: Condition) {
        self.stopping.insert(broker.id, (broker.epoch, stage));
    }

    /// Returns the brokers whose fetches from this one have stalled.
    pub(super) fn stalled_followers(&self, leader: NodeId, brokers: &Brokers) -> Vec<NodeId> {
        let Some(leader) = brokers.get(leader) else { return Vec::new() };
        let mut followers = Vec::new();
        for (id, report) in &self.reports {
            let is_current = brokers.get(*id).is_some_and(|broker| broker.epoch == report.epoch);
            if is_current && report.stalled_leaders.contains(&(leader.id, leader.epoch)) {
                followers.push(*id);
            }
        }
        followers
    }

    fn reported(&self, broker: &Broker, key: PartitionKey) -> Option<Condition> {
        let report = self.reports.get(&broker.id).filter(|report| report.epoch == broker.epoch)?;
        report.partitions.get(&key).copied()
    }

    pub(super) fn first_expiry(&self) -> Option<Instant> {
        self.reports.values().map(|report| report.expiry).min()
    }
}

impl Controller {
    /// Stores a report, and moves leaderships to the best replicas.
    pub(super) fn record_conditions(
        &self,
        now: Now,
        request: ReplicaConditions,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let ReplicaConditions { id, epoch, partitions, stalled_leaders } = request;
        brokers::check_epoch(id, epoch, draft)?;
        let expiry = now.instant.after(2 * self.options.session_timeout);
        let is_empty = partitions.is_empty() && stalled_leaders.is_empty();
        let partitions = partitions.into_iter().collect();
        let report = Report { epoch, expiry, partitions, stalled_leaders };
        replace_report(id, (!is_empty).then_some(report), draft);
        Ok(())
    }

    /// Removes the replicas from the ISR, even if it becomes empty.
    pub(super) fn replicas_lost(
        &self,
        request: &ReplicasLost,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        brokers::check_epoch(request.id, request.epoch, draft)?;
        update_leaders_of(
            request.partitions.iter().copied(),
            ClusterEvent::ReplicaLost(request.id),
            draft,
        );
        Ok(())
    }
}

/// Drops the reports that were not repeated. A delayed report may have overtaken the one that ended
/// it.
pub(super) fn expire_reports(now: Now, draft: &mut Draft) {
    for (id, report) in draft.conditions.reports.clone() {
        if report.expiry <= now.instant {
            replace_report(id, None, draft);
        }
    }
}

fn replace_report(id: NodeId, report: Option<Report>, draft: &mut Draft) {
    // A replica that only the old report names has recovered, so it may lead again.
    let mut affected = BTreeSet::new();
    if let Some(old_report) = draft.conditions.reports.remove(&id) {
        affected.extend(old_report.partitions.keys().copied());
    }
    if let Some(report) = report {
        affected.extend(report.partitions.keys().copied());
        draft.conditions.reports.insert(id, Arc::new(report));
    }
    update_leaders_of(affected, ClusterEvent::Reported(id), draft);
}
