//! The garbage collection: checks that the store has all objects that are needed, and deletes the
//! others. No other code deletes remote segments and incremental segments.
//!
//! Retention and the purge of a topic only remove remote segments from the metadata. Their objects
//! stay until the backups that refer to them have expired, and are then deleted here. That is
//! `remote.backup.keep.ms`, plus up to one incremental series and one `remote.gc.interval.ms`,
//! after the log start offset has passed an object's *last* record. It is longer if no consistent
//! backup is taken meanwhile, because only those replace the older ones. A backup with a wrong
//! checksum keeps no object.
//!
//! It is a mark-and-sweep collector, whose roots are the metadata and the backups. Leaders upload
//! and the backup coordinator takes backups while it runs, so its steps must keep their order:
//!
//! 1. Read the backups. With the metadata, they give the *live set*: the objects that are needed.
//! 2. List the remote segments and the incremental segments, page by page. Check the length of each
//!    one that is needed, and *scrub* some: read all their bytes. The others are candidates for
//!    deletion.
//! 3. Report the damage, which is whatever is needed and has no intact object.
//! 4. While the backup coordinator takes no backup, list the backups again, and add the new ones to
//!    the live set. The store lists each PUT that has completed. A restore writes an empty backup
//!    before it needs an object, so it shows up here as a foreign backup. A rehearsal writes none.
//! 5. Commit a backup generation, which ends all other incremental series: their backup
//!    coordinators see the gap in the numbers at their next generation, and begin new series. The
//!    generation's image comes after step 2, so it knows every leader and incremental series that
//!    has written a candidate. Stop if a backup is foreign, or another incremental series has had a
//!    backup generation.
//! 6. Delete the candidates that neither that image, nor a backup, nor the current incremental
//!    series needs.
//!
//! Nothing can come to need such a candidate later:
//!
//! - A leader can commit a remote segment only in the leader epoch in which it has uploaded it.
//!   Step 6 spares those that a current leader may still commit.
//! - A backup that begins later is taken from the image of step 5, or from a newer one, because
//!   each broker first waits until its metadata has the last backup generation. If it has gaps, it
//!   fills them from a backup in the live set.
//! - An incremental series that has ended never continues.
//! - A restore that begins after step 4 reads a backup in the live set, or a later one.
//!
//! So the last step may take any time, and no step depends on a clock. A read in progress protects
//! no object: it fails like the read of a missing one.
//!
//! One case is not covered, because the store cannot fence a PUT: a backup whose snapshot precedes
//! step 5 may arrive after step 4, if another broker takes it or its request has timed out. It may
//! refer to objects that step 6 deletes. A restore then refuses it as incomplete, and the next
//! backup supersedes it.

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

use super::backup_generation::{BackupGeneration, IncrementalSeries};
use super::listing::Listing;
use super::live_set::LiveSet;
use super::{Backups, REQUESTS_MAX, compute, store_failed};
use crate::logs::remote::Remote;
use crate::logs::remote::damage::{Integrity, ObjectName};

/// The most objects that one garbage collection deletes. They take 10 MB; later garbage collections
/// find the others.
const CANDIDATES_MAX: usize = 100_000;

/// The number of attempts at steps 4 and 5. They are repeated as a whole, because backups wait
/// during them, and would also wait for the retries of single requests.
const ATTEMPTS: usize = 10;

/// The pause between two of those attempts.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The backup coordinator's input for one garbage collection.
pub(super) struct GarbageCollection {
    /// The backups when the garbage collection was requested.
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
    /// The listed objects that were not in the live set.
    candidates: Vec<ObjectName>,
}

/// The result of steps 4 and 5.
struct ReadBarrier {
    /// The backups that existed when the generation was committed.
    listing: Listing,
    generation: BackupGeneration,
}

/// Returns the number of whole intervals since 1970. A garbage collection is due when it changes,
/// so that restarts do not put it off.
pub(super) fn interval_number(wall_time: TimestampMs, interval: Duration) -> u64 {
    let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).max(1);
    wall_time.get().unsigned_abs() / interval_ms
}

/// Runs the requested garbage collections, one at a time.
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
        // Steps 1 and 2.
        let mut marked = self.mark(backups, remote).await?;

        // Step 3.
        let report = marked.damage_report(self.image.remote().damage());
        backups.partitions.report_damage(report).await?;

        // This only saves work. The check that protects other clusters is in step 5.
        if marked.candidates.is_empty() || !self.listing.allows_gc(self.image.remote()) {
            return Ok(());
        }

        // Steps 4 and 5.
        let mut attempts = 1;
        let barrier = loop {
            match self.check_other_writers(backups, remote, &mut marked.live_set).await {
                Ok(barrier) => break barrier,
                // Only a failure of the store may be transient. The lock on the series is free
                // during the pause, so backups continue.
                Err(error) if error.code == ErrorCode::KafkaStorageError && attempts < ATTEMPTS => {
                    attempts += 1;
                }
                Err(error) => return Err(error),
            }
            sleep(ATTEMPT_PAUSE).await;
        };

        // Step 6.
        let garbage = compute(backups, move || marked.into_garbage(&barrier)).await?;
        delete(&*remote.bucket, &garbage).await
    }

    /// Step 1. Returns the objects that the metadata and the own backups need.
    async fn read_live_set(&self, backups: &Backups, remote: &Remote) -> Result<LiveSet, ApiError> {
        let image = Arc::clone(&self.image);
        let mut live_set = LiveSet::default();
        live_set.remote_segments =
            compute(backups, move || image.remote().offset_ranges().collect()).await?;
        for name in self.listing.backups().keys() {
            // The damage of a foreign backup is not this cluster's to report. It prevents all
            // deletions in step 5.
            if name.is_own(self.image.remote()) {
                live_set.add(backups, &remote.bucket, &self.listing, name, Retries::MANY).await?;
            }
        }
        Ok(live_set)
    }

    /// Steps 1 and 2.
    async fn mark(&self, backups: &Backups, remote: &Remote) -> Result<MarkResult, ApiError> {
        let live_set = self.read_live_set(backups, remote).await?;
        // Everything that is needed counts as missing until the listing shows an intact object.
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
                    if !marked.live_set.contains(&name) {
                        marked.add_candidate(name, &self.image);
                        continue;
                    }
                    // A needed object that fails these checks is reported, but never deleted.
                    if name.allows_length(length)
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
        let (was_damaged, identity) = match &name {
            ObjectName::RemoteSegment(name) => {
                let offsets = RemoteOffsetRange::of_remote_segment(name);
                let segment = &name.remote_segment;
                let was_damaged = damage.remote_segments().overlaps(offsets);
                (was_damaged, (segment.epoch_range.number, segment.first.get()))
            }
            ObjectName::IncrementalSegment(name) => {
                (damage.has_object(&name.key()), (name.number, 0))
            }
        };
        // The objects are hashed into one slot for each collection of a scrub interval. So each
        // is read once in that interval, without a record of when it was read last.
        let config = backups.node.config();
        let collections =
            config.remote.scrub_interval.as_millis() / config.remote.gc_interval.as_millis();
        let slots = collections.max(1) as u64;
        let slot = BuildHasherDefault::<DefaultHasher>::default().hash_one(identity) % slots;
        let is_due = slot == self.number % slots;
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

    /// Steps 4 and 5. Completes the live set, or fails if another broker or cluster may need
    /// objects that it lacks.
    async fn check_other_writers(
        &self,
        backups: &Backups,
        remote: &Remote,
        live_set: &mut LiveSet,
    ) -> Result<ReadBarrier, ApiError> {
        // While this is locked, this broker writes no backup that the listing could miss.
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
        let generation = series.next_generation(backups).await?;
        // The series changes if another backup coordinator has committed a generation. It may have
        // written backups since the listing.
        if generation.series != own_series {
            let message = "another broker has taken backups meanwhile";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        if !listing.allows_gc(generation.image.remote()) {
            let message = "the store has a backup of another cluster, or none of this one; see `sapwood cluster backups`";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        Ok(ReadBarrier { listing, generation })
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
    /// Records an object that is not in the live set.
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

    /// Records that a needed object is not missing.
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
    /// It leaves the damage that leaders have reported since then unchanged.
    fn damage_report(&self, known: &Damage) -> ReportDamage {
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

    /// Step 6. Returns the candidates that nothing needs after steps 4 and 5.
    fn into_garbage(self, ReadBarrier { listing, generation }: &ReadBarrier) -> Vec<ObjectName> {
        let metadata = generation.image.remote();
        assert!(self.candidates.len() <= CANDIDATES_MAX, "one collection deletes a bounded number");
        assert!(listing.allows_gc(metadata), "another cluster may need the candidates");
        assert!(
            metadata.backup_generation(generation.series).is_some(),
            "the image must include the generation, and so be newer than the candidates"
        );
        for backup in listing.backups().keys() {
            assert!(self.live_set.has_read(backup), "{} may need a candidate", backup.key());
        }

        let mut garbage = Vec::new();
        for name in self.candidates {
            // The live set has grown since step 2, by the backups that step 4 has read.
            if self.live_set.contains(&name) || is_in_use(&name, generation) {
                continue;
            }
            match &name {
                ObjectName::RemoteSegment(segment) => {
                    let is_committed = metadata.contains(segment);
                    assert!(!is_committed, "{} may be the only copy of its records", name.key());
                }
                ObjectName::IncrementalSegment(segment) => {
                    assert_ne!(segment.series, generation.series, "the next backup may need it");
                }
            }
            garbage.push(name);
        }
        garbage
    }
}

/// Returns whether a log, or a backup that is still to be written, may need an object.
fn is_in_use(name: &ObjectName, generation: &BackupGeneration) -> bool {
    let image = &generation.image;
    match name {
        ObjectName::RemoteSegment(segment) => image.needs_remote_segment(segment),
        ObjectName::IncrementalSegment(segment) => {
            // The next backup of the current series shares the objects of the earlier ones.
            let is_current = segment.series == generation.series;
            // An incremental series that the metadata does not know is another cluster's.
            let is_foreign = image.remote().backup_generation(segment.series).is_none();
            is_current || is_foreign
        }
    }
}

/// Deletes objects. It gives up if the store deletes none of a group; the next garbage collection
/// finds the rest again.
async fn delete(store: &dyn Store, garbage: &[ObjectName]) -> Result<(), ApiError> {
    let mut deleted_total = 0;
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
        deleted_total += deleted;
    }
    if deleted_total > 0 {
        info!(objects = deleted_total, "deleted unneeded objects from the store");
    }
    Ok(())
}
