//! The logs: this broker's partitions, and the disks that contain them.
//!
//! | module | subject |
//! |---|---|
//! | [`hosted`] | one partition with its lock, and the registry in which requests find it |
//! | [`dirs`] | the log dirs: their checkpoints, free space and health, and the moves between them |
//! | `dirty_set` | the partitions that each periodic task must process |
//! | `sync` | making appends durable |
//! | `space` | everything that deletes records: retention, budgets, disk pressure, the trash and compaction |
//! | `remote` | the part of the logs that is in an object store: uploads, reads, and the incremental segments of backups |
//! | `damage` | finding and repairing damage, and the conditions that are reported to the controller |
//!
//! This module does not depend on requests, coordinators or links. It reaches the rest of the node
//! only through the `NodeContext`.

mod by_dir;
mod checkpoints;
pub(crate) mod damage;
pub(crate) mod descriptors;
pub mod dirs;
mod dirty_set;
pub(crate) mod following;
pub mod hosted;
mod lookup;
mod maintenance;
pub mod notices;
mod producer_eviction;
pub(crate) mod producer_reservations;
pub(crate) mod reads;
pub(crate) mod ready_list;
mod registry;
pub(crate) mod remote;
pub(crate) mod searches;
pub(crate) mod signal;
mod space;
pub(crate) mod subscribers;
pub(crate) mod sync;
mod ticks;
pub(crate) mod topic;
mod traffic;
mod truncation;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use config::{BrokerConfig, TopicConfig};
use engine::controller::Condition;
use engine::metadata::{ConfigValues, Image};
use engine::partition::AppendError;
use parking_lot::{Mutex, RwLock};
use platform::{Tasks, watch};
use protocol::ErrorCode;
use protocol::ids::{TopicName, TopicPartition};
use storage::log::Lost;
use tokio::sync::Notify;
use tokio::task::JoinError;

use self::by_dir::ByDir;
use self::damage::conditions::PendingDir;
use self::damage::read_checks::ReadChecks;
use self::dirs::moves::Moves;
use self::dirs::{LogDirId, LogDirs};
use self::dirty_set::DirtySets;
use self::following::Following;
use self::hosted::{HostedPartition, Key, Partition, PartitionGuard, Registry};
use self::notices::Notices;
use self::remote::Remote;
use self::remote::proposals::Proposals;
use self::space::cleaner::Compactions;
use self::space::evictable::EvictableTopics;
pub(crate) use self::space::{StorageUsage, StoredBytes};
use self::sync::flush_queue::FlushQueue;
use self::sync::wake_queue::WakeQueue;
use self::ticks::Ticks;
use crate::context::NodeContext;

/// The part of a broker that holds its partitions and log dirs.
#[derive(Debug)]
pub struct Partitions {
    pub(crate) node: Arc<NodeContext>,
    pub(crate) registry: Registry,
    pub(crate) by_dir: Arc<ByDir>,
    pub(crate) dirs: LogDirs,
    dirty_sets: Arc<DirtySets>,
    ticks: Ticks,
    evictable: Mutex<EvictableTopics>,
    /// True while partitions may still be opened, created and removed. Locked during such a change,
    /// so that a shutdown cannot run at the same time.
    pub(crate) may_change: RwLock<bool>,
    pub(crate) pending_dirs: Mutex<BTreeMap<TopicPartition, PendingDir>>,
    /// The partitions that have left the registry, but whose directories have not been renamed yet.
    pub(crate) retired: Mutex<BTreeMap<TopicPartition, Arc<HostedPartition>>>,
    /// The undeleted partitions that this broker leads, and in which a transaction from before the
    /// deletion is open.
    pub(crate) undeleted: Mutex<BTreeMap<TopicPartition, Arc<HostedPartition>>>,
    /// The partitions that are copied from other brokers.
    pub(crate) following: Following,
    pub(crate) flush_queue: Arc<FlushQueue>,
    pub(crate) read_checks: Arc<ReadChecks>,
    pub(crate) compactions: Compactions,
    pub(crate) moves: Moves,
    /// `None` without `remote.store.url`.
    pub(crate) remote: Option<Arc<Remote>>,
    proposals: Proposals,
    pub(crate) notices: Notices,
    pub(crate) events: Events,
}

/// The events for which tasks wait.
#[derive(Debug, Default)]
pub(crate) struct Events {
    /// A replica's condition should be sent to the controller before the next regular report.
    pub(crate) conditions_changed: Notify,
    pub(crate) verification_began: Notify,
    pub(crate) verification_ended: Notify,
    /// The replicas whose verification has ended since the last pass of the reconciler.
    pub(crate) verified: Mutex<Vec<TopicPartition>>,
    /// A partition has joined the `undeleted` ones.
    undeleted_waits: Notify,
    /// Incremented when retention should run before its next interval.
    retention_wanted: watch::Sender<u64>,
}

impl Partitions {
    /// Starts with an empty registry.
    pub(crate) fn new(node: Arc<NodeContext>, dirs: LogDirs, wakes: Vec<Arc<WakeQueue>>) -> Self {
        let queues = dirs.iter().map(|dir| Arc::clone(&dir.syncs)).collect();
        let defaults = node.settings.load().topic(&ConfigValues::new());
        let dirty_sets = DirtySets::new(dirs.len(), node.platform.store.is_some());
        Self {
            remote: Remote::new(&node),
            node,
            registry: Registry::new(defaults),
            by_dir: ByDir::new(dirs.len()),
            dirty_sets,
            proposals: Proposals::default(),
            ticks: Ticks::default(),
            evictable: Mutex::default(),
            dirs,
            may_change: RwLock::new(true),
            pending_dirs: Mutex::default(),
            retired: Mutex::default(),
            undeleted: Mutex::default(),
            following: Following::default(),
            flush_queue: Arc::new(FlushQueue::new(queues, wakes)),
            read_checks: Arc::default(),
            compactions: Compactions::default(),
            moves: Moves::default(),
            notices: Notices::default(),
            events: Events::default(),
        }
    }

    /// Starts the tasks, once the logs are open. Only [the flushers](sync::flushers::start) are
    /// needed before that.
    pub(crate) fn start(self: &Arc<Self>, tasks: &Tasks, stored: &StoredBytes) {
        for log_dir in self.dirs.ids() {
            tasks.spawn_restartable("the maintenance of a log dir", self, move |partitions| {
                maintenance::run(partitions, log_dir)
            });
            tasks.spawn_restartable("the probe of a disk", self, move |partitions| {
                dirs::probe::run(partitions, log_dir)
            });
        }
        tasks.spawn_restartable("the lazy syncs", &self.flush_queue, FlushQueue::run_lazy_syncs);
        tasks.spawn_restartable("the resync of the dirty sets", self, dirty_set::run_resync);
        tasks.spawn_restartable("the eviction of producers", self, producer_eviction::run);
        tasks.spawn_restartable("the mover", self, dirs::mover::run);
        space::start(self, tasks, stored);
        damage::scrubber::start(self, tasks);
        tasks.spawn_restartable(
            "the proposals of remote segments and log starts",
            self,
            remote::proposals::run,
        );
        remote::start(self, tasks);
    }

    /// Returns the recent rate at which producers write to a partition that this broker leads, in
    /// bytes per second.
    pub fn write_rate(&self, hosted: &HostedPartition) -> u64 {
        hosted.traffic.rates(self.node.platform.clock.instant()).map_or(0, |rates| rates.bytes_in)
    }

    /// Returns the log dirs.
    pub fn dirs(&self) -> &LogDirs {
        &self.dirs
    }

    /// Runs work that may wait for a disk, on a thread where it delays nothing else. It always runs
    /// to completion. An error means that it panicked.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let partitions = Arc::clone(self);
        self.node.platform.workers.run(move || work(&partitions)).await
    }

    /// Like [`Self::blocking`], for one pass of a periodic task. A panic ends only that pass.
    async fn run_pass(self: &Arc<Self>, work: impl FnOnce(&Self) + Send + 'static) {
        if self.blocking(|partitions| work(partitions)).await.is_err() {
            tracing::warn!("a pass of a maintenance task failed");
        }
    }

    fn image(&self) -> Arc<Image> {
        self.node.image()
    }

    fn config(&self) -> Arc<BrokerConfig> {
        self.node.config()
    }

    /// Returns a topic's configuration, according to the image and this broker's settings.
    pub fn resolve_topic(&self, image: &Image, name: &TopicName) -> Arc<TopicConfig> {
        let nothing = ConfigValues::new();
        let values = image.configs().of_topic(name).map_or(&nothing, |values| values);
        Arc::new(self.node.settings.load().topic(values))
    }

    /// Returns a partition and the configuration of its topic, if this broker hosts it.
    pub(crate) fn hosted_with_config(
        &self,
        key: Key,
    ) -> Option<(Arc<HostedPartition>, Arc<TopicConfig>)> {
        let topic = self.registry.topics().by_id(key.0).cloned()?;
        let config = Arc::clone(&topic.config());
        Some((Arc::clone(topic.partition(key.1)?), config))
    }

    /// Returns how many bytes must stay free in a log dir.
    pub(crate) fn free_bytes_min(&self) -> u64 {
        self.config().log.storage_min_free_bytes as u64
    }

    /// Returns whether any log dir accepts records: it has free space, and its disk responds.
    pub(crate) fn accepts_records(&self) -> bool {
        self.dirs.iter().any(|dir| dir.condition() == Condition::Healthy)
    }

    /// Returns whether a log dir is closed to new replicas.
    pub(crate) fn is_cordoned(&self, log_dir: LogDirId) -> bool {
        self.config().is_cordoned(log_dir.index())
    }

    /// Locks a partition for monitoring. Returns `None` if it is out of service, or if an append to
    /// a hung disk holds the lock.
    pub fn observe<'a>(&self, hosted: &'a HostedPartition) -> Option<PartitionGuard<'a>> {
        hosted.lock_briefly().ok()
    }

    /// Prepares an open partition for the registry.
    pub(crate) fn host(&self, partition: Partition, log_dir: LogDirId) -> Arc<HostedPartition> {
        let metrics = self.node.metrics.of_topic(&partition.id().topic);
        let monitors = self.dirs.monitors();
        HostedPartition::new(partition, log_dir, metrics, monitors, &self.by_dir, &self.dirty_sets)
    }

    /// Lets retention run within a second, because records or settings have changed what it may
    /// delete.
    pub(crate) fn want_retention(&self) {
        self.events.retention_wanted.send_modify(|count| *count += 1);
    }

    /// Refuses an append to a log dir that does not work, or has little free space: the rest is
    /// reserved for offsets, metadata and deletions.
    pub(crate) fn check_space(&self, log_dir: LogDirId) -> Result<(), ErrorCode> {
        match self.dirs[log_dir].condition() {
            Condition::Healthy => return Ok(()),
            Condition::Full => self.node.metrics.totals.disk_full_refusals.increment(),
            _ => {}
        }
        Err(ErrorCode::KafkaStorageError)
    }

    /// Returns the error for a failed append. If the disk has failed, its log dir goes offline.
    pub(crate) fn append_failed(&self, hosted: &HostedPartition, error: &AppendError) -> ErrorCode {
        if error.is_disk_failure() {
            self.fail_log_dir(hosted.log_dir(), "append", &io::Error::other(error.to_string()));
        }
        error.code()
    }

    /// Takes a failed log dir offline. Nothing is written to it until the broker is restarted.
    pub(crate) fn fail_log_dir(&self, log_dir: LogDirId, operation: &str, error: &io::Error) {
        let dir = &self.dirs[log_dir].store;
        if !dir.health().fail(operation, error) {
            return;
        }
        tracing::error!(
            log_dir = %dir.path().display(), operation, %error,
            "the log dir has failed and is offline until the broker is restarted; a failed sync is not retried, since a \
             second one may report success for lost data. Check the disk, then restart"
        );
        self.events.conditions_changed.notify_one();
        for hosted in self.registry.partitions() {
            if hosted.log_dir() == log_dir
                && let Ok(mut partition) = hosted.lock_briefly()
                // It may have moved while this thread waited for the lock.
                && hosted.log_dir() == log_dir
            {
                partition.go_offline(ErrorCode::KafkaStorageError);
            }
        }
    }

    /// Returns whether a follower may append to this replica. On a nearly full disk, the remaining
    /// space is reserved for offsets, metadata and deletions.
    pub(crate) fn may_copy(&self, hosted: &HostedPartition) -> bool {
        self.dirs[hosted.log_dir()].space.has_space() || self.image().is_own_topic(&hosted.id.topic)
    }

    /// Returns the ranges of records that are missing on disk, or damaged beyond repair, sorted by
    /// partition.
    pub fn lost_records(&self) -> Vec<(TopicPartition, Lost)> {
        let lost = |hosted: Arc<HostedPartition>| {
            let lost = hosted.lock_briefly().ok()?.log().unavailable()?;
            Some((hosted.id.clone(), lost))
        };
        let mut all: Vec<_> = self.registry.partitions().into_iter().filter_map(lost).collect();
        all.sort_unstable_by(|(first, _), (second, _)| first.cmp(second));
        all
    }
}
