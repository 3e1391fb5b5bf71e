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

/// The size of one read. Consumers of old records can use the disk in between.
pub(crate) const CHUNK_BYTES: u64 = 1 << 20;

/// The tenant under which uploads are scheduled in the read queue of a disk.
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
    /// The timestamp in the name of the remote segment that a repair replaces.
    pub(super) max_timestamp: Option<TimestampMs>,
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
        // The partition may have changed while it was queued.
        let examined = Arc::clone(&hosted);
        let decision = partitions
            .blocking(move |partitions| partitions.examine_upload(&examined, &config))
            .await;
        if let Ok(UploadDecision::Due { upload, bytes }) = decision {
            uploader.transfer(&hosted, &upload, bytes).await;
            // More may be due, or the attempt may have failed.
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
        // A PUT that seemed to fail may have succeeded, so its retry must cover the same offsets.
        let bytes_max = if upload.is_repeated { u64::MAX } else { object_bytes };
        let _reserved = self.reserve(pending_bytes.min(bytes_max)).await;

        let records =
            read(partitions, hosted, upload.from..upload.up_to, upload.is_compacted, bytes_max)
                .await;
        let random = partitions.node.platform.random.seed();
        let built = partitions.blocking({
            let hosted = Arc::clone(hosted);
            let upload = *upload;
            move |partitions| {
                // The partition was unlocked during the read. `begin_upload` refuses the records if
                // its leader epoch has changed or its log was truncated since.
                let choose_epoch_range =
                    |partition: &mut Partition, end| partition.begin_upload(&upload, end, random);
                build_object(partitions, &hosted, upload.from, records, choose_epoch_range)
            }
        });
        let Ok(Some((name, parts))) = built.await else {
            hosted.upload.record_failed_read();
            return;
        };
        if self.put(&name.key(), parts).await.is_err() {
            return;
        }
        if upload.is_awaited && name.remote_segment.bytes < object_bytes {
            hosted.upload.record_expedited_upload();
        }
        // If the lock is unavailable, the next attempt uploads the same offsets again.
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
    // Unless the log is compacted, a remote segment has only one leader epoch, so that the names of
    // the remote segments tell where each epoch ends.
    let up_to = match next_epoch_start(hosted, from) {
        Some(epoch_end) if !is_compacted => epoch_end.min(offsets.end),
        _ => offsets.end,
    };
    while from < up_to && records.bytes < bytes_max {
        let max_bytes = CHUNK_BYTES.min(bytes_max - records.bytes) as usize;
        let limits = ReadLimits { max_bytes, up_to, at_least_one: true };
        let Some(plan) = plan(hosted, from, limits) else { break };
        let Ok(loaded) = load_cold(partitions, &tenant, (hosted, from), plan).await else { break };
        let hosted = Arc::clone(hosted);
        if is_compacted && loaded.is_empty() {
            // The remote segment also covers the offsets that compaction has emptied.
            if partitions.blocking(move |_| is_gap(&hosted, from, limits)).await.unwrap_or(false) {
                records.end = Some(up_to);
            }
            break;
        }

        let checked = partitions.blocking(move |partitions| {
            // `loaded` may be a memory map of the segment, which could change after the check.
            let chunk = Bytes::copy_from_slice(&loaded);
            let batches = check_chunk(partitions, &hosted, from, &chunk)?;
            Some((chunk, batches))
        });
        let Ok(Some((chunk, batches))) = checked.await else { break };
        records.bytes += chunk.len() as u64;
        records.chunks.push(chunk);
        records.batches.extend(batches);
        records.end = records.batches.last().map(|batch| batch.header().next_offset());
        match records.end {
            Some(end) if end > from => from = end,
            // The same read would repeat forever.
            _ => break,
        }
    }
    records
}

fn next_epoch_start(hosted: &HostedPartition, after: Offset) -> Option<Offset> {
    let partition = hosted.lock_briefly().ok()?;
    for epoch in partition.log().epochs().starts() {
        if epoch.start_offset > after {
            return Some(epoch.start_offset);
        }
    }
    None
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
    if let Ok(batches) = verified_batches(chunk.clone())
        && (allows_gaps || !has_gap(from, &batches))
    {
        return Some(batches);
    }
    partitions.read_checks.request_inspection(hosted, Some(from));
    None
}

fn has_gap(from: Offset, batches: &[RecordBatch]) -> bool {
    let mut expected = from;
    for batch in batches {
        if batch.header().base_offset > expected {
            return true;
        }
        expected = batch.header().next_offset();
    }
    false
}

/// Returns the name and the content of the remote segment with these records. `choose_epoch_range`
/// gets the locked partition and the end of the remote segment, and returns `None` if the remote
/// segment is outdated. The result is `None` in that case, and if the log cannot be read. Blocks.
pub(super) fn build_object(
    partitions: &Partitions,
    hosted: &Arc<HostedPartition>,
    first: Offset,
    records: Records,
    choose_epoch_range: impl FnOnce(&mut Partition, Offset) -> Option<EpochRangeId>,
) -> Option<(RemoteSegmentName, Vec<Bytes>)> {
    let end = records.end?;
    debug_assert_eq!(
        records.bytes,
        records.chunks.iter().map(|chunk| chunk.len() as u64).sum::<u64>(),
        "the name must give the position of the index"
    );
    let batches_max = records.batches.iter().map(|batch| batch.header().max_timestamp).max();
    let max_timestamp = match (records.max_timestamp, batches_max) {
        (Some(timestamp), _) => timestamp,
        (None, Some(timestamp)) if timestamp.get() >= 0 => timestamp,
        // Retention needs an age, even for records without timestamps.
        (None, _) => partitions.node.peers.wall_time(),
    };
    let mut partition = hosted.lock_briefly().ok()?;
    let epoch_range = choose_epoch_range(&mut partition, end)?;
    let last_epoch = partition.log().epochs().epoch_at(end.plus(-1)).unwrap_or(LeaderEpoch::NONE);
    let search = partition.log().aborted_from(first);
    drop(partition);

    // The search may read files, so it runs without the lock.
    let Ok(aborted) = search.run(end) else {
        partitions.read_checks.request_inspection(hosted, Some(first));
        return None;
    };
    let remote_segment =
        RemoteSegment { epoch_range, first, end, last_epoch, max_timestamp, bytes: records.bytes };
    let name = RemoteSegmentName { partition: hosted.key(), remote_segment };
    let mut parts = records.chunks;
    parts.push(RemoteSegmentIndex::build(&name, &records.batches, aborted).encode());
    Some((name, parts))
}
