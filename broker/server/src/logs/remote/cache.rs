//! The cache through which all readers get the records of remote segments. It is in memory, and
//! allocated on use.
//!
//! A reader never waits for a request of its own. It asks for a chunk of a remote segment, the
//! loader gets that from the store, and the reader looks again when the load has
//! [completed](LoadCompletion). So a load completes even if its reader has left, and all readers
//! share it.
//!
//! Readers get copies, which count against their memory pools. A response that is never read thus
//! keeps no chunk alive.
//!
//! | module | subject |
//! |---|---|
//! | `streams` | the size of a reader's chunks, and its read-ahead |
//! | `lookup` | the chunks and indexes that a read needs |
//! | `inventory` | the order of the loads, and the eviction of items |
//! | `loader` | the requests to the store |
//! | `chunk` | the batches of a chunk |

mod chunk;
mod completion;
mod inventory;
mod loader;
mod lookup;
mod streams;

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use config::Settings;
use engine::machine::Instant;
use engine::partition::RemotePlan;
use parking_lot::Mutex;
use platform::{Clock, Tasks, Workers};
use protocol::ErrorCode;
use protocol::ids::{Offset, TimestampMs};
use storage::remote::RemoteSegmentName;
use tokio::sync::Notify;

pub(crate) use self::completion::LoadCompletion;
use self::inventory::{Inventory, Limits, Priority};
use self::lookup::{Key, Lookup, Slot};
use self::streams::Streams;
use super::Remote;
use super::bucket::Bucket;
use crate::context::NodeContext;
use crate::logs::Partitions;
use crate::logs::reads::Chunk;
use crate::scheduling::Tenant;
use crate::telemetry::Metrics;

/// The minimum time between two log lines about missing remote segments. Consumers retry without
/// end.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The size from which a copy would delay the other connections of a network thread. A fetch may
/// make dozens in a row.
const LONG_COPY_BYTES: usize = 256 << 10;

/// The chunks of remote segments that readers need, within `remote.cache.bytes`.
#[derive(Debug)]
pub(crate) struct Cache {
    state: Mutex<State>,
    /// Wakes the loader.
    changed: Notify,
    next_warning: Mutex<Instant>,
    bucket: Arc<Bucket>,
    settings: Arc<ArcSwap<Settings>>,
    metrics: Arc<Metrics>,
    clock: Clock,
    workers: Workers,
}

#[derive(Debug, Default)]
struct State {
    inventory: Inventory<Key, Slot>,
    streams: Streams,
}

/// The reason why a read has no result.
#[derive(Debug)]
pub(crate) enum NotRead {
    /// The records are on their way from the store.
    Pending(LoadCompletion),
    /// The read has failed. A failure of the store is always retriable.
    Failed(ErrorCode),
}

impl From<ErrorCode> for NotRead {
    fn from(code: ErrorCode) -> Self {
        Self::Failed(code)
    }
}

impl Cache {
    pub(super) fn new(bucket: &Arc<Bucket>, node: &NodeContext) -> Self {
        Self {
            state: Mutex::default(),
            changed: Notify::new(),
            next_warning: Mutex::default(),
            bucket: Arc::clone(bucket),
            settings: Arc::clone(&node.settings),
            metrics: Arc::clone(&node.metrics),
            clock: node.platform.clock,
            workers: node.platform.workers.clone(),
        }
    }

    /// Copies batches from `name`, the first remote segment of the plan. The result is empty only
    /// if the first batch exceeds the limits.
    pub(crate) fn read(
        &self,
        tenant: &Tenant,
        name: &RemoteSegmentName,
        plan: &RemotePlan,
    ) -> Result<Chunk, NotRead> {
        let (key, chunk) = self.look_up(tenant, plan, |lookup| {
            let found = lookup.chunk(name, plan.from);
            lookup.read_ahead(plan);
            found
        })?;
        let is_long = plan.limits.max_bytes.min(chunk.memory_bytes()) >= LONG_COPY_BYTES;
        let copy = self.workers.block_in_place_if(is_long, || chunk.copy(plan));
        if let Some(end) = copy.end() {
            let mut state = self.state.lock();
            let now = self.clock.instant();
            let is_last = end >= plan.limits.up_to;
            if is_last {
                state.streams.end(tenant, plan.partition, plan.from);
            } else {
                state.streams.advance(tenant, plan.partition, plan.from..end, copy.bytes.len());
            }
            if is_last || end >= chunk.end() {
                state.inventory.touch(key, tenant, Priority::Consumed, now);
                self.changed.notify_one();
            }
        }
        Ok(copy)
    }

    /// Returns an offset of a remote segment at or before its first record with at least this
    /// timestamp.
    pub(crate) fn first_reaching(
        &self,
        tenant: &Tenant,
        name: &RemoteSegmentName,
        plan: &RemotePlan,
        time: TimestampMs,
    ) -> Result<Option<Offset>, NotRead> {
        Ok(self.look_up(tenant, plan, |lookup| lookup.index(name))?.first_reaching(time))
    }

    /// Logs an attempt to read records that the store should have.
    pub(crate) fn record_missing(&self, location: &dyn Display, problem: &dyn Display) {
        let mut next_warning = self.next_warning.lock();
        let now = self.clock.instant();
        if now >= *next_warning {
            *next_warning = now.after(WARNING_INTERVAL);
            tracing::error!(
                %location, %problem,
                "a remote segment is missing or damaged in the object store, and consumers wait for it; `sapwood doctor` names the remedy"
            );
        }
    }

    fn look_up<T>(
        &self,
        tenant: &Tenant,
        plan: &RemotePlan,
        find: impl FnOnce(&mut Lookup<'_>) -> Result<T, NotRead>,
    ) -> Result<T, NotRead> {
        let mut state = self.state.lock();
        let now = self.clock.instant();
        let activity = state.streams.record_read(tenant, plan.partition, plan.from, now);
        let window = activity.window(self.limits(&state).share, plan.limits.max_bytes);
        let found = find(&mut Lookup { inventory: &mut state.inventory, tenant, window, now });
        if state.inventory.has_queued() {
            self.changed.notify_one();
        }
        match found {
            Ok(_) => self.metrics.totals.remote_cache_hits.increment(),
            Err(_) => self.metrics.totals.remote_cache_misses.increment(),
        }
        found
    }

    /// Divides the cache among the tenants that read. An eighth stays free, so that a new tenant
    /// need not wait for an eviction.
    fn limits(&self, state: &State) -> Limits {
        let capacity = self.settings.load().broker().remote.cache_bytes;
        Limits { capacity, share: (capacity - capacity / 8) / state.streams.tenants().max(1) }
    }
}

/// Starts the loader.
pub(super) fn start(partitions: &Arc<Partitions>, remote: &Arc<Remote>, tasks: &Tasks) {
    let remote = Arc::clone(remote);
    tasks.spawn_restartable("the reads from the store", partitions, move |partitions| {
        loader::run(partitions, Arc::clone(&remote))
    });
}
