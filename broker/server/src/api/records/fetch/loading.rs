//! Loads the records of a fetch: within the memory budget for responses, and checked for damage.

use bytes::Bytes;
use engine::partition::{FetchLimits, Reader};
use protocol::ErrorCode;
use storage::log::ReadPlan;

use super::results::Records;
use super::{Attempt, FetchContext};
use crate::Broker;
use crate::api::records::response_memory::SCARCE_BYTES_MAX;
use crate::logs::reads;
use crate::logs::reads::joined;

impl FetchContext {
    /// Followers are few, and stalled consumers must not slow them down.
    fn is_budgeted(&self) -> bool {
        matches!(self.limits.reader, Reader::Consumer(_))
    }

    pub(super) fn affordable_limits(&self) -> FetchLimits {
        let mut limits = self.limits;
        if self.is_budgeted() && self.broker.records.fetched.is_scarce(self.address) {
            limits.bytes_max = limits.bytes_max.min(SCARCE_BYTES_MAX);
            limits.bytes_min = limits.bytes_min.min(limits.bytes_max);
        }
        limits
    }

    /// Takes the records if they are in the page cache, and otherwise leaves them to [`Self::load_cold`].
    pub(super) fn load_resident(
        &self,
        records: &mut Records,
        plan: ReadPlan,
    ) -> Result<(), ErrorCode> {
        let Broker { records: resources, metrics, .. } = &*self.broker;
        let reserve = || resources.fetched.reserve(self.address, plan.bytes_len());
        records.memory = self.is_budgeted().then(reserve);
        let Some(pieces) = plan.try_resident() else {
            metrics.totals.cold_reads.increment();
            records.cold = Some(Box::new(plan));
            return Ok(());
        };
        metrics.totals.resident_reads.increment();
        self.accept(records, joined(pieces))
    }

    /// Uses the blocking pool to read the records that are not in the page cache. A failed read affects only its
    /// partition. All failures share one log line, since consumers retry at once.
    pub(super) async fn load_cold(&self, attempt: &mut Attempt) {
        let mut failed = Vec::new();
        for result in &mut attempt.results {
            let Ok(records) = &mut result.outcome else { continue };
            let Some(plan) = records.cold.take() else { continue };
            let place = (&records.hosted, records.from);
            let accepted =
                match reads::load_cold(&self.broker.partitions, &self.tenant, place, plan).await {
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

    /// Adds the aborted transactions to the records. The scrubber rebuilds a damaged index, while the consumer retries.
    pub(super) fn load_aborted(&self, attempt: &mut Attempt) {
        for result in &mut attempt.results {
            if let Ok(records) = &mut result.outcome
                && let Err(error) = records.find_aborted()
            {
                tracing::error!(partition = %records.hosted.id, %error, "cannot read the aborted transactions");
                self.broker.partitions.read_checks.insist(&records.hosted, Some(records.from));
                result.outcome = Err(ErrorCode::KafkaStorageError);
            }
        }
    }

    fn accept(&self, records: &mut Records, bytes: Bytes) -> Result<(), ErrorCode> {
        if bytes.is_empty() {
            return Ok(());
        }
        reads::check(&self.broker.partitions, (&records.hosted, records.from), &bytes)?;
        records.bytes = match records.memory.take() {
            Some(memory) => memory.attach(bytes),
            None => bytes,
        };
        Ok(())
    }
}
