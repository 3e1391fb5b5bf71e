//! Fetches of consumers from before Kafka 0.11, which get message sets instead of batches.
//!
//! Each fetch converts a limited amount in the queue `RecordResources::conversions`, so consumers
//! share it fairly. A batch that is too large for that goes to `RecordResources::decompressions`,
//! where it does not delay them.
//!
//! A message set cannot represent a transaction marker or a batch that compaction has emptied, so
//! the consumer cannot advance past them. If a read yields nothing else, the broker therefore reads
//! further. Otherwise, the consumer would repeat the same fetch forever.

use std::sync::Arc;

use bytes::Bytes;
use engine::partition::{Fetch, Fetched, PartitionRequest};
use protocol::ErrorCode;
use protocol::batch::message_set::{
    Budget, DECOMPRESSED_LEN_MAX, Format, SMALL_LEN_MAX, from_batches,
};
use protocol::batch::{BatchError, CompressionError};
use protocol::ids::Offset;
use protocol::messages::FetchResponse;

use super::{Attempt, FetchContext};
use crate::api::meter::QuotaOwner;
use crate::logs::hosted::{HostedPartition, Partition, Topics};
use crate::scheduling::MemoryPool;
use crate::telemetry::choices::MemoryCategory;

/// The first version whose consumers rotate their partitions, so that each one gets to be first in
/// a response (KIP-74).
const ROTATES_SINCE: i16 = 3;

/// Replaces [`SMALL_LEN_MAX`] while memory is scarce. A response is then about as large as any
/// connection's outbox may be.
const SCARCE_LEN_MAX: usize = 512 << 10;

/// The maximum number of times that one fetch skips ahead.
const SKIPS_MAX: usize = 1_000;

/// The number of skips that one attempt counts for if other partitions have results, because the
/// next attempt converts them again.
const SKIPS_PER_CONVERSION: usize = SKIPS_MAX / 8;

impl FetchContext {
    /// Runs the fetch, and converts its records within the consumer's quotas.
    pub(super) async fn converted(
        mut self,
        format: Format,
        quota_owner: QuotaOwner,
    ) -> FetchResponse {
        let metrics = Arc::clone(&self.broker.node.metrics);
        let _waiting = metrics.totals.waiting_fetches.hold();
        // The response stays in memory until the consumer has read it.
        self.limits.bytes_max = self.limits.bytes_max.min(SMALL_LEN_MAX);
        self.limits.bytes_min = self.limits.bytes_min.min(SMALL_LEN_MAX);
        // Older consumers always list their partitions in the same order, so the limit would starve
        // the last ones.
        let wanted = self.responder.wanted_mut();
        let first = if self.version < ROTATES_SINCE && wanted.len() > 1 {
            self.broker.node.platform.random.seed() as usize % wanted.len()
        } else {
            0
        };
        wanted.rotate_left(first);
        let mut attempt = self.read_messages(format, &quota_owner).await;
        attempt.results.rotate_right(first);
        self.respond(attempt)
    }

    /// Plans the read of one partition.
    pub(super) fn fetch_to_convert(
        &self,
        topics: &Topics,
        hosted: &HostedPartition,
        partition: &Partition,
        fetch: &Fetch,
    ) -> Result<Fetched, ErrorCode> {
        let topic = topics.by_id(hosted.topic_id);
        if topic.is_some_and(|topic| !topic.config().message_downconversion_enable) {
            return Err(ErrorCode::UnsupportedVersion);
        }
        // Older consumers treat an empty result as the end of the partition, even if the next batch
        // is only too large for them.
        let is_forced = self.version < ROTATES_SINCE && fetch.wanted.bytes_max > 0;
        partition.fetch(&Fetch { at_least_one: fetch.at_least_one || is_forced, ..*fetch })
    }

    /// Reads and converts until there is something to report, or the time is up.
    async fn read_messages(&mut self, format: Format, quota_owner: &QuotaOwner) -> Attempt {
        let deadline = tokio::time::Instant::now() + self.wait;
        let mut skips_left = SKIPS_MAX;
        loop {
            let first = self.attempt();
            let attempt = self.complete(first, deadline).await;
            if !attempt.has_records() {
                return attempt;
            }
            let wanted = self.responder.wanted_mut().iter().map(|(_, wanted)| *wanted).collect();
            let left = self.limits.bytes_max;
            let memory = self.memory_pool.clone();
            let stored = attempt.records_len();
            let conversion = ConversionAttempt {
                format,
                memory,
                attempt,
                wanted,
                left,
                skips: Vec::new(),
                large: None,
            };
            let records = &self.broker.records;
            let mut conversion =
                quota_owner.run(&records.conversions, move || conversion.convert_small()).await;
            if conversion.large.is_some() {
                let len_max =
                    self.broker.decompression_limits().held_len_max().min(DECOMPRESSED_LEN_MAX);
                let convert = move || conversion.convert_large(len_max);
                conversion = quota_owner.run(&records.decompressions, convert).await;
            }
            let ConversionAttempt { attempt, skips, .. } = conversion;
            // As in Kafka, a consumer's quota is charged for the stored batches, even if it gets
            // only their last record.
            quota_owner.charge_discarded(stored.saturating_sub(attempt.records_len()));
            let has_update = attempt.has_records()
                || attempt.results.iter().any(|result| result.outcome.is_err());
            if !has_update && skips.is_empty() {
                // A large batch must wait for memory. Without a pause, the consumer would spin.
                tokio::time::sleep_until(deadline).await;
            }
            if skips_left == 0 || skips.iter().all(|skip| skip.is_at_end && has_update) {
                return attempt;
            }
            skips_left =
                skips_left.saturating_sub(if has_update { SKIPS_PER_CONVERSION } else { 1 });
            for Skip { position, to, .. } in skips {
                self.responder.wanted_mut()[position].1.from = to;
            }
        }
    }
}

impl Attempt {
    fn has_records(&self) -> bool {
        self.records_len() > 0
    }

    fn records_len(&self) -> usize {
        let read = self.results.iter().filter_map(|result| result.outcome.as_deref().ok());
        read.map(|records| records.bytes.len()).sum()
    }
}

/// The conversion of one attempt.
struct ConversionAttempt {
    format: Format,
    /// The memory pool of the consumer.
    memory: MemoryPool,
    attempt: Attempt,
    /// The requests, in the order of the attempt's results.
    wanted: Vec<PartitionRequest>,
    /// The number of bytes that the response may still grow by.
    left: usize,
    skips: Vec<Skip>,
    /// The position and the batches of the first partition that begins with a large batch. Other
    /// such partitions wait for a later fetch.
    large: Option<(usize, Bytes)>,
}

/// A read that yielded no message.
struct Skip {
    /// The position of the partition in the attempt.
    position: usize,
    /// The offset after the batches that were read.
    to: Offset,
    /// True if the partition has no further records yet.
    is_at_end: bool,
}

impl ConversionAttempt {
    /// Replaces the batches of each partition with a message set.
    fn convert_small(mut self) -> Self {
        let is_scarce = !self.memory.has_headroom(SCARCE_LEN_MAX);
        let len_max = if is_scarce { SCARCE_LEN_MAX } else { SMALL_LEN_MAX };
        let mut budget = Budget::for_batches_up_to(len_max);
        for position in 0..self.wanted.len() {
            let Ok(records) = &mut self.attempt.results[position].outcome else { continue };
            let stored = std::mem::take(&mut records.bytes);
            if !self.convert(position, stored.clone(), &mut budget) {
                self.large.get_or_insert((position, stored));
            }
        }
        self
    }

    fn convert_large(mut self, len_max: usize) -> Self {
        if let Some((position, stored)) = self.large.take()
            && self.memory.has_headroom(SCARCE_LEN_MAX)
            && !self.convert(position, stored, &mut Budget::for_batches_up_to(len_max))
        {
            self.attempt.results[position].outcome = Err(ErrorCode::UnsupportedForMessageFormat);
        }
        self
    }

    /// Converts the batches of one partition. Returns `false` if the first one is too large for the
    /// budget.
    fn convert(&mut self, position: usize, stored: Bytes, budget: &mut Budget) -> bool {
        let PartitionRequest { from, bytes_max, .. } = self.wanted[position];
        let outcome = &mut self.attempt.results[position].outcome;
        let Ok(records) = outcome else { return true };
        match from_batches(stored, (self.format, from, bytes_max.min(self.left)), budget) {
            Ok(set) if set.count == 0 && set.next > from => {
                let is_at_end = set.next >= records.offsets.high_watermark;
                self.skips.push(Skip { position, to: set.next, is_at_end });
            }
            Ok(set) => {
                self.left = self.left.saturating_sub(set.messages.len());
                records.hosted.metrics.fetch_conversions.add(set.count);
                records.memory =
                    Some(self.memory.reserve(MemoryCategory::Responses, set.messages.len()));
                records.bytes = set.messages.into();
            }
            Err(BatchError::Compression(CompressionError::TooLarge { .. })) => return false,
            Err(_) => *outcome = Err(ErrorCode::CorruptMessage),
        }
        true
    }
}
