//! The rule that confirms a bucket: it has a backup of this cluster, and this broker may read it.
//!
//! Without the read, a missing permission would show only once the store has the last copy of some
//! records.

use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::backup::BackupName;
use platform::{Store, StoreErrorKind};
use tokio::time::Instant;
use tracing::{info, warn};

use super::Backups;
use super::listing::Listing;
use crate::logs::remote::bucket::Bucket;

/// The time after a successful read in which no other one follows.
const READ_INTERVAL: Duration = Duration::from_secs(600);

const READ_BYTES: u64 = 4;

/// The last answer of the store to a read of a backup.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum ReadAccess {
    #[default]
    Unknown,
    Granted(Instant),
    Refused,
}

impl ReadAccess {
    /// Reads a few bytes of a backup, unless that has succeeded recently.
    async fn refresh(&mut self, bucket: &Bucket, backup: &BackupName) {
        if matches!(*self, Self::Granted(at) if at.elapsed() < READ_INTERVAL) {
            return;
        }
        match bucket.get(&backup.key(), 0..READ_BYTES).await {
            Ok(_) => *self = Self::Granted(Instant::now()),
            Err(error) if error.kind == StoreErrorKind::Refused => {
                if !matches!(*self, Self::Refused) {
                    warn!(%error, "the object store refuses reads, so this broker uploads nothing, and keeps all local records");
                }
                *self = Self::Refused;
            }
            // The backup has expired since the listing, or the store is unavailable. The next check
            // tries again.
            Err(_) => {}
        }
    }
}

/// Lists the backups, and records whether the bucket is [confirmed](Bucket::is_confirmed).
pub(super) async fn check(backups: &Backups, bucket: &Bucket) -> Result<Listing, ApiError> {
    // Checks run one at a time, so that an older listing never overrules a newer one.
    let mut access = backups.read_access.lock().await;
    let listing = Listing::fetch(bucket).await?;
    let backup = confirming_backup(backups, bucket, &listing);
    if let Some(backup) = backup {
        access.refresh(bucket, backup).await;
    }
    let was_confirmed = bucket.is_confirmed();
    let is_confirmed = backup.is_some() && matches!(*access, ReadAccess::Granted(_));
    bucket.set_confirmed(is_confirmed);
    if is_confirmed && !was_confirmed {
        info!("the object store has a backup of this cluster");
    }
    Ok(listing)
}

/// Returns the newest backup that shows the bucket to be this cluster's.
pub(super) fn confirming_backup<'a>(
    backups: &Backups,
    bucket: &Bucket,
    listing: &'a Listing,
) -> Option<&'a BackupName> {
    // A rehearsal writes no backup, and the original cluster deletes the one that it was restored
    // from. So any backup confirms its bucket.
    let image = backups.node.image();
    let is_rehearsal = bucket.is_read_only();
    listing.backups().keys().rfind(|name| is_rehearsal || name.is_own(image.remote()))
}
