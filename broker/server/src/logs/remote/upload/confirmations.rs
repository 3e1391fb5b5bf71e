//! Confirmations: a leader reads a run back just before it deletes the local copy. An object that is listed may still be corrupt.

use engine::metadata::SpanRange;
use futures::future::join_all;
use platform::StoreError;
use protocol::ids::LeaderEpoch;
use storage::remote::RunName;
use tokio::time::Instant;
use tracing::warn;

use super::Uploader;
use super::backoff::Backoff;
use super::queue::Queue;
use crate::logs::Partitions;
use crate::logs::hosted::HostedPartition;
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The number of partitions whose runs are read at once, as far as the budget of the uploads allows.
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
        uploader.await_own_bucket().await;
        let Some((hosted, _)) = partitions.hosted_with_config(claim.key) else { continue };
        if Box::pin(confirm(uploader, &hosted)).await.is_err() {
            backoff.fail(Instant::now(), partitions.services.platform.random.seed());
            claim.requeue();
        }
    }
}

/// Reads all runs that an offload waits for. A confirmation soon expires, so the partition keeps its turn.
async fn confirm(uploader: &Uploader, hosted: &HostedPartition) -> Result<(), StoreError> {
    let Uploader { partitions, remote } = uploader;
    while let Some((epoch, name)) = next_run(partitions, hosted) {
        let integrity = remote.verify(partitions, ObjectName::Run(name)).await?;
        remote.uploads.confirmations.backoff.succeed();
        if let Integrity::Damaged(problem) = integrity {
            warn!(partition = %hosted.id, run = %name.key(), %problem, "a run is damaged, so its records stay on the disks");
            remote.uploads.note_damage(SpanRange::of_run(&name));
            break;
        }
        hosted.upload.note_confirmed(epoch, name.run.end);
        partitions.want_retention();
    }
    Ok(())
}

fn next_run(partitions: &Partitions, hosted: &HostedPartition) -> Option<(LeaderEpoch, RunName)> {
    let partition = hosted.lock_briefly().ok()?;
    let epoch = partition.leader().ok()?.epoch();
    let from = partition.offsets().local_start.max(hosted.upload.confirmed_end(epoch));
    let run =
        partition.tier()?.find(from).filter(|_| from < hosted.upload.confirmation_target())?;
    let name = RunName { partition: hosted.key(), run };
    // Its repair comes first.
    let is_damaged = partitions
        .image()
        .remote()
        .damage()
        .runs()
        .overlaps(SpanRange::of_run(&name).between(from, run.end));
    (!is_damaged).then_some((epoch, name))
}
