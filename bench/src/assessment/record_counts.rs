//! The number of records that an assessment has verified, lost, duplicated or failed to write.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::engine::Outcome;
use crate::wording::grouped;

/// The numbers of records in all runs, including their warm-ups. [`verify`](crate::verify) defines
/// the terms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordCounts {
    /// The records that were read back intact.
    pub verified: u64,
    /// The records that were acknowledged, but not read.
    pub lost: u64,
    /// The records that were read again.
    pub duplicated: u64,
    /// The records that were read out of order.
    pub reordered: u64,
    /// The records that were damaged.
    pub corrupt: u64,
    /// The number of errors of producers and consumers, after the warm-ups.
    pub errors: u64,
}

impl RecordCounts {
    /// Adds the records of a run.
    pub fn add(&mut self, outcome: &Outcome) {
        let integrity = outcome.integrity.unwrap_or_default();
        self.verified += integrity.verified;
        self.lost += integrity.lost.unwrap_or(0);
        self.duplicated += integrity.duplicated;
        self.reordered += integrity.reordered;
        self.corrupt += integrity.corrupt;
        self.errors += outcome.total.stats.error_count();
    }

    /// Returns whether there were records, and all of them arrived.
    pub fn is_complete(&self) -> bool {
        self.verified > 0 && self.faults().is_empty()
    }

    fn faults(&self) -> Vec<String> {
        let all = [
            (self.lost, "missing"),
            (self.duplicated, "duplicated"),
            (self.reordered, "out of order"),
            (self.corrupt, "corrupt"),
            (self.errors, "failed"),
        ];
        let found = all.into_iter().filter(|(count, _)| *count > 0);
        found.map(|(count, fault)| format!("{} {fault}", grouped(count))).collect()
    }
}

impl fmt::Display for RecordCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verified = grouped(self.verified);
        match self.faults().as_slice() {
            [] if self.verified == 0 => f.write_str("none arrived"),
            [] => write!(f, "all {verified} arrived in order"),
            faults => write!(f, "{}; {verified} arrived", faults.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_bad_record_makes_the_counts_incomplete() {
        let all = RecordCounts { verified: 5000, ..RecordCounts::default() };
        for (record_counts, is_complete, text) in [
            (all, true, "all 5,000 arrived in order"),
            (RecordCounts { lost: 1, ..all }, false, "1 missing; 5,000 arrived"),
            (
                RecordCounts { duplicated: 2, errors: 3, ..all },
                false,
                "2 duplicated, 3 failed; 5,000 arrived",
            ),
            (RecordCounts::default(), false, "none arrived"),
        ] {
            assert_eq!(
                (record_counts.is_complete(), record_counts.to_string().as_str()),
                (is_complete, text)
            );
        }
    }
}
