//! Confirmations: a leader reads a remote segment back just before it deletes the local copy. An
//! object that is listed may still be corrupt.

use engine::metadata::RemoteOffsetRange;
use futures::future::join_all;
use platform::StoreError;
use protocol::ids::LeaderEpoch;
use storage::remote::RemoteSegmentName;
use tokio::time::Instant;
use tracing::warn;

use super::Uploader;
use super::backoff::Backoff;
use super::queue::Queue;
use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The number of partitions whose remote segments are read at once, as far as the budget of the
/// uploads allows.
const WORKERS: usize = 16;

/// The partitions whose offloads wait for a confirmation.
#[derive(Debug, Default)]
pub(super) struct Confirmations {
    pub(super) wanted: Queue,
    pub(super) backoff: Backoff,
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    let workers = Vec::from_iter((0..WORKERS).map(|_| work(&uploader)));
    join_all(workers).await;
}

async fn work(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    let Confirmations { wanted, backoff } = &remote.uploads.confirmations;
    loop {
        let claim = wanted.next().await;
        backoff.wait().await;
        uploader.await_confirmed_bucket().await;
        let Some((hosted, _)) = partitions.hosted_with_config(claim.key) else { continue };
        if Box::pin(confirm(uploader, &hosted)).await.is_err() {
            backoff.fail(Instant::now(), partitions.node.platform.random.seed());
            claim.requeue();
        }
    }
}

/// Reads back all remote segments that an offload waits for, in ascending order. The worker does
/// not switch to another partition in between, because a confirmation expires quickly.
async fn confirm(uploader: &Uploader, hosted: &HostedPartition) -> Result<(), StoreError> {
    let Uploader { partitions, remote } = uploader;
    while let Some((epoch, name)) = next_remote_segment(partitions, hosted) {
        let integrity = remote.verify(partitions, ObjectName::RemoteSegment(name)).await?;
        // The store has responded, even if the object is damaged.
        remote.uploads.confirmations.backoff.succeed();
        if let Integrity::Damaged(problem) = integrity {
            warn!(partition = %hosted.id, remote_segment = %name.key(), %problem, "a remote segment is damaged, so its records stay on the disks");
            remote.uploads.record_damage(RemoteOffsetRange::of_remote_segment(&name));
            // A confirmation covers all offsets before its end, so it cannot skip this object.
            break;
        }
        hosted.upload.record_confirmed(epoch, name.remote_segment.end);
        // Retention repeats the offload.
        partitions.want_retention();
    }
    Ok(())
}

/// Returns the leader epoch and the first unconfirmed remote segment that an offload waits for.
fn next_remote_segment(
    partitions: &Partitions,
    hosted: &HostedPartition,
) -> Option<(LeaderEpoch, RemoteSegmentName)> {
    let partition = hosted.lock_briefly().ok()?;
    let epoch = partition.leader().ok()?.epoch();
    // If the last confirmation has expired, this starts again at the local start.
    let from = partition.offsets().local_start.max(hosted.upload.confirmed_end(epoch));
    let remote_segment = partition.tier()?.find(from)?;
    if from >= hosted.upload.confirmation_target() {
        return None;
    }

    // Damage that the metadata already has must be repaired first.
    let name = RemoteSegmentName { partition: hosted.key(), remote_segment };
    let unconfirmed = RemoteOffsetRange::of_remote_segment(&name).between(from, remote_segment.end);
    if partitions.image().remote().damage().remote_segments().overlaps(unconfirmed) {
        return None;
    }
    Some((epoch, name))
}
