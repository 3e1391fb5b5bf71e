//! Verification: checks that everything written is read once, intact and in order.
//!
//! Each record has a [`VerificationTag`] with the run, the producer, the record's number, and a
//! checksum. A [`Verifier`] keeps track of the records of each producer. The records of each
//! partition must be passed to it in order, but partitions may be interleaved in any way.
//!
//! | term | meaning |
//! |---|---|
//! | lost | a number was acknowledged but never seen; if acknowledgements are not tracked, any gap below the highest number seen counts |
//! | duplicated | a number was seen again |
//! | reordered | within a partition, a number came after a higher one of the same producer |
//! | corrupt | the checksum is wrong |
//! | aborted | the record was read, although its transaction was aborted |

mod number_set;
mod tag;

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use client::consumer::Record;
use protocol::ids::TopicPartition;

pub use number_set::NumberSet;
pub use tag::{TAG_LEN, TagStatus, VerificationTag};

/// A producer of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerKey {
    /// The run ID, which is unique.
    pub run: u64,
    /// The producer's number in the run.
    pub producer: u32,
}

/// The records seen from each producer.
#[derive(Clone, Debug, Default)]
pub struct Verifier {
    /// The run whose records are verified; `None` for all runs.
    run: Option<u64>,
    producers: BTreeMap<ProducerKey, ProducerHistory>,
    corrupt: u64,
    aborted: u64,
    foreign: u64,
}

#[derive(Clone, Debug, Default)]
struct ProducerHistory {
    seen: NumberSet,
    /// The acknowledged records, if they were tracked.
    written: Option<NumberSet>,
    /// For each partition, the highest record number seen plus one.
    ends: HashMap<TopicPartition, u64>,
    duplicated: u64,
    reordered: u64,
}

/// The findings of a verifier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IntegrityReport {
    /// The number of distinct records with a valid tag.
    pub verified: u64,
    /// The number of missing records. It is unknown if not all records were read.
    pub lost: Option<u64>,
    /// The number of records that were read again.
    pub duplicated: u64,
    /// The number of records that were read out of order.
    pub reordered: u64,
    /// The number of records that were damaged.
    pub corrupt: u64,
    /// The number of records from aborted transactions.
    pub aborted: u64,
    /// The number of records from other programs or runs.
    pub foreign: u64,
}

impl IntegrityReport {
    /// Returns whether there are no errors.
    pub fn is_clean(&self) -> bool {
        let lost = self.lost.unwrap_or(0);
        lost + self.duplicated + self.reordered + self.corrupt + self.aborted == 0
    }

    /// Returns the sum of two reports.
    pub fn and(self, other: Self) -> Self {
        Self {
            verified: self.verified + other.verified,
            lost: self.lost.zip(other.lost).map(|(one, two)| one + two),
            duplicated: self.duplicated + other.duplicated,
            reordered: self.reordered + other.reordered,
            corrupt: self.corrupt + other.corrupt,
            aborted: self.aborted + other.aborted,
            foreign: self.foreign + other.foreign,
        }
    }
}

impl fmt::Display for IntegrityReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { verified, lost, duplicated, reordered, corrupt, aborted, foreign } = self;
        write!(f, "{verified} verified, ")?;
        match lost {
            Some(lost) => write!(f, "{lost} lost")?,
            None => f.write_str("lost unknown (not all records were read)")?,
        }
        write!(
            f,
            ", {duplicated} duplicated, {reordered} reordered, {corrupt} corrupt, {aborted} \
             aborted, {foreign} foreign"
        )
    }
}

impl Verifier {
    /// Creates a verifier for the records of one run. Records of other runs count as foreign.
    pub fn of_run(run: u64) -> Self {
        Self { run: Some(run), ..Self::default() }
    }

    /// Processes a record. Returns its tag, unless the record is foreign, corrupt or aborted.
    pub fn read(&mut self, record: &Record) -> Option<VerificationTag> {
        match VerificationTag::find(record.value.as_deref().unwrap_or_default()) {
            TagStatus::Intact(tag) if self.run.is_some_and(|run| run != tag.run) => {
                self.foreign += 1
            }
            TagStatus::Intact(tag) if tag.is_aborted => self.aborted += 1,
            TagStatus::Intact(tag) => {
                self.saw(&record.partition, tag);
                return Some(tag);
            }
            TagStatus::Corrupt => self.corrupt += 1,
            TagStatus::Foreign => self.foreign += 1,
        }
        None
    }

    /// Processes a tag.
    pub fn saw(&mut self, partition: &TopicPartition, tag: VerificationTag) {
        let producer_key = ProducerKey { run: tag.run, producer: tag.producer };
        let history = self.producers.entry(producer_key).or_default();
        if !history.seen.insert(tag.sequence) {
            history.duplicated += 1;
            return;
        }
        if !history.ends.contains_key(partition) {
            history.ends.insert(partition.clone(), 0);
        }
        let end = history.ends.get_mut(partition).expect("it was just inserted");
        history.reordered += u64::from(tag.sequence < *end);
        *end = (*end).max(tag.sequence + 1);
    }

    /// Sets which of a producer's records are known to have been written, whether or not they were
    /// seen.
    pub fn wrote(&mut self, producer_key: ProducerKey, numbers: &NumberSet) {
        self.producers.entry(producer_key).or_default().written = Some(numbers.clone());
    }

    /// Returns the report, assuming that everything was read. If a producer's acknowledgements
    /// were not tracked, every number below the highest one seen is assumed to have been written.
    pub fn report(&self) -> IntegrityReport {
        let lost = Some(self.producers.values().map(ProducerHistory::lost).sum());
        let Self { corrupt, aborted, foreign, .. } = *self;
        let mut integrity =
            IntegrityReport { lost, corrupt, aborted, foreign, ..IntegrityReport::default() };
        for history in self.producers.values() {
            integrity.verified += history.seen.len();
            integrity.duplicated += history.duplicated;
            integrity.reordered += history.reordered;
        }
        integrity
    }

    /// Describes the first missing numbers: at most one gap for each producer, and at most `limit`
    /// in total.
    pub fn gaps(&self, limit: usize) -> Vec<String> {
        let gap = |(producer_key, history): (&ProducerKey, &ProducerHistory)| {
            let (begin, end) = history.seen.first_gap(history.seen.end())?;
            let run = producer_key.run;
            let producer = producer_key.producer;
            Some(format!("run {run:016x}, producer {producer}: {begin} to {}", end - 1))
        };
        self.producers.iter().filter_map(gap).take(limit).collect()
    }
}

impl ProducerHistory {
    fn lost(&self) -> u64 {
        match &self.written {
            Some(written) => written.missing_from(&self.seen),
            None => self.seen.end() - self.seen.len(),
        }
    }
}

#[cfg(test)]
mod tests;
