//! Backup generations and incremental series.
//!
//! Each attempt at a backup commits a backup generation to the metadata, and so does a garbage
//! collection before it deletes anything. That has two purposes. Like a read barrier, it gives this
//! broker an image with everything that was committed before. Like a fencing token, its number
//! shows whether another backup coordinator has been active since the previous one.

use std::sync::Arc;

use engine::controller::{ApiError, BeginBackup, FeatureUpdate, UpdateFeatures};
use engine::metadata::backup::{Backup, BackupKind, BackupName};
use engine::metadata::{Image, REMOTE_VERSION};
use platform::Store;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use tokio::time::Instant;
use uuid::Uuid;

use super::{Backups, compute, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The change of the wall clock that counts as a jump.
const CLOCK_JUMP_MS: u64 = 10 * 60_000;

/// A committed backup generation.
#[derive(Debug)]
pub(super) struct BackupGeneration {
    /// The id of its incremental series.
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
    /// The wall-clock time at that moment.
    wall_time: TimestampMs,
    /// The number of its last backup generation.
    last: Option<u64>,
}

impl IncrementalSeries {
    pub(super) fn new(backups: &Backups) -> Self {
        Self {
            id: backups.node.platform.random.uuid(),
            began: Instant::now(),
            wall_time: backups.node.wall_time(),
            last: None,
        }
    }

    /// Returns whether the wall clock was set since it began, by more than any correction would.
    pub(super) fn has_clock_jumped(&self, wall_time: TimestampMs) -> bool {
        let elapsed_ms = wall_time.get().saturating_sub(self.wall_time.get());
        elapsed_ms.abs_diff(self.began.elapsed().as_millis() as i64) > CLOCK_JUMP_MS
    }

    pub(super) fn has_generations(&self) -> bool {
        self.last.is_some()
    }

    /// Commits the next backup generation. If another series has had one since the previous call,
    /// this first replaces `self` with a new series: a garbage collection of the other one may have
    /// deleted this one's incremental segments.
    pub(super) async fn next_generation(
        &mut self,
        backups: &Backups,
    ) -> Result<BackupGeneration, ApiError> {
        let mut generation = BackupGeneration::begin(backups, self.id).await?;
        // All series share one counter, so a gap in the numbers belongs to another series.
        let has_gap = self.last.is_some_and(|last| generation.number != last.saturating_add(1));
        if has_gap {
            *self = Self::new(backups);
            generation = BackupGeneration::begin(backups, self.id).await?;
        }
        self.last = Some(generation.number);
        Ok(generation)
    }
}

impl BackupGeneration {
    /// Commits the next backup generation of an incremental series.
    pub(super) async fn begin(backups: &Backups, series: Uuid) -> Result<Self, ApiError> {
        enable_feature(backups).await?;
        let time = backups.node.wall_time();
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
    pub(super) async fn write_empty_backup(
        &self,
        backups: &Backups,
        bucket: &Bucket,
    ) -> Result<(), ApiError> {
        self.write(backups, bucket, BackupKind::Empty, Backup::default()).await.map(drop)
    }

    /// Writes the backup of this generation. It can be restored from then on.
    pub(super) async fn write(
        &self,
        backups: &Backups,
        bucket: &Bucket,
        kind: BackupKind,
        backup: Backup,
    ) -> Result<BackupName, ApiError> {
        let Self { series, number, time, .. } = *self;
        let name = BackupName {
            backup_generation: number,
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

/// Enables the feature that allows the metadata records of backups and remote logs.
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
