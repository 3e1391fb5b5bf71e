//! The requests of operators. Any broker handles them.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::controller::{ApiError, ClaimBackups, ReportDamage};
use engine::metadata::backup::{BackupKind, BackupName};
use engine::metadata::{DamagedItem, Image, RemoteOffsetRange, RemoteOffsetRanges};
use engine::restore::is_ancestor;
use futures::future::try_join_all;
use platform::{Pages, Retries};
use protocol::ErrorCode;
use protocol::extension::{ForeignRecords, ListedBackup};
use storage::remote::{REMOTE_SEGMENTS_PREFIX, RemoteSegmentName};
use tokio::time::timeout;

use super::backup_generation::{BackupGeneration, enable_feature};
use super::listing::{Listing, ReadResult};
use super::{Backups, REQUESTS_MAX, compute, require_bucket, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The time for which the remote segments of foreign backups are counted. A client waits for it.
const COUNT_TIMEOUT: Duration = Duration::from_secs(10);

/// Describes the backups in this broker's store, oldest first.
pub(crate) async fn list(backups: &Backups) -> Result<Vec<ListedBackup>, ApiError> {
    let bucket = require_bucket(backups)?;
    let _guard = backups.admin_lock.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let wall_time = backups.node.wall_time();
    let unrelated = BTreeSet::from_iter(listing.unrelated(image.remote()));
    let mut described = Vec::new();
    for group in Vec::from_iter(listing.backups()).chunks(REQUESTS_MAX) {
        let mut checks = Vec::new();
        for (name, _) in group {
            checks.push(is_damaged(backups, bucket, &listing, name, &image));
        }
        for (&(name, bytes), is_damaged) in group.iter().zip(try_join_all(checks).await?) {
            described.push(ListedBackup {
                key: name.key(),
                cluster_id: name.cluster_id.clone(),
                age_ms: wall_time.get().saturating_sub(name.time.get()).max(0),
                bytes: i64::try_from(*bytes).unwrap_or(i64::MAX),
                is_own: name.is_own(image.remote()),
                is_unrelated: unrelated.contains(name),
                is_consistent: name.kind == BackupKind::Consistent && !is_damaged,
                is_empty: name.kind == BackupKind::Empty,
                is_damaged,
            });
        }
    }
    Ok(described)
}

/// Returns whether known damage affects a backup. Only then does this cost a request.
async fn is_damaged(
    backups: &Backups,
    bucket: &Bucket,
    listing: &Listing,
    name: &BackupName,
    image: &Image,
) -> Result<bool, ApiError> {
    let damage = image.remote().damage();
    if damage.is_empty() || name.kind == BackupKind::Empty {
        return Ok(false);
    }
    match listing.read(backups, bucket, name, Retries::FEW).await? {
        ReadResult::Intact(backup) => Ok(damage.affects(name, &backup)),
        ReadResult::Damaged | ReadResult::Expired => Ok(true),
    }
}

/// Makes the foreign backups with these keys this cluster's, so that they expire and the
/// garbage collection resumes. Without `accepts_loss`, this cluster must have been restored from
/// them.
pub(crate) async fn claim(
    backups: &Backups,
    keys: Vec<String>,
    accepts_loss: bool,
) -> Result<(), ApiError> {
    let bucket = require_writable(backups)?;
    let _guard = backups.admin_lock.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let keys = BTreeSet::from_iter(keys);
    let foreign = listing.foreign(image.remote());
    // The operator has decided on the backups in `keys` only.
    if let Some(new) = foreign.iter().find(|name| !keys.contains(&name.key())) {
        let key = new.key();
        return refuse(format!(
            "backup {key} has appeared since the listing, so its cluster may be running; stop it, and try again"
        ));
    }
    if !accepts_loss && let Some(name) = listing.unrelated(image.remote()).last() {
        return refuse(format!(
            "this cluster was not restored from {}, which may have the only copy of some records; restore it elsewhere to keep them. \
             `sapwood cluster backups discard --dry-run` shows what would be lost",
            name.key()
        ));
    }
    if foreign.is_empty() {
        return Ok(());
    }
    enable_feature(backups).await?;
    // Without an own backup or an ancestor, nothing shows that this bucket has the cluster's
    // objects.
    if !listing.has_own(image.remote())
        && !foreign.iter().any(|name| is_ancestor(name, image.remote()))
    {
        report_all_as_missing(backups).await?;
    }
    let generations = foreign.iter().map(|name| (name.series, name.backup_generation)).collect();
    backups
        .node
        .controller
        .submit(ClaimBackups { backups: generations, time: backups.node.wall_time() })
        .await?
}

/// Writes the first backup into a store that has none, although the cluster has uploaded records
/// elsewhere.
pub(crate) async fn initialize(backups: &Backups) -> Result<(), ApiError> {
    let bucket = require_writable(backups)?;
    let _guard = backups.admin_lock.lock().await;
    if !Listing::fetch(bucket).await?.backups().is_empty() {
        return refuse("the store already has backups; see `sapwood cluster backups`".to_owned());
    }
    let backup_generation =
        BackupGeneration::begin(backups, backups.node.platform.random.uuid()).await?;
    report_all_as_missing(backups).await?;
    backup_generation.write_empty_backup(backups, bucket).await
}

/// Reports all remote segments as missing, before a store without this cluster's backups becomes
/// its own. Leaders then upload what they still have, and no backup counts as good without the
/// rest.
async fn report_all_as_missing(backups: &Backups) -> Result<(), ApiError> {
    let found =
        backups.node.image().remote().offset_ranges().map(DamagedItem::RemoteSegments).collect();
    backups.partitions.report_damage(ReportDamage { found, cleared: Vec::new() }).await
}

/// Returns the records that only the foreign backups keep in the store.
pub(crate) async fn describe_foreign(backups: &Backups) -> Result<ForeignRecords, ApiError> {
    let bucket = require_bucket(backups)?;
    let _guard = backups.admin_lock.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let own = RemoteOffsetRanges::from_iter(image.remote().offset_ranges());
    let mut remote_segments = RemoteOffsetRanges::default();
    let mut incremental_segments = BTreeSet::new();
    let mut topics = BTreeSet::new();
    for name in listing.foreign(image.remote()) {
        let ReadResult::Intact(backup) = listing.read(backups, bucket, name, Retries::FEW).await?
        else {
            continue;
        };
        // A restore has downloaded the incremental segments.
        let has_other_incremental_segments = !is_ancestor(name, image.remote());
        if has_other_incremental_segments {
            incremental_segments.extend(backup.incremental_segments.iter().copied());
        }
        let records = backup.records;
        let old = compute(backups, move || Image::default().apply(&records)).await?;
        for log in &backup.logs {
            let mut is_affected = has_other_incremental_segments && log.slice_sequence.is_some();
            for range in RemoteOffsetRange::of_log(log.partition, &log.remote) {
                if !own.contains(range) {
                    remote_segments.insert(range);
                    is_affected = true;
                }
            }
            let (topic_id, _) = log.partition;
            let trashed = old.trash().get(topic_id).map(|trashed| &trashed.topic);
            if is_affected && let Some(topic) = old.topics().by_id(topic_id).or(trashed) {
                topics.insert(topic.name.to_string());
            }
        }
    }
    let mut bytes: u64 = incremental_segments.iter().map(|segment| segment.bytes).sum();
    let counted =
        timeout(COUNT_TIMEOUT, count_bytes(bucket, &remote_segments.without(&own), &mut bytes))
            .await;
    let is_lower_bound = counted.ok().transpose()?.is_none();
    Ok(ForeignRecords {
        topics: topics.into_iter().collect(),
        bytes: i64::try_from(bytes).unwrap_or(i64::MAX),
        is_lower_bound,
    })
}

/// Adds the lengths of the remote segments with these offsets to `bytes`, page by page.
async fn count_bytes(
    bucket: &Bucket,
    ranges: &RemoteOffsetRanges,
    bytes: &mut u64,
) -> Result<(), ApiError> {
    if ranges.is_empty() {
        return Ok(());
    }
    let mut pages = Pages::new(bucket, REMOTE_SEGMENTS_PREFIX, Retries::FEW);
    while let Some(page) = pages.next_page().await.map_err(store_failed)? {
        for object in page {
            if RemoteSegmentName::parse(&object.key)
                .is_some_and(|name| ranges.overlaps(RemoteOffsetRange::of_remote_segment(&name)))
            {
                *bytes += object.bytes;
            }
        }
    }
    Ok(())
}

fn require_writable(backups: &Backups) -> Result<&Bucket, ApiError> {
    let bucket = require_bucket(backups)?;
    bucket.check_writable().or_else(|error| refuse(error.message))?;
    Ok(bucket)
}

fn refuse(message: String) -> Result<(), ApiError> {
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}
