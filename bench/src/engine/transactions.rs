//! The transactions of a producer: when each begins and ends, and which records count.
//!
//! ```text
//!  first record ──begin──► open ──long enough──► commit ──────────► its records count
//!                                      └───────► abort ──► its records must not be read, and their numbers are reused
//! ```
//!
//! In a verified run, one transaction in ten is aborted on purpose. Its record numbers are reused,
//! so the committed records are numbered without gaps, and a missing or duplicate number means that
//! something is wrong.

use std::sync::Arc;
use std::time::Duration;

use client::Error;
use client::producer::Producer;

use super::control::{Recorder, RunControl};
use super::tracker::{DeliveryTracker, name};
use crate::verify::NumberSet;

/// One transaction in this many is aborted, starting with the second, so that even short runs
/// include an abort.
const ABORT_EVERY: u64 = 10;
const FIRST_ABORT: u64 = 1;

/// The transactions of a producer.
#[derive(Debug)]
pub(super) struct Transactions {
    /// The duration of each transaction. If it is zero, each transaction has one record.
    length: Duration,
    /// True if some transactions are aborted on purpose.
    aborts_some: bool,
    tracker: Arc<DeliveryTracker>,
    /// The number of transactions that have ended.
    ended: u64,
    /// The number of committed records.
    committed: u64,
    open: Option<Open>,
}

/// The open transaction.
#[derive(Clone, Copy, Debug)]
struct Open {
    began: Duration,
    records: u64,
    /// True if one of its records was rejected, so that it cannot be committed.
    has_failed: bool,
}

/// The outcome of a transaction.
#[derive(Debug)]
enum Ended {
    Committed,
    /// Aborted on purpose, or because of this error.
    Aborted(Option<Error>),
    /// The outcome is unknown, and the producer can no longer write.
    Unknown(Error),
}

impl Transactions {
    pub(super) fn new(length: Duration, aborts_some: bool, tracker: Arc<DeliveryTracker>) -> Self {
        Self { length, aborts_some, tracker, ended: 0, committed: 0, open: None }
    }

    /// Returns the time at which the open transaction must end, or `None` if none is open.
    pub(super) fn end_due(&self) -> Option<Duration> {
        let open = self.open?;
        Some(if open.has_failed { open.began } else { open.began + self.length })
    }

    /// Adds the next record to the open transaction. If none is open, begins one at time `now`.
    pub(super) fn add_record(&mut self, producer: &Producer, now: Duration) -> Result<(), Error> {
        if self.open.is_none() {
            producer.begin_transaction()?;
            self.open = Some(Open { began: now, records: 0, has_failed: false });
        }
        for open in self.open.iter_mut() {
            open.records += 1;
        }
        Ok(())
    }

    /// Removes the last record, which was not accepted.
    pub(super) fn remove_last_record(&mut self) {
        for open in self.open.iter_mut() {
            open.records -= 1;
        }
    }

    /// Marks the transaction as impossible to commit, because its last record was rejected.
    pub(super) fn mark_failed(&mut self) {
        for open in self.open.iter_mut() {
            open.has_failed = true;
        }
    }

    /// Returns the sequence number that the last record will have if its transaction commits.
    pub(super) fn sequence(&self) -> u64 {
        self.committed + self.open.map_or(0, |open| open.records.saturating_sub(1))
    }

    /// Returns whether the open transaction is to be aborted on purpose.
    pub(super) fn is_aborted(&self) -> bool {
        self.aborts_some && self.ended % ABORT_EVERY == FIRST_ABORT
    }

    /// Returns the numbers of all committed records.
    pub(super) fn written(&self) -> NumberSet {
        NumberSet::below(self.committed)
    }

    /// Ends the open transaction. Returns `false` if the producer can no longer write. Blocks the
    /// thread.
    pub(super) fn end(
        &mut self,
        producer: &Arc<Producer>,
        control: &RunControl,
        recorder: &Recorder,
        runtime: &tokio::runtime::Handle,
    ) -> bool {
        let Some(open) = self.open.take() else { return true };
        let commits = !self.is_aborted() && !open.has_failed;
        // Run this on the producer's I/O thread. Otherwise, each step would have to wake the driver
        // thread.
        let task = runtime.spawn(end(Arc::clone(producer), commits));
        let ended = runtime.block_on(task).unwrap_or(Ended::Unknown(Error::Closed));
        let took = control.elapsed().saturating_sub(open.began);
        let acknowledged = self.tracker.take_acknowledged();
        self.ended += 1;
        recorder.record(|stats| match &ended {
            // The run ended before the first record was accepted.
            Ended::Committed if open.records == 0 => {}
            Ended::Committed => stats.transaction.record(took),
            Ended::Aborted(reason) => {
                stats.aborts += 1;
                stats.aborted.merge(acknowledged);
                if let Some(error) = reason {
                    let reason = format!("aborted with their transaction: {}", name(error));
                    stats.failed(&reason, acknowledged.records.max(1));
                }
            }
            Ended::Unknown(error) => {
                let reason = format!("transaction outcome unknown: {}", name(error));
                stats.failed(&reason, open.records);
            }
        });
        self.committed += if matches!(ended, Ended::Committed) { open.records } else { 0 };
        !matches!(ended, Ended::Unknown(_))
    }
}

/// Commits or aborts the producer's transaction.
async fn end(producer: Arc<Producer>, commits: bool) -> Ended {
    let reason = if commits {
        match producer.commit_transaction().await {
            Ok(()) => return Ended::Committed,
            Err(error) if error.is_retriable() => return Ended::Unknown(error),
            Err(error) => Some(error),
        }
    } else {
        // Flush before aborting, so that the records reach the log and readers have to skip them.
        producer.flush().await;
        None
    };
    match producer.abort_transaction().await {
        Ok(()) => Ended::Aborted(reason),
        Err(error) => Ended::Unknown(reason.unwrap_or(error)),
    }
}
