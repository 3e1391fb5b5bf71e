//! Stalled fetches: partitions whose followers cannot replicate from a leader that is alive.
//!
//! The leader alone would remove such followers from the ISR after `replica.lag.time.max.ms`, and
//! then refuse `acks=all`, however well they reach each other. So the followers report it, and the
//! controller decides for each partition:
//!
//! 1. If enough in-sync replicas remain, the stalled ones leave the ISR.
//! 2. Otherwise, an in-sync replica that enough others can reach takes over.
//!
//! The controller acts only when a heartbeat of the leader arrives. Fetches from a dead leader
//! stall too, and its followers must stay in the ISR to be elected.

use protocol::ids::NodeId;

use super::Controller;
use super::completion::without;
use super::draft::Draft;
use super::failures::{Condition, PartitionKey};
use super::leaders::{LeaderAndIsr, update_successor};
use crate::machine::Now;
use crate::metadata::Partition;

impl Controller {
    /// Restores replication for the partitions of `leader`, if any follower cannot fetch from it.
    pub(super) fn bypass_stalled_fetches(&mut self, now: Now, leader: NodeId, draft: &mut Draft) {
        let stalled = draft.conditions.stalled_followers(leader, draft.image().brokers());
        if stalled.is_empty() {
            return;
        }
        let mut affected = Vec::new();
        for topic in draft.image().topics().iter() {
            for (index, partition) in topic.numbered() {
                let has_stalled = partition.isr.iter().any(|id| stalled.contains(id));
                if partition.leader == Some(leader) && has_stalled {
                    affected.push((topic.id, index));
                }
            }
        }
        for key in affected {
            self.bypass(now, key, &stalled, draft);
            // The successor of a handover may have left the ISR.
            update_successor(key, draft);
        }
    }

    fn bypass(&mut self, now: Now, key: PartitionKey, stalled: &[NodeId], draft: &mut Draft) {
        let Some((topic, partition)) = draft.partition(key.0, key.1) else { return };
        let Some(leader) = partition.leader else { return };
        let required = draft.required_in_sync(&topic, &partition);
        // A leader that is alone in the ISR could never be replaced, so two are wanted at least.
        let wanted = required.max(2);
        let remaining = without(&partition.isr, stalled);
        if remaining.len() < wanted
            && let Some((next, connected)) =
                self.best_connected(now, key, &partition, wanted, draft)
        {
            let mut isr = partition.isr.to_vec();
            isr.retain(|id| connected.contains(id));
            if stalled.contains(&next) {
                // The connection may be broken in both directions. If it is not, the replica
                // rejoins.
                isr.retain(|id| *id != leader);
            }
            let elected = LeaderAndIsr::elected(&topic, &partition, next, &isr, draft);
            draft.add(elected.record(key.0, key.1, &partition));
            self.suspend_balancing_to(leader, now.instant);
        } else if remaining.len() >= required {
            let shrunk = LeaderAndIsr::elected(&topic, &partition, leader, &remaining, draft);
            draft.add(shrunk.record(key.0, key.1, &partition));
        }
    }

    /// Returns an in-sync follower from which `wanted` replicas could replicate, and those
    /// replicas. They include the follower itself.
    fn best_connected(
        &self,
        now: Now,
        key: PartitionKey,
        partition: &Partition,
        wanted: usize,
        draft: &Draft,
    ) -> Option<(NodeId, Vec<NodeId>)> {
        let is_healthy = |id: &NodeId| draft.condition(*id, key) == Some(Condition::Healthy);
        for candidate in partition.isr.iter().copied().filter(is_healthy) {
            if Some(candidate) == partition.leader {
                continue;
            }
            let stalled = draft.conditions.stalled_followers(candidate, draft.image().brokers());
            let mut connected = without(&partition.replicas, &stalled);
            connected.retain(|id| is_healthy(id) && !self.cannot_connect(now, *id, candidate));
            if connected.len() >= wanted && connected.contains(&candidate) {
                return Some((candidate, connected));
            }
        }
        None
    }
}
