//! The processing time of a member, measured from a delivery to its next fetch.
//!
//! Members that wait together split a short backlog. Fast members do not, because tiny parts would
//! cost more requests than they save time.

use std::time::Duration;

use tokio::time::Instant;

/// The time for which records may wait at a busy member while another one is idle.
const TIMEOUT: Duration = Duration::from_millis(50);

/// The speed of one member. An unknown member counts as slow.
#[derive(Debug, Default)]
pub(crate) struct ProcessingTime {
    /// The time and the size of the last delivery, until the member fetches again.
    delivered: Option<(Instant, i64)>,
    records_within_timeout: i64,
}

impl ProcessingTime {
    /// Records that the member receives records.
    pub(crate) fn record_delivery(&mut self, now: Instant, records: i64) {
        self.delivered = Some((now, records));
    }

    /// Records a fetch. Returns the number of records that the member should finish within
    /// [`TIMEOUT`], and at least 1.
    pub(crate) fn record_fetch(&mut self, now: Instant) -> i64 {
        if let Some((at, records)) = self.delivered.take() {
            self.records_within_timeout =
                (records as f64 * TIMEOUT.div_duration_f64(now - at)) as i64;
        }
        self.records_within_timeout.max(1)
    }
}
