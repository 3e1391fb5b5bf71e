//! The backup coordinator: the live broker with the lowest id takes the backups, lets them expire,
//! and orders the garbage collections.
//!
//! Two brokers may briefly both do that. It is harmless: each writes an incremental series of its
//! own, and garbage stays garbage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::backup::{Assembly, Backup, BackupKind, BackupName};
use engine::metadata::{DamagedItem, Image};
use futures::future::join_all;
use platform::{Pages, Retries, Store};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::IncrementalSegmentName;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::Backups;
use super::attempt::{Attempt, Responses};
use super::backup_generation::{BackupGeneration, IncrementalSeries};
use super::garbage_collection::{self, CollectionRequest, GarbageCollection};
use super::listing::{Listing, Read};
use super::{REQUESTS_MAX, compute, retention_defaults, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The time after which a new incremental series begins. The last backup of each incremental series
/// is kept.
const SERIES_DURATION: Duration = Duration::from_secs(3_600);

/// The number of intervals that an incremental series lasts at least. Each new incremental series
/// uploads all incremental segments again.
const SERIES_INTERVALS_MIN: u32 = 10;

/// The number of attempts after which an inconsistent backup is written.
const ATTEMPTS: usize = 3;

/// The pause between two attempts.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The longest interval between garbage collections while a partition is damaged. They find the
/// objects that an operator has put back.
const DAMAGE_GC_INTERVAL: Duration = Duration::from_secs(300);

/// The state of a broker while it is the backup coordinator.
pub(super) struct BackupCoordinator {
    backups: Arc<Backups>,
    bucket: Arc<Bucket>,
    /// Locked during a backup, which a garbage collection must not overlook.
    series: Arc<Mutex<IncrementalSeries>>,
    written: Option<Written>,
    next_generation: Instant,
    collected_at: TimestampMs,
    /// The number of the next garbage collection.
    gc_number: u64,
    collections: mpsc::UnboundedSender<CollectionRequest>,
    /// Closed once the last garbage collection has ended. Dropping it cancels that garbage
    /// collection.
    collecting: Option<oneshot::Sender<()>>,
}

/// The last backup of this backup coordinator.
struct Written {
    name: BackupName,
    /// The image from before its snapshot. That of its backup generation may have remote segments
    /// which the backup does not count yet, such as the copy that has replaced a damaged one.
    image: Arc<Image>,
    /// The result of the probe that has preceded it.
    probed: Option<Responses>,
}

impl BackupCoordinator {
    pub(super) fn new(
        backups: &Arc<Backups>,
        bucket: &Arc<Bucket>,
        collections: mpsc::UnboundedSender<CollectionRequest>,
    ) -> Self {
        // The previous backup coordinator was at work until then.
        let last = backups
            .node
            .image()
            .remote()
            .last_generation()
            .map_or(backups.node.date(), |backup_generation| backup_generation.time);
        *backups.current_at.lock() = Some(last);
        Self {
            backups: Arc::clone(backups),
            bucket: Arc::clone(bucket),
            series: Arc::new(Mutex::new(IncrementalSeries::new(backups))),
            written: None,
            next_generation: Instant::now(),
            collected_at: last,
            gc_number: garbage_collection::interval_number(
                backups.node.date(),
                backups.node.config().remote.gc_interval,
            ),
            collections,
            collecting: None,
        }
    }

    /// Returns the time until there may be work.
    pub(super) fn idle_for(&self) -> Duration {
        let until_generation = self.next_generation.saturating_duration_since(Instant::now());
        until_generation.min(self.backups.node.config().remote.gc_interval)
    }

    /// Does the work that is due, after a fresh listing.
    pub(super) async fn work(&mut self, listing: &Listing) -> Result<(), ApiError> {
        let now = Instant::now();
        let image = self.backups.node.image();
        let config = self.backups.node.config();
        if !listing.allows_backup(&image) {
            return Ok(());
        }
        let series = Arc::clone(&self.series);
        if !listing.has_own(image.remote()) {
            let backup_generation = series.lock().await.next_generation(&self.backups).await?;
            return backup_generation.announce(&self.backups, &self.bucket).await;
        }
        self.order_gc(listing, image);
        if now >= self.next_generation {
            Box::pin(self.back_up(&mut *series.lock().await, listing)).await?;
            self.next_generation = now + config.remote.backup_interval;
            // The listing lacks the new backup. So the previous one stays for another backup
            // generation, until all brokers know the new one.
            self.expire(listing).await;
        }
        Ok(())
    }

    /// Begins a garbage collection if one is due, and the last one has ended.
    fn order_gc(&mut self, listing: &Listing, image: Arc<Image>) {
        let mut interval = self.backups.node.config().remote.gc_interval;
        if !image.remote().damaged_partitions().is_empty() {
            interval = interval.min(DAMAGE_GC_INTERVAL);
        }
        let date = self.backups.node.date();
        let is_due = garbage_collection::interval_number(date, interval)
            != garbage_collection::interval_number(self.collected_at, interval);
        if !is_due || self.collecting.as_ref().is_some_and(|collecting| !collecting.is_closed()) {
            return;
        }
        let garbage_collection = GarbageCollection {
            listing: listing.clone(),
            image,
            series: Arc::clone(&self.series),
            number: self.gc_number,
        };
        let (collecting, cancelled) = oneshot::channel();
        // The receiver lives as long as this task.
        drop(self.collections.send((garbage_collection, cancelled)));
        self.collecting = Some(collecting);
        self.collected_at = date;
        self.gc_number += 1;
    }

    /// Returns the time after which an incremental series ends. Its incremental segments must not
    /// keep deleted records much longer than backups do.
    fn series_duration(&self) -> Duration {
        let config = self.backups.node.config();
        let shortest = config.remote.backup_interval.saturating_mul(SERIES_INTERVALS_MIN);
        config.remote.backup_keep.max(shortest).min(SERIES_DURATION)
    }

    fn must_end(&self, series: &IncrementalSeries) -> bool {
        let image = self.backups.node.image();
        let prefix = IncrementalSegmentName::prefix(series.id);
        series.began.elapsed() >= self.series_duration()
            // All its later backups would need the damaged incremental segment too.
            || image.remote().damage().objects().any(|key| key.starts_with(&prefix))
            // Retention may now delete records early. The last backup of the incremental series
            // keeps them.
            || series.has_clock_jumped(self.backups.node.date())
    }

    /// Takes a backup, unless the last one is still current.
    async fn back_up(
        &mut self,
        series: &mut IncrementalSeries,
        listing: &Listing,
    ) -> Result<(), ApiError> {
        let backups = Arc::clone(&self.backups);
        let date = backups.node.date();
        let image = backups.node.image();
        let probed = Attempt::new(&backups).probe().await;
        let is_current = |last: &Written| {
            last.name.kind == BackupKind::Consistent
                && probed.as_ref().is_some_and(|now| last.probed.as_ref() == Some(now))
                && listing.ends_with(&last.name)
                && backups.node.image().differs_only_in_series(&last.image)
        };
        if self.must_end(series) {
            *series = IncrementalSeries::new(&backups);
            for last in self.written.iter_mut() {
                last.probed = None;
            }
        } else if self.written.as_ref().is_some_and(is_current) {
            *backups.current_at.lock() = Some(date);
            return Ok(());
        }
        let (backup_generation, assembly) = self.assemble(series).await?;
        let kind = assembly.kind();
        let flaw = assembly.inconsistency().map(str::to_owned);
        let previous = if assembly.has_gaps() { self.previous(listing).await? } else { None };
        let finish = move || assembly.finish(&previous.unwrap_or_default());
        let mut backup = compute(&backups, finish).await?;
        backup.defaults = Some(retention_defaults(&backups.node.config()));
        self.check_incremental_segments(series, &backup).await?;
        let name = backup_generation.write(&backups, &self.bucket, kind, backup).await?;
        self.record_outcome(listing, flaw, date);
        self.written = Some(Written { name, image, probed });
        Ok(())
    }

    /// Makes attempts until one is consistent, or is the last.
    async fn assemble(
        &self,
        series: &mut IncrementalSeries,
    ) -> Result<(BackupGeneration, Assembly), ApiError> {
        let backups = &self.backups;
        let mut attempts = 0;
        loop {
            let mut attempt = Attempt::new(backups);
            attempt.snapshot().await;
            let backup_generation = series.next_generation(backups).await?;
            let assembly = attempt.assemble(&backup_generation).await?;
            attempts += 1;
            if assembly.inconsistency().is_none() || attempts == ATTEMPTS {
                return Ok((backup_generation, assembly));
            }
            sleep(ATTEMPT_PAUSE.min(backups.node.config().remote.backup_interval)).await;
        }
    }

    /// Reads the previous backup of this cluster. A damaged one must not prevent its successor, so
    /// it counts as none.
    async fn previous(&self, listing: &Listing) -> Result<Option<Backup>, ApiError> {
        let image = self.backups.node.image();
        let last = self.written.as_ref().map(|last| &last.name);
        // A claimed backup may have other records at the same offsets.
        let name = last.filter(|name| listing.ends_with(name)).or_else(|| {
            listing
                .restorable(image.remote())
                .find(|name| image.cluster_id() == Some(&name.cluster_id))
        });
        let Some(name) = name else { return Ok(None) };
        match listing.read(&self.backups, &self.bucket, name, Retries::NONE).await? {
            Read::Intact(backup) => Ok(Some(backup)),
            Read::Damaged | Read::Expired => Ok(None),
        }
    }

    /// Checks that the store has the incremental segments of this incremental series. All its later
    /// backups would name a missing one too, so a new incremental series begins.
    async fn check_incremental_segments(
        &self,
        series: &mut IncrementalSeries,
        backup: &Backup,
    ) -> Result<(), ApiError> {
        let mut missing = BTreeSet::from_iter(
            backup
                .incremental_segments
                .iter()
                .filter(|incremental_segment| incremental_segment.series == series.id),
        );
        if missing.is_empty() {
            return Ok(());
        }
        let prefix = IncrementalSegmentName::prefix(series.id);
        for object in Pages::new(&*self.bucket, &prefix, Retries::NONE)
            .collect()
            .await
            .map_err(store_failed)?
        {
            if let Some(incremental_segment) = IncrementalSegmentName::parse(&object.key)
                .filter(|incremental_segment| incremental_segment.bytes == object.bytes)
            {
                missing.remove(&incremental_segment);
            }
        }
        let Some(first) = missing.first() else { return Ok(()) };
        *series = IncrementalSeries::new(&self.backups);
        warn!(
            incremental_segment = %first.key(), broker = %first.node,
            "the store lacks an object that a broker has written; check that all brokers use the same store, and nothing else deletes there"
        );
        let found = missing
            .iter()
            .map(|incremental_segment| DamagedItem::Object(incremental_segment.key()))
            .collect();
        self.backups.partitions.report_damage(ReportDamage { found, cleared: Vec::new() }).await?;
        Err(ApiError::new(ErrorCode::KafkaStorageError, "an incremental segment is missing"))
    }

    /// Updates the age of the newest consistent backup, and logs a change of the kind.
    fn record_outcome(&self, listing: &Listing, flaw: Option<String>, began: TimestampMs) {
        let mut current_at = self.backups.current_at.lock();
        let last = self.written.as_ref().map(|last| last.name.kind);
        let Some(reason) = flaw else {
            *current_at = Some(began);
            if last == Some(BackupKind::Inconsistent) {
                info!("the backups are consistent again");
            }
            return;
        };
        if last.is_none() {
            let image = self.backups.node.image();
            let mut older = listing.restorable(image.remote());
            let newest = older.find(|name| name.kind == BackupKind::Consistent);
            *current_at = newest.map(|name| name.time).or(*current_at);
        }
        if last != Some(BackupKind::Inconsistent) {
            warn!(%reason, "the backup is inconsistent; a restore prefers the last consistent one");
        }
    }

    /// Deletes some of the expired backups. Later backup generations delete the others, and retry
    /// those that fail.
    async fn expire(&self, listing: &Listing) {
        let date = self.backups.node.peers.trusted_date();
        let keep = self.backups.node.config().remote.backup_keep;
        let series_min = usize::try_from(keep.as_millis() / self.series_duration().as_millis())
            .unwrap_or(usize::MAX);
        let expired = listing.expired(self.backups.node.image().remote(), date, keep, series_min);
        let keys = Vec::from_iter(expired.iter().take(REQUESTS_MAX).map(|name| name.key()));
        join_all(keys.iter().map(|key| self.bucket.delete(key))).await;
    }
}

impl Drop for BackupCoordinator {
    fn drop(&mut self) {
        *self.backups.current_at.lock() = None;
        self.backups.failed_collections.store(0, Ordering::Relaxed);
    }
}
