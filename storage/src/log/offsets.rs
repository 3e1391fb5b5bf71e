//! The offsets that bound a log, and their order.

use protocol::ids::Offset;

/// The bounds of a log, with `start ≤ end` and `flushed ≤ durable ≤ end`. The broker's partition
/// tracks the high watermark and the last stable offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOffsets {
    /// The first offset that can be read. Retention and DeleteRecords advance it.
    pub start: Offset,
    /// The offset of the next record.
    pub end: Offset,
    /// The offset below which every record survives a power cut, in its segment or in the journal.
    pub durable: Offset,
    /// The recovery point: the offset below which the log's own files are synced. It is below
    /// `start` if everything was deleted before it was synced.
    pub flushed: Offset,
}

impl LogOffsets {
    /// # Panics
    /// If the order is violated.
    pub(super) fn check(&self) {
        assert!(self.start <= self.end, "the start offset is not above the end offset: {self:?}");
        assert!(self.flushed <= self.durable, "flushed records are durable: {self:?}");
        assert!(self.durable <= self.end, "the durable offset is within the log: {self:?}");
    }
}
