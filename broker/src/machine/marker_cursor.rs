//! A point in the history of a partition, measured by its transaction markers.

use protocol::ids::LeaderEpoch;

/// Taken when a transaction is known to be open. The partition can tell later whether it may have ended since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkerCursor {
    /// The leader epoch. Each leader counts its own markers.
    pub epoch: LeaderEpoch,
    /// The number of markers that this leader has written.
    pub markers: u64,
}
