//! Reads records for clients: from a disk that may hang, from a replica that may be damaged, and
//! from a store that may be slow.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use engine::partition::Seek;
use engine::partition::{Fetch, PartitionRequest, Reader, RemotePlan};
use protocol::batch::{RecordBatch, batches};
use protocol::ids::{LeaderEpoch, Offset};
use protocol::{ErrorCode, Isolation};
use storage::log::{AbortedSearch, ReadPlan};
use storage::remote::RemoteSegmentName;
use storage::segment::txn_index::AbortedTransaction;
use tokio::time::{Instant, timeout, timeout_at};

use super::Partitions;
use super::damage::repair::has_source;
use super::dirs::LogDirId;
use super::hosted::HostedPartition;
use super::remote::cache::{Cache, LoadCompletion, NotRead};
use crate::scheduling::Tenant;

/// The size up to which a batch is decompressed to copy some of its records.
pub(crate) const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// Consecutive batches of a log.
#[derive(Debug, Default)]
pub(crate) struct Chunk {
    pub(crate) bytes: Bytes,
    pub(crate) batches: Vec<RecordBatch>,
    /// The aborted transactions among them, if only committed records are wanted.
    pub(crate) aborted: Vec<AbortedTransaction>,
}

impl Chunk {
    /// Returns the offset after its last batch.
    pub(crate) fn end(&self) -> Option<Offset> {
        self.batches.last().map(|batch| batch.header().next_offset())
    }
}

/// Joins the chunks of a read. There is usually one; a read that spans two segments is copied into
/// one buffer.
pub(crate) fn joined(mut chunks: Vec<Bytes>) -> Bytes {
    match chunks.len() {
        0 => Bytes::new(),
        1 => chunks.remove(0),
        _ => chunks.concat().into(),
    }
}

/// Reads records that are not in the page cache, on the blocking pool. A failure alerts the
/// scrubber.
pub(crate) async fn load_cold(
    partitions: &Partitions,
    tenant: &Tenant,
    (hosted, from): (&Arc<HostedPartition>, Offset),
    plan: Box<ReadPlan>,
) -> io::Result<Bytes> {
    match run_cold(partitions, tenant, hosted.log_dir(), move || plan.load()).await? {
        Ok(chunks) => Ok(joined(chunks)),
        Err(error) => {
            partitions.read_checks.request_inspection(hosted, Some(from));
            // The segment was probably deleted or moved before it was read. The next read finds its
            // successor.
            if error.kind() == ErrorKind::NotFound { Ok(Bytes::new()) } else { Err(error) }
        }
    }
}

/// Runs reads on the blocking pool, in a disk's queue, which is fair among tenants. Fails if the
/// disk does not respond.
pub(crate) async fn run_cold<T: Send + 'static>(
    partitions: &Partitions,
    tenant: &Tenant,
    log_dir: LogDirId,
    read: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let dir = &partitions.dirs[log_dir];
    if !dir.is_responsive() {
        return Err(ErrorKind::TimedOut.into());
    }
    let monitor = Arc::clone(&dir.monitor);
    let watched = move || {
        let _reading = monitor.begin();
        read()
    };
    let limit = partitions.config().node.broker_session_timeout;
    timeout(limit, dir.cold_reads.run(tenant, watched)).await.map_err(io::Error::from)
}

/// Returns whether a partition's topic is compacted, or unknown.
pub(crate) fn may_be_compacted(partitions: &Partitions, hosted: &HostedPartition) -> bool {
    let topics = partitions.registry.topics();
    topics.by_id(hosted.topic_id).is_none_or(|topic| topic.config().cleanup_policy.compact)
}

/// Refuses suspicious records while another replica may have intact ones. The reader then retries.
pub(crate) fn check(
    partitions: &Partitions,
    (hosted, from): (&Arc<HostedPartition>, Offset),
    bytes: &Bytes,
) -> Result<(), ErrorCode> {
    let is_compacted = may_be_compacted(partitions, hosted);
    let passes =
        bytes.is_empty() || partitions.read_checks.verify(hosted, (from, bytes), is_compacted);
    if passes || !has_source(partitions, hosted) {
        Ok(())
    } else {
        Err(ErrorCode::KafkaStorageError)
    }
}

/// Returns the aborted transactions before `end`. The thread's other tasks move on if it must wait
/// for the disk.
pub(crate) fn aborted(
    partitions: &Partitions,
    search: &AbortedSearch,
    end: Offset,
) -> io::Result<Vec<AbortedTransaction>> {
    let workers = &partitions.node.platform.workers;
    search.try_resident(end).map_or_else(|| workers.block_in_place_if(true, || search.run(end)), Ok)
}

/// Returns the cache, and the remote segment that a plan reads. The caller must not hold the
/// partition's lock.
pub(super) fn cache_for<'a>(
    partitions: &'a Partitions,
    hosted: &Arc<HostedPartition>,
    plan: &RemotePlan,
) -> Result<(&'a Cache, RemoteSegmentName), NotRead> {
    let remote = partitions.remote.as_ref().ok_or(ErrorCode::KafkaStorageError)?;
    if let Some(name) = plan.names().next() {
        return Ok((&remote.cache, name));
    }
    remote.uploads.seek(hosted, Seek::Offset(plan.from));
    if plan.is_listed {
        remote.cache.record_missing(
            &hosted.id,
            &format_args!("no remote segment has offset {}", plan.from),
        );
    } else if remote.bucket.is_confirmed() && !remote.uploads.has_failed_listing() {
        // The listing is in progress. Otherwise the store is unavailable, which empty responses
        // would hide.
        return Err(NotRead::Pending(LoadCompletion::default()));
    }
    Err(ErrorCode::KafkaStorageError.into())
}

/// Reads records before the local start, if the cache has them. Otherwise, it starts their load.
pub(crate) fn remote(
    partitions: &Partitions,
    tenant: &Tenant,
    hosted: &Arc<HostedPartition>,
    plan: &RemotePlan,
) -> Result<Chunk, NotRead> {
    let (cache, name) = cache_for(partitions, hosted, plan)?;
    cache.read(tenant, &name, plan)
}

/// Like [`try_read`], but waits for the store. After `remote.fetch.max.wait.ms` it fails with
/// REQUEST_TIMED_OUT, and the load goes on.
pub(crate) async fn read(
    partitions: &Partitions,
    tenant: &Tenant,
    position: (&Arc<HostedPartition>, Offset),
    bytes_max: usize,
    isolation: Isolation,
) -> Result<Chunk, ErrorCode> {
    let deadline = Instant::now() + partitions.config().remote.fetch_max_wait;
    loop {
        let completion = match try_read(partitions, tenant, position, bytes_max, isolation).await {
            Ok(chunk) => return Ok(chunk),
            Err(NotRead::Failed(code)) => return Err(code),
            Err(NotRead::Pending(completion)) => completion,
        };
        timeout_at(deadline, completion.wait()).await.map_err(|_| ErrorCode::RequestTimedOut)?;
    }
}

/// Reads at least one batch of a partition that this broker leads, unless there is none at that
/// offset.
pub(crate) async fn try_read(
    partitions: &Partitions,
    tenant: &Tenant,
    (hosted, from): (&Arc<HostedPartition>, Offset),
    bytes_max: usize,
    isolation: Isolation,
) -> Result<Chunk, NotRead> {
    let wanted = PartitionRequest {
        from,
        bytes_max,
        leader_epoch: LeaderEpoch::NONE,
        last_fetched_epoch: LeaderEpoch::NONE,
        synced: Offset::ZERO,
        start: None,
        start_on_disk: None,
    };
    let fetch = Fetch {
        wanted,
        at_least_one: true,
        reader: Reader::Consumer(isolation),
        followers_serve: false,
    };
    let (plan, search, in_store) = match hosted.lock_briefly()?.fetch(&fetch) {
        Err(ErrorCode::OffsetOutOfRange) => (None, None, None),
        fetched => fetched.map(|fetched| (fetched.plan, fetched.aborted, fetched.remote))?,
    };
    if let Some(plan) = in_store {
        return remote(partitions, tenant, hosted, &plan);
    }
    let Some(plan) = plan else { return Ok(Chunk::default()) };
    let failed = |error: io::Error| {
        tracing::error!(partition = %hosted.id, %from, %error, "cannot read records");
        ErrorCode::KafkaStorageError
    };
    let bytes = match plan.try_resident() {
        Some(chunks) => joined(chunks),
        None => {
            load_cold(partitions, tenant, (hosted, from), Box::new(plan)).await.map_err(failed)?
        }
    };
    check(partitions, (hosted, from), &bytes)?;
    let batches: Vec<_> = batches(bytes.clone()).map_while(Result::ok).collect();
    let search = search.zip(batches.last().map(|batch| batch.header().next_offset()));
    match search.map_or(Ok(Vec::new()), |(search, end)| aborted(partitions, &search, end)) {
        Ok(aborted) => Ok(Chunk { bytes, batches, aborted }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Chunk::default()),
        Err(error) => {
            partitions.read_checks.force_inspection(hosted, Some(from));
            Err(failed(error).into())
        }
    }
}
