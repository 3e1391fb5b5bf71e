//! The part of the reconciler that creates and removes partitions. A partition has at most one
//! [disk task](super::disk_tasks) at a time, and its other actions are planned again when that task
//! has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::metadata::Image;
use engine::partition::UnverifiedReason;
use engine::reconcile::{LocalPartition, LocalTopic, Origin, Role};
use protocol::ids::{LeaderEpoch, Offset, TopicId, TopicName, TopicPartition};
use storage::dir::RetireReason;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tracing::error;

use super::disk_tasks::{self, DiskTask, Finished};
use super::reconciler::Reconciler;
use super::undelete::why_unverified;
use crate::logs::Partitions;
use crate::logs::damage::conditions::PendingDir;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::topic::log_config;

/// The number of batches that may create directories in one log dir at once. One more removes them.
const CREATION_BATCHES_MAX: usize = 4;

/// A queue of disk tasks. Removals have a queue of their own, so that creations do not wait for
/// them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    log_dir: LogDirId,
    is_for_removals: bool,
}

/// The disk tasks in all their stages.
#[derive(Debug, Default)]
pub(super) struct DiskTasks {
    /// The partitions whose task is queued, running, or waiting for a retry.
    pub(super) busy: BTreeSet<TopicPartition>,
    queued: BTreeMap<QueueKey, Vec<(TopicPartition, DiskTask)>>,
    pub(super) running: JoinSet<Vec<Finished>>,
    /// The tasks that have failed, until the next full pass.
    pub(super) failed: Vec<(TopicPartition, DiskTask)>,
    /// Limits the batches that run at once in each queue.
    permits: BTreeMap<QueueKey, Arc<Semaphore>>,
    /// The open logs that the checkpoints may not list yet. They must not receive records.
    pub(super) not_checkpointed: BTreeSet<TopicPartition>,
    /// The partitions that this pass has retired.
    pub(super) retired: Vec<Arc<HostedPartition>>,
    /// The partitions whose tasks have ended in this pass.
    ended: Vec<TopicPartition>,
    /// The number of logs that tasks are creating or restoring in each log dir.
    logs_being_added: BTreeMap<LogDirId, usize>,
}

impl DiskTasks {
    fn end(&mut self, id: &TopicPartition) {
        self.busy.remove(id);
        self.ended.push(id.clone());
    }
}

impl Reconciler {
    /// Queues a task, which starts at the end of the pass.
    pub(super) fn queue(&mut self, id: &TopicPartition, log_dir: LogDirId, task: DiskTask) {
        let mut pending = self.broker.partitions.pending_dirs.lock();
        let has_failed = pending.get(id).is_some_and(|pending_dir| pending_dir.has_failed);
        pending.insert(id.clone(), PendingDir { log_dir, has_failed });
        self.disk_tasks.busy.insert(id.clone());
        *self.disk_tasks.logs_being_added.entry(log_dir).or_default() +=
            usize::from(task.adds_a_log());
        let key = QueueKey { log_dir, is_for_removals: task.is_removal() };
        self.disk_tasks.queued.entry(key).or_default().push((id.clone(), task));
    }

    /// Starts the tasks that a pass has queued, as one batch for each queue.
    pub(super) fn start_tasks(&mut self) {
        let DiskTasks { busy, queued, running, permits, ended, .. } = &mut self.disk_tasks;
        for (mut key, tasks) in std::mem::take(queued) {
            // On a nearly full disk, creations do wait for the removals. They would otherwise fill
            // it faster than those free it.
            if self.broker.partitions.dirs[key.log_dir].space.is_nearly_full()
                && tasks.iter().any(|(_, task)| matches!(task, DiskTask::Create(..)))
            {
                key.is_for_removals = true;
            }
            let batches_max = if key.is_for_removals { 1 } else { CREATION_BATCHES_MAX };
            let semaphore =
                permits.entry(key).or_insert_with(|| Arc::new(Semaphore::new(batches_max)));
            let broker = Arc::clone(&self.broker);
            running.spawn(disk_tasks::run(broker, key.log_dir, Arc::clone(semaphore), tasks));
        }
        // A partition that got another task in this pass stays pending.
        let mut pending = self.broker.partitions.pending_dirs.lock();
        for id in std::mem::take(ended) {
            if !busy.contains(&id) {
                pending.remove(&id);
            }
        }
    }

    /// Repeats the failed removals and restorations. The next plan contains the other failed tasks,
    /// if they are still needed.
    pub(super) fn retry_tasks(&mut self) {
        for (id, task) in std::mem::take(&mut self.disk_tasks.failed) {
            self.disk_tasks.end(&id);
            let pending = self.broker.partitions.pending_dirs.lock().get(&id).copied();
            let must_repeat = task.is_removal() || matches!(task, DiskTask::Restore(..));
            if must_repeat && let Some(pending) = pending {
                self.queue(&id, pending.log_dir, task);
            }
        }
    }

    /// Queues the creation of a log, unless its topic was undeleted and has a copy in the trash.
    pub(super) fn create(&mut self, image: &Image, id: &TopicPartition, topic_id: TopicId) {
        if self.restore(image, id, topic_id) {
            return;
        }
        let log_dir = self.choose_log_dir(id);
        let config = log_config(&self.broker.partitions.resolve_topic(image, &id.topic), id, image);
        self.queue(id, log_dir, DiskTask::Create(topic_id, config));
    }

    /// Prefers the dirs that accept records, and then those that are not cordoned. Among these,
    /// chooses the requested dir, or else the one with the fewest partitions. A cordon is no reason
    /// to fail, because the replica is already assigned to this broker.
    fn choose_log_dir(&self, id: &TopicPartition) -> LogDirId {
        let partitions = &self.broker.partitions;
        let mut log_counts = partitions.by_dir.counts().to_vec();
        for (dir, count) in &self.disk_tasks.logs_being_added {
            log_counts[dir.index()] += count;
        }
        for dir in partitions.dirs.unopened_dirs().iter() {
            log_counts[dir.index()] += 1;
        }
        let requested = partitions.moves.take_preference(id);
        let rank = |&dir: &LogDirId| {
            let condition = partitions.dirs[dir].condition();
            let is_unrequested = requested != Some(dir);
            (condition, partitions.is_cordoned(dir), is_unrequested, log_counts[dir.index()])
        };
        partitions.dirs.ids().min_by_key(rank).expect("a broker has a log dir")
    }

    /// Takes a partition out of service, and queues the removal of its directory. The partition
    /// leaves the registry at the end of the pass.
    pub(super) fn remove(
        &mut self,
        image: &Image,
        id: &TopicPartition,
        topic_id: TopicId,
        reason: RetireReason,
    ) {
        if let Some(hosted) = self.hosted_of(id, topic_id) {
            // From here on, no request and no fetcher can use the partition.
            hosted.retire();
            self.broker.partitions.following.forget(&hosted);
            self.disk_tasks.retired.push(Arc::clone(&hosted));
            self.broker.partitions.retired.lock().insert(id.clone(), Arc::clone(&hosted));
            let log_dir = hosted.log_dir();
            let task = self.removal(image, (id, topic_id), Some(hosted), reason);
            self.queue(id, log_dir, task);
        } else if let Some(log_dir) = self.broker.partitions.dirs.dir_of_unopened(id) {
            let task = self.removal(image, (id, topic_id), None, reason);
            self.queue(id, log_dir, task);
        }
        self.disk_tasks.not_checkpointed.remove(id);
        // The next plan no longer sees the partition. If the removal fails, `retry_tasks` repeats
        // it.
        if let Some(topic) = self.local.topics.get_mut(&id.topic) {
            topic.partitions.remove(&id.partition);
            if topic.partitions.is_empty() {
                self.local.topics.remove(&id.topic);
                self.broker.node.metrics.forget_topic(&id.topic);
            }
        }
    }

    /// Records the results of tasks, and adds all new partitions to the registry at once.
    pub(super) fn finish_tasks(&mut self, image: &Image, finished: Vec<Finished>) {
        let mut created = Vec::new();
        for Finished { id, task, queued_in, outcome } in finished {
            let being_added = self.disk_tasks.logs_being_added.entry(queued_in).or_default();
            *being_added -= usize::from(task.adds_a_log());
            let new_log = match outcome {
                Ok(new_log) => new_log,
                // The partition stays busy, so that no other action overtakes the retry.
                Err(error) => {
                    self.record_failure(&id, &error);
                    self.disk_tasks.failed.push((id, task));
                    continue;
                }
            };
            self.disk_tasks.end(&id);
            self.disk_tasks.not_checkpointed.remove(&id);
            let (topic_id, restored) = match task {
                DiskTask::Create(topic_id, _) => (topic_id, None),
                DiskTask::Restore(copy, _) => (copy.log.topic_id, Some(copy.log)),
                DiskTask::Trash(trashing) => {
                    self.trash.trashing.remove(&(trashing.topic_id, id.partition));
                    continue;
                }
                DiskTask::AddToCheckpoints | DiskTask::Remove(..) => continue,
            };
            let Some((log_dir, mut log)) = new_log else { continue };

            // The topic may have been deleted while the task ran. If it is still in the trash, the
            // log is hosted, and the next plan moves it there.
            let is_permanently_deleted =
                image.topics().by_id(topic_id).is_none() && image.trash().get(topic_id).is_none();
            if is_permanently_deleted {
                self.queue(&id, log_dir, DiskTask::Remove(None, RetireReason::Delete));
                continue;
            }
            // Its configuration may have changed too.
            let config = self.broker.partitions.resolve_topic(image, &id.topic);
            log.set_config(log_config(&config, &id, image));
            let mut unverified_reason = None;
            let mut high_watermark = Offset::ZERO;
            if let Some(restored) = restored {
                // The files may have been damaged while they were in the trash.
                unverified_reason = Some(why_unverified(&log));
                high_watermark = restored.high_watermark;
            }
            let partition = Partition::new(id, topic_id, log).with_high_watermark(high_watermark);
            created.push(self.host(image, partition, log_dir, unverified_reason));
        }
        self.add_to_registry(image, &created);
    }

    /// Adds open logs to the registry, all at once.
    pub(super) fn add_to_registry(&self, image: &Image, hosted: &[Arc<HostedPartition>]) {
        let Partitions { dirs, registry, events, .. } = &*self.broker.partitions;
        // A rewrite of the checkpoints must see a log as either hosted or unopened, or it would
        // remove its offsets.
        let unopened = || hosted.iter().filter(|hosted| dirs.is_unopened(&hosted.id));
        let ids: BTreeSet<_> = unopened().map(|hosted| hosted.log_dir()).collect();
        let _guards: Vec<_> = ids.into_iter().map(|id| dirs[id].lock_checkpoints()).collect();
        if !hosted.is_empty() {
            let is_current = |hosted: &HostedPartition| {
                image.topic(&hosted.id.topic).is_some_and(|topic| topic.id == hosted.topic_id)
            };
            registry.add(hosted, is_current, |name| {
                let values = image.configs().of_topic(name);
                values.map(|_| self.broker.partitions.resolve_topic(image, name))
            });
        }
        for hosted in unopened() {
            dirs.forget_unopened(&hosted.id);
        }
        if hosted.iter().any(|hosted| hosted.unverified_reason().is_some()) {
            events.verification_began.notify_one();
        }
    }

    /// Logs the first failure of a partition's task, and has the controller told about it.
    fn record_failure(&self, id: &TopicPartition, reason: &std::io::Error) {
        let partitions = &self.broker.partitions;
        if let Some(pending) = partitions.pending_dirs.lock().get_mut(id)
            && !pending.has_failed
        {
            pending.has_failed = true;
            error!(partition = %id, %reason, "cannot apply a metadata change; retrying every few seconds");
            partitions.events.conditions_changed.notify_one();
        }
    }

    /// Returns the state of a topic that has a log. The first log has been opened with the
    /// configuration in `image`.
    pub(super) fn local_topic(&mut self, image: &Image, name: &TopicName) -> &mut LocalTopic {
        self.local.topics.entry(name.clone()).or_insert_with(|| LocalTopic {
            config: image.configs().of_topic(name).cloned().unwrap_or_default(),
            ..LocalTopic::default()
        })
    }

    /// Records a new or restored log as idle. The next plan gives it its role.
    fn host(
        &mut self,
        image: &Image,
        partition: Partition,
        log_dir: LogDirId,
        unverified_reason: Option<UnverifiedReason>,
    ) -> Arc<HostedPartition> {
        let id = partition.id().clone();
        let topic_id = partition.topic_id();
        self.disk_tasks.not_checkpointed.insert(id.clone());
        let topic = self.local_topic(image, &id.topic);
        let role = Role::Idle { epoch: LeaderEpoch::NONE };
        let origin = Origin::Assigned;
        topic.partitions.insert(id.partition, LocalPartition { topic_id, role, origin });
        let partitions = &self.broker.partitions;
        let hosted = partitions.host(partition, log_dir);
        // A log that is missing at a start may have been mistaken for a deleted topic's, because
        // its topic id was damaged.
        let is_starting = !image.brokers().is_active(self.broker.node.id);
        if unverified_reason.is_some() {
            partitions.set_unverified_reason(&hosted, unverified_reason);
        } else if is_starting {
            partitions.set_unverified_reason(&hosted, Some(UnverifiedReason::Crash));
        }
        hosted
    }
}
