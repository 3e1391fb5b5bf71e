//! Backups in the object store, their restore, and the garbage collection of the store
//! (docs/decisions/backups.md, docs/decisions/tiered-storage.md).
//!
//! A backup is one object. It has the metadata and the groups' offsets, and refers to the objects
//! with the records: the remote segments that leaders upload anyway, and *incremental segments*
//! with the newer records. The *backup coordinator* takes it in these steps:
//!
//! 1. All brokers record a snapshot in memory, while commits of transactions are delayed.
//! 2. The backup coordinator commits a *backup generation* to the metadata, and takes that image.
//! 3. The brokers write their incremental segments, and report their snapshots.
//! 4. The backup coordinator combines the reports with the image, and writes the backup. Only this
//!    last write makes it visible, so a backup that is interrupted leaves nothing but garbage.
//!
//! A backup is *consistent* if all uploaded partitions and all coordinators have reported, no
//! transaction has committed during step 1, and no undeleted partition still lacks a commit marker.
//! It then has each transaction completely or not at all, and no restored group skips a record.
//! After three inconsistent attempts, the last one is written anyway, and its name says so.
//!
//! The consecutive backups of one backup coordinator form an *incremental series*, which lasts up
//! to an hour, and whose backups share their incremental segments. Within a series, no backup
//! follows a consistent one until a log or the metadata changes.
//!
//! A backup is *own* if this cluster's metadata has its backup generation, and *foreign* otherwise.
//! A foreign backup shows that another cluster may need objects in the same bucket. Brokers upload
//! nothing until they see an own backup, so the first one is *empty*, and cannot be restored.
//!
//! | module | subject |
//! |---|---|
//! | `bucket_monitor` | the task of each broker, which lists the backups periodically |
//! | `listing` | the backups in the bucket, and the rules that follow from them |
//! | `confirmation` | the check that a broker has the right bucket, and may read it |
//! | `backup_coordinator` | the further work of the live broker with the lowest id |
//! | `backup_generation` | the backup generations, and their incremental series |
//! | `attempt` | the backup coordinator's part in one backup |
//! | `snapshot` | each broker's part in it |
//! | `incremental_segments` | the upload of the records that no remote segment has yet |
//! | `garbage_collection` | finding damage, and deleting garbage |
//! | `live_set` | the objects that the metadata and the backups need |
//! | [`restore`] | writing the dirs of a stopped node from a backup |
//! | `bootstrap_check` | the check that a new cluster does not replace one that should be restored |
//! | `admin` | the requests of operators |
//! | `state` | the state of the store, for `sapwood doctor` and the console |
//! | `probe` | the test object of `sapwood doctor` |
//!
//! The logs and the coordinators take their own snapshots, under their own locks: see
//! `logs::remote::log_snapshot`, `coordinators::backup` and `coordinators::commit_hold`.

pub(crate) mod admin;
mod attempt;
mod backup_coordinator;
mod backup_generation;
pub(crate) mod bootstrap_check;
mod bucket_monitor;
mod confirmation;
mod garbage_collection;
mod incremental_segments;
mod listing;
mod live_set;
pub(crate) mod probe;
pub mod restore;
pub(crate) mod snapshot;
mod state;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use config::BrokerConfig;
use engine::controller::ApiError;
use engine::metadata::backup::RetentionDefaults;
use parking_lot::Mutex;
use platform::{StoreError, Tasks};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;

use self::confirmation::ReadAccess;
use self::snapshot::Snapshots;
use crate::context::NodeContext;
use crate::coordinators::Coordinators;
use crate::logs::Partitions;
use crate::logs::remote::bucket::Bucket;
use crate::telemetry::Page;
use crate::telemetry::definitions::{
    BACKUP_AGE, DAMAGED_IN_STORE, FAILED_COLLECTIONS, FOREIGN_BACKUPS, STORE_UNCONFIRMED,
};

/// The number of small requests that one task sends to the store at once.
const REQUESTS_MAX: usize = 16;

/// A broker's state for backups, and the parts of the broker that a backup reads.
#[derive(Debug)]
pub struct Backups {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    coordinators: Arc<Coordinators>,
    /// The last time at which the newest consistent backup was up to date. Only the backup
    /// coordinator knows it.
    up_to_date_at: Mutex<Option<TimestampMs>>,
    /// The number of foreign backups in the last listing.
    foreign: AtomicUsize,
    /// The number of those that this cluster was not restored from.
    unrelated: AtomicUsize,
    /// The number of garbage collections in a row that have failed.
    failed_collections: AtomicUsize,
    /// Lets one request of an operator use the store at a time.
    admin_lock: tokio::sync::Mutex<()>,
    /// Locked during a check of the bucket.
    read_access: tokio::sync::Mutex<ReadAccess>,
    snapshots: Snapshots,
}

impl Backups {
    pub(crate) fn new(
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
        coordinators: Arc<Coordinators>,
    ) -> Self {
        Self {
            node,
            partitions,
            coordinators,
            up_to_date_at: Mutex::default(),
            foreign: AtomicUsize::new(0),
            unrelated: AtomicUsize::new(0),
            failed_collections: AtomicUsize::new(0),
            admin_lock: tokio::sync::Mutex::default(),
            read_access: tokio::sync::Mutex::default(),
            snapshots: Snapshots::default(),
        }
    }

    /// Adds the metrics of backups to a page.
    pub fn observe(&self, page: &mut Page) {
        let age_ms = self.backup_age_ms().unwrap_or(0);
        page.sample(&BACKUP_AGE, &[], age_ms as f64 / 1000.0);
        page.sample(&FOREIGN_BACKUPS, &[], self.foreign.load(Ordering::Relaxed) as f64);
        let failed_collections = self.failed_collections.load(Ordering::Relaxed);
        page.sample(&FAILED_COLLECTIONS, &[], failed_collections as f64);
        let damaged_partitions = self.node.image().remote().damaged_partitions().len();
        page.sample(&DAMAGED_IN_STORE, &[], damaged_partitions as f64);
        let is_unconfirmed = bucket_of(self).is_some_and(|bucket| !bucket.is_confirmed());
        page.sample(&STORE_UNCONFIRMED, &[], f64::from(is_unconfirmed));
    }
}

/// Starts the task, if the broker has a store.
pub(crate) fn start(backups: &Arc<Backups>, tasks: &Tasks) {
    if let Some(remote) = backups.partitions.remote.clone()
        && bucket_of(backups).is_some()
    {
        tasks.spawn_restartable("the backups", backups, move |backups| {
            bucket_monitor::run(backups, Arc::clone(&remote))
        });
    }
}

/// Returns `None` without a store, and on a node that is only a controller.
fn bucket_of(backups: &Backups) -> Option<&Arc<Bucket>> {
    let remote = backups.partitions.remote.as_ref()?;
    backups.node.config().node.process_roles.broker.then_some(&remote.bucket)
}

fn require_bucket(backups: &Backups) -> Result<&Bucket, ApiError> {
    bucket_of(backups).map(|bucket| &**bucket).ok_or_else(|| {
        let message =
            format!("broker {} has no object store; set remote.store.url", backups.node.id);
        ApiError::new(ErrorCode::InvalidConfig, message)
    })
}

/// Returns the retention settings that apply to a topic without overrides.
fn retention_defaults(config: &BrokerConfig) -> RetentionDefaults {
    let log = &config.log;
    RetentionDefaults {
        ms: log.retention_ms(),
        bytes: log.retention_bytes,
        compacts: log.cleanup_policy.compact,
        deletes: log.cleanup_policy.delete,
    }
}

fn store_failed(error: StoreError) -> ApiError {
    ApiError::new(ErrorCode::KafkaStorageError, error.message)
}

/// Runs work that blocks, or that grows with the metadata or the bucket, on a worker thread. An
/// error means that it panicked.
async fn compute<T: Send + 'static>(
    backups: &Backups,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let result = backups.node.platform.workers.run(work).await;
    result.map_err(|panic| ApiError::new(ErrorCode::UnknownServerError, panic.to_string()))
}
