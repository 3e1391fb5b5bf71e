//! The requests of operators. Any broker handles them.

use std::collections::BTreeSet;

use engine::controller::{ApiError, ClaimBackups};
use engine::metadata::Backup;
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::extension::ListedBackup;
use protocol::ids::TimestampMs;

use super::listing::{BackupName, Listing};
use super::round::{Round, enable_feature};
use super::{REQUESTS_MAX, bucket_of};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// Describes the backups in this broker's store, oldest first.
pub(crate) async fn list(broker: &Broker) -> Result<Vec<ListedBackup>, ApiError> {
    let bucket = require_bucket(broker)?;
    let mut times = broker.backups.times.lock().await;
    let listing = Listing::fetch(bucket).await?;
    times.retain(|name, _| listing.backups().contains_key(name));
    let new = Vec::from_iter(listing.backups().keys().filter(|name| !times.contains_key(*name)));
    for names in new.chunks(REQUESTS_MAX) {
        let read = join_all(names.iter().map(|name| read_time(bucket, name))).await;
        times.extend(read.into_iter().flatten());
    }
    let (image, date) = (broker.image(), broker.date());
    let describe = |(name, bytes): (&BackupName, &u64)| ListedBackup {
        key: name.key(),
        cluster_id: name.cluster_id.clone(),
        age_ms: times.get(name).map_or(-1, |time| date.get().saturating_sub(time.get()).max(0)),
        bytes: i64::try_from(*bytes).unwrap_or(i64::MAX),
        is_own: name.is_own(image.remote()),
    };
    Ok(listing.backups().iter().map(describe).collect())
}

async fn read_time(bucket: &Bucket, name: &BackupName) -> Option<(BackupName, TimestampMs)> {
    let header = bucket.get(&name.key(), 0..Backup::HEADER_BYTES).await.ok()?;
    Some((name.clone(), Backup::time_in(&header).ok()?))
}

/// Makes the foreign backups with these keys this cluster's. With `begins_again`, it writes a backup if the store has none of this
/// cluster.
pub(crate) async fn claim(
    broker: &Broker,
    keys: Vec<String>,
    begins_again: bool,
) -> Result<(), ApiError> {
    let bucket = require_bucket(broker)?;
    let writable = bucket.check_writable();
    writable.map_err(|error| ApiError::new(ErrorCode::PolicyViolation, error.message))?;
    let _turn = broker.backups.times.lock().await;
    let (listing, keys) = (Listing::fetch(bucket).await?, BTreeSet::from_iter(keys));
    let foreign = listing.foreign(broker.image().remote());
    if let Some(new) = foreign.iter().find(|name| !keys.contains(&name.key())) {
        let message = format!(
            "backup {} has appeared since the listing, so its cluster may be running; stop it, and try again",
            new.key()
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    if !foreign.is_empty() {
        enable_feature(broker).await?;
        let backups = foreign.iter().map(|name| (name.chain, name.round)).collect();
        broker.controller.submit(ClaimBackups { backups, time: broker.date() }).await??;
    } else if begins_again && listing.backups().is_empty() {
        Round::begin(broker, broker.platform.random.uuid()).await?.write(broker, bucket).await?;
    }
    Ok(())
}

fn require_bucket(broker: &Broker) -> Result<&Bucket, ApiError> {
    bucket_of(broker).map(|bucket| &**bucket).ok_or_else(|| {
        let message =
            format!("broker {} has no object store; set remote.store.url", broker.node_id);
        ApiError::new(ErrorCode::InvalidConfig, message)
    })
}
