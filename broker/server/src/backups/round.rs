//! A round: takes one backup.

use std::sync::Arc;

use engine::controller::{ApiError, BeginBackup, FeatureUpdate, UpdateFeatures};
use engine::metadata::{Backup, Image, REMOTE_VERSION};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use uuid::Uuid;

use super::listing::BackupName;
use super::{compute, store_failed};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// A round that the metadata has.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) name: BackupName,
    time: TimestampMs,
    /// It has everything that was committed before the round began.
    pub(super) image: Arc<Image>,
}

impl Round {
    /// Commits the next round of a chain.
    pub(super) async fn begin(broker: &Broker, chain: Uuid) -> Result<Self, ApiError> {
        enable_feature(broker).await?;
        let time = broker.date();
        let round = broker.controller.submit(BeginBackup { chain, time }).await??;
        let name = BackupName { round, chain, cluster_id: broker.cluster_id.to_string() };
        let image = broker.image();
        // The sweep would delete runs that an older image lacks.
        if !name.is_own(image.remote()) {
            let message = "the metadata of this broker is outdated; try again";
            return Err(ApiError::new(ErrorCode::RequestTimedOut, message));
        }
        Ok(Self { name, time, image })
    }

    /// Writes its backup.
    pub(super) async fn write(&self, broker: &Broker, bucket: &Bucket) -> Result<(), ApiError> {
        let (time, image) = (self.time, Arc::clone(&self.image));
        let bytes = compute(broker, move || Backup::encode(time, &image)).await?;
        bucket.put(&self.name.key(), vec![bytes]).await.map_err(store_failed)
    }
}

/// Allows the records of backups and remote logs. This fails while a node runs a release that could not read them.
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
