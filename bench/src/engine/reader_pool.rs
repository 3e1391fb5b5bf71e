//! All readers of a run, their progress, and the result of their verification.

use std::sync::atomic::Ordering;

use super::plan::Plan;
use super::reader::{Running, Verifiers};
use crate::verify::{IntegrityReport, NumberSet, ProducerKey};

/// The maximum number of gaps to report.
const REPORTED_GAPS_MAX: usize = 10;

/// All readers of a run. There are none if the run only writes.
#[derive(Debug, Default)]
pub(super) struct ReaderPool {
    pub(super) shards: Vec<Running>,
    pub(super) verifiers: Verifiers,
    /// The number of partitions to read, counted separately for each subscription.
    pub(super) partitions: usize,
}

impl ReaderPool {
    /// Returns the number of partitions in which a reader has a position.
    pub(super) fn positioned(&self) -> usize {
        self.shards.iter().map(|shard| shard.recorder.positioned.load(Ordering::Relaxed)).sum()
    }

    /// Returns the readers' lag in records, according to the brokers' last responses.
    pub(super) fn lag(&self) -> u64 {
        self.shards.iter().map(|shard| shard.recorder.lag.load(Ordering::Relaxed)).sum()
    }

    /// Blocks until the readers have finished. Then compares the records that they read with those
    /// in `written`, and returns the integrity report and the missing numbers.
    pub(super) fn verify(
        self,
        plan: &Plan,
        written: &[(ProducerKey, NumberSet)],
    ) -> (Option<IntegrityReport>, Vec<String>) {
        let has_read_everything = self.has_read_everything(plan);
        for shard in self.shards {
            shard.join();
        }
        let mut integrity = None;
        let mut gaps = Vec::new();
        for verifier in &self.verifiers {
            let mut verifier = verifier.lock();
            for (producer_key, numbers) in written.iter() {
                verifier.wrote(*producer_key, numbers);
            }
            let mut seen = verifier.report();
            if has_read_everything || plan.writing.is_some() {
                gaps.extend(verifier.gaps(REPORTED_GAPS_MAX - gaps.len()))
            } else {
                // The missing records may be in the part that was not read.
                seen.lost = None;
            }
            integrity = Some(integrity.map_or(seen, |others: IntegrityReport| others.and(seen)));
        }
        (integrity, gaps)
    }

    /// Returns whether every partition was read from its start to its end.
    fn has_read_everything(&self, plan: &Plan) -> bool {
        let is_from_start = plan.reading.as_ref().is_some_and(|reading| reading.is_from_start);
        is_from_start && self.positioned() == self.partitions && self.lag() == 0
    }
}
