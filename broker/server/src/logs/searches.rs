//! Searches by timestamp in a whole log: in its remote-only records first, and then in its local
//! segments.
//!
//! The names of the remote segments tell which one has the record, so a search normally reads one
//! index and one chunk.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use engine::partition::RemotePlan;
use protocol::ErrorCode;
use protocol::batch::BatchError;
use protocol::ids::{Offset, TimestampMs};
use storage::log::{FoundTimestamp, TimestampSearch};
use tokio::time::timeout;

use super::Partitions;
use super::hosted::{HostedPartition, Partition};
use super::reads::{self, Chunk};
use super::remote::cache::NotRead;
use crate::scheduling::Tenant;
use crate::scheduling::work_queue::WorkQueue;

/// The size of each read from a remote segment.
const STEP_BYTES: usize = 128 << 10;

/// The time after which a search tries to do without the store.
const STORE_WAIT: Duration = Duration::from_secs(5);

/// A search in a partition that this broker leads. It waits for the store without a limit.
pub(crate) struct Search<'a> {
    pub(crate) partitions: &'a Partitions,
    pub(crate) hosted: &'a Arc<HostedPartition>,
    pub(crate) tenant: &'a Tenant,
    /// The queue for the work that blocks or decompresses.
    pub(crate) queue: &'a WorkQueue,
    pub(crate) time_charge: Option<QuotaCharge>,
}

/// Charges the time of a job to the client that has caused it.
pub(crate) type QuotaCharge = Arc<dyn Fn(Duration) + Send + Sync>;

/// The part of the log in which a search continues.
enum SearchTarget {
    RemoteSegment(RemotePlan),
    Segments(TimestampSearch),
}

type Found = Result<Option<FoundTimestamp>, ErrorCode>;

impl Search<'_> {
    /// Finds the first record with at least this timestamp.
    ///
    /// While the store fails, a result within the local log is enough if an older record precedes
    /// it there. It is wrong only if a remote-only record has a later timestamp than that one.
    pub(crate) async fn first_at(&self, time: TimestampMs) -> Found {
        if !self.as_leader(Partition::has_remote_only_records)? {
            return Box::pin(self.first_in_whole_log(time)).await;
        }
        let mut exact = Box::pin(self.first_in_whole_log(time));
        let failure = match timeout(STORE_WAIT, &mut exact).await {
            Ok(Err(ErrorCode::KafkaStorageError)) => Some(ErrorCode::KafkaStorageError),
            Ok(found) => return found,
            Err(_) => None,
        };
        let (search, offsets) = self.as_leader(|partition| {
            (partition.log().offset_for_timestamp(time), partition.offsets())
        })?;
        let found = self.in_segments(search).await?;
        if found.map_or(offsets.end, |found| found.offset) > offsets.local_start {
            return Ok(found);
        }
        match failure {
            Some(code) => Err(code),
            None => exact.await,
        }
    }

    async fn first_in_whole_log(&self, time: TimestampMs) -> Found {
        let mut from = Offset::ZERO;
        loop {
            let target =
                self.as_leader(|partition| match partition.plan_remote_search(time, from) {
                    Some(plan) => SearchTarget::RemoteSegment(plan),
                    None => SearchTarget::Segments(partition.log().offset_for_timestamp(time)),
                })?;
            match target {
                SearchTarget::Segments(search) => return self.in_segments(search).await,
                SearchTarget::RemoteSegment(plan) => {
                    match self.in_remote_segment(plan, time).await? {
                        ControlFlow::Break(found) => return Ok(Some(found)),
                        ControlFlow::Continue(next) => from = next,
                    }
                }
            }
        }
    }

    /// Finds the first record with the largest timestamp.
    pub(crate) async fn with_max_timestamp(&self) -> Found {
        // This waits for the listing, and fails if a remote segment is missing.
        if let Some(found) = self.first_in_whole_log(TimestampMs(i64::MAX)).await? {
            return Ok(Some(found));
        }
        let (local, bound) = self.as_leader(|partition| {
            (partition.log().max_timestamp_offset(), partition.max_remote_timestamp())
        })?;
        let mut best = self.in_segments(local).await?;
        let mut low = best.map_or(0, |found| found.timestamp.get());
        let mut high = bound.map_or(-1, TimestampMs::get);
        // The first guess is right unless that record was deleted, or its remote segment has no
        // timestamps. Then the range is halved.
        let mut guess = high;
        while low <= high {
            match self.first_in_whole_log(TimestampMs(guess)).await? {
                Some(found) if found.timestamp.get() >= high => return Ok(Some(found)),
                Some(found) => {
                    low = found.timestamp.get() + 1;
                    best = Some(found);
                }
                None => high = guess - 1,
            }
            guess = low.midpoint(high);
        }
        Ok(best)
    }

    fn as_leader<T>(&self, read: impl FnOnce(&Partition) -> T) -> Result<T, ErrorCode> {
        let partition = self.hosted.lock_briefly()?;
        partition.leader()?;
        Ok(read(&partition))
    }

    /// Searches the first remote segment of a plan. Without a result, returns the offset at which
    /// to continue.
    async fn in_remote_segment(
        &self,
        mut plan: RemotePlan,
        time: TimestampMs,
    ) -> Result<ControlFlow<FoundTimestamp, Offset>, ErrorCode> {
        let Self { partitions, hosted, tenant, .. } = *self;
        let indexed = reads::cache_for(partitions, hosted, &plan).and_then(|(cache, name)| {
            Ok((cache.first_reaching(tenant, &name, &plan, time)?, name.remote_segment.end))
        });
        let Some((first, end)) = or_wait(indexed).await? else {
            return Ok(ControlFlow::Continue(plan.from));
        };
        let end = end.min(plan.limits.up_to);
        plan.from = first.unwrap_or(end).max(plan.from);
        plan.limits.max_bytes = STEP_BYTES;
        while plan.from < end {
            let read = reads::remote(partitions, tenant, hosted, &plan);
            let Some(chunk) = or_wait(read).await? else { continue };
            let from = std::mem::replace(&mut plan.from, chunk.end().unwrap_or(end));
            let found = self.run(move || first_in(&chunk, from, time)).await;
            if let Some(found) = found.map_err(|error| self.failed(&error))? {
                return Ok(ControlFlow::Break(found));
            }
        }
        Ok(ControlFlow::Continue(end))
    }

    async fn in_segments(&self, search: TimestampSearch) -> Found {
        self.run(move || search.run()).await.map_err(|error| self.failed(&error))
    }

    /// Runs a job in the tenant's share of the queue. The job charges its own time, because it
    /// continues if the client disconnects.
    async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let time_charge = self.time_charge.clone();
        let clock = self.partitions.node.platform.clock;
        let charged_job = move || {
            let began = clock.instant();
            let result = job();
            if let Some(time_charge) = time_charge {
                time_charge(clock.instant().since(began));
            }
            result
        };
        self.queue.run(self.tenant, charged_job).await
    }

    fn failed(&self, error: &dyn std::error::Error) -> ErrorCode {
        tracing::error!(partition = %self.hosted.id, %error, "cannot search a log by time");
        ErrorCode::KafkaStorageError
    }
}

/// Returns the result of a read, or `None` once it is time for another attempt.
async fn or_wait<T>(read: Result<T, NotRead>) -> Result<Option<T>, ErrorCode> {
    match read {
        Ok(result) => Ok(Some(result)),
        Err(NotRead::Failed(code)) => Err(code),
        Err(NotRead::Pending(completion)) => {
            completion.wait().await;
            Ok(None)
        }
    }
}

fn first_in(
    chunk: &Chunk,
    from: Offset,
    time: TimestampMs,
) -> Result<Option<FoundTimestamp>, BatchError> {
    for batch in chunk.batches.iter().filter(|batch| batch.header().max_timestamp >= time) {
        let leader_epoch = batch.header().partition_leader_epoch;
        let mut found = None;
        batch.preview(None, |record| {
            let offset = record.offset;
            let timestamp = record.timestamp;
            if found.is_none() && timestamp >= time && offset >= from {
                found = Some(FoundTimestamp { offset, timestamp, leader_epoch });
            }
        })?;
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
