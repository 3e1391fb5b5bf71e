//! Loads the records of a fetch: within the memory budget for responses, and checked for damage.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use engine::partition::{FetchLimits, Reader};
use protocol::ErrorCode;
use storage::disk::AnyDisk;
use storage::log::ReadPlan;
use tokio::time::timeout;

use super::results::{Records, joined};
use super::{Attempt, FetchContext};
use crate::node::Broker;

/// The maximum size of a response while memory is scarce. A larger first batch is returned anyway.
const SCARCE_BYTES_MAX: usize = 128 << 10;

impl FetchContext {
    /// Followers are few, and stalled consumers must not slow them down.
    fn is_budgeted(&self) -> bool {
        matches!(self.limits.reader, Reader::Consumer(_))
    }

    pub(super) fn affordable_limits(&self) -> FetchLimits {
        let mut limits = self.limits;
        if self.is_budgeted() && self.broker.partitions.fetched.is_scarce(self.address) {
            limits.bytes_max = limits.bytes_max.min(SCARCE_BYTES_MAX);
            limits.bytes_min = limits.bytes_min.min(limits.bytes_max);
        }
        limits
    }

    /// Takes the records if they are in the page cache, and otherwise leaves them to [`Self::load_cold`].
    pub(super) fn load_resident(
        &self,
        records: &mut Records,
        plan: ReadPlan<AnyDisk>,
    ) -> Result<(), ErrorCode> {
        let Broker { partitions, metrics, .. } = &*self.broker;
        let reserve = || partitions.fetched.reserve(self.address, plan.bytes_len());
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
            let loaded = self.load(records.hosted.log_dir(), plan).await;
            if loaded.as_ref().is_err_and(|error| error.kind() != ErrorKind::TimedOut) {
                self.broker.partitions.read_checks.suspect(&records.hosted, Some(records.from));
            }
            let accepted = match loaded {
                Ok(pieces) => self.accept(records, joined(pieces)),
                // The segment was probably deleted or moved before it was read. The next fetch finds its successor.
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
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

    async fn load(&self, log_dir: usize, plan: Box<ReadPlan<AnyDisk>>) -> io::Result<Vec<Bytes>> {
        if !self.broker.partitions.is_responsive(log_dir) {
            return Err(ErrorKind::TimedOut.into());
        }
        let monitor = Arc::clone(&self.broker.partitions.monitor);
        let load = move || {
            let _reading = monitor.begin(log_dir);
            plan.load()
        };
        let limit = self.broker.config().node.broker_session_timeout;
        timeout(limit, self.broker.partitions.cold_reads[log_dir].run(&self.tenant, load)).await?
    }

    /// Withholds suspicious records while another replica may have intact ones. The reader then retries.
    fn accept(&self, records: &mut Records, bytes: Bytes) -> Result<(), ErrorCode> {
        if bytes.is_empty() {
            return Ok(());
        }
        let (partitions, hosted) = (&self.broker.partitions, &records.hosted);
        let topics = partitions.registry.topics();
        let is_compacted =
            topics.by_id(hosted.topic_id).is_none_or(|it| it.config.cleanup_policy.compact);
        if !partitions.read_checks.pass(hosted, (records.from, &bytes), is_compacted)
            && crate::replication::has_source(&self.broker, hosted)
        {
            return Err(ErrorCode::KafkaStorageError);
        }
        records.bytes = match records.memory.take() {
            Some(memory) => memory.attach(bytes),
            None => bytes,
        };
        Ok(())
    }
}
