//! The part of the logs that is in an object store (docs/decisions/tiered-storage.md).
//!
//! No produce, election or heartbeat waits for anything here.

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
    /// Returns whether the store is read-only. Such a broker takes no records, since it could not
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
