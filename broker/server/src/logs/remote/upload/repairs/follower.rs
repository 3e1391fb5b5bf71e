//! Repairs by a follower. One that has missed an offload may have the last copy of a run that was damaged since.
//!
//! It must delete that copy before it can join the ISR. So it pauses its fetches, and first uploads the records again.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::Image;
use platform::{Cursor, Retries, Store, StoreError};
use protocol::ErrorCode;
use protocol::ids::Offset;
use storage::remote::{Run, RunName, Span};
use tokio::time::sleep;
use tracing::{info, warn};

use super::{Repair, Uploader, report_repair, restore_run};
use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};

/// The number of attempts to read the records of one run. The follower's own copy may be damaged too.
const READ_ATTEMPTS: usize = 5;

/// The pause between two of them.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// The reason why a follower must try its repairs again.
#[derive(Debug, thiserror::Error)]
pub(super) enum RepairError {
    #[error("the store takes no uploads")]
    NoUploads,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the partition returned {0}")]
    Partition(ErrorCode),
    #[error("the controller returned {0}")]
    Controller(ApiError),
}

impl Partitions {
    /// Returns whether a follower must keep its records before the leader's local start for now, because their runs are damaged. If so,
    /// this queues their repair.
    pub(crate) fn keeps_for_repair(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        leader_start: Offset,
    ) -> bool {
        let Some(remote) = &self.remote else { return false };
        let offsets = partition.offsets();
        if leader_start <= offsets.local_start || remote.bucket.is_read_only() {
            return false;
        }
        let from = offsets.local_start.max(hosted.upload.follower_repair_end());
        let up_to = leader_start.min(offsets.last_stable);
        if first_damaged(&self.image(), hosted, from..up_to).is_none() {
            return false;
        }
        if hosted.upload.want_follower_repair(leader_start) {
            info!(partition = %hosted.id, "this replica has records that the object store has lost; it uploads them again before it catches up");
        }
        remote.uploads.repairs.wanted.push(hosted.key());
        true
    }
}

/// Uploads the damaged records before the leader's local start, as far as this follower can. It may then delete them.
pub(super) async fn repair(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    leader_start: Offset,
) -> Result<(), RepairError> {
    if !uploader.remote.bucket.takes_uploads() {
        return Err(RepairError::NoUploads);
    }
    let local = hosted.lock_briefly().map_err(RepairError::Partition)?.offsets();
    let listed = list_runs(uploader, hosted, local.local_start..local.end).await?;
    // The metadata may show a repair only later, so this remembers the progress.
    let mut from = local.local_start;
    loop {
        let image = uploader.partitions.image();
        let Some(damaged) = first_damaged(&image, hosted, from..leader_start) else { break };
        let Some(repair) = plan(&image, hosted, damaged, &listed)? else {
            warn!(partition = %hosted.id, from = %damaged.first, "this replica cannot repair the rest of the damaged runs: it lacks their end, or its records may be others");
            break;
        };
        from = match restore_with_retries(uploader, hosted, &repair).await? {
            Some(name) => {
                report_repair(&uploader.partitions, &name)
                    .await
                    .map_err(RepairError::Controller)?;
                name.run.end
            }
            None => repair.offsets.end,
        };
    }
    hosted.upload.finish_follower_repair(leader_start);
    Ok(())
}

/// Returns the first damaged offsets of a history within a range.
fn first_damaged(image: &Image, hosted: &HostedPartition, within: Range<Offset>) -> Option<Span> {
    let log = image.remote().log(hosted.key()).filter(|log| !log.is_compacted)?;
    for range in image.remote().damage().in_log(hosted.key(), log) {
        let first = range.span.first.max(within.start);
        let end = range.span.end.min(within.end);
        if first < end {
            return Some(Span { first, end, ..range.span });
        }
    }
    None
}

/// Lists the runs that count and overlap the local offsets, and at most one page of later ones, in ascending order.
async fn list_runs(
    uploader: &Uploader,
    hosted: &HostedPartition,
    local: Range<Offset>,
) -> Result<Vec<Run>, StoreError> {
    let prefix = RunName::prefix(hosted.key());
    let mut runs: Vec<Run> = Vec::new();
    let mut next = Some(Cursor::Start);
    while let Some(cursor) = next {
        let page = Retries::MANY.run(|| uploader.remote.bucket.list(&prefix, &cursor)).await?;
        let image = uploader.partitions.image();
        let Some(log) = image.remote().log(hosted.key()) else { break };
        for name in page.objects.iter().filter_map(|object| RunName::parse(&object.key)) {
            if log.contains(&name.run) && name.run.end > local.start {
                runs.push(name.run);
            }
        }
        next = page.next.filter(|_| runs.last().is_none_or(|run| run.first < local.end));
    }
    Ok(runs)
}

/// Returns the repair of the first run with damaged offsets, or `None` if this follower is not sure to have its records.
fn plan(
    image: &Image,
    hosted: &HostedPartition,
    damaged: Span,
    listed: &[Run],
) -> Result<Option<Repair>, RepairError> {
    let Some(log) = image.remote().log(hosted.key()) else { return Ok(None) };
    let partition = hosted.lock_briefly().map_err(RepairError::Partition)?;
    let local = partition.offsets();
    // The index of a run names the aborted transactions, so their outcome must be known.
    let usable_end = partition.common_end_with_store(log, listed).min(local.last_stable);
    let (earlier, later) =
        listed.split_at(listed.partition_point(|run| run.first <= damaged.first));
    let old = earlier.last().copied().filter(|run| damaged.first < run.end);
    let offsets = match old {
        // Readers would not prefer a repair that ends before the damaged object does.
        Some(run) => run.first.max(local.local_start)..run.end,
        None => {
            let gap_end = later.first().map_or(damaged.end, |run| run.first.min(damaged.end));
            damaged.first..gap_end.min(usable_end)
        }
    };
    if offsets.is_empty() || offsets.end > usable_end {
        return Ok(None);
    }
    let truncations = partition.log().truncations();
    Ok(Some(Repair { truncations, span: damaged.id, offsets, old }))
}

async fn restore_with_retries(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    repair: &Repair,
) -> Result<Option<RunName>, StoreError> {
    for _ in 0..READ_ATTEMPTS {
        if let Some(name) = restore_run(uploader, hosted, repair).await? {
            return Ok(Some(name));
        }
        sleep(READ_PAUSE).await;
    }
    warn!(partition = %hosted.id, from = %repair.offsets.start, "this replica cannot read its copy of a damaged run");
    Ok(None)
}
