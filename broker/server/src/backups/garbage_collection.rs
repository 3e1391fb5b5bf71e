//! The garbage collection: checks that the store has all objects that are needed, and deletes the
//! others. No other code deletes remote segments and incremental segments.
//!
//! It is a mark-and-sweep collector, whose roots are the metadata and the backups. It runs beside
//! the backups. Its steps must keep their order:
//!
//! 1. Read the backups. With the metadata, they tell which objects are needed.
//! 2. List the remote segments and the incremental segments, page by page. Check the length of each
//!    one that is needed, and *scrub* some: read all their bytes. The others are candidates for
//!    deletion.
//! 3. Report the damage, which is whatever is needed and has no intact object.
//! 4. While the backup coordinator takes no backup, list the backups again, and read the new ones.
//!    A cluster that was restored meanwhile shows up here before it needs an object.
//! 5. Commit a backup generation, which ends all other incremental series. Its image comes after
//!    step 2, so it knows every leader and incremental series that has written a candidate. Stop if
//!    a backup is foreign, or another incremental series has had a backup generation.
//! 6. Delete the candidates that neither that image, nor a backup, nor the current incremental
//!    series needs.
//!
//! Garbage stays garbage, so the last step may take any time. No step depends on a clock.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::{Damage, DamagedItem, Image, RemoteOffsetRange, RemoteOffsetRanges};
use futures::FutureExt;
use futures::future::join_all;
use platform::{Object, Pages, Retries, Store};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::{
    INCREMENTAL_SEGMENTS_PREFIX, IncrementalSegmentName, REMOTE_SEGMENTS_PREFIX,
};
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::sleep;
use tracing::{info, warn};

use super::Backups;
use super::backup_generation::{BackupGeneration, IncrementalSeries};
use super::listing::Listing;
use super::needs::LiveSet;
use super::{REQUESTS_MAX, compute, store_failed};
use crate::logs::remote::Remote;
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The most objects that one garbage collection deletes. They take 10 MB; later garbage collections
/// find the others.
const CANDIDATES_MAX: usize = 100_000;

/// The number of attempts at steps 4 and 5. A backup would wait for a retry within them.
const ATTEMPTS: usize = 10;

/// The pause between two of those attempts.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The backup coordinator's input for one garbage collection.
pub(super) struct GarbageCollection {
    pub(super) listing: Listing,
    /// All backups that the listing lacks are taken from this image, or a later one.
    pub(super) image: Arc<Image>,
    /// The backup coordinator holds the lock while it takes a backup.
    pub(super) series: Arc<Mutex<IncrementalSeries>>,
    /// Consecutive garbage collections have consecutive numbers, and so scrub different objects.
    pub(super) number: u64,
}

/// A garbage collection, and a channel that its backup coordinator closes to cancel it. The garbage
/// collection closes it when it has ended.
pub(super) type CollectionRequest = (GarbageCollection, oneshot::Receiver<()>);

/// The result of steps 1 and 2.
#[derive(Debug)]
struct MarkResult {
    live_set: LiveSet,
    /// The needed offsets and incremental segments for which no intact object has turned up.
    missing_remote_segments: RemoteOffsetRanges,
    missing_incremental_segments: BTreeSet<IncrementalSegmentName>,
    candidates: Vec<ObjectName>,
}

/// Returns the number of whole intervals since 1970. A garbage collection is due when it changes,
/// so that restarts do not put it off.
pub(super) fn interval_number(date: TimestampMs, interval: Duration) -> u64 {
    let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).max(1);
    date.get().unsigned_abs() / interval_ms
}

/// Carries out one garbage collection after the other.
pub(super) async fn serve(
    backups: &Backups,
    remote: &Remote,
    mut requests: mpsc::UnboundedReceiver<CollectionRequest>,
) {
    while let Some((garbage_collection, mut cancelled)) = requests.recv().await {
        let collected = tokio::select! {
            biased;
            _ = &mut cancelled => continue,
            collected = Box::pin(garbage_collection.run(backups, remote)) => collected,
        };
        let failed_collections = &backups.failed_collections;
        if let Err(error) = collected {
            warn!(error = %error.message, "the garbage collection has stopped");
            failed_collections.fetch_add(1, Ordering::Relaxed);
        } else {
            failed_collections.store(0, Ordering::Relaxed);
        }
    }
}

impl GarbageCollection {
    async fn run(&self, backups: &Backups, remote: &Remote) -> Result<(), ApiError> {
        let mut marked = self.mark(backups, remote).await?;
        let report = marked.findings(self.image.remote().damage());
        backups.partitions.report_damage(report).await?;
        // This only saves work. The check that protects other clusters is in step 5.
        if marked.candidates.is_empty() || !self.listing.allows_gc(self.image.remote()) {
            return Ok(());
        }
        let mut attempts = 1;
        let backup_generation = loop {
            match self.fence_other_writers(backups, remote, &mut marked.live_set).await {
                Ok(backup_generation) => break backup_generation,
                // Only a failure of the store may pass by itself. The lock is free meanwhile.
                Err(error) if error.code == ErrorCode::KafkaStorageError && attempts < ATTEMPTS => {
                    attempts += 1;
                }
                Err(error) => return Err(error),
            }
            sleep(ATTEMPT_PAUSE).await;
        };
        let garbage = compute(backups, move || marked.garbage(&backup_generation)).await?;
        delete(&*remote.bucket, &garbage).await
    }

    /// Steps 1 and 2.
    async fn mark(&self, backups: &Backups, remote: &Remote) -> Result<MarkResult, ApiError> {
        let image = Arc::clone(&self.image);
        let mut live_set = LiveSet::default();
        live_set.remote_segments =
            compute(backups, move || image.remote().offset_ranges().collect()).await?;
        for name in self.listing.backups().keys().filter(|name| name.is_own(self.image.remote())) {
            live_set.add(backups, &remote.bucket, &self.listing, name, Retries::MANY).await?;
        }
        let mut marked = MarkResult {
            missing_remote_segments: live_set.remote_segments.clone(),
            missing_incremental_segments: live_set.incremental_segments.clone(),
            live_set,
            candidates: Vec::new(),
        };
        for prefix in [REMOTE_SEGMENTS_PREFIX, INCREMENTAL_SEGMENTS_PREFIX] {
            let mut pages = Pages::new(&*remote.bucket, prefix, Retries::MANY);
            while let Some(page) = pages.next_page().await.map_err(store_failed)? {
                for (name, length) in compute(backups, move || parse(&page)).await? {
                    if !marked.live_set.has(&name) {
                        marked.add_candidate(name, &self.image);
                    } else if name.allows_length(length)
                        && self.passes_scrub(backups, remote, name).await?
                    {
                        marked.record_intact(&name);
                    }
                }
            }
        }
        Ok(marked)
    }

    /// Returns `false` if an object is read and found damaged. It is read if it is due, or if it
    /// was damaged: an operator may have put it back.
    async fn passes_scrub(
        &self,
        backups: &Backups,
        remote: &Remote,
        name: ObjectName,
    ) -> Result<bool, ApiError> {
        let damage = self.image.remote().damage();
        let was_damaged;
        let identity;
        match &name {
            ObjectName::RemoteSegment(name) => {
                let offsets = RemoteOffsetRange::of_remote_segment(name);
                let segment = &name.remote_segment;
                was_damaged = damage.remote_segments().overlaps(offsets);
                identity = (segment.epoch_range.number, segment.first.get());
            }
            ObjectName::IncrementalSegment(name) => {
                was_damaged = damage.has_object(&name.key());
                identity = (name.number, 0);
            }
        }
        // The objects are hashed into one bucket for each collection of a scrub interval. So each
        // is read once in that interval, without a record of when it was read last.
        let config = backups.node.config();
        let collections =
            config.remote.scrub_interval.as_millis() / config.remote.gc_interval.as_millis();
        let buckets = collections.max(1) as u64;
        let bucket = BuildHasherDefault::<DefaultHasher>::default().hash_one(identity) % buckets;
        let is_due = bucket == self.number % buckets;
        if !was_damaged && !is_due {
            return Ok(true);
        }
        let verified = Retries::MANY.run(|| remote.verify(&backups.partitions, name).boxed()).await;
        let Integrity::Damaged(problem) = verified.map_err(store_failed)? else { return Ok(true) };
        if !was_damaged {
            warn!(object = %name.key(), %problem, "the scrub has found a damaged object");
        }
        Ok(false)
    }

    /// Steps 4 and 5.
    async fn fence_other_writers(
        &self,
        backups: &Backups,
        remote: &Remote,
        live_set: &mut LiveSet,
    ) -> Result<BackupGeneration, ApiError> {
        let mut series = self.series.lock().await;
        if !series.has_generations() {
            // Only a gap between two backup generations of this incremental series shows that
            // another one has had a backup generation.
            series.next_generation(backups).await?;
        }
        let listing = Listing::fetch(&*remote.bucket).await?;
        for name in listing.backups().keys() {
            live_set.add(backups, &remote.bucket, &listing, name, Retries::NONE).await?;
        }
        let own_series = series.id;
        let backup_generation = series.next_generation(backups).await?;
        // The series changes if another backup coordinator has committed a generation. It may have
        // written backups since the listing.
        if backup_generation.series != own_series {
            let message = "another broker has taken backups meanwhile";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        if !listing.allows_gc(backup_generation.image.remote()) {
            let message = "the store has a backup of another cluster, or none of this one; see `sapwood cluster backups`";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        Ok(backup_generation)
    }
}

/// Returns the remote segments and the incremental segments in a page, with their lengths. Objects
/// with other names are never garbage.
fn parse(page: &[Object]) -> Vec<(ObjectName, u64)> {
    let mut objects = Vec::new();
    for object in page {
        if let Some(name) = ObjectName::parse(&object.key) {
            objects.push((name, object.bytes));
        }
    }
    objects
}

impl MarkResult {
    fn add_candidate(&mut self, name: ObjectName, image: &Image) {
        // A leader writes a remote segment before it commits it. Step 6 would spare that anyway,
        // but it should not take the place of real garbage.
        if let ObjectName::RemoteSegment(segment) = &name
            && image.needs_remote_segment(segment)
        {
            return;
        }
        if self.candidates.len() < CANDIDATES_MAX {
            self.candidates.push(name);
        }
    }

    fn record_intact(&mut self, name: &ObjectName) {
        match name {
            ObjectName::RemoteSegment(segment) => {
                self.missing_remote_segments.remove(RemoteOffsetRange::of_remote_segment(segment));
            }
            ObjectName::IncrementalSegment(segment) => {
                self.missing_incremental_segments.remove(segment);
            }
        }
    }

    /// Returns the differences from the damage that was known when the garbage collection began.
    /// Later reports of leaders stand.
    fn findings(&self, known: &Damage) -> ReportDamage {
        let mut report = ReportDamage::default();
        let newly_missing = self.missing_remote_segments.without(known.remote_segments());
        for offsets in newly_missing.iter() {
            report.found.push(DamagedItem::RemoteSegments(offsets));
        }
        let repaired = known.remote_segments().without(&self.missing_remote_segments);
        for offsets in repaired.iter() {
            report.cleared.push(DamagedItem::RemoteSegments(offsets));
        }

        // Incremental segments and backups are reported by their keys.
        let mut damaged_keys = BTreeSet::new();
        for segment in &self.missing_incremental_segments {
            damaged_keys.insert(segment.key());
        }
        for backup in &self.live_set.damaged {
            damaged_keys.insert(backup.key());
        }
        for key in known.objects() {
            let is_still_damaged = damaged_keys.remove(key);
            if !is_still_damaged {
                report.cleared.push(DamagedItem::Object(key.clone()));
            }
        }
        for key in damaged_keys {
            report.found.push(DamagedItem::Object(key));
        }
        report
    }

    /// Step 6. Returns the candidates that nothing needs after this backup generation.
    fn garbage(self, backup_generation: &BackupGeneration) -> Vec<ObjectName> {
        assert!(self.candidates.len() <= CANDIDATES_MAX, "one collection deletes a bounded number");
        let mut garbage = Vec::new();
        for name in self.candidates {
            // The live set has grown since step 2, by the backups that step 4 has read.
            if self.live_set.has(&name) || is_in_use(&name, backup_generation) {
                continue;
            }
            if let ObjectName::RemoteSegment(segment) = &name {
                let is_committed = backup_generation.image.remote().contains(segment);
                assert!(!is_committed, "{} may be the only copy of its records", name.key());
            }
            garbage.push(name);
        }
        garbage
    }
}

/// Returns whether a log, or a backup that is still to be written, may need an object.
fn is_in_use(name: &ObjectName, backup_generation: &BackupGeneration) -> bool {
    let image = &backup_generation.image;
    match name {
        ObjectName::RemoteSegment(segment) => image.needs_remote_segment(segment),
        ObjectName::IncrementalSegment(segment) => {
            // The next backup of the current series shares the objects of the earlier ones.
            let is_current = segment.series == backup_generation.series;
            // An incremental series that the metadata does not know is another cluster's.
            let is_foreign = image.remote().backup_generation(segment.series).is_none();
            is_current || is_foreign
        }
    }
}

/// Deletes objects. It gives up if the store deletes none of a group; the next garbage collection
/// finds the rest again.
async fn delete(store: &dyn Store, garbage: &[ObjectName]) -> Result<(), ApiError> {
    let mut objects = 0;
    for group in garbage.chunks(REQUESTS_MAX) {
        let keys = Vec::from_iter(group.iter().map(ObjectName::key));
        let mut requests = Vec::new();
        for key in &keys {
            requests.push(Retries::MANY.run(move || store.delete(key)));
        }
        let mut results = join_all(requests).await;
        let deleted = results.iter().filter(|result| result.is_ok()).count();
        if deleted == 0 {
            return results.swap_remove(0).map_err(store_failed);
        }
        objects += deleted;
    }
    if objects > 0 {
        info!(objects, "deleted unneeded objects from the store");
    }
    Ok(())
}
