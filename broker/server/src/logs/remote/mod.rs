//! Tiered storage (KIP-405): the part of the logs that is in an object store
//! (docs/decisions/tiered-storage.md). No produce request, election or heartbeat waits for it.
//!
//! # The life of a remote segment
//!
//! 1. **Upload** ([`upload`]). The leader writes committed batches to a new object.
//! 2. **Commit** ([`proposals`]). The leader asks the controller to extend its epoch range in the
//!    metadata. Only then is the object part of the log.
//! 3. **Offload**, in a tiered topic. The leader reads the object back to *confirm* that it is
//!    intact, and advances its local start. The local segments before that are deleted, so the
//!    store has the only copy.
//! 4. **Expiry.** Retention, a budget, disk pressure or DeleteRecords chooses a new log start
//!    (`space::deletion`). The leader proposes it like an upload, and serves the records until the
//!    metadata has that start. No object is deleted yet.
//! 5. **Deletion.** The garbage collection of the backup coordinator deletes the object once
//!    neither the metadata nor any backup refers to it. It also deletes the objects that were never
//!    committed.
//!
//! An object also becomes garbage when its topic is purged, when the leader proposes to remove the
//! whole remote log, or when a new full copy of a compacted log replaces it. Nothing in this module
//! decides to delete an object. If one is lost or damaged, a replica that still has its records
//! uploads them again.

pub(crate) mod bucket;
pub(crate) mod cache;
pub(crate) mod damage;
pub(crate) mod log_snapshot;
pub(super) mod proposals;
mod takeover;
pub(crate) mod upload;

use std::sync::Arc;

use engine::machine::Instant;
use platform::Tasks;

use self::bucket::Bucket;
use self::cache::Cache;
use self::upload::Uploads;
use super::Partitions;
use crate::context::NodeContext;

/// The state of a broker that has a store.
#[derive(Debug)]
pub(crate) struct Remote {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) cache: Cache,
    pub(crate) uploads: Uploads,
    opened: Instant,
}

impl Remote {
    /// Returns `None` without a store.
    pub(super) fn new(node: &NodeContext) -> Option<Arc<Self>> {
        let bucket = Arc::new(Bucket::new(node.platform.store.clone()?, node));
        let cache = Cache::new(&bucket, node);
        let opened = node.platform.clock.instant();
        Some(Arc::new(Self { bucket, cache, uploads: Uploads::default(), opened }))
    }
}

impl Partitions {
    /// Returns whether the store is read-only. Such a broker refuses records, since it could not
    /// back them up.
    pub(crate) fn is_rehearsal(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.bucket.is_read_only())
    }
}

/// Starts the tasks, if the broker has a store.
pub(super) fn start(partitions: &Arc<Partitions>, tasks: &Tasks) {
    if let Some(remote) = &partitions.remote {
        upload::start(partitions, remote, tasks);
        cache::start(partitions, remote, tasks);
    }
}
