//! The timers of a coordinator.

use super::ids::TransactionalId;

/// The purpose of a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// A transaction has reached its timeout.
    Timeout(TransactionalId),
    /// It is time to request the markers of a transaction, for the first time or again.
    Markers(TransactionalId),
    /// The first request that is parked on this transactional id may be ready, or may have timed
    /// out.
    Waiting(TransactionalId),
    /// The next search for unused ids is due.
    Expiry,
}

pub(super) type Timers = crate::machine::Timers<Timer>;
