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
use crate::logs::damage::conditions::PendingFolder;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::topic::log_config;

/// The number of batches that may create directories in one log dir at once. One more removes them.
const CREATORS: usize = 4;

/// A log dir, and whether the tasks are removals. Creations wait for those only on a nearly full
/// disk, which they would otherwise fill faster than the removals free it.
type Lane = (LogDirId, bool);

/// The disk tasks in all their stages.
#[derive(Debug, Default)]
pub(super) struct DiskTasks {
    /// The partitions whose task is queued, running, or waiting for a retry.
    pub(super) busy: BTreeSet<TopicPartition>,
    queued: BTreeMap<Lane, Vec<(TopicPartition, DiskTask)>>,
    pub(super) running: JoinSet<Vec<Finished>>,
    pub(super) failed: Vec<(TopicPartition, DiskTask)>,
    threads: BTreeMap<Lane, Arc<Semaphore>>,
    /// The open logs that no checkpoint may list yet.
    pub(super) unlisted: BTreeSet<TopicPartition>,
    /// The partitions that this pass has retired.
    pub(super) retired: Vec<Arc<HostedPartition>>,
    /// The partitions whose tasks have ended in this pass.
    ended: Vec<TopicPartition>,
    /// The number of logs that tasks are creating or restoring in each log dir.
    arriving: BTreeMap<LogDirId, usize>,
}

impl DiskTasks {
    fn end(&mut self, id: &TopicPartition) {
        self.busy.remove(id);
        self.ended.push(id.clone());
    }
}

impl Reconciler {
    pub(super) fn queue(&mut self, id: &TopicPartition, log_dir: LogDirId, task: DiskTask) {
        let mut pending = self.broker.partitions.pending_folders.lock();
        let has_failed = pending.get(id).is_some_and(|folder| folder.has_failed);
        pending.insert(id.clone(), PendingFolder { log_dir, has_failed });
        self.disk_tasks.busy.insert(id.clone());
        *self.disk_tasks.arriving.entry(log_dir).or_default() += usize::from(task.adds_a_log());
        let lane = (log_dir, task.is_removal());
        self.disk_tasks.queued.entry(lane).or_default().push((id.clone(), task));
    }

    /// Starts the tasks of a pass.
    pub(super) fn start_tasks(&mut self) {
        let DiskTasks { busy, queued, running, threads, ended, .. } = &mut self.disk_tasks;
        for ((log_dir, removes), tasks) in std::mem::take(queued) {
            let needs_headroom = self.broker.partitions.dirs[log_dir].space.is_nearly_full()
                && tasks.iter().any(|(_, task)| matches!(task, DiskTask::Create(..)));
            let lane = (log_dir, removes || needs_headroom);
            let count = if removes || needs_headroom { 1 } else { CREATORS };
            let threads = threads.entry(lane).or_insert_with(|| Arc::new(Semaphore::new(count)));
            let place = (log_dir, Arc::clone(threads));
            running.spawn(disk_tasks::run(Arc::clone(&self.broker), place, tasks));
        }
        let mut pending = self.broker.partitions.pending_folders.lock();
        for id in std::mem::take(ended).iter().filter(|id| !busy.contains(*id)) {
            pending.remove(id);
        }
    }

    /// Repeats the failed removals and restorations. The next plan contains the other failed tasks,
    /// if they are still needed.
    pub(super) fn retry_tasks(&mut self) {
        for (id, task) in std::mem::take(&mut self.disk_tasks.failed) {
            self.disk_tasks.end(&id);
            let folder = self.broker.partitions.pending_folders.lock().get(&id).copied();
            if let Some(folder) =
                folder.filter(|_| task.is_removal() || matches!(task, DiskTask::Restore(..)))
            {
                self.queue(&id, folder.log_dir, task);
            }
        }
    }

    /// Prefers the dirs that accept records, and then those that are not cordoned. Among these,
    /// chooses the requested dir, or else the one with the fewest partitions. A cordon is no reason
    /// to fail, because the replica is already assigned to this broker.
    pub(super) fn create(&mut self, image: &Image, id: &TopicPartition, topic_id: TopicId) {
        if self.restore(image, id, topic_id) {
            return;
        }
        let partitions = &self.broker.partitions;
        let mut loads = partitions.by_dir.counts().to_vec();
        for (dir, count) in &self.disk_tasks.arriving {
            loads[dir.index()] += count;
        }
        for dir in partitions.dirs.unopened_dirs().iter() {
            loads[dir.index()] += 1;
        }
        let requested = partitions.moves.take_preference(id);
        let rank = |&dir: &LogDirId| {
            let is_other = requested != Some(dir);
            (
                partitions.dirs[dir].condition(),
                partitions.is_cordoned(dir),
                is_other,
                loads[dir.index()],
            )
        };
        let log_dir = partitions.dirs.ids().min_by_key(rank).expect("a broker has a log dir");
        let config = log_config(&self.broker.partitions.resolve_topic(image, &id.topic), id, image);
        self.queue(id, log_dir, DiskTask::Create(topic_id, config));
    }

    /// Takes a partition out of service, and queues the removal of its directory.
    pub(super) fn remove(
        &mut self,
        image: &Image,
        id: &TopicPartition,
        topic_id: TopicId,
        how: RetireReason,
    ) {
        if let Some(hosted) = self.hosted_of(id, topic_id) {
            hosted.retire();
            self.broker.partitions.following.forget(&hosted);
            self.disk_tasks.retired.push(Arc::clone(&hosted));
            self.broker.partitions.retired.lock().insert(id.clone(), Arc::clone(&hosted));
            let log_dir = hosted.log_dir();
            let task = self.removal(image, (id, topic_id), Some(hosted), how);
            self.queue(id, log_dir, task);
        } else if let Some(log_dir) = self.broker.partitions.dirs.dir_of_unopened(id) {
            let task = self.removal(image, (id, topic_id), None, how);
            self.queue(id, log_dir, task);
        }
        self.disk_tasks.unlisted.remove(id);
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
            *self.disk_tasks.arriving.entry(queued_in).or_default() -=
                usize::from(task.adds_a_log());
            let Ok(log) = outcome.inspect_err(|error| self.record_failure(&id, error)) else {
                self.disk_tasks.failed.push((id, task));
                continue;
            };
            self.disk_tasks.end(&id);
            self.disk_tasks.unlisted.remove(&id);
            let (topic_id, restored) = match task {
                DiskTask::Create(topic_id, _) => (topic_id, None),
                DiskTask::Restore(copy, _) => (copy.log.topic_id, Some(copy.log)),
                DiskTask::Trash(trashing) => {
                    self.trash.trashing.remove(&(trashing.topic_id, id.partition));
                    continue;
                }
                DiskTask::List | DiskTask::Remove(..) => continue,
            };
            let Some((log_dir, mut log)) = log else { continue };
            // If the topic has gone to the trash meanwhile, the next plan moves the log there.
            if image.topics().by_id(topic_id).is_none() && image.trash().get(topic_id).is_none() {
                self.queue(&id, log_dir, DiskTask::Remove(None, RetireReason::Delete));
                continue;
            }
            let config = self.broker.partitions.resolve_topic(image, &id.topic);
            log.set_config(log_config(&config, &id, image));
            let unverified_reason = restored.as_ref().map(|_| why_unverified(&log));
            let partition = Partition::new(id, topic_id, log);
            let partition = partition
                .with_high_watermark(restored.map_or(Offset::ZERO, |log| log.high_watermark));
            created.push(self.host(image, partition, log_dir, unverified_reason));
        }
        self.add_to_registry(image, &created);
    }

    /// Adds open logs to the registry, all at once.
    pub(super) fn add_to_registry(&self, image: &Image, hosted: &[Arc<HostedPartition>]) {
        let Partitions { dirs, registry, events, .. } = &*self.broker.partitions;
        // A sweep of the checkpoints must see a log as either hosted or unopened, or it would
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

    fn record_failure(&self, id: &TopicPartition, why: &std::io::Error) {
        let partitions = &self.broker.partitions;
        if let Some(folder) = partitions.pending_folders.lock().get_mut(id)
            && !std::mem::replace(&mut folder.has_failed, true)
        {
            error!(partition = %id, %why, "cannot apply a metadata change; retrying every few seconds");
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

    fn host(
        &mut self,
        image: &Image,
        partition: Partition,
        log_dir: LogDirId,
        unverified_reason: Option<UnverifiedReason>,
    ) -> Arc<HostedPartition> {
        let id = partition.id().clone();
        let topic_id = partition.topic_id();
        self.disk_tasks.unlisted.insert(id.clone());
        let topic = self.local_topic(image, &id.topic);
        let role = Role::Idle { epoch: LeaderEpoch::NONE };
        let origin = Origin::Assigned;
        topic.partitions.insert(id.partition, LocalPartition { topic_id, role, origin });
        let partitions = &self.broker.partitions;
        let hosted = partitions.host(partition, log_dir);
        // A log that is missing at a start may have been mistaken for a deleted topic's, because
        // its topic id was damaged.
        let is_starting = !image.brokers().is_active(self.broker.node.id);
        if let Some(unverified_reason) =
            unverified_reason.or(is_starting.then_some(UnverifiedReason::Crash))
        {
            partitions.set_unverified_reason(&hosted, Some(unverified_reason));
        }
        hosted
    }
}
