//! Repairs: a leader uploads the records of a missing or damaged run again, while it still has them.
//!
//! The new run belongs to the same span, so the metadata and the earlier backups count it without a change. It also has the same name,
//! unless the old one is unknown or begins before the local start. A compacted log is copied as a whole instead.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::ReportDamage;
use engine::metadata::{Damage, DamagedItem, SpanRange, SpanRanges};
use futures::future::{join, join_all};
use parking_lot::Mutex;
use protocol::ids::{LeaderEpoch, Offset};
use storage::remote::{Run, RunName, SpanId};
use tokio::time::Instant;
use tracing::{debug, info};

use super::queue::Queue;
use super::{TICK, Uploader, transfer};
use crate::logs::agenda::Chore;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::remote::damage::{Integrity, ObjectName};
use crate::logs::remote::proposals::current_epoch;

/// The number of partitions that are repaired at once.
const WORKERS: usize = 4;

/// The interval at which the leaders look at damage again, after a failure or an election.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The damage that this broker deals with.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// The offsets that it has yet to report.
    pub(super) found: Mutex<SpanRanges>,
    /// The partitions with damage in the metadata.
    wanted: Queue,
}

/// The next run to upload again.
#[derive(Debug)]
struct Repair {
    epoch: LeaderEpoch,
    span: SpanId,
    /// The offsets of the new run. Without `old`, it ends earlier if it is full.
    offsets: Range<Offset>,
    /// The damaged run, if the leader knows its name.
    old: Option<Run>,
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    let workers = Vec::from_iter((0..WORKERS).map(|_| work(&uploader)));
    join(schedule(&uploader), join_all(workers)).await;
}

/// Reports the damage that this broker has found, and queues the partitions that the metadata shows as damaged.
async fn schedule(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    let repairs = &remote.uploads.repairs;
    let mut queued = Damage::default();
    let mut queued_at = Instant::now();
    loop {
        partitions.ticks.wait(TICK).await;
        let found = std::mem::take(&mut *repairs.found.lock());
        if !found.is_empty() {
            // A slow reader may have asked for a run that was deleted and swept meanwhile.
            let image = partitions.image();
            let needed = image.remote().span_ranges().flat_map(|needed| found.within(needed));
            let report = ReportDamage {
                found: needed.map(DamagedItem::Runs).collect(),
                cleared: Vec::new(),
            };
            if Box::pin(partitions.report_damage(report)).await.is_err() {
                repairs.found.lock().extend(found.iter());
            }
        }
        let image = partitions.image();
        if *image.remote().damage() != queued || queued_at.elapsed() >= RETRY_INTERVAL {
            queued = image.remote().damage().clone();
            queued_at = Instant::now();
            for key in image.remote().damaged_partitions() {
                repairs.wanted.push(key);
            }
        }
    }
}

async fn work(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    loop {
        let claim = remote.uploads.repairs.wanted.next().await;
        remote.uploads.backoff.wait().await;
        let Some((hosted, _)) = partitions.hosted_with_config(claim.key) else { continue };
        let Some(repair) = plan(uploader, &hosted) else { continue };
        let epoch = repair.epoch;
        let Some(name) = Box::pin(restore_run(uploader, &hosted, repair)).await else { continue };
        if let Ok(mut partition) = hosted.lock_briefly() {
            partition.note_runs(epoch, vec![name.run]);
        }
        let cleared = vec![DamagedItem::Runs(SpanRange::of_run(&name))];
        match Box::pin(partitions.report_damage(ReportDamage { found: Vec::new(), cleared })).await
        {
            Ok(()) => claim.requeue(),
            Err(error) => debug!(%error, "cannot report a repaired run; trying again"),
        }
        partitions.want_retention();
    }
}

/// Returns the next repair, if this broker leads the partition and has damaged records on its disk.
fn plan(uploader: &Uploader, hosted: &HostedPartition) -> Option<Repair> {
    let Uploader { partitions, remote } = uploader;
    let mut partition = hosted.lock_briefly().ok().filter(|_| remote.bucket.takes_uploads())?;
    let image = partitions.image();
    let epoch = current_epoch(&image, hosted, &partition)?;
    let log = image.remote().log(hosted.key())?;
    let mut damaged = image.remote().damage().in_log(hosted.key(), log);
    if log.is_compacted {
        damaged.next()?;
        partition.replace_runs();
        hosted.review_for(Chore::Upload);
        return None;
    }
    let local_start = partition.offsets().local_start;
    let span = damaged.find(|range| range.span.end > local_start)?.span;
    let tier = partition.tier().filter(|_| partition.log().suspect_from().is_none())?;
    if !tier.is_listed() {
        remote.uploads.listings.wanted.push(hosted.key());
        return None;
    }
    let from = span.first.max(local_start);
    let old = tier.find(from);
    let offsets = match old {
        Some(run) => run.first..run.end,
        None => tier.gap_at(from).map(|gap| gap.first..gap.end)?,
    };
    Some(Repair { epoch, span: span.id, offsets: offsets.start.max(local_start)..offsets.end, old })
}

/// Returns a run that has just been read intact, and has the first offset of the repair.
async fn restore_run(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: Repair,
) -> Option<RunName> {
    let Uploader { partitions, remote } = uploader;
    let is_intact = async |name| {
        Some(remote.verify(partitions, ObjectName::Run(name)).await.ok()? == Integrity::Intact)
    };
    if let Some(run) = repair.old {
        // The report may be outdated, or an operator may have put the object back.
        let name = RunName { partition: hosted.key(), run };
        if is_intact(name).await? {
            return Some(name);
        }
    }
    let name = upload_again(uploader, hosted, repair).await?;
    if !is_intact(name).await? {
        return None;
    }
    partitions.services.metrics.totals.remote_repaired_runs.increment();
    info!(partition = %hosted.id, from = %name.run.first, to = %name.run.end, "uploaded the records of a missing or damaged run again");
    Some(name)
}

async fn upload_again(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: Repair,
) -> Option<RunName> {
    let partitions = &uploader.partitions;
    let Repair { epoch, span, offsets, old } = repair;
    let object_bytes = partitions.config().remote.object_bytes as u64;
    let _reserved = uploader.reserve(old.map_or(object_bytes, |run| run.bytes)).await;
    let bytes_max = if old.is_some() { u64::MAX } else { object_bytes };
    let mut records = transfer::read(partitions, hosted, offsets.clone(), false, bytes_max).await;
    // This gives the same name even to records without timestamps.
    records.youngest = old.map(|run| run.youngest);
    let Range { start: first, end: end_max } = offsets;
    let choose_span = move |partition: &mut Partition, end: Offset| {
        // A leader never truncates below its runs, so these are the records that were uploaded.
        let still_leads = partition.leader().is_ok_and(|leader| leader.epoch() == epoch);
        let fits = if old.is_some() { end == end_max } else { first < end && end <= end_max };
        (still_leads && fits).then_some(span)
    };
    let held = Arc::clone(hosted);
    let packed =
        partitions.blocking(move |it| transfer::pack(it, &held, first, records, choose_span)).await;
    let (name, parts) = packed.ok()??;
    uploader.put(&name.key(), parts).await.ok()?;
    Some(name)
}
