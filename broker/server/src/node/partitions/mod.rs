//! The partitions that this broker hosts, and the log dirs that contain them.

pub(crate) mod checkpoint_offsets;
mod checkpoints;
pub(crate) mod converted;
pub mod disk_space;
pub(crate) mod fetch_sessions;
pub(crate) mod flush_queue;
mod growth;
pub mod hosted;
pub(crate) mod logs;
pub(crate) mod lookup;
mod move_requests;
pub(crate) mod moves;
pub(crate) mod removals;
pub(crate) mod signal;
pub(crate) mod topic;
mod traffic;
mod truncation;
pub(crate) mod wake_queue;

use std::io;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use arc_swap::ArcSwap;
use config::Settings;
use engine::partition::AppendError;
use parking_lot::Mutex;
use platform::{Clock, Platform, watch};
use protocol::ErrorCode;
use protocol::ids::TopicPartition;
use storage::log::Lost;

use self::converted::ConvertedMemory;
use self::disk_space::{DiskSpace, WriteMode};
use self::fetch_sessions::Sessions;
use self::flush_queue::FlushQueue;
use self::hosted::{HostedPartition, Partition, Registry};
use self::logs::Logs;
use self::moves::Moves;
use self::removals::Removals;
use self::wake_queue::WakeQueue;
use super::work_queue::WorkQueue;
use crate::telemetry::Metrics;

/// The maximum time that monitoring waits for a partition's lock, while the disk is not known to hang.
const OBSERVE_WAIT: Duration = Duration::from_secs(1);

/// The part of a broker that holds its partitions and log dirs.
#[derive(Debug)]
pub struct Partitions {
    pub(crate) registry: Registry,
    /// Incremented with every change of the registry, so that tasks can wait for a topic.
    pub(crate) registry_changed: watch::Sender<u64>,
    /// True while partitions may still be opened, created and removed. Locked during such a change, so that a shutdown
    /// cannot run at the same time.
    pub(crate) may_change: Mutex<bool>,
    pub(crate) logs: Logs,
    pub(crate) disk_space: DiskSpace,
    pub(crate) flush_queue: Arc<FlushQueue>,
    /// The files of deleted segments.
    pub(crate) removals: Removals,
    pub(crate) moves: Moves,
    pub(crate) fetch_sessions: Sessions,
    /// The requests whose records are slow to decompress.
    pub(crate) decompressions: WorkQueue,
    /// The requests of clients before Kafka 0.11. Each job is short.
    pub(crate) conversions: WorkQueue,
    /// The conversions that would delay those in `conversions`.
    pub(crate) large_conversions: WorkQueue,
    /// The unsent responses to those clients. Their budget is as large as that for requests.
    pub(crate) converted: Arc<ConvertedMemory>,
    clock: Clock,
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
        Self {
            registry: Registry::default(),
            registry_changed: watch::Sender::new(0),
            may_change: Mutex::new(true),
            logs,
            disk_space: DiskSpace::new(log_dirs),
            flush_queue: Arc::new(FlushQueue::new(log_dirs.len(), wakes)),
            removals: Removals::default(),
            moves: Moves::default(),
            fetch_sessions: Sessions::new(slots, platform.random.fork()),
            decompressions: WorkQueue::new(&platform.workers),
            conversions: WorkQueue::new(&platform.workers),
            large_conversions: WorkQueue::new(&platform.workers),
            converted: ConvertedMemory::new(config.network.queued_max_request_bytes, metrics),
            clock: platform.clock,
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
        (0..self.disk_space.len())
            .any(|dir| self.disk_space.has_space(dir) && self.is_responsive(dir))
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
        let timeout = self.settings.load().broker().node.broker_session_timeout;
        self.disk_space.is_responsive(log_dir, self.clock.instant(), timeout)
    }

    /// Locks a partition for monitoring. Returns `None` if it is out of service, or if an append to a hung disk holds the lock.
    pub fn observe<'a>(&self, hosted: &'a HostedPartition) -> Option<MutexGuard<'a, Partition>> {
        let wait = if self.is_responsive(hosted.log_dir()) { OBSERVE_WAIT } else { Duration::ZERO };
        hosted.lock_within(wait)?.ok()
    }

    /// Refuses an append to a log dir with little free space: the rest is reserved for offsets, metadata and deletions.
    pub(crate) fn check_space(&self, log_dir: usize) -> Result<(), ErrorCode> {
        if self.disk_space.has_space(log_dir) {
            return Ok(());
        }
        self.metrics.totals.disk_full_refusals.increment();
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
        for hosted in self.registry.partitions() {
            if hosted.log_dir() == log_dir
                && let Ok(mut partition) = hosted.lock()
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

    /// Returns which records each log dir accepts, in configuration order. A full or hung dir is closed to writes only if another
    /// dir still accepts records. A broker with no writable dir reports that to the controller instead, and stays in the ISR.
    pub(crate) fn write_modes(&self) -> Vec<WriteMode> {
        let takes_records = self.takes_records();
        let mode = |number| match number {
            _ if self.has_failed(number) => WriteMode::Nothing,
            _ if !takes_records => WriteMode::All,
            _ if !self.is_responsive(number) => WriteMode::Nothing,
            _ if !self.disk_space.has_space(number) => WriteMode::Internal,
            _ => WriteMode::All,
        };
        (0..self.disk_space.len()).map(mode).collect()
    }

    /// Returns the ranges of records that were missing on disk when their partition was opened, sorted by partition.
    pub fn lost_records(&self) -> Vec<(TopicPartition, Lost)> {
        let lost = |hosted: Arc<HostedPartition>| {
            let lost = hosted.lock().ok()?.log().lost()?;
            Some((hosted.id.clone(), lost))
        };
        let mut all: Vec<_> = self.registry.partitions().into_iter().filter_map(lost).collect();
        all.sort_unstable_by(|(first, _), (second, _)| first.cmp(second));
        all
    }
}
