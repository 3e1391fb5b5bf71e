//! The check that a node with empty directories does not create a cluster where one should be
//! restored. Its supervisor may have started it after the loss of a volume.

use std::time::Duration;

use engine::metadata::backup::{BACKUPS_PREFIX, BackupKind, BackupName};
use platform::{Pages, Platform, Retries, Store, StoreError, StoreErrorKind};
use storage::remote::{REMOTE_SEGMENTS_PREFIX, RemoteSegmentName};
use tokio::time::timeout;
use tracing::warn;

/// The time that a new cluster waits for the store.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// The data of an earlier cluster in the store.
#[derive(Debug)]
pub(crate) enum EarlierData {
    /// It has backups. This is the cluster id of the newest one.
    Backups(String),
    /// It has remote segments without any backup, which a new cluster would delete as garbage.
    RemoteSegments,
}

impl EarlierData {
    /// Looks for such data. A store that fails does not keep a new cluster from starting: if it
    /// turns out to have backups, they are foreign, and stay until an operator discards them.
    pub(crate) async fn find(platform: &Platform) -> Option<Self> {
        let store = platform.store.as_deref()?;
        let error = match timeout(LIST_TIMEOUT, Self::list(store)).await {
            Ok(Ok(found)) => return found,
            Ok(Err(error)) => error.message,
            Err(_) => "it does not respond".to_owned(),
        };
        warn!(%error, "creating a new cluster, without knowing whether the object store has backups of an earlier one");
        None
    }

    async fn list(store: &dyn Store) -> Result<Option<Self>, StoreError> {
        let objects = Pages::new(store, BACKUPS_PREFIX, Retries::FEW).collect().await?;
        let names = objects.iter().filter_map(|object| BackupName::parse(&object.key));
        let restorable = names.filter(|name| name.kind != BackupKind::Empty);
        if let Some(newest) = restorable.max_by_key(|name| name.time) {
            return Ok(Some(Self::Backups(newest.cluster_id)));
        }
        let page = match Pages::new(store, REMOTE_SEGMENTS_PREFIX, Retries::FEW).next_page().await {
            // An empty directory refuses this, because it may not be mounted.
            Err(error) if error.kind == StoreErrorKind::Refused => None,
            page => page?,
        };
        let has_remote_segments =
            page.iter().flatten().any(|object| RemoteSegmentName::parse(&object.key).is_some());
        Ok(has_remote_segments.then_some(Self::RemoteSegments))
    }

    /// Describes the refusal to create a cluster beside this data.
    pub(crate) fn refusal(&self) -> String {
        match self {
            Self::Backups(cluster_id) => format!(
                "this node has no data, but remote.store.url has backups of cluster {cluster_id}, so it does not create a new cluster. To \
                 get that cluster back, run `sapwood server restore` with the same configuration (for several nodes, add --dry-run to \
                 get the command). For a new cluster, use another remote.store.url"
            ),
            Self::RemoteSegments => "this node has no data, but remote.store.url has records without a backup, so it does not create a new \
                           cluster. If the bucket is being copied, wait until it has the objects in backups/, and then run `sapwood \
                           server restore`. For a new cluster, use another remote.store.url"
                .to_owned(),
        }
    }
}
