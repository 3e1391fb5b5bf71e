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

use super::Backups;
use super::backup_generation::{BackupGeneration, enable_feature};
use super::listing::{Listing, Read};
use super::{REQUESTS_MAX, compute, require_bucket, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The time for which the remote segments of foreign backups are counted. A client waits for it.
const COUNT_LIMIT: Duration = Duration::from_secs(10);

/// Describes the backups in this broker's store, oldest first.
pub(crate) async fn list(backups: &Backups) -> Result<Vec<ListedBackup>, ApiError> {
    let bucket = require_bucket(backups)?;
    let _turn = backups.turn.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let date = backups.node.date();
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
                age_ms: date.get().saturating_sub(name.time.get()).max(0),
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
        Read::Intact(backup) => Ok(damage.affects(name, &backup)),
        Read::Damaged | Read::Expired => Ok(true),
    }
}

/// Makes the foreign backups with these keys this cluster's, so that they expire. Without
/// `accepts_loss`, it must have been restored from them.
pub(crate) async fn claim(
    backups: &Backups,
    keys: Vec<String>,
    accepts_loss: bool,
) -> Result<(), ApiError> {
    let bucket = require_writable(backups)?;
    let _turn = backups.turn.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let keys = BTreeSet::from_iter(keys);
    let foreign = listing.foreign(image.remote());
    if let Some(new) = foreign.iter().find(|name| !keys.contains(&name.key())) {
        let key = new.key();
        return refuse(format!(
            "backup {key} has appeared since the listing, so its cluster may be running; stop it, and try again"
        ));
    }
    if let Some(name) = listing.unrelated(image.remote()).last().filter(|_| !accepts_loss) {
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
    if !listing.has_own(image.remote())
        && !foreign.iter().any(|name| is_ancestor(name, image.remote()))
    {
        suspect_all_remote_segments(backups).await?;
    }
    let generations = foreign.iter().map(|name| (name.series, name.backup_generation)).collect();
    backups
        .node
        .controller
        .submit(ClaimBackups { backups: generations, time: backups.node.date() })
        .await?
}

/// Writes the first backup into a store that has none, although the cluster has uploaded records
/// elsewhere.
pub(crate) async fn initialize(backups: &Backups) -> Result<(), ApiError> {
    let bucket = require_writable(backups)?;
    let _turn = backups.turn.lock().await;
    if !Listing::fetch(bucket).await?.backups().is_empty() {
        return refuse("the store already has backups; see `sapwood cluster backups`".to_owned());
    }
    let backup_generation =
        BackupGeneration::begin(backups, backups.node.platform.random.uuid()).await?;
    suspect_all_remote_segments(backups).await?;
    backup_generation.announce(backups, bucket).await
}

/// Reports all remote segments as missing, before a store without this cluster's backups becomes
/// its own. Leaders then upload what they still have, and no backup counts as good without the
/// rest.
async fn suspect_all_remote_segments(backups: &Backups) -> Result<(), ApiError> {
    let found =
        backups.node.image().remote().offset_ranges().map(DamagedItem::RemoteSegments).collect();
    backups.partitions.report_damage(ReportDamage { found, cleared: Vec::new() }).await
}

/// Returns the records that only the foreign backups keep in the store.
pub(crate) async fn describe_foreign(backups: &Backups) -> Result<ForeignRecords, ApiError> {
    let bucket = require_bucket(backups)?;
    let _turn = backups.turn.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let image = backups.node.image();
    let own = RemoteOffsetRanges::from_iter(image.remote().offset_ranges());
    let mut remote_segments = RemoteOffsetRanges::default();
    let mut incremental_segments = BTreeSet::new();
    let mut topics = BTreeSet::new();
    for name in listing.foreign(image.remote()) {
        let Read::Intact(backup) = listing.read(backups, bucket, name, Retries::FEW).await? else {
            continue;
        };
        // A restore has downloaded the incremental segments.
        let has_other_incremental_segments = !is_ancestor(name, image.remote());
        incremental_segments.extend(
            backup.incremental_segments.iter().copied().filter(|_| has_other_incremental_segments),
        );
        let records = backup.records;
        let old = compute(backups, move || Image::default().apply(&records)).await?;
        for log in &backup.logs {
            let mut is_affected = has_other_incremental_segments && log.slice_sequence.is_some();
            for range in RemoteOffsetRange::of_log(log.partition, &log.remote)
                .filter(|range| !own.contains(*range))
            {
                remote_segments.insert(range);
                is_affected = true;
            }
            let trashed = old.trash().get(log.partition.0).map(|trashed| &trashed.topic);
            let topic = old.topics().by_id(log.partition.0).or(trashed).filter(|_| is_affected);
            topics.extend(topic.map(|topic| topic.name.to_string()));
        }
    }
    let mut bytes: u64 =
        incremental_segments.iter().map(|incremental_segment| incremental_segment.bytes).sum();
    let counted =
        timeout(COUNT_LIMIT, count_bytes(bucket, &remote_segments.without(&own), &mut bytes)).await;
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
