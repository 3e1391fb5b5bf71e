//! Repairs: a leader uploads the records of a missing or damaged remote segment again, while it
//! still has them.
//!
//! The new remote segment belongs to the same epoch range, so the metadata and the earlier backups
//! refer to it without a change. It also has the same name, unless the old one is unknown or begins
//! before the local start. A compacted log is copied as a whole instead. A [follower] repairs the
//! remote segments that its leader has already offloaded.

mod follower;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::{Damage, DamagedItem, RemoteOffsetRange, RemoteOffsetRanges};
use futures::future::{join, join_all};
use parking_lot::Mutex;
use platform::StoreError;
use protocol::ids::{LeaderEpoch, Offset};
use storage::remote::{EpochRangeId, RemoteSegment, RemoteSegmentName};
use tokio::time::Instant;
use tracing::{debug, info};

pub(super) use self::follower::FollowerRepair;
use super::queue::Queue;
use super::{TICK, Uploader, transfer};
use crate::logs::Partitions;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::remote::damage::{Integrity, ObjectName};
use crate::logs::remote::proposals::current_epoch;

/// The number of partitions that are repaired at once.
const WORKERS: usize = 4;

/// The interval at which the leaders look at damage again, after a failure or an election.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The damage that waits for its report or its repair.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// The damaged offsets that this broker has yet to report.
    pub(super) found: Mutex<RemoteOffsetRanges>,
    /// The partitions with damage in the metadata.
    wanted: Queue,
}

/// The next remote segment to upload again.
#[derive(Debug)]
struct Repair {
    /// The number of the log's truncations when the repair was planned.
    truncations: u64,
    epoch_range: EpochRangeId,
    /// The offsets of the new remote segment. Without `old`, it ends earlier if it is full.
    offsets: Range<Offset>,
    /// The damaged remote segment, if its name is known.
    old: Option<RemoteSegment>,
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    let workers = Vec::from_iter((0..WORKERS).map(|_| work(&uploader)));
    join(schedule(&uploader), join_all(workers)).await;
}

/// Reports the damage that this broker has found, and queues the partitions that the metadata shows
/// as damaged.
async fn schedule(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    let repairs = &remote.uploads.repairs;
    let mut queued = Damage::default();
    let mut queued_at = Instant::now();
    loop {
        partitions.ticks.wait(TICK).await;
        report_found_damage(partitions, repairs).await;

        let image = partitions.image();
        let damage = image.remote().damage();
        if *damage == queued && queued_at.elapsed() < RETRY_INTERVAL {
            continue;
        }
        let repaired = queued.remote_segments().without(damage.remote_segments());
        forget_replaced_remote_segments(partitions, &repaired);
        queued = damage.clone();
        queued_at = Instant::now();
        for key in image.remote().damaged_partitions() {
            repairs.wanted.push(key);
        }
    }
}

/// Commits the damage that readers and confirmations have found. After a failure, it stays for the
/// next call.
async fn report_found_damage(partitions: &Partitions, repairs: &Repairs) {
    let found = std::mem::take(&mut *repairs.found.lock());
    if found.is_empty() {
        return;
    }
    // Only offsets that the metadata still has can be damaged. A slow reader may have asked for a
    // remote segment that has since expired and been deleted.
    let image = partitions.image();
    let mut report = ReportDamage { found: Vec::new(), cleared: Vec::new() };
    for needed in image.remote().offset_ranges() {
        for range in found.within(needed) {
            report.found.push(DamagedItem::RemoteSegments(range));
        }
    }
    if Box::pin(partitions.report_damage(report)).await.is_err() {
        repairs.found.lock().extend(found.iter());
    }
}

/// Makes the leaders list their remote segments again if they may not know the names of the
/// repaired ones.
fn forget_replaced_remote_segments(partitions: &Partitions, repaired: &RemoteOffsetRanges) {
    for range in repaired.iter() {
        let Some((hosted, _)) = partitions.hosted_with_config(range.partition) else { continue };
        // If the lock is unavailable, a reader of the old name reports the damage again, and the
        // next garbage collection clears it.
        let Ok(mut partition) = hosted.lock_briefly() else { continue };
        if partition.record_end_of_damage(range.epoch_range.first..range.epoch_range.end) {
            hosted.force_dirty_for(MaintenanceTask::Upload);
        }
    }
}

async fn work(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    loop {
        let claim = remote.uploads.repairs.wanted.next().await;
        remote.uploads.backoff.wait().await;
        let Some((hosted, _)) = partitions.hosted_with_config(claim.key) else { continue };
        if let Some(progress) = hosted.upload.follower_repair() {
            follower::attempt(uploader, &hosted, progress).await;
        }
        // After any failure below, `schedule` queues the partition again.
        let Some((epoch, repair)) = plan(uploader, &hosted) else { continue };
        let Ok(Some(name)) = Box::pin(restore_remote_segment(uploader, &hosted, &repair)).await
        else {
            continue;
        };
        if let Ok(mut partition) = hosted.lock_briefly() {
            partition.record_remote_segments(epoch, vec![name.remote_segment]);
        }
        match Box::pin(report_repair(partitions, &name)).await {
            // The partition may have more damage.
            Ok(()) => claim.requeue(),
            Err(error) => debug!(%error, "cannot report a repaired remote segment; trying again"),
        }
        partitions.want_retention();
    }
}

async fn report_repair(partitions: &Partitions, name: &RemoteSegmentName) -> Result<(), ApiError> {
    let cleared = vec![DamagedItem::RemoteSegments(RemoteOffsetRange::of_remote_segment(name))];
    partitions.report_damage(ReportDamage { found: Vec::new(), cleared }).await
}

/// Returns the leader epoch and the next repair, if this broker leads the partition and has damaged
/// records on its disk.
fn plan(uploader: &Uploader, hosted: &HostedPartition) -> Option<(LeaderEpoch, Repair)> {
    let Uploader { partitions, remote } = uploader;
    let mut partition = hosted.lock_briefly().ok()?;
    if !remote.bucket.accepts_uploads() {
        return None;
    }
    let image = partitions.image();
    let epoch = current_epoch(&image, hosted, &partition)?;
    let log = image.remote().log(hosted.key())?;
    let mut damaged = image.remote().damage().in_log(hosted.key(), log);
    if log.is_compacted {
        damaged.next()?;
        // The cleaner may have rewritten these offsets, so the log is uploaded again as a whole.
        partition.replace_remote_segments();
        hosted.force_dirty_for(MaintenanceTask::Upload);
        return None;
    }
    // The leader can repair only the records that it still has on its disk.
    let local_start = partition.offsets().local_start;
    let epoch_range = damaged.find(|range| range.epoch_range.end > local_start)?.epoch_range;
    let tier = partition.tier()?;
    if partition.log().suspect_from().is_some() {
        // The local records may be damaged too.
        return None;
    }
    if !tier.is_listed() {
        // Only a complete listing tells a missing remote segment from an unknown one.
        remote.uploads.listings.wanted.push(hosted.key());
        return None;
    }

    let from = epoch_range.first.max(local_start);
    let old = tier.find(from);
    let replaced = match old {
        Some(remote_segment) => remote_segment.first..remote_segment.end,
        None => {
            let gap = tier.gap_at(from)?;
            gap.first..gap.end
        }
    };
    let offsets = replaced.start.max(local_start)..replaced.end;
    let truncations = partition.log().truncations();
    Some((epoch, Repair { truncations, epoch_range: epoch_range.id, offsets, old }))
}

/// Returns a remote segment that has just been read intact, and has the first offset of the repair.
/// `None` if the local records cannot be read, or the new remote segment is damaged too.
async fn restore_remote_segment(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: &Repair,
) -> Result<Option<RemoteSegmentName>, StoreError> {
    let Uploader { partitions, remote } = uploader;
    if let Some(remote_segment) = repair.old {
        // The report may be outdated, or an operator may have put the object back.
        let name = RemoteSegmentName { partition: hosted.key(), remote_segment };
        if remote.verify(partitions, ObjectName::RemoteSegment(name)).await? == Integrity::Intact {
            return Ok(Some(name));
        }
    }
    let Some(name) = upload_again(uploader, hosted, repair).await? else { return Ok(None) };
    // The caller clears the damage, which allows the deletion of the local copy.
    if remote.verify(partitions, ObjectName::RemoteSegment(name)).await? != Integrity::Intact {
        return Ok(None);
    }
    partitions.node.metrics.totals.remote_repaired_segments.increment();
    info!(partition = %hosted.id, from = %name.remote_segment.first, to = %name.remote_segment.end, "uploaded the records of a missing or damaged remote segment again");
    Ok(Some(name))
}

async fn upload_again(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: &Repair,
) -> Result<Option<RemoteSegmentName>, StoreError> {
    let partitions = &uploader.partitions;
    let Repair { truncations, epoch_range, old, .. } = *repair;
    let Range { start: first, end: end_max } = repair.offsets;
    let object_bytes = partitions.config().remote.object_bytes as u64;
    let (expected_bytes, bytes_max) = match old {
        // A known remote segment is replaced as a whole, whatever `object_bytes` is now.
        Some(remote_segment) => (remote_segment.bytes, u64::MAX),
        None => (object_bytes, object_bytes),
    };
    let _reserved = uploader.reserve(expected_bytes).await;
    let mut records = transfer::read(partitions, hosted, first..end_max, false, bytes_max).await;
    // The timestamp is part of the name, which must stay the same even for records without
    // timestamps.
    records.max_timestamp = old.map(|remote_segment| remote_segment.max_timestamp);
    let choose_epoch_range = move |partition: &mut Partition, end: Offset| {
        // After a truncation, these offsets may have other records than the store had.
        let is_unchanged = partition.log().truncations() == truncations;
        let fits = if old.is_some() { end == end_max } else { first < end && end <= end_max };
        (is_unchanged && fits).then_some(epoch_range)
    };
    let hosted = Arc::clone(hosted);
    let built = partitions.blocking(move |partitions| {
        transfer::build_object(partitions, &hosted, first, records, choose_epoch_range)
    });
    let Ok(Some((name, parts))) = built.await else { return Ok(None) };
    uploader.put(&name.key(), parts).await?;
    Ok(Some(name))
}
