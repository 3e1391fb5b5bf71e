//! The timers of a coordinator.

use super::ids::{GroupId, MemberId};

/// The purpose of a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// A member, or a pending member id, has been silent for too long.
    Session(GroupId, MemberId),
    /// A member of a consumer group (KIP-848) took too long to revoke partitions or, if it uses the
    /// classic protocol, to rejoin.
    Revoke(GroupId, MemberId),
    /// The rebalance timeout has expired, or a period of the initial delay has ended.
    Join(GroupId),
    /// The deadline for the members' SyncGroup requests has passed.
    Sync(GroupId),
    /// The offsets of deleted or restored topics must move.
    Moves,
    /// The next search for expired offsets is due.
    Expiry,
}

pub(super) type Timers = crate::machine::Timers<Timer>;
