//! Backup generations and incremental series. Each backup and each garbage collection commits a
//! backup generation, and thereby gets a fresh image.

use std::sync::Arc;

use engine::controller::{ApiError, BeginBackup, FeatureUpdate, UpdateFeatures};
use engine::metadata::backup::{Backup, BackupKind, BackupName};
use engine::metadata::{Image, REMOTE_VERSION};
use platform::Store;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use tokio::time::Instant;
use uuid::Uuid;

use super::Backups;
use super::{compute, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The change of the wall clock that counts as a jump.
const CLOCK_JUMP_MS: u64 = 10 * 60_000;

/// A backup generation that the metadata has.
#[derive(Debug)]
pub(super) struct BackupGeneration {
    pub(super) series: Uuid,
    number: u64,
    time: TimestampMs,
    /// It has everything that was committed before the backup generation began.
    pub(super) image: Arc<Image>,
}

/// Consecutive backup generations of one backup coordinator. Their backups share incremental
/// segments.
#[derive(Debug)]
pub(super) struct IncrementalSeries {
    pub(super) id: Uuid,
    pub(super) began: Instant,
    /// The date at that moment.
    date: TimestampMs,
    /// The number of its last backup generation.
    last: Option<u64>,
}

impl IncrementalSeries {
    pub(super) fn new(backups: &Backups) -> Self {
        Self {
            id: backups.node.platform.random.uuid(),
            began: Instant::now(),
            date: backups.node.date(),
            last: None,
        }
    }

    /// Returns whether the wall clock was set since it began, by more than any correction would.
    pub(super) fn has_clock_jumped(&self, date: TimestampMs) -> bool {
        let elapsed_ms = date.get().saturating_sub(self.date.get());
        elapsed_ms.abs_diff(self.began.elapsed().as_millis() as i64) > CLOCK_JUMP_MS
    }

    pub(super) fn has_generations(&self) -> bool {
        self.last.is_some()
    }

    /// Commits the next backup generation. A backup generation of another incremental series ends
    /// this one, because a garbage collection in it may have deleted this one's incremental
    /// segments.
    pub(super) async fn next_generation(
        &mut self,
        backups: &Backups,
    ) -> Result<BackupGeneration, ApiError> {
        let mut backup_generation = BackupGeneration::begin(backups, self.id).await?;
        if self.last.is_some_and(|last| backup_generation.number != last.saturating_add(1)) {
            *self = Self::new(backups);
            backup_generation = BackupGeneration::begin(backups, self.id).await?;
        }
        self.last = Some(backup_generation.number);
        Ok(backup_generation)
    }
}

impl BackupGeneration {
    /// Commits the next backup generation of an incremental series.
    pub(super) async fn begin(backups: &Backups, series: Uuid) -> Result<Self, ApiError> {
        enable_feature(backups).await?;
        let time = backups.node.date();
        let number = backups.node.controller.submit(BeginBackup { series, time }).await??;
        let image = backups.node.image();
        // The garbage collection would delete remote segments that an older image lacks.
        if !image.remote().has_begun(series, number) {
            let message = "the metadata of this broker is outdated; try again";
            return Err(ApiError::new(ErrorCode::RequestTimedOut, message));
        }
        Ok(Self { series, number, time, image })
    }

    /// Writes an empty backup, which declares the bucket to be this cluster's.
    pub(super) async fn announce(
        &self,
        backups: &Backups,
        bucket: &Bucket,
    ) -> Result<(), ApiError> {
        self.write(backups, bucket, BackupKind::Empty, Backup::default()).await.map(drop)
    }

    /// Writes its backup.
    pub(super) async fn write(
        &self,
        backups: &Backups,
        bucket: &Bucket,
        kind: BackupKind,
        backup: Backup,
    ) -> Result<BackupName, ApiError> {
        let Self { series, number: backup_generation, time, .. } = *self;
        let name = BackupName {
            backup_generation,
            series,
            time,
            kind,
            cluster_id: backups.node.cluster_id.to_string(),
        };
        let bytes = compute(backups, move || backup.encode()).await?;
        bucket.put(&name.key(), vec![bytes]).await.map_err(store_failed)?;
        Ok(name)
    }
}

/// Allows the records of backups and remote logs.
pub(super) async fn enable_feature(backups: &Backups) -> Result<(), ApiError> {
    if backups.node.image().features().level(REMOTE_VERSION) > 0 {
        return Ok(());
    }
    let update = FeatureUpdate { name: REMOTE_VERSION.into(), level: 1, allow_downgrade: false };
    let enable = UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() };
    backups.node.controller.submit(enable).await?.map_err(|refusal| {
        let message = format!("backups begin once all nodes are upgraded: {}", refusal.message);
        ApiError::new(refusal.code, message)
    })
}
