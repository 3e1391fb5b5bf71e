//! Departures: a follower that stops does not leave the ISR before one that has frozen.
//!
//! The last replicas to leave the ISR stay eligible (KIP-966). If the frozen one were among them, it
//! could lead after a stop of all nodes, and discard the `acks=1` records that the others have.

use std::collections::BTreeMap;

use engine::machine::Instant;
use engine::metadata::Brokers;
use engine::partition::Eviction;
use protocol::ids::NodeId;

use super::Replication;
use super::handovers::SILENCE;
use crate::logs::hosted::Partition;

/// The brokers that have been fenced for their stop, each with the time at which that was noticed.
#[derive(Debug, Default)]
pub(super) struct Departures(BTreeMap<NodeId, Instant>);

impl Departures {
    /// Records the brokers that are stopping now, and forgets the others.
    pub(super) fn update(&mut self, brokers: &Brokers, now: Instant) {
        let before = std::mem::take(&mut self.0);
        for broker in brokers.iter().filter(|broker| broker.shutting_down) {
            self.0.insert(broker.id, before.get(&broker.id).copied().unwrap_or(now));
        }
    }

    /// Returns the stopping followers that must stay in the ISR for now, because another one lacks
    /// records and may have frozen. Evicts that one once it is silent.
    pub(super) fn postponed(
        &self,
        replication: &Replication,
        partition: &mut Partition,
        min_insync_replicas: Option<i32>,
        now: Instant,
    ) -> Vec<NodeId> {
        let lease = &replication.node.peers.lease;
        let overdue = replication.node.config().replication.replica_fetch_wait_max + SILENCE;
        let has_fetched =
            |id: NodeId, within| lease.silent_for(id).is_some_and(|time| time < within);

        let in_sync = partition.in_sync_followers();
        let mut stopping = in_sync.clone();
        stopping.retain(|id| self.0.contains_key(id) && has_fetched(*id, lease.silence_max()));
        if stopping.is_empty() {
            return stopping;
        }
        // A follower that has only just frozen still looks alive.
        let is_early = stopping.iter().any(|id| now.since(self.0[id]) < SILENCE);
        let is_alive = |id: NodeId| !is_early && has_fetched(id, SILENCE);
        let mut suspects: Vec<NodeId> =
            partition.lagging_followers().iter().map(|it| it.0).collect();
        suspects.retain(|id| in_sync.contains(id) && !stopping.contains(id) && !is_alive(*id));
        if suspects.is_empty() {
            return Vec::new();
        }
        // A follower needs a moment to find a new leader.
        suspects.retain(|id| !has_fetched(*id, overdue) && partition.lag_of(*id, now) >= SILENCE);
        if partition.evict_followers(&suspects, min_insync_replicas) == Eviction::Impossible {
            return Vec::new();
        }
        stopping
    }
}
