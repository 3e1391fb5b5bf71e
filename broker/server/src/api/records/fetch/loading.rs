//! Loads the records of a fetch: within the tenant's headroom, and checked for damage.

use bytes::Bytes;
use engine::partition::FetchLimits;
use protocol::ErrorCode;
use storage::log::ReadPlan;

use super::results::Records;
use super::{Attempt, FetchContext};
use crate::logs::reads;
use crate::logs::reads::joined;
use crate::scheduling::Reservation;
use crate::telemetry::choices::MemoryCategory;

impl FetchContext {
    /// Returns the limits of the request, for a response with at most `bytes_max` of records.
    pub(super) fn limits_within(&self, bytes_max: usize) -> FetchLimits {
        let mut limits = self.limits;
        limits.bytes_max = limits.bytes_max.min(bytes_max);
        limits.bytes_min = limits.bytes_min.min(limits.bytes_max);
        limits
    }

    /// Waits until the tenant may have the records of an attempt whose first batch exceeds its
    /// headroom. If that takes too long, the result has no records, and the client fetches again.
    pub(super) async fn await_oversize_permit(&mut self, mut attempt: Attempt) -> Attempt {
        let bytes = attempt.reserved_bytes();
        attempt.release_records();
        // A conversion makes several attempts, and must not wait for its own permit.
        self.oversize = None;
        let Some(permit) = self.memory_pool.acquire_oversize_permit(bytes).await else {
            return attempt;
        };
        let mut repeated = self.attempt_within(attempt.response_bytes_max);
        // Another partition may come first now, with an even larger batch.
        if repeated.reserved_bytes() > permit.bytes() {
            repeated.release_records();
        } else {
            self.oversize = Some(permit);
        }
        repeated
    }

    /// Loads the records if they are in the page cache, and otherwise leaves them to
    /// [`Self::load_cold`].
    pub(super) fn load_resident(
        &self,
        records: &mut Records,
        plan: ReadPlan,
    ) -> Result<(), ErrorCode> {
        let metrics = &self.broker.node.metrics;
        records.memory =
            Some(self.memory_pool.reserve(MemoryCategory::Responses, plan.bytes_len()));
        let Some(chunks) = plan.try_resident() else {
            metrics.totals.cold_reads.increment();
            records.cold = Some(Box::new(plan));
            return Ok(());
        };
        metrics.totals.resident_reads.increment();
        if chunks.is_empty() {
            // The search holds all segments, which would keep deleted files on the disk while the
            // fetch waits.
            records.aborted_search = None;
        }
        self.accept(records, joined(chunks))
    }

    /// Uses the blocking pool to read the records that are not in the page cache. A failed read
    /// affects only its partition. All failures share one log line, since consumers retry at once.
    pub(super) async fn load_cold(&self, attempt: &mut Attempt) {
        let mut failed = Vec::new();
        for result in &mut attempt.results {
            let Ok(records) = &mut result.outcome else { continue };
            let Some(plan) = records.cold.take() else { continue };
            let position = (&records.hosted, records.from);
            let accepted = match reads::load_cold(
                &self.broker.partitions,
                self.memory_pool.tenant(),
                position,
                plan,
            )
            .await
            {
                Ok(bytes) => self.accept(records, bytes),
                Err(error) => {
                    failed.push((records.hosted.id.clone(), error));
                    Err(ErrorCode::KafkaStorageError)
                }
            };
            if let Err(code) = accepted {
                result.outcome = Err(code);
            }
        }
        if let Some((partition, error)) = failed.first() {
            let partitions = failed.len();
            tracing::error!(%partition, partitions, %error, "cannot read segments");
        }
    }

    /// Adds the aborted transactions to the records. The scrubber rebuilds a damaged index, while
    /// the consumer retries.
    pub(super) fn load_aborted(&self, attempt: &mut Attempt) {
        for result in &mut attempt.results {
            if let Ok(records) = &mut result.outcome
                && let Err(error) = records.find_aborted(&self.broker.partitions)
            {
                tracing::error!(partition = %records.hosted.id, %error, "cannot read the aborted transactions");
                self.broker
                    .partitions
                    .read_checks
                    .force_inspection(&records.hosted, Some(records.from));
                result.outcome = Err(ErrorCode::KafkaStorageError);
            }
        }
    }

    fn accept(&self, records: &mut Records, bytes: Bytes) -> Result<(), ErrorCode> {
        if bytes.is_empty() {
            return Ok(());
        }
        reads::check(&self.broker.partitions, (&records.hosted, records.from), &bytes)?;
        records.bytes = bytes;
        Ok(())
    }
}

impl Attempt {
    /// Returns the size of its records, including those that have yet to be read.
    fn reserved_bytes(&self) -> usize {
        let read = self.results.iter().filter_map(|result| result.outcome.as_deref().ok());
        read.filter_map(|records| records.memory.as_ref()).map(Reservation::bytes).sum()
    }

    /// Returns whether its first batch exceeds the headroom of its tenant.
    pub(super) fn needs_oversize_permit(&self) -> bool {
        self.reserved_bytes() > self.response_bytes_max
    }

    /// Drops the records, which would keep deleted files on the disk while the fetch waits. Returns
    /// whether there were any.
    pub(super) fn release_records(&mut self) -> bool {
        let mut had_records = false;
        for records in
            self.results.iter_mut().filter_map(|result| result.outcome.as_deref_mut().ok())
        {
            if records.memory.take().is_some_and(|memory| memory.bytes() > 0) {
                had_records = true;
                records.bytes = Bytes::new();
                records.aborted.clear();
                records.cold = None;
                records.aborted_search = None;
            }
        }
        had_records
    }
}
