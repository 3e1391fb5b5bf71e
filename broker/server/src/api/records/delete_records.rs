//! DeleteRecords (key 21): deletes the records before an offset, by advancing the log start offset
//! (KIP-107).
//!
//! The response waits until all in-sync replicas have the new log start offset on disk, so that
//! deleted records do not come back after a crash or a leader change. If a partition's replicas
//! take longer than the request's timeout, the partition reports REQUEST_TIMED_OUT, but its records
//! are still deleted on this broker.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use engine::controller::Condition;
use engine::metadata::TopicRef;
use engine::partition::{Deletion, DeletionReason, WaiterId};
use protocol::ids::{Offset, PartitionIndex, TopicName};
use protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use tokio::time::{Instant, timeout_at};

use super::writer::Writer;
use crate::Broker;
use crate::api::prelude::*;
use crate::logs::hosted::HostedPartition;
use crate::logs::signal::Signal;

impl Api for DeleteRecordsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;

    shape!(topics(name).partitions(partition_index) => topics.partitions(partition_index) { low_watermark: -1 });
    needs!(Delete on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<DeleteRecordsResponse> {
        let timeout = duration(request.timeout_ms);
        let deadline = Instant::now() + timeout;
        let mut pending = Vec::new();
        let mut response = DeleteRecordsResponse::default();
        for (topic_position, topic) in request.topics.into_iter().enumerate() {
            let mut results = Vec::with_capacity(topic.partitions.len());
            for (partition_position, requested) in topic.partitions.iter().enumerate() {
                let index = PartitionIndex(requested.partition_index);
                let result =
                    DeleteRecordsPartitionResult::default().with_partition_index(index.get());
                match delete(&call, &topic.name, index, Offset(requested.offset)) {
                    Ok((hosted, deletion)) => {
                        let position = (topic_position, partition_position);
                        pending.push(PendingDeletion { hosted, deletion, position, parked: None });
                        results.push(result);
                    }
                    Err(code) => results.push(with_outcome(result, Err(code))),
                }
            }
            let result = DeleteRecordsTopicResult::default().with_name(topic.name);
            response.topics.push(result.with_partitions(results));
        }
        if pending.is_empty() {
            return Stage::Ready(response);
        }
        let broker = Arc::clone(call.broker);
        Stage::waiting(await_deletions(broker, response, pending, deadline))
    }
}

/// A partition whose in-sync replicas do not all have the new log start offset on disk yet.
struct PendingDeletion {
    hosted: Arc<HostedPartition>,
    deletion: Deletion,
    /// The position of its result in the response: topic, partition.
    position: (usize, usize),
    parked: Option<WaiterId>,
}

impl PendingDeletion {
    /// Returns the result. If it is still pending, registers the signal with the partition and
    /// returns `None`.
    fn outcome(&mut self, signal: &Arc<Signal>) -> Option<Result<Offset, ErrorCode>> {
        let mut partition = match self.hosted.lock() {
            Ok(partition) => partition,
            Err(code) => return Some(Err(code)),
        };
        if let Some(parked) = self.parked.take() {
            partition.unpark(parked);
        }
        let outcome = partition.deletion_outcome(&self.deletion);
        if outcome.is_none() {
            self.parked = Some(partition.park_deletion(&self.deletion, signal.waker()));
        }
        outcome
    }
}

impl Drop for PendingDeletion {
    fn drop(&mut self) {
        if let Some(parked) = self.parked
            && let Ok(mut partition) = self.hosted.lock()
        {
            partition.unpark(parked);
        }
    }
}

/// Waits for the checkpoints of this broker and of the followers, and fills in the results.
async fn await_deletions(
    broker: Arc<Broker>,
    mut response: DeleteRecordsResponse,
    mut pending: Vec<PendingDeletion>,
    deadline: Instant,
) -> DeleteRecordsResponse {
    let dirs: BTreeSet<_> = pending.iter().map(|deletion| deletion.hosted.log_dir()).collect();
    let write = move |broker: &Arc<Broker>| {
        // A disk that is too full for the checkpoint deletes the segments first, and writes it
        // then.
        let is_full = |dir| broker.partitions.dirs[dir].condition() == Condition::Full;
        dirs.into_iter().all(|dir| {
            broker.partitions.dirs[dir].is_responsive()
                && (broker.partitions.write_checkpoints_in(dir) || is_full(dir))
        })
    };
    let written = broker.blocking(write).await;
    // Once this is set, it is the result of all partitions that are still pending.
    let mut final_error = (!written.unwrap_or(false)).then_some(ErrorCode::KafkaStorageError);
    loop {
        let signal = Signal::after(pending.len());
        pending.retain_mut(|deletion| {
            let final_error = final_error.map(Err);
            let Some(outcome) = deletion.outcome(&signal).or(final_error) else { return true };
            let (topic, partition) = deletion.position;
            let result = &mut response.topics[topic].partitions[partition];
            *result = with_outcome(std::mem::take(result), outcome);
            signal.count_down();
            false
        });
        if pending.is_empty() {
            return response;
        }
        if timeout_at(deadline, signal.fired()).await.is_err() {
            final_error = Some(ErrorCode::RequestTimedOut);
        }
    }
}

fn with_outcome(
    result: DeleteRecordsPartitionResult,
    outcome: Result<Offset, ErrorCode>,
) -> DeleteRecordsPartitionResult {
    match outcome {
        Ok(low_watermark) => result.with_low_watermark(low_watermark.get()),
        Err(code) => result.with_error_code(code.code()).with_low_watermark(-1),
    }
}

/// Advances the log start offset of a partition that this broker leads.
fn delete(
    call: &Call<'_>,
    topic: &str,
    index: PartitionIndex,
    before: Offset,
) -> Result<(Arc<HostedPartition>, Deletion), ErrorCode> {
    if let Ok(name) = TopicName::new(topic) {
        Writer::of(call).check(&name)?;
    }
    let broker = call.broker;
    let topics = broker.partitions.registry.topics();
    let topic = TopicRef::Name(topic);
    let hosted = broker.partitions.find(&topics, topic, index)?;
    let config = topics.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?.config();
    let context = broker.partitions.retention_context(hosted, &config);
    let mut partition = hosted.lock()?;
    // A leader that may have been replaced must not delete.
    partition.leader_under(&broker.node.peers.lease.current())?;
    // In Kafka's protocol, -1 stands for the high watermark.
    let before = if before == Offset(-1) { partition.offsets().high_watermark } else { before };
    let reason = DeletionReason::Request(before);
    let Range { start: from, end: to } =
        broker.partitions.delete_records((hosted, &mut partition), reason, &context)?;
    let deletion = partition.deletion(before)?;
    drop(partition);
    // Kafka Streams trims its repartition topics all the time.
    if to > from && !hosted.id.topic.ends_with("-repartition") {
        let principal = call.peer.principal();
        let address = call.peer.address.ip();
        tracing::info!(partition = %hosted.id, %from, %to, %principal, %address, "deleted records on request");
        let text =
            format!("Deleted the offsets {from} to {} of {} on request.", to.get() - 1, hosted.id);
        broker.partitions.notices.add(broker.wall_time(), (&hosted.id.topic, None), text);
    }
    Ok((Arc::clone(hosted), deletion))
}
