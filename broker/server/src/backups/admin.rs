//! The requests of operators. Any broker handles them.

use std::collections::BTreeSet;

use engine::controller::{ApiError, ClaimBackups};
use engine::metadata::backup::{BackupKind, BackupName};
use protocol::ErrorCode;
use protocol::extension::ListedBackup;

use super::listing::Listing;
use super::require_bucket;
use super::round::{Round, enable_feature};
use crate::Broker;

/// Describes the backups in this broker's store, oldest first.
pub(crate) async fn list(broker: &Broker) -> Result<Vec<ListedBackup>, ApiError> {
    let bucket = require_bucket(broker)?;
    let _turn = broker.backups.turn.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let (image, date) = (broker.image(), broker.date());
    let describe = |(name, bytes): (&BackupName, &u64)| ListedBackup {
        key: name.key(),
        cluster_id: name.cluster_id.clone(),
        age_ms: date.get().saturating_sub(name.time.get()).max(0),
        bytes: i64::try_from(*bytes).unwrap_or(i64::MAX),
        is_own: name.is_own(image.remote()),
        is_consistent: name.kind == BackupKind::Consistent,
        is_empty: name.kind == BackupKind::Empty,
    };
    Ok(listing.backups().iter().map(describe).collect())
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
    let _turn = broker.backups.turn.lock().await;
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
        Round::begin(broker, broker.platform.random.uuid()).await?.announce(broker, bucket).await?;
    }
    Ok(())
}
