//! The task that checks that this broker has the right bucket. On the backup coordinator, it also
//! does the backup coordinator's work.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::warnings::{UNCONFIRMED_ADVICE, foreign_advice};
use engine::controller::ApiError;
use futures::future::join;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tracing::{debug, warn};

use super::Backups;
use super::backup_coordinator::BackupCoordinator;
use super::confirmation;
use super::garbage_collection::{self, CollectionRequest};
use super::listing::Listing;
use crate::logs::remote::Remote;
use crate::logs::remote::bucket::Bucket;

/// The longest time between two listings.
const INTERVAL: Duration = Duration::from_secs(60);

/// The delay while the bucket is unconfirmed or the backup coordinator fails. It grows by a quarter
/// each time.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// The state of the task.
struct BucketMonitor {
    backups: Arc<Backups>,
    bucket: Arc<Bucket>,
    backup_coordinator: Option<BackupCoordinator>,
    backoff: Duration,
    /// True if a warning was logged that the bucket has no own backup.
    has_warned: bool,
    /// The number of listings in a row that had a foreign backup.
    listings_with_foreign: u64,
}

/// Runs until it is aborted, or the controller stops.
pub(super) async fn run(backups: Arc<Backups>, remote: Arc<Remote>) {
    let (collections, requests) = mpsc::unbounded_channel();
    let monitoring = monitor(Arc::clone(&backups), Arc::clone(&remote.bucket), collections);
    join(monitoring, garbage_collection::serve(&backups, &remote, requests)).await;
}

async fn monitor(
    backups: Arc<Backups>,
    bucket: Arc<Bucket>,
    collections: mpsc::UnboundedSender<CollectionRequest>,
) {
    let mut images = backups.node.controller.subscribe();
    let me = backups.node.id;
    let mut monitor = BucketMonitor {
        backups,
        bucket,
        backup_coordinator: None,
        backoff: BACKOFF_MIN,
        has_warned: false,
        listings_with_foreign: 0,
    };
    loop {
        let is_lowest_live_broker =
            monitor.backups.node.image().brokers().is_lowest_live_broker(me);
        // Dropping the backup coordinator cancels its garbage collection.
        if !is_lowest_live_broker || monitor.bucket.is_read_only() {
            monitor.backup_coordinator = None;
        } else if monitor.backup_coordinator.is_none() {
            monitor.backup_coordinator = Some(BackupCoordinator::new(
                &monitor.backups,
                &monitor.bucket,
                collections.clone(),
            ));
        }
        let pause = Box::pin(monitor.step()).await;
        // A change of the role ends the pause early.
        let new_role = images
            .wait_for(|image| image.brokers().is_lowest_live_broker(me) != is_lowest_live_broker);
        if matches!(timeout(pause, new_role).await, Ok(Err(_))) {
            return;
        }
    }
}

impl BucketMonitor {
    /// Lists the backups, and acts on them. Returns the time until the next step.
    async fn step(&mut self) -> Duration {
        self.backups.snapshots.drop_abandoned();
        let result = self.work().await;
        if let Err(error) = &result {
            debug!(error = %error.message, "the work on backups will be retried");
        }
        if self.bucket.is_confirmed() && (result.is_ok() || self.backup_coordinator.is_none()) {
            self.backoff = BACKOFF_MIN;
            return self
                .backup_coordinator
                .as_ref()
                .map_or(INTERVAL, |coordinator| coordinator.time_until_due().min(INTERVAL));
        }
        self.backoff = (self.backoff * 5 / 4).min(BACKOFF_MAX);
        self.backoff
    }

    async fn work(&mut self) -> Result<(), ApiError> {
        let was_confirmed = self.bucket.is_confirmed();
        let listing = confirmation::check(&self.backups, &self.bucket).await?;
        self.warn_if_unconfirmed(&listing, was_confirmed);
        self.record_foreign(&listing);
        match &mut self.backup_coordinator {
            Some(backup_coordinator) => backup_coordinator.work(&listing).await,
            None => Ok(()),
        }
    }

    fn warn_if_unconfirmed(&mut self, listing: &Listing, was_confirmed: bool) {
        if confirmation::confirming_backup(&self.backups, &self.bucket, listing).is_some() {
            self.has_warned = false;
            return;
        }
        let image = self.backups.node.image();
        // The first backup takes a moment, and waits for a rolling upgrade.
        let is_overdue = self.backoff == BACKOFF_MAX && !image.remote().is_empty();
        if !self.has_warned && (was_confirmed || is_overdue || !listing.allows_backup(&image)) {
            self.has_warned = true;
            let advice = if listing.foreign(image.remote()).is_empty() {
                UNCONFIRMED_ADVICE
            } else {
                "it has those of another cluster. If this is a rehearsal, set remote.store.read.only=true; otherwise check remote.store.url"
            };
            warn!(
                "the object store has no backup of this cluster, so this broker uploads nothing. Advice: {advice}"
            );
        }
    }

    /// Updates the numbers of foreign backups, and warns once if there are any.
    fn record_foreign(&mut self, listing: &Listing) {
        let foreign = listing.foreign(self.backups.node.image().remote());
        self.backups.foreign.store(foreign.len(), Ordering::Relaxed);
        let unrelated = listing.unrelated(self.backups.node.image().remote()).len();
        self.backups.unrelated.store(unrelated, Ordering::Relaxed);
        self.listings_with_foreign =
            if foreign.is_empty() { 0 } else { self.listings_with_foreign + 1 };
        // A new backup looks foreign until this broker's metadata has its backup generation.
        if let Some(newest) = foreign.last()
            && self.listings_with_foreign == 2
            && !self.bucket.is_read_only()
        {
            let advice = foreign_advice(unrelated > 0);
            warn!(backup = %newest.key(), "another cluster has used the object store, so no records are deleted there. Advice: {advice}");
        }
    }
}
