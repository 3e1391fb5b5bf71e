//! The transaction index of a segment: the aborted transactions whose markers are in it
//! (`.txnindex`).
//!
//! A read-committed consumer gets all records up to the last stable offset, together with a list of
//! the aborted transactions among them, and drops their records. This index provides the list.
//!
//! An entry has 34 bytes, big-endian. Entries are in the order of their markers:
//!
//! ```text
//! version i16 = 0, producer id i64, first offset i64, marker's offset i64, last stable offset i64
//! ```
//!
//! The last field can end a search early: it is the start of the first transaction that had no
//! marker yet when this one ended, or the offset after this marker. All transactions that are
//! listed later begin at or after it.
//!
//! Unlike the other indexes, this one is trusted: a missing file means that nothing was aborted. It
//! can be rebuilt by replaying the batches of its segment, and must be durable before the recovery
//! point moves past the segment's markers.

use protocol::control::Outcome;
use protocol::ids::{Offset, ProducerId};

use crate::producer::CompletedTransaction;

/// An aborted transaction, whose records read-committed consumers skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// The producer. Consumers drop its records from `first_offset` up to its next marker.
    pub producer_id: ProducerId,
    /// The offset of its first record; may lie in an earlier segment.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub marker_offset: Offset,
    /// No transaction that is listed later begins before this offset.
    pub last_stable_offset: Offset,
}

/// All entries of one segment.
///
/// Invariant: the entries are sorted by marker offset, without duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TxnIndex {
    entries: Vec<AbortedTransaction>,
}

/// The result of a search in one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Search {
    /// Later segments may have more results.
    Continue,
    /// Later segments have no more results.
    Done,
}

/// The reason why a transaction index is invalid. It must be rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CorruptTxnIndex {
    /// The last entry is incomplete.
    #[error("{0} bytes are not a multiple of the entry size of {len} bytes", len = AbortedTransaction::LEN)]
    Length(usize),
    /// An entry has an unknown version, or impossible values.
    #[error("entry {0} is invalid")]
    Entry(usize),
}

impl AbortedTransaction {
    /// The length of an entry.
    pub const LEN: usize = 34;

    /// Returns the entry for a transaction that has ended, or `None` if it was committed.
    pub fn of(completed: &CompletedTransaction) -> Option<Self> {
        (completed.outcome == Outcome::Abort).then_some(Self {
            producer_id: completed.producer_id,
            first_offset: completed.first_offset,
            marker_offset: completed.last_offset,
            last_stable_offset: completed.last_stable_offset,
        })
    }

    /// Formats entries as the content of a file, or a part of it.
    pub fn to_bytes<'a>(entries: impl IntoIterator<Item = &'a Self>) -> Vec<u8> {
        let mut bytes = Vec::new();
        for entry in entries {
            entry.write(&mut bytes);
        }
        bytes
    }

    fn write(&self, to: &mut Vec<u8>) {
        to.extend([0, 0]);
        let fields = [
            self.producer_id.get(),
            self.first_offset.get(),
            self.marker_offset.get(),
            self.last_stable_offset.get(),
        ];
        to.extend(fields.iter().flat_map(|field| field.to_be_bytes()));
    }

    /// Returns `None` if the version is not 0.
    fn read(bytes: &[u8; Self::LEN]) -> Option<Self> {
        let fields = bytes.strip_prefix(&[0, 0])?;
        let (fields, rest) = fields.as_chunks();
        assert!(rest.is_empty(), "four fields fill an entry");
        let mut fields = fields.iter().map(|field| i64::from_be_bytes(*field));
        Some(Self {
            producer_id: ProducerId(fields.next()?),
            first_offset: Offset(fields.next()?),
            marker_offset: Offset(fields.next()?),
            last_stable_offset: Offset(fields.next()?),
        })
    }

    /// Returns whether the values are possible in a segment that begins at `base`.
    fn is_possible(&self, base: Offset) -> bool {
        self.producer_id.get() >= 0
            && self.first_offset >= Offset::ZERO
            && self.first_offset < self.marker_offset
            && self.marker_offset >= base
            && self.last_stable_offset >= Offset::ZERO
            && self.last_stable_offset.get() <= self.marker_offset.get().saturating_add(1)
    }
}

impl TxnIndex {
    /// Parses the file of the segment that begins at `base`.
    ///
    /// # Errors
    /// [`CorruptTxnIndex`]: the index must be rebuilt from the segment's batches.
    pub fn parse(base: Offset, bytes: &[u8]) -> Result<Self, CorruptTxnIndex> {
        if !bytes.len().is_multiple_of(AbortedTransaction::LEN) {
            return Err(CorruptTxnIndex::Length(bytes.len()));
        }
        let (index, problem) = Self::read(base, bytes);
        problem.map_or(Ok(index), Err)
    }

    /// Reads the entries up to the first invalid one, and also returns the error for that entry. A
    /// power cut may damage the part of the file that was not synced.
    pub(super) fn read(base: Offset, bytes: &[u8]) -> (Self, Option<CorruptTxnIndex>) {
        let mut index = Self::default();
        for (at, chunk) in bytes.as_chunks().0.iter().enumerate() {
            let possible = AbortedTransaction::read(chunk).filter(|entry| entry.is_possible(base));
            match possible.filter(|entry| index.ends_before(entry)) {
                Some(entry) => index.entries.push(entry),
                None => return (index, Some(CorruptTxnIndex::Entry(at))),
            }
        }
        (index, None)
    }

    fn ends_before(&self, entry: &AbortedTransaction) -> bool {
        self.entries.last().is_none_or(|last| last.marker_offset < entry.marker_offset)
    }

    /// Adds an aborted transaction.
    ///
    /// # Panics
    /// If its marker does not lie after all earlier ones.
    pub fn push(&mut self, entry: AbortedTransaction) {
        assert!(
            self.ends_before(&entry),
            "the marker at {} is already listed",
            entry.marker_offset
        );
        self.entries.push(entry);
    }

    /// Adds the aborted transactions with records in `from..up_to` to `into`. Search the segment
    /// that holds `from` first, and then the later ones until one returns [`Search::Done`].
    pub fn collect(
        &self,
        from: Offset,
        up_to: Offset,
        into: &mut Vec<AbortedTransaction>,
    ) -> Search {
        let first = self.entries.partition_point(|entry| entry.marker_offset < from);
        for entry in self.entries.iter().skip(first) {
            if entry.first_offset < up_to {
                into.push(*entry);
            }
            if entry.last_stable_offset >= up_to {
                return Search::Done;
            }
        }
        Search::Continue
    }

    /// Returns all entries, in the order of their markers.
    pub fn entries(&self) -> &[AbortedTransaction] {
        &self.entries
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use protocol::control::EndTransactionMarker;
    use protocol::ids::{ProducerEpoch, Sequence, TimestampMs};

    use super::*;
    use crate::producer::{Kind, ProducedBatch, Producers};

    fn entry(first: i64, marker: i64, last_stable: i64) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(first),
            marker_offset: Offset(marker),
            last_stable_offset: Offset(last_stable),
        }
    }

    fn index(entries: &[AbortedTransaction]) -> TxnIndex {
        let mut index = TxnIndex::default();
        for entry in entries.iter() {
            index.push(*entry);
        }
        index
    }

    fn found(index: &TxnIndex, from: i64, up_to: i64) -> (Vec<AbortedTransaction>, Search) {
        let mut found = Vec::new();
        let search = index.collect(Offset(from), Offset(up_to), &mut found);
        (found, search)
    }

    #[test]
    fn a_search_finds_overlapping_transactions_and_stops_early() {
        let a = entry(0, 5, 6);
        let b = entry(8, 10, 7);
        let c = entry(7, 11, 12);
        let index = index(&[a, b, c]);
        assert_eq!(found(&index, 0, 5), (vec![a], Search::Done));
        assert_eq!(
            found(&index, 6, 7),
            (vec![], Search::Done),
            "the last stable offset is exclusive"
        );
        assert_eq!(found(&index, 6, 8), (vec![c], Search::Done));
        assert_eq!(found(&index, 5, 20), (vec![a, b, c], Search::Continue));
        assert_eq!(found(&index, 12, 20), (vec![], Search::Continue));
    }

    #[test]
    fn invalid_entries_are_rejected() {
        let bytes = |e: AbortedTransaction| AbortedTransaction::to_bytes(&[e]);
        let good = bytes(entry(3, 6, 7));
        assert!(TxnIndex::parse(Offset(6), &good).is_ok());
        assert_eq!(
            TxnIndex::parse(Offset(7), &good),
            Err(CorruptTxnIndex::Entry(0)),
            "before the segment"
        );
        assert_eq!(
            TxnIndex::parse(Offset(0), good.get(..33).expect("34 bytes")),
            Err(CorruptTxnIndex::Length(33))
        );
        for bad in [entry(-1, 6, 7), entry(6, 6, 7), entry(3, 6, 8), entry(3, 6, -1)] {
            assert_eq!(
                TxnIndex::parse(Offset(0), &bytes(bad)),
                Err(CorruptTxnIndex::Entry(0)),
                "{bad:?}"
            );
        }
        let twice = [good.as_slice(), &good].concat();
        assert_eq!(TxnIndex::parse(Offset(0), &twice), Err(CorruptTxnIndex::Entry(1)));
        let mut later = good;
        later.splice(..2, [0, 1]);
        assert_eq!(
            TxnIndex::parse(Offset(0), &later),
            Err(CorruptTxnIndex::Entry(0)),
            "a later version"
        );
    }

    /// A transactional record, or a marker if `end` is set.
    fn batch(id: i64, offset: i64, end: Option<bool>) -> ProducedBatch {
        let outcome = |abort| if abort { Outcome::Abort } else { Outcome::Commit };
        let marker = |abort| EndTransactionMarker { outcome: outcome(abort), coordinator_epoch: 0 };
        ProducedBatch {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(0),
            base_sequence: Sequence::NONE,
            base_offset: Offset(offset),
            last_offset_delta: 0,
            max_timestamp: TimestampMs(0),
            kind: end
                .map_or(Kind::Data { transactional: true }, |abort| Kind::Marker(marker(abort))),
        }
    }

    proptest! {
        #[test]
        fn a_search_across_segments_finds_exactly_the_aborted_records(
            log in prop::collection::vec((0..4i64, prop::option::weighted(0.3, any::<bool>())), 1..60),
            segment in 1..20i64,
            (from, length) in (0..60i64, 0..60i64),
        ) {
            let mut producers = Producers::new(Offset::ZERO);
            let mut segments = vec![TxnIndex::default(); 60 / usize::try_from(segment).expect("small") + 1];
            // The offsets in each producer's open transaction, and those in aborted ones.
            let mut open: Vec<Vec<i64>> = vec![Vec::new(); 4];
            let mut aborted = Vec::new();
            for (offset, (id, end)) in (0..).zip(&log) {
                let completed = producers.apply(TimestampMs(0), &batch(*id, offset, *end));
                producers.advance_end(Offset(offset + 1));
                if let Some(entry) = completed.as_ref().and_then(AbortedTransaction::of) {
                    let at = usize::try_from(offset / segment).expect("small");
                    segments.get_mut(at).expect("enough").push(entry);
                }
                let of_producer = open.get_mut(usize::try_from(*id).expect("small")).expect("four");
                match end {
                    None => of_producer.push(offset),
                    Some(true) => aborted.append(of_producer),
                    Some(false) => of_producer.clear(),
                }
            }
            // A fetch never goes beyond the last stable offset, so every transaction in it is
            // decided.
            let end = i64::try_from(log.len()).expect("small");
            producers.advance_high_watermark(Offset(end));
            let stable = producers.last_stable_offset(Offset(end), Offset::ZERO).get();
            let up_to = (from + length).min(stable);
            let mut found = Vec::new();
            for index in segments.iter().skip(usize::try_from(from / segment).expect("small")) {
                if index.collect(Offset(from), Offset(up_to), &mut found) == Search::Done {
                    break;
                }
            }
            let is_dropped = |offset: i64| {
                let (id, _) = log.get(usize::try_from(offset).expect("small")).expect("within");
                found.iter().any(|t| t.producer_id.get() == *id
                    && (t.first_offset.get()..t.marker_offset.get()).contains(&offset))
            };
            for offset in from..up_to {
                let is_data = log.get(usize::try_from(offset).expect("small")).is_some_and(|(_, end)| end.is_none());
                if is_data {
                    prop_assert_eq!(is_dropped(offset), aborted.contains(&offset), "offset {}", offset);
                }
            }
        }
    }
}
