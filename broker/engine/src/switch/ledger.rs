//! The ledger of a linked partition: compares the batches that were forwarded to the source with those that were copied from it.
//!
//! A copied batch that was never forwarded comes from a producer that still writes to the source directly. The copy of a batch may
//! arrive before the source's response does, so a batch counts as direct only after a grace period.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ids::{Offset, ProducerId};

use crate::machine::Instant;

/// The time for which a copied batch waits for the response to the request that may have forwarded it.
const GRACE: Duration = Duration::from_secs(1);
/// The time for which a direct writer is reported after its last batch.
const WRITER_RETENTION: Duration = Duration::from_secs(5);
/// The time after which a forwarded batch is assumed to be lost at the source, which is possible with `acks=1`.
const FORWARDED_RETENTION: Duration = Duration::from_secs(30);
/// The maximum number of unmatched batches in each direction. Beyond it, the oldest are reported as direct, which errs on the safe side.
const UNMATCHED_MAX: usize = 4_096;
/// The maximum number of direct writers that are remembered.
const WRITERS_MAX: usize = 8;

/// The batches of one partition that were seen in only one direction, by base offset.
#[derive(Debug, Default)]
pub struct Ledger {
    forwarded: BTreeMap<Offset, Instant>,
    copied: BTreeMap<Offset, (Instant, ProducerId)>,
    /// The direct writers, each with the time of its last batch.
    writers: BTreeMap<ProducerId, Instant>,
}

impl Ledger {
    /// Records that the source has appended a forwarded batch at this offset.
    pub fn forwarded(&mut self, base_offset: Offset, now: Instant) {
        if self.copied.remove(&base_offset).is_none() {
            self.forwarded.insert(base_offset, now);
        }
        if self.forwarded.len() > UNMATCHED_MAX {
            self.forwarded.pop_first();
        }
    }

    /// Records that a batch of records was copied. Transaction markers do not count, because the source writes them itself.
    pub fn copied(&mut self, base_offset: Offset, producer: ProducerId, now: Instant) {
        if self.forwarded.remove(&base_offset).is_none() {
            self.copied.insert(base_offset, (now, producer));
        }
        self.expire(now);
    }

    /// Returns the producers that have recently written to the source directly.
    pub fn direct_writers(&mut self, now: Instant) -> Vec<ProducerId> {
        self.expire(now);
        self.writers.keys().copied().collect()
    }

    /// Returns whether the source has acknowledged a batch that the log, which ends at `end`, does not have yet.
    pub fn awaits_copy(&self, end: Offset, now: Instant) -> bool {
        self.forwarded.range(end..).any(|(_, at)| now.since(*at) < FORWARDED_RETENTION)
    }

    /// Ends the grace period of all copied batches. The caller guarantees that no forwarded request is in flight.
    pub fn drained(&mut self) {
        while !self.copied.is_empty() {
            self.report_oldest();
        }
    }

    fn expire(&mut self, now: Instant) {
        while let Some((_, (at, _))) = self.copied.first_key_value()
            && (now.since(*at) >= GRACE || self.copied.len() > UNMATCHED_MAX)
        {
            self.report_oldest();
        }
        self.writers.retain(|_, at| now.since(*at) < WRITER_RETENTION);
    }

    fn report_oldest(&mut self) {
        let Some((_, (at, producer))) = self.copied.pop_first() else { return };
        self.writers.insert(producer, at);
        if self.writers.len() > WRITERS_MAX {
            let stalest = self.writers.iter().min_by_key(|(_, at)| **at).map(|(id, _)| *id);
            self.writers.retain(|id, _| Some(*id) != stalest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn a_forwarded_batch_is_not_direct_whether_the_copy_or_the_response_arrives_first() {
        let mut ledger = Ledger::default();
        ledger.forwarded(Offset(0), at(0));
        ledger.copied(Offset(0), ProducerId(1), at(0));
        ledger.copied(Offset(5), ProducerId(1), at(0));
        ledger.forwarded(Offset(5), at(0));
        ledger.drained();
        assert!(ledger.direct_writers(at(2)).is_empty());
    }

    #[test]
    fn a_direct_writer_is_reported_after_the_grace_period_until_it_has_stopped() {
        let mut ledger = Ledger::default();
        ledger.copied(Offset(0), ProducerId(7), at(0));
        assert!(ledger.direct_writers(at(0)).is_empty());
        assert_eq!(ledger.direct_writers(at(1)), [ProducerId(7)]);
        assert!(ledger.direct_writers(at(5)).is_empty());
    }

    #[test]
    fn a_drain_reports_a_direct_writer_at_once() {
        let mut ledger = Ledger::default();
        ledger.copied(Offset(0), ProducerId::NONE, at(0));
        ledger.drained();
        assert_eq!(ledger.direct_writers(at(0)), [ProducerId::NONE]);
    }

    #[test]
    fn an_acknowledged_batch_is_awaited_until_it_is_copied_or_assumed_lost() {
        let mut ledger = Ledger::default();
        ledger.forwarded(Offset(10), at(0));
        assert!(ledger.awaits_copy(Offset(10), at(1)));
        assert!(!ledger.awaits_copy(Offset(11), at(1)));
        assert!(!ledger.awaits_copy(Offset(10), at(30)));
    }

    #[test]
    fn the_ledger_is_bounded() {
        let mut ledger = Ledger::default();
        for n in 0..10_000 {
            ledger.copied(Offset(n), ProducerId(n), at(0));
            ledger.forwarded(Offset(100_000 + n), at(0));
        }
        let sizes = (ledger.copied.len(), ledger.forwarded.len(), ledger.writers.len());
        assert_eq!(sizes, (UNMATCHED_MAX, UNMATCHED_MAX, WRITERS_MAX));
    }
}
