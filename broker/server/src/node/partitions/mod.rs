//! The partitions that this broker hosts, and the log dirs that contain them.

pub(crate) mod checkpoint_offsets;
mod checkpoints;
pub(crate) mod conditions;
pub(crate) mod deletion;
pub(crate) mod disk_monitor;
pub mod disk_space;
pub(crate) mod fetch_sessions;
pub(crate) mod flush_queue;
mod growth;
pub mod hosted;
pub(crate) mod logs;
pub(crate) mod lookup;
mod move_requests;
pub(crate) mod moves;
pub(crate) mod read_checks;
mod registry;
pub(crate) mod removals;
pub(crate) mod response_memory;
mod saturation;
pub(crate) mod signal;
pub(crate) mod topic;
mod traffic;
mod trash;
mod truncation;
mod turns;
mod undeleted;
pub(crate) mod wake_queue;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use arc_swap::ArcSwap;
use config::Settings;
use engine::controller::Condition;
use engine::partition::AppendError;
use parking_lot::{Mutex, RwLock};
use platform::{Platform, watch};
use protocol::ErrorCode;
use protocol::disk_saturation::DiskSaturation;
use protocol::ids::TopicPartition;
use storage::log::Lost;
use tokio::sync::Notify;

use self::conditions::PendingFolder;
use self::disk_monitor::DiskMonitor;
use self::disk_space::DiskSpace;
use self::fetch_sessions::Sessions;
use self::flush_queue::FlushQueue;
use self::hosted::{HostedPartition, Partition, PartitionGuard, Registry};
use self::logs::Logs;
use self::moves::Moves;
use self::read_checks::ReadChecks;
use self::removals::Removals;
use self::response_memory::ResponseMemory;
use self::wake_queue::WakeQueue;
use super::work_queue::WorkQueue;
use crate::telemetry::Metrics;

/// The number of reads that may wait for one disk at once. Further ones take turns by tenant.
const COLD_READS_MAX: usize = 32;

/// The part of a broker that holds its partitions and log dirs.
#[derive(Debug)]
pub struct Partitions {
    pub(crate) registry: Registry,
    /// Incremented with every change of the registry, so that tasks can wait for a topic.
    pub(crate) registry_changed: watch::Sender<u64>,
    /// True while partitions may still be opened, created and removed. Locked during such a change, so that a shutdown
    /// cannot run at the same time.
    pub(crate) may_change: RwLock<bool>,
    pub(crate) pending_folders: Mutex<BTreeMap<TopicPartition, PendingFolder>>,
    /// The partitions that have left the registry, but whose directories have not been renamed yet.
    pub(crate) retired: Mutex<BTreeMap<TopicPartition, Arc<HostedPartition>>>,
    /// Notified when the controller should hear of a replica's condition before the next regular report.
    pub(crate) conditions_changed: Notify,
    pub(crate) doubt_began: Notify,
    pub(crate) doubt_ended: Notify,
    /// Incremented when retention should run before its next interval.
    pub(crate) retention_wanted: watch::Sender<u64>,
    pub(crate) monitor: Arc<DiskMonitor>,
    pub(crate) read_checks: Arc<ReadChecks>,
    pub(crate) logs: Logs,
    pub(crate) disk_space: DiskSpace,
    pub(crate) flush_queue: Arc<FlushQueue>,
    /// The files of deleted segments.
    pub(crate) removals: Removals,
    /// The undeleted partitions that this broker leads, and in which a transaction from before the deletion is open.
    pub(crate) undeleted: Mutex<BTreeMap<TopicPartition, Arc<HostedPartition>>>,
    pub(crate) moves: Moves,
    pub(crate) fetch_sessions: Sessions,
    /// The requests whose records are slow to decompress.
    pub(crate) decompressions: WorkQueue,
    /// The requests of clients before Kafka 0.11. Each job is short.
    pub(crate) conversions: WorkQueue,
    /// The conversions that would delay those in `conversions`.
    pub(crate) large_conversions: WorkQueue,
    /// Searches logs by timestamp.
    pub(crate) searches: WorkQueue,
    /// Reads records that are not in memory, for each log dir.
    pub(crate) cold_reads: Vec<WorkQueue>,
    /// The unsent responses to those clients. Their budget is as large as that for requests.
    pub(crate) converted: Arc<ResponseMemory>,
    /// The unsent records of other consumers, with another such budget.
    pub(crate) fetched: Arc<ResponseMemory>,
    settings: Arc<ArcSwap<Settings>>,
    metrics: Arc<Metrics>,
}

impl Partitions {
    /// Starts with an empty registry.
    pub(crate) fn new(
        platform: &Platform,
        settings: &Arc<ArcSwap<Settings>>,
        metrics: &Arc<Metrics>,
        logs: Logs,
        wakes: Arc<WakeQueue>,
    ) -> Self {
        let config = Arc::clone(settings.load().broker());
        let (log_dirs, slots) =
            (&config.cluster.log_dirs, config.network.max_incremental_fetch_session_cache_slots);
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let (session, budget) =
            (config.node.broker_session_timeout, config.network.queued_max_request_bytes);
        Self {
            registry: Registry::default(),
            registry_changed: watch::Sender::new(0),
            may_change: RwLock::new(true),
            pending_folders: Mutex::default(),
            retired: Mutex::default(),
            conditions_changed: Notify::new(),
            doubt_began: Notify::new(),
            doubt_ended: Notify::new(),
            retention_wanted: watch::Sender::new(0),
            monitor: Arc::new(DiskMonitor::new(log_dirs.len(), session, threads)),
            read_checks: Arc::default(),
            logs,
            disk_space: DiskSpace::new(log_dirs),
            flush_queue: Arc::new(FlushQueue::new(log_dirs.len(), wakes)),
            removals: Removals::default(),
            undeleted: Mutex::default(),
            moves: Moves::default(),
            fetch_sessions: Sessions::new(slots, platform.random.fork()),
            decompressions: WorkQueue::new(&platform.workers),
            conversions: WorkQueue::new(&platform.workers),
            large_conversions: WorkQueue::new(&platform.workers),
            searches: WorkQueue::new(&platform.workers),
            cold_reads: log_dirs
                .iter()
                .map(|_| WorkQueue::with_width(&platform.workers, COLD_READS_MAX))
                .collect(),
            converted: ResponseMemory::new(budget, metrics, |all, by| {
                all.totals.converted_bytes.add(by)
            }),
            fetched: ResponseMemory::new(budget, metrics, |all, by| {
                all.totals.fetched_bytes.add(by)
            }),
            settings: Arc::clone(settings),
            metrics: Arc::clone(metrics),
        }
    }

    /// Returns how many bytes must stay free in a log dir.
    pub(crate) fn free_bytes_min(&self) -> u64 {
        self.settings.load().broker().log.storage_min_free_bytes as u64
    }

    /// Returns whether any log dir accepts records: it has free space, and its disk responds.
    pub(crate) fn takes_records(&self) -> bool {
        (0..self.disk_space.len()).any(|dir| self.dir_condition(dir) == Condition::Healthy)
    }

    /// Returns whether a log dir is closed to new replicas.
    pub(crate) fn is_cordoned(&self, log_dir: usize) -> bool {
        self.settings.load().broker().is_cordoned(log_dir)
    }

    /// Returns whether a log dir is offline.
    pub(crate) fn has_failed(&self, log_dir: usize) -> bool {
        self.logs.dir(log_dir).health().failure().is_some()
    }

    /// Returns whether the disk of a log dir responds within the broker session timeout.
    pub fn is_responsive(&self, log_dir: usize) -> bool {
        !self.monitor.is_hung(log_dir)
    }

    /// Returns how much the disk of a log dir holds up appends.
    pub fn saturation(&self, log_dir: usize) -> DiskSaturation {
        self.flush_queue.saturation(log_dir)
    }

    /// Locks a partition for monitoring. Returns `None` if it is out of service, or if an append to a hung disk holds the lock.
    pub fn observe<'a>(&self, hosted: &'a HostedPartition) -> Option<PartitionGuard<'a>> {
        hosted.lock_briefly().ok()
    }

    /// Prepares an open partition for the registry.
    pub(crate) fn host(&self, partition: Partition, log_dir: usize) -> Arc<HostedPartition> {
        let metrics = self.metrics.topics.of(&partition.id().topic);
        HostedPartition::new(partition, log_dir, metrics, Arc::clone(&self.monitor))
    }

    /// Lets retention run within a second, because records or settings have changed what it may delete.
    pub(crate) fn want_retention(&self) {
        self.retention_wanted.send_modify(|count| *count += 1);
    }

    /// Refuses an append to a log dir that does not work, or has little free space: the rest is reserved for offsets, metadata and deletions.
    pub(crate) fn check_space(&self, log_dir: usize) -> Result<(), ErrorCode> {
        match self.dir_condition(log_dir) {
            Condition::Healthy => return Ok(()),
            Condition::Full => self.metrics.totals.disk_full_refusals.increment(),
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
    pub(crate) fn fail_log_dir(&self, log_dir: usize, doing: &str, error: &io::Error) {
        let dir = self.logs.dir(log_dir);
        if !dir.health().fail(doing, error) {
            return;
        }
        tracing::error!(
            log_dir = %dir.path().display(), doing, %error,
            "the log dir has failed and is offline until the broker is restarted; a failed sync is not retried, since a \
             second one may report success for lost data. Check the disk, then restart"
        );
        self.conditions_changed.notify_one();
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

    /// Returns whether a follower may append to this replica. On a nearly full disk, the remaining space is reserved
    /// for offsets, metadata and deletions.
    pub(crate) fn may_copy(&self, hosted: &HostedPartition) -> bool {
        self.disk_space.has_space(hosted.log_dir()) || hosted.id.topic.is_internal()
    }

    /// Returns the ranges of records that are missing on disk, or damaged beyond repair, sorted by partition.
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
