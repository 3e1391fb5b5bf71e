//! A point in the history of a partition, measured by its transaction markers.

use protocol::ids::LeaderEpoch;

/// A snapshot of a partition's marker count, taken while a transaction is known to be open. The
/// partition later uses it to check if the transaction may have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkerCursor {
    /// The leader epoch. Each leader counts its own markers.
    pub epoch: LeaderEpoch,
    /// The number of markers that this leader has written.
    pub markers: u64,
}
