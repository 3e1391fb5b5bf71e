//! Rounds and chains. Each backup and each sweep commits a round, and thereby gets a fresh image.

use std::sync::Arc;

use engine::controller::{ApiError, BeginBackup, FeatureUpdate, UpdateFeatures};
use engine::metadata::backup::{Backup, BackupKind, BackupName};
use engine::metadata::{Image, REMOTE_VERSION};
use platform::Store;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use tokio::time::Instant;
use uuid::Uuid;

use super::{compute, store_failed};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// The change of the wall clock that counts as a jump.
const CLOCK_JUMP_MS: u64 = 10 * 60_000;

/// A round that the metadata has.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) chain: Uuid,
    number: u64,
    time: TimestampMs,
    /// It has everything that was committed before the round began.
    pub(super) image: Arc<Image>,
}

/// Consecutive rounds of one planner. Their backups share tails.
#[derive(Debug)]
pub(super) struct Chain {
    pub(super) id: Uuid,
    pub(super) began: Instant,
    /// The date at that moment.
    date: TimestampMs,
    /// The number of its last round.
    last: Option<u64>,
}

impl Chain {
    pub(super) fn new(broker: &Broker) -> Self {
        Self {
            id: broker.platform.random.uuid(),
            began: Instant::now(),
            date: broker.date(),
            last: None,
        }
    }

    /// Returns whether the wall clock was set since it began, by more than any correction would.
    pub(super) fn has_clock_jumped(&self, date: TimestampMs) -> bool {
        let elapsed_ms = date.get().saturating_sub(self.date.get());
        elapsed_ms.abs_diff(self.began.elapsed().as_millis() as i64) > CLOCK_JUMP_MS
    }

    pub(super) fn has_rounds(&self) -> bool {
        self.last.is_some()
    }

    /// Commits the next round. A round of another chain ends this one, because a sweep in it may have deleted this one's tails.
    pub(super) async fn next_round(&mut self, broker: &Broker) -> Result<Round, ApiError> {
        let mut round = Round::begin(broker, self.id).await?;
        if self.last.is_some_and(|last| round.number != last.saturating_add(1)) {
            *self = Self::new(broker);
            round = Round::begin(broker, self.id).await?;
        }
        self.last = Some(round.number);
        Ok(round)
    }
}

impl Round {
    /// Commits the next round of a chain.
    pub(super) async fn begin(broker: &Broker, chain: Uuid) -> Result<Self, ApiError> {
        enable_feature(broker).await?;
        let time = broker.date();
        let number = broker.controller.submit(BeginBackup { chain, time }).await??;
        let image = broker.image();
        // The sweep would delete remote segments that an older image lacks.
        if !image.remote().has_begun(chain, number) {
            let message = "the metadata of this broker is outdated; try again";
            return Err(ApiError::new(ErrorCode::RequestTimedOut, message));
        }
        Ok(Self { chain, number, time, image })
    }

    /// Writes an empty backup, which declares the bucket to be this cluster's.
    pub(super) async fn announce(&self, broker: &Broker, bucket: &Bucket) -> Result<(), ApiError> {
        self.write(broker, bucket, BackupKind::Empty, Backup::default()).await.map(drop)
    }

    /// Writes its backup.
    pub(super) async fn write(
        &self,
        broker: &Broker,
        bucket: &Bucket,
        kind: BackupKind,
        backup: Backup,
    ) -> Result<BackupName, ApiError> {
        let Self { chain, number: round, time, .. } = *self;
        let name =
            BackupName { round, chain, time, kind, cluster_id: broker.cluster_id.to_string() };
        let bytes = compute(broker, move || backup.encode()).await?;
        bucket.put(&name.key(), vec![bytes]).await.map_err(store_failed)?;
        Ok(name)
    }
}

/// Allows the records of backups and remote logs.
pub(super) async fn enable_feature(broker: &Broker) -> Result<(), ApiError> {
    if broker.image().features().level(REMOTE_VERSION) > 0 {
        return Ok(());
    }
    let update = FeatureUpdate { name: REMOTE_VERSION.into(), level: 1, allow_downgrade: false };
    let enable = UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() };
    broker.controller.submit(enable).await?.map_err(|refusal| {
        let message = format!("backups begin once all nodes are upgraded: {}", refusal.message);
        ApiError::new(refusal.code, message)
    })
}
