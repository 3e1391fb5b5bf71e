//! Departures: a follower that stops does not leave the ISR before one that has frozen.
//!
//! The last replicas to leave the ISR stay eligible (KIP-966). If the frozen one were among them, it
//! could lead after a stop of all nodes, and discard the `acks=1` records that the others have.

use engine::machine::Instant;
use engine::metadata::Brokers;
use engine::partition::Eviction;
use protocol::ids::NodeId;

use super::Replication;
use super::handovers::SILENCE;
use crate::logs::hosted::Partition;

/// Returns the stopping followers that must stay in the ISR for now, because another one lacks
/// records and may have frozen. Evicts that one once it is silent.
pub(super) fn postponed(
    replication: &Replication,
    brokers: &Brokers,
    partition: &mut Partition,
    min_insync_replicas: Option<i32>,
    now: Instant,
) -> Vec<NodeId> {
    let lease = &replication.node.peers.lease;
    let overdue = replication.node.config().replication.replica_fetch_wait_max + SILENCE;
    let has_fetched = |id: NodeId, within| lease.silent_for(id).is_some_and(|time| time < within);
    let is_stopping = |id: NodeId| brokers.get(id).is_some_and(|broker| broker.shutting_down);

    let in_sync = partition.in_sync_followers();
    let mut stopping = in_sync.clone();
    stopping.retain(|id| is_stopping(*id) && has_fetched(*id, lease.silence_max()));
    if stopping.is_empty() {
        return stopping;
    }
    let mut suspects: Vec<NodeId> = partition.lagging_followers().iter().map(|it| it.0).collect();
    suspects
        .retain(|id| in_sync.contains(id) && !stopping.contains(id) && !has_fetched(*id, SILENCE));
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
