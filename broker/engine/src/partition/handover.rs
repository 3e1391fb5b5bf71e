//! The leader's part in a planned change of leader (docs/decisions/handovers.md), like the
//! leadership transfer of Raft. [`crate::controller`] has the other part.
//!
//! When the metadata names a successor, the broker
//!
//! 1. *seals* the partition ([`Partition::seal`]), so that its log stops growing;
//! 2. waits until the successor is among the [`Partition::caught_up_followers`], and no produce
//!    [waits](Partition::has_pending_acks) for its acknowledgement, or until a time limit;
//! 3. sends [`CompleteHandovers`](crate::controller::CompleteHandovers) with the partition epoch of
//!    the seal.
//!
//! A seal lasts for one partition epoch. The controller moves the leadership only in that epoch, so
//! the leader appends nothing that its successor would lack. Any later epoch either makes this
//! broker a follower, or ends the seal. Only [`Partition::unseal`] ends it earlier, and gives up
//! that guarantee. A broker that is shutting down seals for as long as it leads instead
//! ([`Partition::seal_permanently`]).

use std::time::Duration;

use protocol::ids::{NodeId, Offset};

use super::{Partition, Role, Waiter, Watch};
use crate::machine::Instant;

/// The result of [`Partition::evict_followers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Eviction {
    /// The leader must make a proposal now.
    Begun,
    /// An earlier call has begun it.
    InProgress,
    /// Too few replicas would remain to acknowledge anything.
    Impossible,
}

impl<W: Waiter> Partition<W> {
    /// Refuses the records of producers and the markers of transaction coordinators from now on.
    /// Returns false, and changes nothing, unless this broker leads in this partition epoch.
    pub fn seal(&mut self, partition_epoch: i32) -> bool {
        let Role::Leader(leader) = &mut self.role else { return false };
        if leader.replicas.partition_epoch() != partition_epoch {
            return false;
        }
        leader.is_sealed = true;
        true
    }

    /// Refuses records for as long as this broker leads, because it stops. Even if the
    /// handover fails, another replica will lead next, and may lack later records.
    pub fn seal_permanently(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.is_sealed_permanently = true;
        }
    }

    /// Ends a [`Self::seal`] within its partition epoch, because no controller responds. If a
    /// request to complete the handover still arrives there, new records with `acks=1` may be lost.
    pub fn unseal(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.is_sealed = false;
        }
    }

    /// Returns whether this broker leads, but refuses records because it is handing over.
    pub fn is_sealed(&self) -> bool {
        self.leader().is_ok_and(|leader| leader.is_sealed || leader.is_sealed_permanently)
    }

    /// Returns the in-sync followers that could take over without losing a record.
    pub fn caught_up_followers(&self) -> Vec<NodeId> {
        let Ok(leader) = self.leader() else { return Vec::new() };
        let mut followers = Vec::from_iter(leader.replicas.in_sync_followers());
        // The next leader of a linked partition copies the missing records from the source.
        if !self.is_linked() {
            followers.retain(|id| leader.replicas.progress(*id).end >= self.log.end_offset());
        }
        followers
    }

    /// Returns the followers that could be elected although they lack records, each with its log
    /// end offset.
    pub fn lagging_followers(&self) -> Vec<(NodeId, Offset)> {
        let Ok(leader) = self.leader() else { return Vec::new() };
        let mut lagging = Vec::new();
        for id in leader.possible_successors() {
            let end = leader.replicas.progress(id).end;
            if end < self.log.end_offset() && !self.is_linked() {
                lagging.push((id, end));
            }
        }
        lagging
    }

    /// Returns the time since a follower last had all records, or since this leadership began.
    pub fn lag_of(&self, follower: NodeId, now: Instant) -> Duration {
        let caught_up =
            self.leader().ok().and_then(|leader| leader.replicas.caught_up_at(follower));
        caught_up.map_or(Duration::ZERO, |at| now.since(at))
    }

    /// Returns the in-sync followers.
    pub fn in_sync_followers(&self) -> Vec<NodeId> {
        self.leader().iter().flat_map(|leader| leader.replicas.in_sync_followers()).collect()
    }

    /// Takes silent followers out of the ISR with the next proposal, so that the pending produce
    /// requests succeed before the leader changes.
    pub fn evict_followers(
        &mut self,
        silent: &[NodeId],
        min_insync_replicas: Option<i32>,
    ) -> Eviction {
        let Role::Leader(leader) = &mut self.role else { return Eviction::Impossible };
        let staying = leader.replicas.in_sync().iter().filter(|id| !silent.contains(id)).count();
        if staying < leader.required_in_sync(min_insync_replicas) {
            return Eviction::Impossible;
        }
        let mut eviction = Eviction::InProgress;
        for id in silent {
            if leader.replicas.evict(*id) {
                eviction = Eviction::Begun;
            }
        }
        eviction
    }

    /// Returns whether a request waits for an acknowledgement. After a change of leader it would
    /// fail, and a producer without idempotence would write its records again.
    pub fn has_pending_acks(&self) -> bool {
        self.waiters.is_watched(Watch::Acknowledged)
    }
}
