//! The backup coordinator: the live broker with the lowest id takes the backups, deletes the
//! expired ones, and starts the garbage collections.
//!
//! There is no election, so two brokers may briefly both have the role. Each writes an incremental
//! series of its own, and a garbage collection stops if the other broker has committed a backup
//! generation since this broker's last one. It does not notice any other unfinished backup of that
//! broker.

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

use super::attempt::{Attempt, Responses};
use super::backup_generation::{BackupGeneration, IncrementalSeries};
use super::garbage_collection::{self, CollectionRequest, GarbageCollection};
use super::listing::{Listing, ReadResult};
use super::{Backups, REQUESTS_MAX, compute, retention_defaults, store_failed};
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
    last_backup: Option<LastBackup>,
    /// The time at which the next backup is due.
    next_backup_at: Instant,
    /// The time at which the last garbage collection was started.
    collected_at: TimestampMs,
    /// The number of the next garbage collection.
    gc_number: u64,
    /// The queue of the task that runs the garbage collections.
    collections: mpsc::UnboundedSender<CollectionRequest>,
    /// Closed once the last garbage collection has ended. Dropping it cancels that garbage
    /// collection.
    collecting: Option<oneshot::Sender<()>>,
}

/// The last backup of this backup coordinator.
struct LastBackup {
    name: BackupName,
    /// The image from before its snapshot. That of its backup generation may have remote segments
    /// which the backup does not include yet, such as the copy that has replaced a damaged one.
    image: Arc<Image>,
    /// The change counters of all brokers before its snapshot. Without them, it is never current.
    change_counters: Option<Responses>,
}

impl BackupCoordinator {
    pub(super) fn new(
        backups: &Arc<Backups>,
        bucket: &Arc<Bucket>,
        collections: mpsc::UnboundedSender<CollectionRequest>,
    ) -> Self {
        let node = &backups.node;
        // The previous backup coordinator was active until the last generation. Until this one has
        // taken a backup, that is the best estimate of the age of the newest one.
        let last_generation = node.image().remote().last_generation();
        let last_active_at = last_generation.map_or(node.wall_time(), |generation| generation.time);
        *backups.up_to_date_at.lock() = Some(last_active_at);
        let gc_interval = node.config().remote.gc_interval;
        Self {
            backups: Arc::clone(backups),
            bucket: Arc::clone(bucket),
            series: Arc::new(Mutex::new(IncrementalSeries::new(backups))),
            last_backup: None,
            next_backup_at: Instant::now(),
            collected_at: last_active_at,
            gc_number: garbage_collection::interval_number(node.wall_time(), gc_interval),
            collections,
            collecting: None,
        }
    }

    /// Returns the time until there may be work.
    pub(super) fn time_until_due(&self) -> Duration {
        let until_backup = self.next_backup_at.saturating_duration_since(Instant::now());
        until_backup.min(self.backups.node.config().remote.gc_interval)
    }

    /// Does the work that is due. The listing must be fresh.
    pub(super) async fn work(&mut self, listing: &Listing) -> Result<(), ApiError> {
        let now = Instant::now();
        let image = self.backups.node.image();
        let config = self.backups.node.config();
        if !listing.allows_backup(&image) {
            return Ok(());
        }
        let series = Arc::clone(&self.series);
        // Brokers upload nothing until they see an own backup, so the first one must be empty.
        if !listing.has_own(image.remote()) {
            let generation = series.lock().await.next_generation(&self.backups).await?;
            return generation.write_empty_backup(&self.backups, &self.bucket).await;
        }
        self.start_gc_if_due(listing, image);
        if now >= self.next_backup_at {
            Box::pin(self.back_up(&mut *series.lock().await, listing)).await?;
            self.next_backup_at = now + config.remote.backup_interval;
            // The listing lacks the new backup. So the previous one stays for another backup
            // generation. A broker whose metadata lags treats the new one as foreign, and would
            // stop its uploads if it saw no own backup.
            self.delete_expired(listing).await;
        }
        Ok(())
    }

    /// Starts a garbage collection if one is due, and the last one has ended.
    fn start_gc_if_due(&mut self, listing: &Listing, image: Arc<Image>) {
        let mut interval = self.backups.node.config().remote.gc_interval;
        if !image.remote().damaged_partitions().is_empty() {
            interval = interval.min(DAMAGE_GC_INTERVAL);
        }
        let wall_time = self.backups.node.wall_time();
        let is_due = garbage_collection::interval_number(wall_time, interval)
            != garbage_collection::interval_number(self.collected_at, interval);
        let is_running = self.collecting.as_ref().is_some_and(|collecting| !collecting.is_closed());
        if !is_due || is_running {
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
        self.collected_at = wall_time;
        self.gc_number += 1;
    }

    /// Returns the time after which an incremental series ends. Its incremental segments must not
    /// keep deleted records much longer than backups do.
    fn series_duration(&self) -> Duration {
        let config = self.backups.node.config();
        let shortest = config.remote.backup_interval.saturating_mul(SERIES_INTERVALS_MIN);
        config.remote.backup_keep.max(shortest).min(SERIES_DURATION)
    }

    /// Returns whether the next backup must begin a new incremental series.
    fn must_end(&self, series: &IncrementalSeries) -> bool {
        let image = self.backups.node.image();
        if series.began.elapsed() >= self.series_duration() {
            return true;
        }
        // All later backups of the series would need a damaged incremental segment too.
        let prefix = IncrementalSegmentName::prefix(series.id);
        if image.remote().damage().objects().any(|key| key.starts_with(&prefix)) {
            return true;
        }
        // After a jump of the clock, retention may delete records early. The last backup of a
        // series is kept for longer than the others, and still has them.
        series.has_clock_jumped(self.backups.node.wall_time())
    }

    /// Returns whether a new backup would have the same content as the last one.
    fn is_last_backup_current(
        &self,
        listing: &Listing,
        change_counters: Option<&Responses>,
    ) -> bool {
        let (Some(last), Some(change_counters)) = (&self.last_backup, change_counters) else {
            return false;
        };
        last.name.kind == BackupKind::Consistent
            && last.change_counters.as_ref() == Some(change_counters)
            && listing.ends_with(&last.name)
            && self.backups.node.image().differs_only_in_series(&last.image)
    }

    /// Takes a backup, unless the last one is still current.
    async fn back_up(
        &mut self,
        series: &mut IncrementalSeries,
        listing: &Listing,
    ) -> Result<(), ApiError> {
        let backups = Arc::clone(&self.backups);
        // These are read before the snapshot, so that any change during it causes another backup.
        let wall_time = backups.node.wall_time();
        let image = backups.node.image();
        let change_counters = Attempt::new(&backups).check_for_changes().await;

        if self.must_end(series) {
            *series = IncrementalSeries::new(&backups);
            // The new series needs a backup even if this one fails, and the cluster stays idle.
            if let Some(last) = &mut self.last_backup {
                last.change_counters = None;
            }
        } else if self.is_last_backup_current(listing, change_counters.as_ref()) {
            *backups.up_to_date_at.lock() = Some(wall_time);
            return Ok(());
        }

        let (generation, assembly) = self.assemble(series).await?;
        let kind = assembly.kind();
        let inconsistency = assembly.inconsistency().map(str::to_owned);

        // The partitions and coordinators without a report are taken from the previous backup.
        let previous = if assembly.has_gaps() { self.read_previous(listing).await? } else { None };
        let finish = move || assembly.finish(&previous.unwrap_or_default());
        let mut backup = compute(&backups, finish).await?;
        backup.defaults = Some(retention_defaults(&backups.node.config()));

        // The backup is written last, so all objects that it refers to are already in the store.
        assert_eq!(generation.series, series.id, "the check must cover the series of the backup");
        self.check_incremental_segments(series, &backup).await?;
        let name = generation.write(&backups, &self.bucket, kind, backup).await?;

        self.record_outcome(listing, inconsistency, wall_time);
        self.last_backup = Some(LastBackup { name, image, change_counters });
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
            // The generation comes after the snapshot, so its image has every topic and every
            // change of leader that the snapshot has seen.
            let generation = series.next_generation(backups).await?;
            let assembly = attempt.assemble(&generation).await?;
            attempts += 1;
            if assembly.inconsistency().is_none() || attempts == ATTEMPTS {
                return Ok((generation, assembly));
            }
            sleep(ATTEMPT_PAUSE.min(backups.node.config().remote.backup_interval)).await;
        }
    }

    /// Reads the previous backup of this cluster. A damaged one must not prevent its successor, so
    /// it counts as none.
    async fn read_previous(&self, listing: &Listing) -> Result<Option<Backup>, ApiError> {
        let image = self.backups.node.image();
        let name = match &self.last_backup {
            Some(last) if listing.ends_with(&last.name) => Some(&last.name),
            // A backup that was claimed from another cluster may have other records at the same
            // offsets, so the cluster id must match.
            _ => listing
                .restorable(image.remote())
                .find(|name| image.cluster_id() == Some(&name.cluster_id)),
        };
        let Some(name) = name else { return Ok(None) };
        match listing.read(&self.backups, &self.bucket, name, Retries::NONE).await? {
            ReadResult::Intact(backup) => Ok(Some(backup)),
            ReadResult::Damaged | ReadResult::Expired => Ok(None),
        }
    }

    /// Checks that the store has the backup's incremental segments of the current series. If one is
    /// missing, all later backups of the series would refer to it too, so a new series begins.
    async fn check_incremental_segments(
        &self,
        series: &mut IncrementalSeries,
        backup: &Backup,
    ) -> Result<(), ApiError> {
        let mut missing = BTreeSet::new();
        for segment in &backup.incremental_segments {
            if segment.series == series.id {
                missing.insert(segment);
            }
        }
        if missing.is_empty() {
            return Ok(());
        }

        let prefix = IncrementalSegmentName::prefix(series.id);
        let objects = Pages::new(&*self.bucket, &prefix, Retries::NONE).collect().await;
        for object in objects.map_err(store_failed)? {
            // An object with another length than its name says counts as missing.
            if let Some(segment) = IncrementalSegmentName::parse(&object.key)
                && segment.bytes == object.bytes
            {
                missing.remove(&segment);
            }
        }
        let Some(first) = missing.first() else { return Ok(()) };

        *series = IncrementalSeries::new(&self.backups);
        warn!(
            incremental_segment = %first.key(), broker = %first.node,
            "the store lacks an object that a broker has written; check that all brokers use the same store, and nothing else deletes there"
        );
        let found = missing.iter().map(|segment| DamagedItem::Object(segment.key())).collect();
        self.backups.partitions.report_damage(ReportDamage { found, cleared: Vec::new() }).await?;
        Err(ApiError::new(ErrorCode::KafkaStorageError, "an incremental segment is missing"))
    }

    /// Updates the age of the newest consistent backup, and logs a change of the kind.
    fn record_outcome(&self, listing: &Listing, inconsistency: Option<String>, began: TimestampMs) {
        let mut up_to_date_at = self.backups.up_to_date_at.lock();
        let last = self.last_backup.as_ref().map(|last| last.name.kind);
        let Some(reason) = inconsistency else {
            *up_to_date_at = Some(began);
            if last == Some(BackupKind::Inconsistent) {
                info!("the backups are consistent again");
            }
            return;
        };
        // The estimate from `new` may stand for an inconsistent backup, so correct it.
        if last.is_none() {
            let image = self.backups.node.image();
            let mut older = listing.restorable(image.remote());
            let newest = older.find(|name| name.kind == BackupKind::Consistent);
            *up_to_date_at = newest.map(|name| name.time).or(*up_to_date_at);
        }
        if last != Some(BackupKind::Inconsistent) {
            warn!(%reason, "the backup is inconsistent; a restore prefers the last consistent one");
        }
    }

    /// Deletes some of the expired backups. Later calls delete the others, and retry those that
    /// fail. The objects that only they have needed are left to the garbage collection.
    async fn delete_expired(&self, listing: &Listing) {
        let node = &self.backups.node;
        let wall_time = node.peers.trusted_wall_time();
        let keep = node.config().remote.backup_keep;
        // The number of series that last about as long as `keep`.
        let series_min = keep.as_millis() / self.series_duration().as_millis();
        let series_min = usize::try_from(series_min).unwrap_or(usize::MAX);

        let mut keys = Vec::new();
        {
            let image = node.image();
            let remote = image.remote();
            let newest = listing.restorable(remote).next();
            for name in
                listing.expired(remote, wall_time, keep, series_min).into_iter().take(REQUESTS_MAX)
            {
                assert!(name.is_own(remote), "{} belongs to another cluster", name.key());
                assert_ne!(Some(name), newest, "the newest restorable backup never expires");
                keys.push(name.key());
            }
        }
        join_all(keys.iter().map(|key| self.bucket.delete(key))).await;
    }
}

impl Drop for BackupCoordinator {
    fn drop(&mut self) {
        *self.backups.up_to_date_at.lock() = None;
        self.backups.failed_collections.store(0, Ordering::Relaxed);
    }
}
