//! The reconciler: brings this broker into the state that the metadata requires.
//!
//! It is a level-triggered control loop, like a controller in Kubernetes. Each *pass* takes the
//! latest image, asks [`reconcile`] for the actions that lead from the local state to it, and
//! performs them in order. Only the reconciler adds partitions to the registry and removes them.
//!
//! - Actions that need a disk [run in the background](super::partition_dirs). The other actions
//!   for that partition are skipped, and planned again when the task has ended.
//! - A failed action leaves the local state unchanged, so a later pass plans it again. Partitions
//!   on a hung disk therefore do not delay the others.
//! - A partition's files are deleted only if the metadata has assigned it to this broker before.
//!   A directory that was merely found at startup is set aside. The logs of a deleted topic move
//!   to [the trash](super::undelete) first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::group::TopicMove;
use engine::machine::Instant;
use engine::metadata::{Diff, Image, TopicDiff};
use engine::partition::Leadership;
use engine::reconcile::{self, Action, CoordinatorKind, Local, Origin, Role};
use platform::propagate_panic;
use protocol::ErrorCode;
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicName, TopicPartition,
};
use storage::dir::RetireReason;
use tokio::task::JoinError;
use tracing::error;

use super::disk_tasks::{DiskTask, Finished};
use super::isr_metrics;
use super::partition_dirs::DiskTasks;
use super::undelete::{self, TrashState};
use crate::Broker;
use crate::logs::hosted::{HostedPartition, PartitionGuard};
use crate::replication::stopping::needs_seal;

/// The delay after a failure before everything is checked again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Reconciler {
    pub(super) broker: Arc<Broker>,
    /// The partitions, roles, configurations and coordinators that this broker has now.
    pub(super) local: Local,
    /// The image that `local` reflects, apart from actions that have failed or wait.
    image: Arc<Image>,
    /// The failures of the last pass, with the topics to plan again. Each is logged once, however
    /// often it is retried.
    failures: BTreeMap<String, Option<TopicName>>,
    pub(super) disk_tasks: DiskTasks,
    pub(super) trash: TrashState,
    /// The earliest time at which to retry the logs that could not be opened.
    pub(super) reopen_at: Instant,
    /// True if the last change of the broker's settings has not reached every log.
    pub(super) is_partly_configured: bool,
}

/// The reason for a pass.
enum Trigger {
    /// The metadata has changed, or verifications or these tasks have ended.
    Progress(Vec<Finished>),
    /// All topics must be planned: at startup, or to retry failures.
    FullCheck,
}

impl Reconciler {
    /// Opens every log in the log dirs, several at a time.
    pub(super) fn open(broker: Arc<Broker>) -> std::io::Result<Self> {
        let found = broker.partitions.dirs.find()?;
        let mut reconciler = Self {
            broker,
            local: Local::default(),
            image: Arc::default(),
            failures: BTreeMap::new(),
            disk_tasks: DiskTasks::default(),
            trash: TrashState::default(),
            reopen_at: Instant::default(),
            is_partly_configured: false,
        };
        reconciler.open_logs(&reconciler.broker.image(), &found.logs);
        let dirs = &reconciler.broker.partitions.dirs;
        for log_dir in dirs.ids() {
            dirs.finish_replay(log_dir);
        }
        for (moving, target) in found.moves {
            reconciler.broker.partitions.resume_move(moving, target)?;
        }
        Ok(reconciler)
    }

    /// Performs all actions needed to match the current image.
    pub(super) async fn catch_up(mut self) -> Result<Self, JoinError> {
        self.image = self.broker.image();
        self = self.pass(Trigger::FullCheck).await?;
        while let Some(finished) = self.disk_tasks.running.join_next().await {
            self = self.pass(Trigger::Progress(finished?)).await?;
        }
        Ok(self)
    }

    /// Applies each new metadata image until the broker stops.
    pub(super) async fn run(self) {
        let reports = undelete::report_lost(Arc::clone(&self.broker), self.trash.lost.subscribe());
        if let (Err(failure), ()) = tokio::join!(self.follow_images(), reports) {
            propagate_panic(failure);
        }
    }

    async fn follow_images(mut self) -> Result<(), JoinError> {
        let broker = Arc::clone(&self.broker);
        let mut images = broker.node.controller.subscribe();
        let mut retry = tokio::time::interval(RETRY_INTERVAL);
        loop {
            let had_failures = !self.failures.is_empty() || !self.disk_tasks.failed.is_empty();
            let trigger = tokio::select! {
                biased;
                _ = retry.tick(), if had_failures => Trigger::FullCheck,
                Some(finished) = self.disk_tasks.running.join_next() => Trigger::Progress(finished?),
                () = broker.partitions.events.verification_ended.notified() => Trigger::Progress(Vec::new()),
                changed = images.changed() => match changed {
                    Ok(()) => Trigger::Progress(Vec::new()),
                    Err(_) => return Ok(()),
                },
            };
            // Other passes must not postpone a pending retry, or steady changes would starve it.
            let restarts_timer = !had_failures || matches!(trigger, Trigger::FullCheck);
            self = self.pass(trigger).await?;
            if restarts_timer {
                retry.reset();
            }
        }
    }

    /// Brings the broker in line with the current image, on a thread that may block. Does nothing
    /// once the broker stops.
    async fn pass(mut self, trigger: Trigger) -> Result<Self, JoinError> {
        let broker = Arc::clone(&self.broker);
        let image = self.broker.image();
        let diff = Diff::between(&self.image, &image);
        isr_metrics::count(broker.node.id, &self.image, &image, &diff, &broker.node.metrics);
        let now = broker.node.platform.clock.instant();
        broker.node.peers.recently_failed.apply_changes(&diff.brokers, &self.image, &image, now);
        broker.coordinators.groups.follow_topics(
            &TopicMove::between(&self.image, &image),
            &Vec::from_iter(diff.removed().cloned()),
        );
        let have_brokers_changed = !diff.brokers.is_empty();
        let work = move |broker: &Arc<Broker>| {
            // The lock is held throughout, so that a shutdown waits for the pass.
            let may_change = broker.partitions.may_change.read();
            if *may_change {
                let actions = self.plan(&image, diff, trigger);
                self.perform(&image, actions);
                self.image = image;
            }
            self
        };
        let mut this = broker.blocking(work).await?;
        this.start_tasks();
        // A broker that was fenced or unfenced may have to leave or join any ISR.
        if have_brokers_changed {
            broker.replication.isr_candidates.add_all(broker.partitions.registry.partitions());
        }
        Ok(this)
    }

    /// Records the results of the background work, and returns the actions that are needed now.
    fn plan(&mut self, image: &Image, mut diff: Diff, trigger: Trigger) -> Vec<Action> {
        let is_full_check = matches!(trigger, Trigger::FullCheck);
        let reconfigurations = self.reconfigure_grown_topics(image, &diff);

        // Some topics have not changed in the metadata, but have actions that were left for later.
        let verified = std::mem::take(&mut *self.broker.partitions.events.verified.lock());
        for id in &verified {
            diff.topics.push(replan(&id.topic));
        }
        for topic in self.failures.values().flatten() {
            diff.topics.push(replan(topic));
        }
        match trigger {
            Trigger::FullCheck => self.retry_tasks(),
            Trigger::Progress(finished) => {
                for Finished { id, task, .. } in &finished {
                    // An undeleted topic may be waiting for this log under another name.
                    if let DiskTask::Trash(trashing) = task
                        && let Some(renamed) = image.topics().by_id(trashing.topic_id)
                    {
                        diff.topics.push(replan(&renamed.name));
                    }
                    diff.topics.push(replan(&id.topic));
                }
                self.finish_tasks(image, finished);
            }
        }
        // The actions for a log that could not be opened fail in every pass.
        if !self.failures.is_empty() {
            self.retry_unopened(image);
        }

        let mut actions = if is_full_check {
            reconcile::plan(self.broker.node.id, &self.local, image)
        } else {
            reconcile::plan_changed(self.broker.node.id, &self.local, image, &diff)
        };
        actions.extend(reconfigurations);
        actions
    }

    /// Returns an action for each topic that has gained partitions, because the size of its
    /// segments may depend on their number.
    fn reconfigure_grown_topics(&self, image: &Image, diff: &Diff) -> Vec<Action> {
        let mut actions = Vec::new();
        for change in &diff.topics {
            let TopicDiff::Changed { name, .. } = change else { continue };
            let Some(new) = image.topic(name) else { continue };
            let Some(old) = self.image.topic(name) else { continue };
            if new.partitions.len() > old.partitions.len() {
                let values = image.configs().of_topic(name).cloned().unwrap_or_default();
                actions.push(Action::Configure { topic: name.clone(), values });
            }
        }
        actions
    }

    /// Performs the actions in order. A failure does not stop the others.
    fn perform(&mut self, image: &Image, actions: Vec<Action>) {
        let earlier_failures = std::mem::take(&mut self.failures);
        self.trash.waiting.clear();
        for action in actions {
            if let Some(id) = action.partition()
                && (self.disk_tasks.busy.contains(&id) || self.trash.waiting.contains(&id))
            {
                continue;
            }
            let Err(reason) = self.perform_one(image, &action) else { continue };
            let failure = format!("{action:?}: {reason}");
            if !earlier_failures.contains_key(&failure) {
                error!(?action, %reason, "cannot apply a metadata change; retrying every few seconds");
            }
            let topic = match &action {
                Action::Configure { topic, .. } => Some(topic.clone()),
                _ => action.partition().map(|id| id.topic),
            };
            self.failures.insert(failure, topic);
        }
        let registry = &self.broker.partitions.registry;
        registry.remove(&std::mem::take(&mut self.disk_tasks.retired));
        // Handovers and requests for new topics wait for this signal.
        registry.changed.send_modify(|count| *count += 1);
    }

    fn perform_one(&mut self, image: &Image, action: &Action) -> Result<(), String> {
        match action {
            Action::UnloadCoordinator { kind, partition } => {
                self.unload_coordinator(*kind, *partition)
            }
            Action::Delete { partition, topic_id } => {
                assert!(
                    !is_assigned(image, self.broker.node.id, partition, *topic_id),
                    "{partition} must not be deleted while the metadata assigns it to this broker"
                );
                self.remove(image, partition, *topic_id, RetireReason::Delete)
            }
            Action::SetAside { partition, topic_id } => {
                self.remove(image, partition, *topic_id, RetireReason::Stray)
            }
            Action::ConfigureBroker { all, own } => self.configure_broker(image, all, own)?,
            Action::Configure { topic, values } => self.configure_topic(image, topic, values)?,
            Action::Create { partition, topic_id } => self.create(image, partition, *topic_id),
            Action::Suspend { partition, epoch } => {
                let hosted = self.hosted(partition)?;
                self.broker.partitions.following.forget(&hosted);
                lock(&hosted)?.go_offline(ErrorCode::LeaderNotAvailable);
                self.record_role(partition, Role::Idle { epoch: *epoch });
            }
            Action::Follow { partition, leader, epoch } => {
                let Some(hosted) = self.writable(partition)? else { return Ok(()) };
                lock(&hosted)?.follow(*leader, *epoch);
                self.broker.partitions.following.follow(*leader, &hosted);
                self.record_role(partition, Role::Follower { leader: *leader, epoch: *epoch });
            }
            Action::Lead { partition, leadership } => self.lead(image, partition, leadership)?,
            Action::LoadCoordinator { kind, partition, epoch } => {
                self.load_coordinator(*kind, *partition, *epoch)?;
            }
        }
        Ok(())
    }

    /// Returns a partition if it may receive records: its log dir has not failed, and a checkpoint
    /// lists it. If only the latter is missing, this queues the task for it.
    fn writable(&mut self, id: &TopicPartition) -> Result<Option<Arc<HostedPartition>>, String> {
        let hosted = self.hosted(id)?;
        if self.broker.partitions.dirs[hosted.log_dir()].has_failed() || hosted.is_poisoned() {
            self.broker.partitions.following.forget(&hosted);
            return Ok(None);
        }
        if self.disk_tasks.not_checkpointed.contains(&hosted.id) {
            self.queue(id, hosted.log_dir(), DiskTask::AddToCheckpoints);
            return Ok(None);
        }
        Ok(Some(hosted))
    }

    /// Makes a partition lead, or tells its leader of a new epoch or ISR.
    fn lead(
        &mut self,
        image: &Image,
        partition: &TopicPartition,
        leadership: &Leadership,
    ) -> Result<(), String> {
        let Leadership { epoch, partition_epoch, .. } = leadership;
        let Some(hosted) = self.writable(partition)? else { return Ok(()) };
        self.broker.partitions.following.forget(&hosted);
        let mut locked = lock(&hosted)?;
        let now = self.broker.node.platform.clock.instant();
        let is_new_leader = locked.leader().is_err();
        if is_new_leader {
            if hosted.unverified_reason().is_some() {
                // The controller did not know that this replica may lack records. If it led, the
                // intact replicas would truncate their logs to match it.
                locked.go_offline(ErrorCode::LeaderNotAvailable);
                self.broker.partitions.events.conditions_changed.notify_one();
                return Ok(());
            }
            hosted.traffic.restart(now, locked.offsets().end == Offset::ZERO);
        }
        // The object store may have records that this log contradicts. The remote log prevails.
        let is_new_epoch = !locked.leader().is_ok_and(|leader| leader.epoch() >= *epoch);
        let remote = image.remote().log(hosted.key());
        if let Some(remote) = remote.filter(|remote| is_new_epoch && locked.conflicts_with(remote))
        {
            drop(locked);
            self.broker.partitions.continue_remote(&hosted, remote)?;
            locked = lock(&hosted)?;
        }
        locked.set_linked(image.links().is_copy(hosted.topic_id));
        // The lock stays held until the old transactions have ended, so that no producer comes
        // between these steps.
        locked.become_leader(leadership.clone(), now);
        // A broker that shuts down only passes a partition on. Its predecessor may have left, and
        // could be elected after a restart.
        if is_new_leader
            && self.broker.replication.is_shutting_down()
            && needs_seal(&partition.topic, leadership.assigned.len())
        {
            locked.seal_permanently();
        }
        self.broker.partitions.take_over_remote(image, &hosted, &mut locked);
        self.broker.partitions.end_old_transactions(&self.broker.image(), &hosted, &mut locked);
        drop(locked);
        if !leadership.eligible.is_empty() {
            // After a crash, no follower would be there to restore the high watermark.
            self.broker.partitions.dirs[hosted.log_dir()].want_checkpoints();
        }
        self.broker.replication.isr_candidates.add(&hosted);
        self.record_role(
            partition,
            Role::Leader { epoch: *epoch, partition_epoch: *partition_epoch },
        );
        Ok(())
    }

    /// Starts the coordinator of a partition, if that partition has begun to lead in this epoch.
    fn load_coordinator(
        &mut self,
        kind: CoordinatorKind,
        partition: PartitionIndex,
        epoch: LeaderEpoch,
    ) -> Result<(), String> {
        let hosted = self.hosted(&TopicPartition { topic: kind.topic(), partition })?;
        if !lock(&hosted)?.leader().is_ok_and(|leader| leader.epoch() == epoch) {
            return Ok(());
        }
        match kind {
            CoordinatorKind::Group => self.broker.coordinators.groups.load(&hosted, epoch),
            CoordinatorKind::Transaction => {
                self.broker.coordinators.transactions.load(&hosted, epoch)
            }
            CoordinatorKind::Share => self.broker.coordinators.share_states.load(&hosted, epoch),
        }
        self.local.coordinators.insert((kind, partition), epoch);
        Ok(())
    }

    fn unload_coordinator(&mut self, kind: CoordinatorKind, partition: PartitionIndex) {
        match kind {
            CoordinatorKind::Group => self.broker.coordinators.groups.unload(partition),
            CoordinatorKind::Transaction => self.broker.coordinators.transactions.unload(partition),
            CoordinatorKind::Share => self.broker.coordinators.share_states.unload(partition),
        }
        self.local.coordinators.remove(&(kind, partition));
    }

    fn record_role(&mut self, id: &TopicPartition, role: Role) {
        let topic = self.local.topics.get_mut(&id.topic);
        if let Some(partition) = topic.and_then(|topic| topic.partitions.get_mut(&id.partition)) {
            partition.role = role;
            partition.origin = Origin::Assigned;
        }
    }

    /// Returns the partition only if its topic has both this name and this id.
    pub(super) fn hosted_of(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
    ) -> Option<Arc<HostedPartition>> {
        let topics = self.broker.partitions.registry.topics();
        topics.by_id(topic_id)?.partition(id.partition).filter(|hosted| hosted.id == *id).cloned()
    }

    fn hosted(&self, id: &TopicPartition) -> Result<Arc<HostedPartition>, String> {
        let topics = self.broker.partitions.registry.topics();
        let hosted =
            topics.by_name(&id.topic).and_then(|topic| topic.partition(id.partition)).cloned();
        hosted.ok_or_else(|| format!("the log of {id} is not open"))
    }
}

/// Returns whether an image places a replica of this partition, with this topic id, on a broker.
fn is_assigned(image: &Image, broker: NodeId, id: &TopicPartition, topic_id: TopicId) -> bool {
    let Some(topic) = image.topic(&id.topic) else { return false };
    let Some(partition) = topic.partition(id.partition) else { return false };
    topic.id == topic_id && partition.replicas.contains(&broker)
}

/// Returns an empty change, which makes the plan include a topic.
fn replan(topic: &TopicName) -> TopicDiff {
    TopicDiff::Changed { name: topic.clone(), id: TopicId::ZERO, partitions: Vec::new() }
}

/// Locks a partition, unless its disk hangs.
pub(super) fn lock(hosted: &HostedPartition) -> Result<PartitionGuard<'_>, String> {
    hosted
        .lock_briefly()
        .map_err(|_| format!("the log of {} has failed, or its disk is not responding", hosted.id))
}
