//! Listings: a leader learns from the store which remote segments earlier leaders have uploaded.
//!
//! Retention needs all of them, which may take minutes. A reader needs only a few, so it *seeks*: a
//! binary search through the pages.

use std::ops::Range;
use std::sync::Arc;

use config::TopicConfig;
use engine::metadata::RemoteOffsetRange;
use engine::partition::Seek;
use futures::future::{join, join_all};
use platform::{Cursor, Retries, Store, StoreError};
use protocol::ids::{LeaderEpoch, Offset};
use storage::remote::RemoteSegmentName;
use tokio::time::Instant;

use super::Uploader;
use super::backoff::Backoff;
use super::queue::Queue;
use crate::logs::Partitions;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};

/// The number of partitions that are listed at once, and the number of seeks beside them.
const WORKERS: usize = 8;

/// The partitions that wait for a listing.
#[derive(Debug, Default)]
pub(super) struct Listings {
    /// The partitions that need a complete listing.
    pub(super) wanted: Queue,
    /// The partitions whose readers wait for a seek.
    pub(super) seeks: Queue,
    pub(super) backoff: Backoff,
}

impl Listings {
    pub(super) fn is_failing(&self) -> bool {
        self.backoff.is_failing()
    }
}

/// Returns whether a leader lacks remote segments that it needs. It never reads those of a backup
/// whose records are all local.
pub(super) fn is_needed(partition: &Partition, config: &TopicConfig) -> bool {
    let offsets = partition.offsets();
    let needs_remote_segments = config.remote_storage_enable || offsets.start < offsets.local_start;
    needs_remote_segments
        && partition.tier().is_some_and(|tier| !tier.is_listed() && !tier.log().is_compacted)
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    let listers = Vec::from_iter((0..WORKERS).map(|_| list_partitions(&uploader)));
    let seekers = Vec::from_iter((0..WORKERS).map(|_| serve_seeks(&uploader)));
    join(join_all(listers), join_all(seekers)).await;
}

async fn list_partitions(uploader: &Uploader) {
    let listings = &uploader.remote.uploads.listings;
    loop {
        let claim = listings.wanted.next().await;
        listings.backoff.wait().await;
        uploader.await_confirmed_bucket().await;
        let Some((hosted, _)) = uploader.partitions.hosted_with_config(claim.key) else { continue };
        if Box::pin(list_all(uploader, &hosted)).await.is_err() {
            claim.requeue();
            continue;
        }
        drop(claim);
        hosted.force_dirty_for(MaintenanceTask::Upload);
    }
}

async fn list_all(uploader: &Uploader, hosted: &Arc<HostedPartition>) -> Result<(), StoreError> {
    let Some((epoch, as_of)) = epoch_and_end(hosted) else { return Ok(()) };
    let mut next = list_page(uploader, hosted, epoch, &Cursor::Start, Retries::NONE).await?;
    while let Some(cursor) = next {
        if epoch_and_end(hosted).is_none_or(|(current, _)| current != epoch) {
            return Ok(());
        }
        // Giving up would waste the earlier pages.
        next = list_page(uploader, hosted, epoch, &cursor, Retries::MANY).await?;
    }
    let Ok(mut partition) = hosted.lock_briefly() else { return Ok(()) };
    // If the bucket has lost its confirmation meanwhile, the pages may have been empty.
    if uploader.remote.bucket.is_confirmed() {
        partition.finish_listing(epoch, as_of);
    }
    drop(partition);
    uploader.partitions.want_retention();
    Ok(())
}

/// Returns the leader epoch, and the end of the remote segments that a listing will show.
fn epoch_and_end(hosted: &HostedPartition) -> Option<(LeaderEpoch, Offset)> {
    let partition = hosted.lock_briefly().ok()?;
    Some((partition.leader().ok()?.epoch(), partition.tier()?.log().end()))
}

/// Lists one page, and records its remote segments in the leader. Returns the cursor of the next
/// page.
async fn list_page(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    epoch: LeaderEpoch,
    cursor: &Cursor,
    retries: Retries,
) -> Result<Option<Cursor>, StoreError> {
    let Uploader { partitions, remote } = uploader;
    let backoff = &remote.uploads.listings.backoff;
    let prefix = RemoteSegmentName::prefix(hosted.key());
    let listed = retries.run(|| remote.bucket.list(&prefix, cursor)).await;
    let page = match listed {
        Ok(page) => page,
        Err(error) => {
            backoff.fail(Instant::now(), partitions.node.platform.random.seed());
            return Err(error);
        }
    };
    backoff.succeed();
    let hosted = Arc::clone(hosted);
    let record_page = move |_: &Partitions| {
        let mut remote_segments = Vec::new();
        for object in &page.objects {
            if let Some(name) = RemoteSegmentName::parse(&object.key)
                && name.partition == hosted.key()
            {
                remote_segments.push(name.remote_segment);
            }
        }
        // A page that is dropped would look like missing remote segments, so this waits for the
        // lock.
        if let Ok(mut partition) = hosted.lock() {
            partition.untracked_mut().record_remote_segments(epoch, remote_segments);
        }
    };
    partitions.run_pass(record_page).await;
    Ok(page.next)
}

async fn serve_seeks(uploader: &Uploader) {
    let listings = &uploader.remote.uploads.listings;
    loop {
        let claim = listings.seeks.next().await;
        listings.backoff.wait().await;
        uploader.await_confirmed_bucket().await;
        let Some((hosted, _)) = uploader.partitions.hosted_with_config(claim.key) else { continue };
        if let Some(wanted) = hosted.upload.take_seek() {
            // After a failure, the reader asks again.
            drop(Box::pin(seek(uploader, &hosted, wanted)).await);
        }
    }
}

/// Lists pages until the leader knows the remote segments that a reader needs, or the store has
/// turned out to lack them.
async fn seek(
    uploader: &Uploader,
    hosted: &Arc<HostedPartition>,
    wanted: Seek,
) -> Result<(), StoreError> {
    let Some((epoch, _)) = epoch_and_end(hosted) else { return Ok(()) };
    let mut previous = None;
    let mut has_tried_start = false;
    while let Some(range) = search_range(hosted, wanted) {
        let is_stuck = previous.as_ref() == Some(&range);
        previous = Some(range.clone());
        if is_stuck && has_tried_start {
            give_up(uploader, hosted, wanted);
            break;
        }
        // If the last page has not narrowed the range, then no remote segment begins in its upper
        // half.
        has_tried_start = is_stuck;
        let cursor = if !is_stuck {
            let middle = Offset(range.start.get().midpoint(range.end.get() - 1));
            Cursor::After(RemoteSegmentName::key_before(hosted.key(), middle))
        } else if is_log_start(hosted, range.start) {
            // The log may start within its first remote segment.
            Cursor::Start
        } else {
            Cursor::After(RemoteSegmentName::key_before(hosted.key(), range.start))
        };
        list_page(uploader, hosted, epoch, &cursor, Retries::NONE).await?;
    }
    Ok(())
}

fn search_range(hosted: &HostedPartition, wanted: Seek) -> Option<Range<Offset>> {
    hosted.lock_briefly().ok()?.tier()?.search_range(wanted)
}

fn is_log_start(hosted: &HostedPartition, offset: Offset) -> bool {
    hosted.lock_briefly().is_ok_and(|partition| partition.offsets().start == offset)
}

/// Ends a seek without a result. That also happens if the store ignores cursors, so only a complete
/// listing proves that a remote segment is missing.
fn give_up(uploader: &Uploader, hosted: &HostedPartition, wanted: Seek) {
    hosted.upload.record_failed_seek();
    let Seek::Offset(offset) = wanted else { return };
    let Ok(partition) = hosted.lock_briefly() else { return };
    let Some(tier) = partition.tier().filter(|tier| tier.is_listed()) else { return };
    if let Some(epoch_range) = tier.gap_at(offset) {
        let missing = RemoteOffsetRange { partition: hosted.key(), epoch_range };
        uploader.remote.uploads.record_damage(missing);
    }
}
