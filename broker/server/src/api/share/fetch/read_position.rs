//! Plans the read of a fetch at one share-partition.

use std::sync::Arc;

use config::GroupSettings;
use protocol::batch::RecordBatch;

use crate::queues::partition::{State, isolation};

/// The minimum size of a read if records may be delayed, so that the available ones are far apart.
const SCATTERED_BYTES_MIN: usize = 256 << 10;

/// The offset at which a window wants a fetch to read, and the settings of its group.
pub(super) struct ReadPosition {
    pub(super) from: i64,
    pub(super) settings: Arc<GroupSettings>,
    /// The estimated size of the records to read.
    pub(super) bytes: usize,
    /// The offset from which the window needs the records of the batches.
    pub(super) decode_from: Option<i64>,
    /// The batch of the share-partition's read-ahead, if it can take the place of the log.
    pub(super) read_ahead: Option<RecordBatch>,
}

impl ReadPosition {
    /// Plans a read of somewhat more than `records`, which ends before a long range of finished
    /// ones.
    pub(super) fn new(state: &State, from: i64, records: i64) -> Option<Self> {
        let window = state.window.as_ref()?;
        let settings = Arc::clone(&state.settings);
        let read_ahead = state.read_ahead.as_ref().and_then(|read_ahead| {
            read_ahead.batch_for(window, from, records, isolation(&settings)).cloned()
        });
        let mut read_position =
            Self { from, settings, bytes: 0, decode_from: window.needs_records_from(), read_ahead };
        let span_min =
            if read_position.is_scattered() { SCATTERED_BYTES_MIN / state.record_bytes } else { 0 };
        let span =
            (records.min(read_position.settings.locks_max.into()) * 3 / 2).max(span_min as i64);
        let span = window.unfinished_end(from..from.saturating_add(span)) - from;
        read_position.bytes = state.record_bytes.saturating_mul(span as usize);
        Some(read_position)
    }

    /// Returns whether records may be held back, so that the available ones are not contiguous.
    pub(super) fn is_scattered(&self) -> bool {
        self.decode_from.is_some() || !self.settings.backoff.is_zero()
    }
}
