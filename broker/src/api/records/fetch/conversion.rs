//! Fetches of consumers from before Kafka 0.11, which get message sets instead of batches.
//!
//! The conversion runs on the blocking pool, and only a few at a time (`Partitions::decompressions`).
//!
//! A message set cannot represent a transaction marker or a batch that compaction has emptied, so the consumer cannot advance past them.
//! If a read yields nothing else, the broker therefore reads on. Otherwise, the consumer would repeat the same fetch forever.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::batch::message_set::{Format, UNPACKED_LEN_MAX, from_batches};
use protocol::batch::{BatchError, CompressionError};
use protocol::ids::Offset;
use protocol::messages::FetchResponse;

use super::results::PartitionResult;
use super::{Attempt, FetchContext, response};
use crate::partition::PartitionRequest;

/// The maximum number of times that one fetch reads on.
const SKIPS_MAX: usize = 1_000;

/// The number of skips that a round counts as if it has converted records, because the next round converts them again.
const SKIPS_PER_CONVERSION: usize = SKIPS_MAX / 8;

/// A read that yielded no message.
struct Skip {
    /// The position of the partition in the request.
    place: usize,
    /// The offset after the batches that were read.
    to: Offset,
    /// True if the partition has no further records yet.
    is_at_end: bool,
}

impl FetchContext {
    /// Runs the fetch, and converts its records.
    pub(super) async fn converted(mut self, format: Format) -> FetchResponse {
        let broker = Arc::clone(&self.broker);
        let _waiting = broker.metrics.totals.waiting_fetches.hold();
        let deadline = tokio::time::Instant::now() + self.wait;
        let mut skips_left = SKIPS_MAX;
        loop {
            let first = self.attempt();
            let mut attempt = self.complete(first, deadline).await;
            if !attempt.has_records() {
                return self.respond(attempt);
            }
            let (wanted, bytes_max) = (self.responder.wanted().0, self.limits.bytes_max);
            let permit = broker.partitions.decompressions.acquire().await;
            let work = broker.blocking(move |_| {
                let wanted = wanted.iter().map(|(_, wanted)| wanted);
                let (partitions, mut budget) =
                    (attempt.results.iter_mut().zip(wanted), UNPACKED_LEN_MAX);
                let skips = convert(format, partitions, bytes_max, &mut budget);
                (attempt, skips, budget < UNPACKED_LEN_MAX)
            });
            let Ok((attempt, skips, has_converted)) = work.await else {
                return response::failed(ErrorCode::UnknownServerError);
            };
            drop(permit);
            let has_records = attempt.has_records();
            if skips_left == 0 || skips.iter().all(|skip| skip.is_at_end && has_records) {
                return self.respond(attempt);
            }
            skips_left =
                skips_left.saturating_sub(if has_converted { SKIPS_PER_CONVERSION } else { 1 });
            skips.iter().for_each(|skip| self.responder.skip_to(skip.place, skip.to));
        }
    }
}

impl Attempt {
    fn has_records(&self) -> bool {
        let mut read = self.results.iter().filter_map(|result| result.outcome.as_deref().ok());
        read.any(|records| !records.bytes.is_empty())
    }
}

/// Replaces the batches of each partition with a message set. `left` limits the size of all message sets together.
fn convert<'a>(
    format: Format,
    partitions: impl Iterator<Item = (&'a mut PartitionResult, &'a PartitionRequest)>,
    mut left: usize,
    budget: &mut usize,
) -> Vec<Skip> {
    let mut skips = Vec::new();
    // A failed decompression spends the whole budget. This is forgiven once, so that one such partition does not starve the others.
    let mut spare = UNPACKED_LEN_MAX / 2;
    for (place, (result, wanted)) in partitions.enumerate() {
        let Ok(records) = &mut result.outcome else { continue };
        let stored = std::mem::take(&mut records.bytes);
        let converted =
            from_batches(stored, (format, wanted.from, wanted.bytes_max.min(left)), budget);
        if converted.is_err() && *budget == 0 {
            *budget = std::mem::take(&mut spare);
        }
        match converted {
            Ok(set) if set.messages.is_empty() && set.next > wanted.from => {
                let is_at_end = set.next >= records.offsets.high_watermark;
                skips.push(Skip { place, to: set.next, is_at_end });
            }
            Ok(set) => {
                left = left.saturating_sub(set.messages.len());
                records.bytes = set.messages.into();
            }
            Err(BatchError::Compression(CompressionError::TooLarge { .. })) => {
                result.outcome = Err(ErrorCode::UnsupportedForMessageFormat);
            }
            Err(_) => result.outcome = Err(ErrorCode::CorruptMessage),
        }
    }
    skips
}
