//! The writer, which retries a batch until each of its records is stored or rejected.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::bulk::{Batch, Document, Encoder, ItemResult, Rejection};
use client::consumer::Record;
use client::retry::Backoff;
use client::untrusted::printable;
use client::wording::counted;

use super::dead_letters::DeadLetters;
use super::engine::{BulkError, EngineClient};
use super::status::Reporter;
use crate::denials;

/// The size limit for a request, before compression. A larger document is sent alone.
const REQUEST_BYTES_MAX: usize = 5 << 20;
/// The pauses between attempts, which with their jitter are at most 30 seconds.
const BACKOFF: Backoff =
    Backoff { initial: Duration::from_millis(100), max: Duration::from_secs(25) };

/// Writes batches to the engine. Several tasks share it.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) engine: EngineClient,
    pub(super) encoder: Encoder,
    pub(super) dead_letters: Option<DeadLetters>,
    pub(super) reporter: Reporter,
}

impl Writer {
    /// Returns when each record of the batch is stored, or is a dead letter, however long that
    /// takes. Without a topic for dead letters, returns the rejected records instead.
    pub(super) async fn write(self: Arc<Self>, batch: Batch) -> Vec<Rejection> {
        let mut rejections = batch.rejections;
        self.store(batch.body.into(), batch.documents.into(), &mut rejections).await;
        let Some(dead_letters) = &self.dead_letters else { return rejections };
        self.write_dead_letters(dead_letters, rejections).await;
        Vec::new()
    }

    /// Sends documents until the engine has stored or rejected each one.
    async fn store(
        &self,
        body: Bytes,
        mut pending: VecDeque<Document>,
        rejections: &mut Vec<Rejection>,
    ) {
        // The size above which the engine is known to refuse a request.
        let mut ceiling = REQUEST_BYTES_MAX;
        let mut limit = ceiling;
        let mut failures = 0;
        while !pending.is_empty() {
            let (count, lines) = next_request(&body, &pending, limit);
            let size = lines.len();
            let pending_before = pending.len();
            let retry_reason = match self.engine.bulk(lines, count).await {
                Ok(results) if is_rejected_together(&pending, &results) => {
                    // Smaller requests find the document that is the cause.
                    limit = (size / 2).max(1);
                    None
                }
                Ok(results) => {
                    limit = limit.saturating_mul(2).min(ceiling);
                    self.apply(results, &mut pending, rejections)
                }
                Err(BulkError::TooLarge) if count > 1 => {
                    ceiling = size / 2;
                    limit = ceiling;
                    None
                }
                Err(BulkError::TooLarge) => {
                    let reason = format!("the engine refuses {size} bytes as too large (HTTP 413)");
                    self.apply(vec![ItemResult::Rejected(reason)], &mut pending, rejections)
                }
                Err(BulkError::Failed(reason)) => {
                    // The size may be the cause: an overloaded engine answers 429 to a large
                    // request, and a proxy may close the connection before its 413 arrives.
                    limit = (size / 2).max(1);
                    Some(reason)
                }
            };
            if pending.len() < pending_before {
                failures = 0;
            }
            if let Some(reason) = retry_reason {
                self.reporter.warn_of_waiting(&format!("the engine: {reason}"));
                failures += 1;
                back_off(failures).await;
            }
        }
    }

    /// Applies the results of the first documents of `pending`. Those to retry stay at its front,
    /// and the reason of the first of them is returned.
    fn apply(
        &self,
        results: Vec<ItemResult>,
        pending: &mut VecDeque<Document>,
        rejections: &mut Vec<Rejection>,
    ) -> Option<String> {
        let mut stored = 0;
        let mut retries = Vec::new();
        let mut retry_reason = None;
        for (document, result) in pending.drain(..results.len()).zip(results) {
            match result {
                ItemResult::Stored => stored += 1,
                ItemResult::Rejected(reason) => {
                    rejections.push(Rejection { record: document.record, reason });
                }
                ItemResult::Retry(reason) => {
                    retry_reason.get_or_insert_with(|| describe(&document.record, &reason));
                    retries.push(document);
                }
            }
        }
        for document in retries.into_iter().rev() {
            pending.push_front(document);
        }
        self.reporter.count_stored(stored);
        retry_reason
    }

    async fn write_dead_letters(&self, dead_letters: &DeadLetters, mut rejections: Vec<Rejection>) {
        let Some(first) = rejections.first() else { return };
        let count = rejections.len();
        let topic = &dead_letters.topic;
        let summary = format!(
            "wrote {} to \"{topic}\"; the first is {}",
            counted(count, "dead letter"),
            describe(&first.record, &first.reason)
        );
        for failures in 1.. {
            let failed = dead_letters.write(rejections, &self.encoder).await;
            let Some((rejection, error)) = failed.first() else { break };
            let mut reason = describe(&rejection.record, &error.to_string());
            if let Some(advice) = denials::advice(error) {
                reason += &format!("; try: {advice}");
            }
            self.reporter.warn_of_waiting(&format!("dead letter topic \"{topic}\": {reason}"));
            rejections = failed.into_iter().map(|(rejection, _)| rejection).collect();
            back_off(failures).await;
        }
        self.reporter.count_dead_letters(count, &summary);
    }
}

/// Returns the number of documents at the front of `pending` that fit into `limit` bytes, which is
/// at least one, and their lines.
fn next_request(body: &Bytes, pending: &VecDeque<Document>, limit: usize) -> (usize, Bytes) {
    let mut count = 0;
    let mut size = 0;
    for document in pending {
        if count > 0 && size + document.lines.len() > limit {
            break;
        }
        count += 1;
        size += document.lines.len();
    }
    // Documents keep their order, so a first attempt needs no copy.
    let span = pending[0].lines.start..pending[count - 1].lines.end;
    if span.len() == size {
        return (count, body.slice(span));
    }
    let mut lines = Vec::with_capacity(size);
    for document in pending.range(..count) {
        lines.extend_from_slice(&body[document.lines.clone()]);
    }
    (count, lines.into())
}

/// Returns whether documents may have been rejected for the fault of another one. `results` are
/// those of the first documents of `pending`.
///
/// If OpenSearch cannot pass a document to a pipeline, for example because it has a field twice,
/// it gives the same error to all documents for that index. A topic has only one index.
fn is_rejected_together(pending: &VecDeque<Document>, results: &[ItemResult]) -> bool {
    let is_rejected = |result: &ItemResult| matches!(result, ItemResult::Rejected(_));
    if !results.iter().any(is_rejected) {
        return false;
    }
    // The result that all documents of a topic have, or `None` if they differ.
    let mut common_results = BTreeMap::new();
    for (document, result) in pending.iter().zip(results) {
        let common = common_results.entry(&document.record.partition.topic).or_insert(Some(result));
        if *common != Some(result) {
            *common = None;
        }
    }
    let is_shared =
        |result: &ItemResult| results.iter().filter(|other| *other == result).count() > 1;
    common_results.into_values().flatten().any(|result| is_rejected(result) && is_shared(result))
}

/// Names a record and the reason of its failure, on one line. The reason may quote the record.
pub(super) fn describe(record: &Record, reason: &str) -> String {
    format!("offset {} of {}: {}", record.offset, record.partition, printable(reason))
}

async fn back_off(failures: u32) {
    tokio::time::sleep(BACKOFF.wait(failures, rand::random())).await;
}
