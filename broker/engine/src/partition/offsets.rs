//! The offsets of a partition.

use protocol::Isolation;
use protocol::ids::Offset;

/// The offsets of a partition, which must stay in order:
///
/// - `start ≤ local_start ≤ last_stable ≤ high_watermark ≤ end`
/// - `flushed ≤ durable ≤ end`
///
/// `durable` is independent of the high watermark: a record is *visible* once every in-sync replica
/// has it, and *acknowledged* (for `acks=all`) once it is on their disks too (see
/// [`Offsets::acknowledged`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Offsets {
    /// The log start offset. Retention and DeleteRecords advance it.
    pub start: Offset,
    /// The first offset on this broker's disk. Only a leader's can exceed `start`: it reads the
    /// records in between from the store.
    pub local_start: Offset,
    /// The last stable offset: the start of the oldest open transaction, or else the high
    /// watermark. Bounds `read_committed`.
    pub last_stable: Offset,
    /// The exclusive upper bound of what consumers see: every in-sync replica has all records
    /// before it.
    pub high_watermark: Offset,
    /// The log end offset, which the next record gets.
    pub end: Offset,
    /// The exclusive upper bound of what is synced on this broker, in the segments or in the
    /// journal.
    pub durable: Offset,
    /// The recovery point: the exclusive upper bound of what is synced in the segments.
    pub flushed: Offset,
    /// The exclusive upper bound of what is synced on all in-sync and eligible replicas.
    pub synced: Offset,
}

impl Offsets {
    /// Panics if the offsets are out of order: otherwise uncommitted records could be served, or
    /// committed ones hidden.
    pub fn check(&self) {
        assert!(
            self.start <= self.local_start
                && self.local_start <= self.last_stable
                && self.last_stable <= self.high_watermark
                && self.high_watermark <= self.end
                && self.flushed <= self.durable
                && self.durable <= self.end,
            "offsets out of order: {self:?}"
        );
    }

    /// Returns the exclusive upper bound of what a reader sees.
    pub fn visible(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark,
            Isolation::ReadCommitted => self.last_stable,
        }
    }

    /// Returns the exclusive upper bound of the records that count as acknowledged for `acks=all`.
    /// With `write_caching` they need to be in the page caches of the in-sync replicas, otherwise
    /// on their disks.
    pub fn acknowledged(&self, write_caching: bool) -> Offset {
        if write_caching { self.high_watermark } else { self.high_watermark.min(self.synced) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledgement_waits_for_the_sync_unless_write_caching_is_enabled() {
        let offsets = Offsets {
            high_watermark: Offset(9),
            end: Offset(9),
            synced: Offset(4),
            ..Offsets::default()
        };
        offsets.check();
        assert_eq!(offsets.acknowledged(false), Offset(4));
        assert_eq!(offsets.acknowledged(true), Offset(9));
    }

    #[test]
    #[should_panic(expected = "offsets out of order")]
    fn a_high_watermark_beyond_the_log_end_panics() {
        Offsets { high_watermark: Offset(2), end: Offset(1), ..Offsets::default() }.check();
    }
}
