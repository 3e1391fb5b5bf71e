//! A hosted partition: a `Partition` with its lock, and the registry in which requests find it.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::task::Waker;
use std::time::Duration;

use arc_swap::ArcSwap;
use config::TopicConfig;
use engine::partition;
use indexmap::IndexMap;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId, TopicName, TopicPartition};
use storage::disk::AnyDisk;

use super::traffic::TrafficMeter;
use crate::node::throttle::Backlog;
use crate::telemetry::TopicMetrics;

/// The pause between two attempts to take a lock.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(1);

/// A partition that is stored on the platform's disk. A request waits on it by registering the waker of its task.
pub(crate) type Partition = partition::Partition<AnyDisk, Waker>;

/// One partition of this broker, as shared by all tasks.
#[derive(Debug)]
pub struct HostedPartition {
    /// The topic's name and the partition's index.
    pub id: TopicPartition,
    /// The id of the topic, which differs if the topic is recreated.
    pub topic_id: TopicId,
    log_dir: AtomicUsize,
    /// The metrics of its topic.
    pub(crate) metrics: Arc<TopicMetrics>,
    pub(crate) traffic: TrafficMeter,
    /// The offsets that it still has to copy, while a reassignment is adding it.
    pub(crate) backlog: Backlog,
    partition: Mutex<Partition>,
    flush: AtomicU8,
    /// True if it is scheduled for a sync that no request waits for.
    lazy_sync: AtomicBool,
    /// Held by the task that syncs it.
    syncing: Arc<tokio::sync::Mutex<()>>,
    /// True if its topic was deleted. Changes under the partition's lock.
    retired: AtomicBool,
}

/// The state of a partition in the flush queue.
mod flush_state {
    /// No sync was requested.
    pub(crate) const IDLE: u8 = 0;
    /// It is waiting in the queue.
    pub(crate) const QUEUED: u8 = 1;
    /// It is being synced.
    pub(crate) const SYNCING: u8 = 2;
    /// It is being synced, and more was appended meanwhile.
    pub(crate) const SYNCING_AND_DIRTY: u8 = 3;
}

impl HostedPartition {
    pub(crate) fn new(
        partition: Partition,
        log_dir: usize,
        metrics: Arc<TopicMetrics>,
    ) -> Arc<Self> {
        let (id, topic_id) = (partition.id().clone(), partition.topic_id());
        let flush = AtomicU8::new(flush_state::IDLE);
        Arc::new(Self {
            id,
            topic_id,
            log_dir: AtomicUsize::new(log_dir),
            metrics,
            traffic: TrafficMeter::default(),
            backlog: Backlog::default(),
            partition: Mutex::new(partition),
            flush,
            lazy_sync: AtomicBool::new(false),
            syncing: Arc::default(),
            retired: AtomicBool::new(false),
        })
    }

    /// Returns the index of the log dir that contains it. It cannot change while the partition or that dir's checkpoints are locked.
    pub fn log_dir(&self) -> usize {
        self.log_dir.load(Ordering::Acquire)
    }

    /// Records that the log has moved. The caller holds the partition's lock, and the checkpoint locks of both dirs.
    pub(crate) fn set_log_dir(&self, log_dir: usize) {
        self.log_dir.store(log_dir, Ordering::Release);
    }

    /// Waits for a sync in progress, and prevents the next one until the guard is dropped.
    pub(crate) async fn pause_syncs(&self) -> tokio::sync::OwnedMutexGuard<()> {
        Arc::clone(&self.syncing).lock_owned().await
    }

    /// Locks the partition. The lock is normally held only for a memory copy or an index lookup, and never across an await.
    ///
    /// Fails if the partition is retired, or if a thread has panicked under the lock and may have left it half changed.
    pub fn lock(&self) -> Result<MutexGuard<'_, Partition>, ErrorCode> {
        self.in_service(self.partition.lock().map_err(|_| ErrorCode::KafkaStorageError)?)
    }

    /// Like [`Self::lock`], but waits at most `timeout`, since an append to a hung disk holds the lock. Returns `None` on a timeout.
    #[expect(clippy::disallowed_methods, reason = "the caller's thread may block")]
    pub(crate) fn lock_within(
        &self,
        timeout: Duration,
    ) -> Option<Result<MutexGuard<'_, Partition>, ErrorCode>> {
        let mut left = timeout;
        loop {
            match self.partition.try_lock() {
                Ok(partition) => return Some(self.in_service(partition)),
                Err(TryLockError::Poisoned(_)) => return Some(Err(ErrorCode::KafkaStorageError)),
                Err(TryLockError::WouldBlock) if left.is_zero() => return None,
                Err(TryLockError::WouldBlock) => {
                    std::thread::sleep(LOCK_RETRY_INTERVAL);
                    left = left.saturating_sub(LOCK_RETRY_INTERVAL);
                }
            }
        }
    }

    fn in_service<'a>(
        &self,
        partition: MutexGuard<'a, Partition>,
    ) -> Result<MutexGuard<'a, Partition>, ErrorCode> {
        match self.retired.load(Ordering::Relaxed) {
            false => Ok(partition),
            true => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    /// Takes the partition out of service for good, because its directory is about to be renamed.
    /// Waits for a sync in progress: when this returns, no flusher works in the directory any more. A
    /// later sync would fail there, or write into the directory of a new topic with the same name.
    pub(crate) async fn retire(&self) {
        if let Ok(mut partition) = self.lock() {
            partition.go_offline(ErrorCode::UnknownTopicOrPartition);
            self.retired.store(true, Ordering::Relaxed);
        }
        drop(self.pause_syncs().await);
    }

    /// Marks the partition for a sync. Returns whether the caller must add it to the flush queue.
    pub(crate) fn mark_for_sync(&self) -> bool {
        let step = |state| match state {
            flush_state::IDLE => Some(flush_state::QUEUED),
            flush_state::SYNCING => Some(flush_state::SYNCING_AND_DIRTY),
            _ => None,
        };
        self.flush.fetch_update(Ordering::AcqRel, Ordering::Acquire, step) == Ok(flush_state::IDLE)
    }

    /// Marks the partition for a lazy sync, which no request waits for. Returns `false` if it was already marked.
    pub(crate) fn note_lazy_sync(&self) -> bool {
        !self.lazy_sync.load(Ordering::Relaxed) && !self.lazy_sync.swap(true, Ordering::AcqRel)
    }

    /// Clears the lazy sync mark, because the append is about to be synced.
    pub(crate) fn clear_lazy_sync(&self) {
        self.lazy_sync.store(false, Ordering::Release);
    }

    /// Begins a sync, when a flusher has taken the partition out of the queue. The flusher holds the guard until the sync has ended.
    pub(crate) async fn begin_sync(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.flush.store(flush_state::SYNCING, Ordering::Release);
        self.syncing.lock().await
    }

    /// Ends a sync. Returns whether more was appended meanwhile, so that the partition goes back into the queue.
    pub(crate) fn end_sync(&self) -> bool {
        let step = |state| match state {
            flush_state::SYNCING_AND_DIRTY => Some(flush_state::QUEUED),
            _ => Some(flush_state::IDLE),
        };
        self.flush.fetch_update(Ordering::AcqRel, Ordering::Acquire, step)
            == Ok(flush_state::SYNCING_AND_DIRTY)
    }
}

/// The partitions of one topic that are on this broker.
#[derive(Clone, Debug)]
pub struct HostedTopic {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    /// Its current configuration.
    pub config: Arc<TopicConfig>,
    pub(crate) metrics: Arc<TopicMetrics>,
    /// By partition index; `None` if it is on another broker, or not open yet.
    pub(crate) partitions: Vec<Option<Arc<HostedPartition>>>,
}

impl HostedTopic {
    /// Returns the topic of a partition, without any partitions yet.
    fn of(hosted: &HostedPartition, config: &Arc<TopicConfig>) -> Self {
        Self {
            name: hosted.id.topic.clone(),
            id: hosted.topic_id,
            config: Arc::clone(config),
            metrics: Arc::clone(&hosted.metrics),
            partitions: Vec::new(),
        }
    }

    fn put(&mut self, hosted: &Arc<HostedPartition>) {
        let index =
            usize::try_from(hosted.id.partition.get()).expect("partitions are numbered from 0");
        if self.partitions.len() <= index {
            self.partitions.resize(index + 1, None);
        }
        self.partitions[index] = Some(Arc::clone(hosted));
    }

    /// Returns the partition, if this broker hosts it.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<HostedPartition>> {
        self.partitions.get(usize::try_from(index.get()).ok()?)?.as_ref()
    }
}

/// All partitions on this broker, which can be read without a lock.
#[derive(Debug, Default)]
pub struct Registry {
    topics: ArcSwap<Topics>,
}

/// A snapshot of the registry. The order of its maps depends only on the events that led to it, as simulations require.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    by_name: IndexMap<TopicName, Arc<HostedTopic>>,
    by_id: IndexMap<TopicId, Arc<HostedTopic>>,
}

impl Topics {
    /// Returns the topic with this name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<HostedTopic>> {
        self.by_name.get(name)
    }

    /// Returns the topic with this id.
    pub fn by_id(&self, id: TopicId) -> Option<&Arc<HostedTopic>> {
        self.by_id.get(&id)
    }

    /// Returns all topics, in no particular order.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<HostedTopic>> {
        self.by_name.values()
    }
}

impl Registry {
    /// Returns the current snapshot. A request takes it once and keeps it.
    pub fn topics(&self) -> arc_swap::Guard<Arc<Topics>> {
        self.topics.load()
    }

    /// Returns every partition, in no particular order.
    pub fn partitions(&self) -> Vec<Arc<HostedPartition>> {
        self.topics().all().flat_map(|topic| topic.partitions.iter().flatten().cloned()).collect()
    }

    /// Returns every partition in a log dir, in no particular order.
    pub(crate) fn partitions_in(&self, log_dir: usize) -> Vec<Arc<HostedPartition>> {
        let mut partitions = self.partitions();
        partitions.retain(|hosted| hosted.log_dir() == log_dir);
        partitions
    }

    /// Adds partitions that are now open, all at once, each with its topic's configuration.
    pub(crate) fn add(&self, opened: &[(Arc<HostedPartition>, Arc<TopicConfig>)]) {
        self.change(|topics| topics.add(opened));
    }

    /// Changes a topic's configuration.
    pub(crate) fn configure(&self, id: TopicId, config: &Arc<TopicConfig>) {
        self.change(|topics| {
            if let Some(known) = topics.by_id.get(&id) {
                let config = Arc::clone(config);
                topics.put(Arc::new(HostedTopic { config, ..HostedTopic::clone(known) }));
            }
        });
    }

    /// Removes a partition. Tasks that still hold it see it offline.
    pub(crate) fn remove(&self, id: &TopicPartition, topic_id: TopicId) {
        self.change(|topics| topics.remove(id, topic_id));
    }

    fn change(&self, mut change: impl FnMut(&mut Topics)) {
        self.topics.rcu(|topics| {
            let mut next = Topics::clone(topics);
            change(&mut next);
            next
        });
    }
}

impl Topics {
    fn add(&mut self, opened: &[(Arc<HostedPartition>, Arc<TopicConfig>)]) {
        // Each topic is copied once, however many partitions are added to it.
        let mut changed: IndexMap<TopicId, HostedTopic> = IndexMap::new();
        for (hosted, config) in opened {
            let topic = changed.entry(hosted.topic_id).or_insert_with(|| {
                let known = self.by_id.get(&hosted.topic_id);
                known.map_or_else(|| HostedTopic::of(hosted, config), |known| (**known).clone())
            });
            topic.config = Arc::clone(config);
            topic.put(hosted);
        }
        changed.into_values().for_each(|topic| self.put(Arc::new(topic)));
    }

    fn remove(&mut self, id: &TopicPartition, topic_id: TopicId) {
        let Some(known) = self.by_id.swap_remove(&topic_id) else { return };
        // A new topic with the same name has another id, and stays.
        if self.by_name.get(&id.topic).is_some_and(|topic| topic.id == topic_id) {
            self.by_name.swap_remove(&id.topic);
        }
        let keep = |hosted: &Option<Arc<HostedPartition>>| {
            hosted.clone().filter(|hosted| hosted.id.partition != id.partition)
        };
        let partitions: Vec<_> = known.partitions.iter().map(keep).collect();
        if partitions.iter().any(Option::is_some) {
            self.put(Arc::new(HostedTopic { partitions, ..HostedTopic::clone(&known) }));
        }
    }

    fn put(&mut self, topic: Arc<HostedTopic>) {
        self.by_name.insert(topic.name.clone(), Arc::clone(&topic));
        self.by_id.insert(topic.id, topic);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::pin::pin;

    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs};
    use storage::files::{Budget, OpenFiles};
    use storage::log::{Log, LogConfig, Opening};
    use storage::producer::Origin;
    use tempfile::TempDir;

    use super::*;
    use crate::telemetry::Metrics;

    /// Returns an empty partition without other replicas.
    pub(in crate::node) fn hosted(dir: &TempDir) -> Arc<HostedPartition> {
        let topic = TopicName::new("brief").expect("a legal name");
        let id = TopicPartition { topic, partition: PartitionIndex(0) };
        let opening = Opening {
            topic_id: Some(TopicId::ZERO),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let files = OpenFiles::new(AnyDisk::default(), Budget::default());
        let folder = dir.path().join(id.to_string());
        std::fs::create_dir(&folder).expect("a directory");
        let opened = Log::open(&files, &folder, LogConfig::default(), opening);
        let (log, _) = opened.expect("an empty log");
        let mut partition = Partition::new(id.clone(), TopicId::ZERO, log);
        partition.become_leader(
            engine::partition::Leadership::alone(NodeId(1), LeaderEpoch(0)),
            engine::machine::Instant::default(),
        );
        HostedPartition::new(partition, 0, Metrics::default().topics.of(&id.topic))
    }

    /// A log dir went offline when a topic was deleted during the first sync of one of its logs:
    /// the sync did not find the directory, and that error was mistaken for a disk failure.
    #[tokio::test]
    async fn retiring_a_partition_waits_for_its_sync() {
        let dir = TempDir::new().expect("a directory");
        let hosted = hosted(&dir);
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(TimestampMs(0), None, Some(b"x"), &[]);
        let batch = batch.build(Offset::ZERO).expect("a batch");
        {
            let mut partition = hosted.lock().expect("the lock is not poisoned");
            let appended =
                partition.append(vec![batch], TimestampMs(0), Origin::Client { verified: false });
            appended.expect("it is written");
        }

        let guard = hosted.begin_sync().await;
        let task = hosted.lock().ok().and_then(|partition| partition.unflushed());
        let mut retired = pin!(hosted.retire());
        assert!(futures::poll!(&mut retired).is_pending(), "the sync is still running");
        let flushed = task.expect("there is something to sync").run();
        drop(flushed.expect("the directory still exists"));
        drop(guard);
        retired.await;
        assert_eq!(hosted.lock().err(), Some(ErrorCode::UnknownTopicOrPartition));
    }
}
