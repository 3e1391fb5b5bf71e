//! Listings: a leader learns from the store which runs earlier leaders have uploaded.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use config::TopicConfig;
use futures::future::join_all;
use platform::Object;
use protocol::ids::{LeaderEpoch, Offset};
use storage::remote::RunName;
use tokio::time::Instant;

use super::backoff::Backoff;
use super::queue::Queue;
use super::{TICK, Uploader};
use crate::logs::Partitions;
use crate::logs::agenda::Chore;
use crate::logs::hosted::{HostedPartition, Key, Partition};

/// The number of partitions that are listed at once.
const WORKERS: usize = 8;

/// The partitions that wait for a listing.
#[derive(Debug, Default)]
pub(super) struct Listings {
    wanted: Queue,
    pub(super) backoff: Backoff,
}

impl Listings {
    pub(super) fn want(&self, key: Key) {
        self.wanted.push(key);
    }

    pub(super) fn is_failing(&self) -> bool {
        self.backoff.is_failing()
    }
}

/// Returns whether a leader lacks runs that it needs. It never reads those of a backup whose records are all local.
pub(super) fn is_needed(partition: &Partition, config: &TopicConfig) -> bool {
    let offsets = partition.offsets();
    let needs_runs = config.remote_storage_enable || offsets.start < offsets.local_start;
    needs_runs && partition.tier().is_some_and(|tier| !tier.is_listed() && !tier.log().is_compacted)
}

impl Partitions {
    /// Forgets all runs, because the bucket may have been emptied. It takes no lock, so a stuck disk cannot exempt a partition.
    pub(crate) fn forget_listings(&self) {
        for hosted in self.registry.partitions() {
            hosted.has_void_listing.store(true, Ordering::Relaxed);
            hosted.review_for(Chore::Upload);
        }
    }
}

impl HostedPartition {
    /// Carries out [`Partitions::forget_listings`] for a locked partition. That must precede each offload.
    pub(in crate::logs) fn drop_void_listing(&self, partition: &mut Partition) {
        if self.has_void_listing.swap(false, Ordering::Relaxed) {
            partition.forget_listing();
            self.review_for(Chore::Upload);
        }
    }
}

/// Runs until it is aborted.
pub(super) async fn run(uploader: Uploader) {
    let workers = Vec::from_iter((0..WORKERS).map(|_| work(&uploader)));
    join_all(workers).await;
}

async fn work(uploader: &Uploader) {
    let Uploader { partitions, remote } = uploader;
    let Listings { wanted, backoff } = &remote.uploads.listings;
    loop {
        let claim = wanted.next().await;
        backoff.wait().await;
        // A wrong bucket, or a folder that is not mounted, would look as if all runs were missing.
        while !remote.bucket.is_own() {
            partitions.ticks.wait(TICK).await;
        }
        let Some((hosted, _)) = partitions.hosted_with_config(claim.key) else { continue };
        if let Some(request) = request(&hosted) {
            let listed = remote.bucket.list(&RunName::prefix(claim.key)).await;
            let Some(objects) = listed.ok().filter(|_| remote.bucket.is_own()) else {
                backoff.fail(Instant::now(), partitions.services.platform.random.seed());
                claim.requeue();
                continue;
            };
            backoff.succeed();
            let held = Arc::clone(&hosted);
            partitions.round(move |partitions| note(partitions, &held, request, &objects)).await;
        }
        drop(claim);
        hosted.review_for(Chore::Upload);
    }
}

/// Returns the leader epoch, and the end of the runs that a listing will show.
fn request(hosted: &HostedPartition) -> Option<(LeaderEpoch, Offset)> {
    let partition = hosted.lock_briefly().ok()?;
    Some((partition.leader().ok()?.epoch(), partition.tier()?.log().end()))
}

fn note(
    partitions: &Partitions,
    hosted: &HostedPartition,
    (epoch, as_of): (LeaderEpoch, Offset),
    objects: &[Object],
) {
    let names = objects.iter().filter_map(|object| RunName::parse(&object.key));
    let runs = names.filter(|name| name.partition == hosted.key()).map(|name| name.run).collect();
    if let Ok(mut partition) = hosted.lock_briefly() {
        partition.note_listing(epoch, as_of, runs);
        hosted.upload.note_listing();
    }
    partitions.want_retention();
}
