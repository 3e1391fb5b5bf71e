//! Repairs by a follower. One that has missed an offload may have the last copy of a remote segment
//! that was damaged since.
//!
//! It must delete that copy before it can join the ISR. So it pauses its fetches, and first checks
//! the remote segments, and repairs them.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::{DamagedItem, RemoteOffsetRange, RemoteOffsetRanges};
use futures::FutureExt;
use platform::{Cursor, Retries, Store, StoreError};
use protocol::ErrorCode;
use protocol::ids::Offset;
use storage::remote::{
    EpochRange, RemoteLog, RemoteSegment, RemoteSegmentIndex, RemoteSegmentName,
};
use tokio::time::sleep;
use tracing::warn;

use super::{Repair, TICK, Uploader, report_repair, restore_remote_segment};
use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The number of attempts to read the records of one remote segment. The follower's own copy may be
/// damaged too.
const READ_ATTEMPTS: usize = 5;

/// The pause between two of them.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// The reason why a follower must try its repairs again.
#[derive(Debug, thiserror::Error)]
pub(super) enum RepairError {
    #[error("the store has no backup of this cluster, or cannot be reached")]
    NoUploads,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the partition returned {0}")]
    Partition(ErrorCode),
    #[error("the controller returned {0}")]
    Controller(ApiError),
}

/// The progress of a follower that keeps records before its leader's local start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::logs::remote::upload) enum FollowerRepair {
    /// The remote segments before this offset wait for their check.
    Wanted(Offset),
    /// The same, after a failure that was logged.
    Delayed(Offset),
    /// The follower has repaired all that it can before this offset.
    Done(Offset),
}

/// The remote segments of a partition that a listing has shown, in ascending order.
#[derive(Debug, Default)]
struct RemoteSegmentListing {
    all: Vec<RemoteSegment>,
    /// The remote segments whose objects have a length that fits their names.
    plausible: Vec<RemoteSegment>,
}

impl Partitions {
    /// Returns whether a follower must keep its records before the leader's local start for now. If
    /// so, this queues the check of their remote segments. Otherwise the caller must delete them at
    /// once.
    pub(crate) fn keeps_for_repair(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        leader_start: Offset,
    ) -> bool {
        let Some(remote) = &self.remote else { return false };
        let local = partition.offsets();
        let up_to = leader_start.min(local.high_watermark);
        if up_to <= local.local_start || remote.bucket.is_read_only() {
            return false;
        }
        let image = self.image();
        // A follower in the ISR learns of an offload at once, and its leader has just read those
        // remote segments.
        let known = image.partition(&hosted.id.topic, hosted.id.partition);
        let is_in_sync = known.is_some_and(|known| known.isr.contains(&self.node.id));
        // A compacted log is never offloaded, and its leader repairs it alone.
        let has_uploaded_records = image.remote().log(hosted.key()).is_some_and(|log| {
            !log.is_compacted && log.start.max(local.local_start) < log.end().min(up_to)
        });
        let progress = hosted.upload.follower_repair();
        let is_done = matches!(progress, Some(FollowerRepair::Done(end)) if end >= up_to);
        if is_in_sync || !has_uploaded_records || is_done {
            hosted.upload.set_follower_repair(None);
            return false;
        }

        let next = match progress {
            Some(FollowerRepair::Delayed(_)) => FollowerRepair::Delayed(up_to),
            _ => FollowerRepair::Wanted(up_to),
        };
        hosted.upload.set_follower_repair(Some(next));
        remote.uploads.repairs.wanted.push(hosted.key());
        true
    }
}

/// Makes one attempt at the repairs that a follower waits for. After a failure, its fetcher asks
/// again.
pub(super) async fn attempt(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    progress: FollowerRepair,
) {
    let (FollowerRepair::Wanted(up_to) | FollowerRepair::Delayed(up_to)) = progress else { return };
    match Box::pin(repair(uploader, hosted, up_to)).await {
        Ok(()) => hosted.upload.set_follower_repair(Some(FollowerRepair::Done(up_to))),
        // The failure has been logged already.
        Err(_) if progress == FollowerRepair::Delayed(up_to) => {}
        // The bucket may not be confirmed yet.
        Err(_) if uploader.remote.is_starting(&uploader.partitions) => {}
        Err(error) => {
            warn!(partition = %hosted.id, %error, "this replica cannot catch up until it has checked that the object store has its old records");
            hosted.upload.set_follower_repair(Some(FollowerRepair::Delayed(up_to)));
        }
    }
}

/// Uploads the local records before `up_to` whose remote segments are damaged, as far as this
/// follower can.
async fn repair(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    up_to: Offset,
) -> Result<(), RepairError> {
    let partitions = &uploader.partitions;
    if !uploader.remote.bucket.accepts_uploads() {
        return Err(RepairError::NoUploads);
    }
    // A listing that begins later shows every remote segment that belongs to this copy of the
    // remote log.
    let Some(log) = partitions.image().remote().log(hosted.key()).cloned() else { return Ok(()) };
    let local = hosted.lock_briefly().map_err(RepairError::Partition)?.offsets();
    let listed = list_remote_segments(uploader, hosted, &log, local.local_start..local.end).await?;
    let mut damaged =
        find_damage(uploader, hosted, &log, &listed, local.local_start..up_to).await?;
    if damaged.is_empty() {
        return Ok(());
    }
    let found = damaged.iter().map(DamagedItem::RemoteSegments).collect();
    let report = ReportDamage { found, cleared: Vec::new() };
    partitions.report_damage(report).await.map_err(RepairError::Controller)?;
    // The leader looks for the new names when it sees the damage end, so it must first see it
    // begin.
    sleep(2 * TICK).await;
    while let Some(range) = damaged.iter().min_by_key(|range| range.epoch_range.first) {
        let Some(repair) = plan(hosted, &log, range.epoch_range, &listed.all)? else {
            warn!(partition = %hosted.id, from = %range.epoch_range.first, "this replica cannot repair the other damaged remote segments: it lacks their end or the outcome of a transaction, or its records may be others");
            break;
        };
        let end = match restore_with_retries(uploader, hosted, &repair).await? {
            Some(name) => {
                report_repair(partitions, &name).await.map_err(RepairError::Controller)?;
                name.remote_segment.end
            }
            // These offsets stay damaged in the metadata, but later ones may still be repaired.
            None => repair.offsets.end,
        };
        assert!(end > range.epoch_range.first, "each repair has the first damaged offset");
        damaged.remove(range.between(range.epoch_range.first, end));
    }
    Ok(())
}

/// Lists the committed remote segments that overlap the local offsets, and at most one page of
/// later ones.
async fn list_remote_segments(
    uploader: &Uploader,
    hosted: &HostedPartition,
    log: &RemoteLog,
    local: Range<Offset>,
) -> Result<RemoteSegmentListing, StoreError> {
    let prefix = RemoteSegmentName::prefix(hosted.key());
    let mut listed = RemoteSegmentListing::default();
    let mut next = Some(Cursor::Start);
    while let Some(cursor) = next {
        let page = Retries::MANY.run(|| uploader.remote.bucket.list(&prefix, &cursor)).await?;
        for object in &page.objects {
            let Some(name) = RemoteSegmentName::parse(&object.key) else { continue };
            if log.contains(&name.remote_segment) && name.remote_segment.end > local.start {
                listed.all.push(name.remote_segment);
                if RemoteSegmentIndex::allows_length(&name, object.bytes) {
                    listed.plausible.push(name.remote_segment);
                }
            }
        }
        // Keys sort by their first offset, so later pages have no local records either.
        if listed.all.last().is_some_and(|remote_segment| remote_segment.first >= local.end) {
            break;
        }
        next = page.next;
    }
    Ok(listed)
}

/// Returns the offsets of a range that no intact remote segment has.
///
/// Reading all remote segments would delay each restart. So this trusts the listing, unless there
/// is any sign of damage in the partition.
async fn find_damage(
    uploader: &Uploader,
    hosted: &HostedPartition,
    log: &RemoteLog,
    listed: &RemoteSegmentListing,
    within: Range<Offset>,
) -> Result<RemoteOffsetRanges, StoreError> {
    let Uploader { partitions, remote } = uploader;
    let partition = hosted.key();
    let mut needed = RemoteOffsetRanges::default();
    for range in RemoteOffsetRange::of_log(partition, log) {
        let EpochRange { first, end, .. } = range.epoch_range;
        needed.insert(range.between(first.max(within.start), end.min(within.end)));
    }
    let mut names = Vec::new();
    for &remote_segment in &listed.plausible {
        names.push(RemoteSegmentName { partition, remote_segment });
    }
    let missing = needed.without(&names.iter().map(RemoteOffsetRange::of_remote_segment).collect());
    let has_damage = partitions.image().remote().damage().in_log(partition, log).next().is_some();
    if missing.is_empty() && !has_damage {
        return Ok(missing);
    }
    // The offsets that remain in `needed` have no intact remote segment.
    for name in names {
        let range = RemoteOffsetRange::of_remote_segment(&name);
        let verify = || remote.verify(partitions, ObjectName::RemoteSegment(name)).boxed();
        if needed.overlaps(range) && Retries::MANY.run(verify).await? == Integrity::Intact {
            needed.remove(range);
        }
    }
    Ok(needed)
}

/// Returns the repair of the first remote segment with damaged offsets, or `None` if this follower
/// is not sure to have its records.
fn plan(
    hosted: &HostedPartition,
    log: &RemoteLog,
    damaged: EpochRange,
    listed: &[RemoteSegment],
) -> Result<Option<Repair>, RepairError> {
    let partition = hosted.lock_briefly().map_err(RepairError::Partition)?;
    let local = partition.offsets();
    // The index of a remote segment names the aborted transactions, so their outcome must be known.
    let usable_end = partition.common_end_with_store(log, listed).min(local.last_stable);
    let split = listed.partition_point(|remote_segment| remote_segment.first <= damaged.first);
    let (earlier, later) = listed.split_at(split);
    let old = earlier.last().copied().filter(|remote_segment| damaged.first < remote_segment.end);
    let offsets = match old {
        // Readers would not prefer a repair that ends before the damaged object does.
        Some(remote_segment) => remote_segment.first.max(local.local_start)..remote_segment.end,
        None => {
            // The object is missing, so the repair fills the gap before the next one.
            let gap_end = match later.first() {
                Some(next) => next.first.min(damaged.end),
                None => damaged.end,
            };
            damaged.first..gap_end.min(usable_end)
        }
    };
    if offsets.is_empty() || offsets.end > usable_end {
        return Ok(None);
    }
    let truncations = partition.log().truncations();
    Ok(Some(Repair { truncations, epoch_range: damaged.id, offsets, old }))
}

async fn restore_with_retries(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: &Repair,
) -> Result<Option<RemoteSegmentName>, StoreError> {
    for _ in 0..READ_ATTEMPTS {
        if let Some(name) = restore_remote_segment(uploader, hosted, repair).await? {
            return Ok(Some(name));
        }
        sleep(READ_PAUSE).await;
    }
    warn!(partition = %hosted.id, from = %repair.offsets.start, "this replica cannot read its copy of a damaged remote segment");
    Ok(None)
}
