//! The state of a classic group, and the transitions between states.

use std::fmt;

/// The state of a classic group. The transitions are in the [module doc](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GroupState {
    /// The group has no members. There may be offsets, and pending member ids.
    Empty,
    /// JoinGroup requests wait until every member has joined, or the rebalance times out.
    PreparingRebalance,
    /// The JoinGroup requests have been answered. SyncGroup requests wait until the leader sends
    /// the assignment.
    CompletingRebalance,
    /// Every member has its assignment, or can ask for it.
    Stable,
    /// The group does not exist.
    Dead,
}

impl GroupState {
    /// Returns Kafka's name for the state, as used in responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }

    /// Returns whether a group in this state may move to `next`.
    pub const fn may_become(self, next: Self) -> bool {
        match next {
            Self::Empty | Self::CompletingRebalance => matches!(self, Self::PreparingRebalance),
            Self::PreparingRebalance => {
                matches!(self, Self::Empty | Self::CompletingRebalance | Self::Stable)
            }
            Self::Stable => matches!(self, Self::CompletingRebalance),
            Self::Dead => matches!(self, Self::Empty),
        }
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
