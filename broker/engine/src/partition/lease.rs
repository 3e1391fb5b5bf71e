//! The lease: the rule for when a broker may still act in a role (docs/decisions/leases.md).
//!
//! Every role depends on the leadership of a partition, including that of a coordinator. The
//! controller gives it to another replica once it has not heard from this broker for
//! `broker.session.timeout.ms`. The broker measures a little less, from the sending of its last
//! confirmed heartbeat, so its lease ends first (Gray and Cheriton, "Leases", SOSP 1989).
//!
//! After that, only the followers can confirm a leader: while they all fetch from it, none of
//! them has been elected. That keeps a cluster serving whose controllers are down.

use protocol::ErrorCode;
use protocol::ids::NodeId;

use super::{Leader, Partition, Waiter};

/// The state of a broker's lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Lease {
    /// The controller has recently confirmed this broker, or the cluster has only one node.
    #[default]
    Confirmed,
    /// The controller may have fenced this broker.
    Expired {
        /// The brokers that still fetch from this one.
        fetching: Vec<NodeId>,
    },
}

impl Lease {
    /// Returns whether the controller has confirmed it recently.
    pub fn is_confirmed(&self) -> bool {
        *self == Self::Confirmed
    }

    /// Returns whether none of these replicas can have taken over.
    pub fn excludes(&self, candidates: impl IntoIterator<Item = NodeId>) -> bool {
        match self {
            Self::Confirmed => true,
            Self::Expired { fetching } => candidates.into_iter().all(|id| fetching.contains(&id)),
        }
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns whether this broker leads, but another replica may have taken over.
    pub fn has_lost_lease(&self, lease: &Lease) -> bool {
        self.leader().is_ok_and(|leader| !lease.excludes(leader.possible_successors()))
    }

    /// Like [`Self::leader`], but fails with `NOT_LEADER_OR_FOLLOWER` if the lease is lost.
    pub fn leader_under(&self, lease: &Lease) -> Result<&Leader, ErrorCode> {
        if self.has_lost_lease(lease) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        self.leader()
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::LeaderEpoch;

    use super::*;
    use crate::machine::Instant;
    use crate::partition::Leadership;
    use crate::partition::tests::led;

    #[test]
    fn an_expired_lease_holds_while_every_possible_successor_fetches() {
        let nodes = |ids: &[i32]| Vec::from_iter(ids.iter().copied().map(NodeId));
        type Ids = &'static [i32];
        let cases: [(Ids, Ids, Ids, bool); 5] = [
            (&[1], &[], &[], false),
            (&[1, 2, 3], &[], &[2, 3], false),
            (&[1, 2, 3], &[], &[2], true),
            (&[1, 2], &[], &[2], false),
            (&[1], &[2], &[3], true),
        ];
        for (in_sync, eligible, fetching, is_lost) in cases {
            let leadership = Leadership {
                assigned: nodes(&[1, 2, 3]),
                in_sync: nodes(in_sync),
                eligible: nodes(eligible),
                ..Leadership::alone(NodeId(1), LeaderEpoch(9))
            };
            let mut partition = led(0);
            partition.become_leader(leadership, Instant::default());
            let expired = Lease::Expired { fetching: nodes(fetching) };
            assert_eq!(partition.has_lost_lease(&expired), is_lost, "{in_sync:?}, {fetching:?}");
            assert!(!partition.has_lost_lease(&Lease::Confirmed));
        }
    }
}
