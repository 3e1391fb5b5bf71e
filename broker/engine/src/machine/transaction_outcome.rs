//! The outcome of a transaction from before an undelete. The metadata records it, and the undeleted
//! partition writes its marker.

use protocol::control::Outcome;
use protocol::ids::ProducerEpoch;

/// The outcome of a transaction that was open when its topic was deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// It needs a marker with this outcome and this producer epoch.
    Ended(Outcome, ProducerEpoch),
    /// It is still open, and its coordinator will send the marker as usual.
    Continues,
    /// It is still open, but knows the topic by another name. Its marker will appear in the
    /// history.
    Awaited,
}
