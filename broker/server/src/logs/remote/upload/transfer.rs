//! Transfers: the workers that read a remote segment from the local log, check it, and write it to
//! the store.
//!
//! A remote segment is a copy in memory, so a slow store keeps no file alive.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use engine::partition::Upload;
use futures::stream::{FuturesUnordered, StreamExt};
use protocol::batch::RecordBatch;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::log::{ReadLimits, ReadPlan};
use storage::remote::{
    EpochRangeId, RemoteSegment, RemoteSegmentIndex, RemoteSegmentName, verified_batches,
};

use super::progress::UploadDecision;
use super::{TICK, Uploader};
use crate::logs::Partitions;
use crate::logs::damage::read_checks::ReadVerification;
use crate::logs::damage::repair::has_source;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::reads::load_cold;
use crate::scheduling::Tenant;

/// The number of partitions that are uploaded at once.
const WORKERS: usize = 16;

/// The size of one read. Consumers of old records get their turns in between.
pub(crate) const CHUNK_BYTES: u64 = 1 << 20;

/// The tenant as which uploads take turns at a disk.
pub(crate) const TENANT: &str = "(uploads)";

/// Checked batches of a log.
#[derive(Debug, Default)]
pub(super) struct Records {
    chunks: Vec<Bytes>,
    /// The batches in those chunks.
    batches: Vec<RecordBatch>,
    bytes: u64,
    /// The end of the last batch, or of a gap that follows it.
    end: Option<Offset>,
    /// The time in the name of their remote segment, if they already had one.
    pub(super) youngest: Option<TimestampMs>,
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    // This polls only the workers that were woken. Each poll of a large PUT hands the thread's
    // tasks to another thread.
    let mut workers = FuturesUnordered::new();
    for _ in 0..WORKERS {
        workers.push(work(&uploader));
    }
    workers.next().await;
}

async fn work(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    loop {
        let claim = remote.uploads.due.next().await;
        remote.uploads.backoff.wait().await;
        while !remote.bucket.accepts_uploads() {
            partitions.ticks.wait(TICK).await;
        }
        let Some((hosted, config)) = partitions.hosted_with_config(claim.key) else { continue };
        let held = Arc::clone(&hosted);
        let decision = partitions.blocking(move |it| it.examine_upload(&held, &config)).await;
        if let Ok(UploadDecision::Due { upload, bytes }) = decision {
            uploader.transfer(&hosted, &upload, bytes).await;
            claim.requeue();
        } else {
            drop(claim);
            hosted.force_dirty_for(MaintenanceTask::Upload);
        }
    }
}

impl Uploader {
    /// Makes one attempt to write the next remote segment of an upload, whose records have
    /// `pending_bytes`.
    async fn transfer(&self, hosted: &Arc<HostedPartition>, upload: &Upload, pending_bytes: u64) {
        let partitions = &self.partitions;
        let object_bytes = partitions.config().remote.object_bytes as u64;
        let bytes_max = if upload.is_repeated { u64::MAX } else { object_bytes };
        let _reserved = self.reserve(pending_bytes.min(bytes_max)).await;

        let records =
            read(partitions, hosted, upload.from..upload.up_to, upload.is_compacted, bytes_max)
                .await;
        let held = Arc::clone(hosted);
        let wanted = *upload;
        let random = partitions.node.platform.random.seed();
        let choose_epoch_range =
            move |partition: &mut Partition, end| partition.begin_upload(&wanted, end, random);
        let packed = partitions
            .blocking(move |it| build_object(it, &held, wanted.from, records, choose_epoch_range))
            .await;
        let Ok(Some((name, parts))) = packed else {
            hosted.upload.record_failed_read();
            return;
        };
        if self.put(&name.key(), parts).await.is_err() {
            return;
        }
        if upload.is_awaited && name.remote_segment.bytes < object_bytes {
            hosted.upload.record_expedited_upload();
        }
        // Without the lock, the next attempt repeats this one.
        if let Ok(mut partition) = hosted.lock_briefly() {
            partition.finish_upload(name.remote_segment);
        }
        partitions.proposals.enqueue(hosted.key());
    }
}

/// Reads the records of a remote segment until they have `bytes_max`. Stops early at records that
/// cannot be read.
pub(super) async fn read(
    partitions: &Arc<Partitions>,
    hosted: &Arc<HostedPartition>,
    offsets: Range<Offset>,
    is_compacted: bool,
    bytes_max: u64,
) -> Records {
    let tenant = Tenant::Principal(TENANT.into());
    let mut records = Records::default();
    let mut from = offsets.start;
    // The remote segment of a history has only one leader epoch, so that the names of the remote
    // segments tell where each epoch ends.
    let epoch_end = next_epoch_start(hosted, from).filter(|_| !is_compacted);
    let up_to = epoch_end.map_or(offsets.end, |end| end.min(offsets.end));
    while from < up_to && records.bytes < bytes_max {
        let max_bytes = CHUNK_BYTES.min(bytes_max - records.bytes) as usize;
        let limits = ReadLimits { max_bytes, up_to, at_least_one: true };
        let Some(plan) = plan(hosted, from, limits) else { break };
        let Ok(loaded) = load_cold(partitions, &tenant, (hosted, from), plan).await else { break };
        let held = Arc::clone(hosted);
        if is_compacted && loaded.is_empty() {
            if partitions.blocking(move |_| is_gap(&held, from, limits)).await.unwrap_or(false) {
                records.end = Some(up_to);
            }
            break;
        }
        let checked = partitions.blocking(move |it| {
            // The segment's map may change.
            let chunk = Bytes::copy_from_slice(&loaded);
            check_chunk(it, &held, from, &chunk).map(|batches| (chunk, batches))
        });
        let Ok(Some((chunk, batches))) = checked.await else { break };
        records.bytes += chunk.len() as u64;
        records.chunks.push(chunk);
        records.batches.extend(batches);
        records.end = records.batches.last().map(|batch| batch.header().next_offset());
        let Some(end) = records.end.filter(|end| *end > from) else { break };
        from = end;
    }
    records
}

fn next_epoch_start(hosted: &HostedPartition, after: Offset) -> Option<Offset> {
    let partition = hosted.lock_briefly().ok()?;
    partition
        .log()
        .epochs()
        .starts()
        .iter()
        .map(|epoch| epoch.start_offset)
        .find(|start| *start > after)
}

fn plan(hosted: &HostedPartition, from: Offset, limits: ReadLimits) -> Option<Box<ReadPlan>> {
    let partition = hosted.lock_briefly().ok()?;
    partition.log().read(from, limits).ok().map(Box::new)
}

/// Returns whether these offsets have no batch. A cold read is also empty if its segment has just
/// been replaced. Blocks.
fn is_gap(hosted: &HostedPartition, from: Offset, limits: ReadLimits) -> bool {
    plan(hosted, from, limits).is_some_and(|plan| plan.load().is_ok_and(|chunks| chunks.is_empty()))
}

/// Checks a copy of the batches from an offset on: the upload may become the only one. Damage
/// alerts the scrubber.
pub(crate) fn check_chunk(
    partitions: &Partitions,
    hosted: &Arc<HostedPartition>,
    from: Offset,
    chunk: &Bytes,
) -> Option<Vec<RecordBatch>> {
    let (_, config) = partitions.hosted_with_config(hosted.key())?;
    // Without compaction, a gap is damage too, unless no other replica has anything better.
    let allows_gaps = config.cleanup_policy.compact
        || *hosted.verification.lock() == ReadVerification::Off
        || !has_source(partitions, hosted);
    let batches = verified_batches(chunk.clone()).ok();
    let batches = batches.filter(|batches| allows_gaps || !has_gap(from, batches));
    if batches.is_none() {
        partitions.read_checks.request_inspection(hosted, Some(from));
    }
    batches
}

fn has_gap(from: Offset, batches: &[RecordBatch]) -> bool {
    let ends = batches.iter().map(|batch| batch.header().next_offset());
    let mut expected = std::iter::once(from).chain(ends).zip(batches);
    expected.any(|(offset, batch)| batch.header().base_offset > offset)
}

/// Returns the name and the content of the remote segment with these records. `choose_epoch_range`
/// gets the locked partition and the end of the remote segment, and returns `None` if the remote
/// segment is outdated. So does this function then, or if the log cannot be read. Blocks.
pub(super) fn build_object(
    partitions: &Partitions,
    hosted: &Arc<HostedPartition>,
    first: Offset,
    records: Records,
    choose_epoch_range: impl FnOnce(&mut Partition, Offset) -> Option<EpochRangeId>,
) -> Option<(RemoteSegmentName, Vec<Bytes>)> {
    let end = records.end?;
    let largest = records.batches.iter().map(|batch| batch.header().max_timestamp).max();
    let youngest = records.youngest.or(largest.filter(|time| time.get() >= 0));
    let youngest = youngest.unwrap_or_else(|| partitions.node.peers.date());
    let mut partition = hosted.lock_briefly().ok()?;
    let epoch_range = choose_epoch_range(&mut partition, end)?;
    let last_epoch = partition.log().epochs().epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE);
    let search = partition.log().aborted_from(first);
    drop(partition);

    let Ok(aborted) = search.run(end) else {
        partitions.read_checks.request_inspection(hosted, Some(first));
        return None;
    };
    let remote_segment =
        RemoteSegment { epoch_range, first, end, last_epoch, youngest, bytes: records.bytes };
    let name = RemoteSegmentName { partition: hosted.key(), remote_segment };
    let mut parts = records.chunks;
    parts.push(RemoteSegmentIndex::build(&name, &records.batches, aborted).encode());
    Some((name, parts))
}
