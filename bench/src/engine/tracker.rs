//! Tracks the outcome of each of a producer's records.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::Error;
use client::producer::{BatchListener, CompletedBatch, UserData};
use parking_lot::Mutex;

use super::control::{Recorder, RunControl};
use crate::measure::Volume;
use crate::verify::NumberSet;

/// The data that is stored with a record when it is handed over, and returned when the record is
/// acknowledged or fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordContext {
    /// The time when the record was due.
    pub(super) due: Duration,
    /// The time from when it was due until it was handed to the producer, in whole microseconds.
    pub(super) delay: Duration,
    /// The size of its key and value.
    pub(super) bytes: u32,
    /// Its number among its producer's records.
    pub(super) sequence: u64,
}

impl RecordContext {
    pub(super) fn to_user_data(self) -> UserData {
        let due = u64::try_from(self.due.as_nanos()).unwrap_or(u64::MAX);
        let delay = u32::try_from(self.delay.as_micros()).unwrap_or(u32::MAX);
        [due, (u64::from(delay) << 32) | u64::from(self.bytes), self.sequence]
    }

    fn from_user_data([due, delay_and_bytes, sequence]: UserData) -> Self {
        Self {
            due: Duration::from_nanos(due),
            delay: Duration::from_micros(delay_and_bytes >> 32),
            bytes: delay_and_bytes as u32,
            sequence,
        }
    }
}

/// Adds a producer's acknowledgements and failures to the statistics of its shard.
#[derive(Debug)]
pub(super) struct DeliveryTracker {
    pub(super) control: Arc<RunControl>,
    pub(super) recorder: Arc<Recorder>,
    pub(super) is_open_loop: bool,
    /// The numbers of the acknowledged records, if they are needed.
    pub(super) written: Option<Mutex<NumberSet>>,
    /// The records acknowledged in the open transaction, if the producer uses transactions.
    pub(super) in_transaction: Option<Mutex<Volume>>,
}

impl DeliveryTracker {
    /// Returns the records acknowledged since the last call.
    pub(super) fn take_acknowledged(&self) -> Volume {
        let acknowledged = self.in_transaction.as_ref();
        acknowledged.map(|volume| std::mem::take(&mut *volume.lock())).unwrap_or_default()
    }
}

impl BatchListener for DeliveryTracker {
    /// Prints once why brokers refuse records. A producer would otherwise retry silently until its
    /// timeout.
    fn on_retry(&self, error: &Error) {
        static PRINTED: std::sync::Once = std::sync::Once::new();
        if matches!(
            error.code(),
            Some(protocol::ErrorCode::KafkaStorageError | protocol::ErrorCode::NotEnoughReplicas)
        ) {
            PRINTED.call_once(|| eprintln!("note: retrying: {error}"));
        }
    }

    fn on_completion(&self, batch: CompletedBatch<'_>) {
        let now = self.control.elapsed();
        self.recorder.completed.fetch_add(batch.user_data.len() as u64, Ordering::Relaxed);
        let contexts = batch.user_data.iter().copied().map(RecordContext::from_user_data);
        match batch.outcome {
            Err(error) => {
                self.recorder
                    .record(|stats| stats.failed(&name(error), batch.user_data.len() as u64));
                return;
            }
            Ok(_) if self.is_open_loop => self.recorder.record(|stats| {
                for RecordContext { due, delay, bytes, .. } in contexts.clone() {
                    stats.wrote(bytes.into(), now.saturating_sub(due), delay);
                }
            }),
            Ok(_) => self.recorder.record(|stats| {
                for RecordContext { due, bytes, .. } in contexts.clone() {
                    stats.wrote_without_delay(bytes.into(), now.saturating_sub(due));
                }
            }),
        }
        if let Some(in_transaction) = &self.in_transaction {
            let mut volume = in_transaction.lock();
            for context in contexts.clone() {
                volume.add(context.bytes.into());
            }
        }
        if let Some(written) = &self.written {
            let mut written = written.lock();
            for context in contexts {
                written.insert(context.sequence);
            }
        }
    }
}

/// Returns the name under which an error is counted.
pub(super) fn name(error: &Error) -> String {
    match error.code() {
        Some(code) => code.to_string(),
        None => error.what(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn contexts_round_trip(due: u64, delay: u32, bytes: u32, sequence: u64) {
            let due = Duration::from_nanos(due);
            let delay = Duration::from_micros(delay.into());
            let context = RecordContext { due, delay, bytes, sequence };
            prop_assert_eq!(RecordContext::from_user_data(context.to_user_data()), context);
        }
    }
}
