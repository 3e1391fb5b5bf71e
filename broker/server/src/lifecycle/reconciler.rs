//! The reconciler: brings this broker into the state that the metadata requires.
//!
//! It waits for a new image, asks `reconcile` for the necessary actions, and performs them one
//! after the other. Actions that need a disk [run in the background](super::partition_dirs). A failure is
//! logged and retried by a later pass. Partitions on a hung disk are left for later too, and do not
//! delay the others. Only the reconciler adds partitions to the registry and removes them.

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
use protocol::ids::{PartitionIndex, TopicId, TopicName, TopicPartition};
use storage::dir::RetireReason;
use tokio::task::JoinError;
use tracing::error;

use super::disk_tasks::{DiskTask, Finished};
use super::isr_metrics;
use super::partition_dirs::DiskTasks;
use super::undelete::{self, TrashState};
use crate::Broker;
use crate::logs::hosted::{HostedPartition, PartitionGuard};

/// The delay after a failure before everything is checked again.
const RETRY: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Reconciler {
    pub(super) broker: Arc<Broker>,
    pub(super) local: Local,
    /// The image that `local` reflects, apart from actions that have failed or wait.
    image: Arc<Image>,
    /// The failures of the last pass, with the topics to plan again. Each is logged once, however
    /// often it is retried.
    failures: BTreeMap<String, Option<TopicName>>,
    pub(super) disk_tasks: DiskTasks,
    pub(super) trash: TrashState,
    /// The earliest time at which to retry the logs that could not be opened.
    pub(super) open_again_at: Instant,
    /// True if the last change of the broker's settings has not reached every log.
    pub(super) is_half_configured: bool,
}

/// The reason for a pass.
enum Cause {
    /// The metadata has changed, or verifications or these tasks have ended.
    Progress(Vec<Finished>),
    /// Everything must be checked.
    Review,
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
            open_again_at: Instant::default(),
            is_half_configured: false,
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
        self = self.pass(Cause::Review).await?;
        while let Some(finished) = self.disk_tasks.running.join_next().await {
            self = self.pass(Cause::Progress(finished?)).await?;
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
        let mut retry = tokio::time::interval(RETRY);
        loop {
            let had_failures = !self.failures.is_empty() || !self.disk_tasks.failed.is_empty();
            let cause = tokio::select! {
                biased;
                _ = retry.tick(), if had_failures => Cause::Review,
                Some(finished) = self.disk_tasks.running.join_next() => Cause::Progress(finished?),
                () = broker.partitions.events.verification_ended.notified() => Cause::Progress(Vec::new()),
                changed = images.changed() => match changed {
                    Ok(()) => Cause::Progress(Vec::new()),
                    Err(_) => return Ok(()),
                },
            };
            let restarts_timer = !had_failures || matches!(cause, Cause::Review);
            self = self.pass(cause).await?;
            if restarts_timer {
                retry.reset();
            }
        }
    }

    /// Brings the broker in line with the current image, on a thread that may block. Does nothing
    /// once the broker stops.
    async fn pass(mut self, cause: Cause) -> Result<Self, JoinError> {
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
            let may_change = broker.partitions.may_change.read();
            if *may_change {
                let actions = self.plan(&image, diff, cause);
                self.perform(&image, actions);
                self.image = image;
            }
            self
        };
        let mut this = broker.blocking(work).await?;
        this.start_tasks();
        if have_brokers_changed {
            broker.replication.isr_candidates.add_all(broker.partitions.registry.partitions());
        }
        Ok(this)
    }

    fn plan(&mut self, image: &Image, mut diff: Diff, cause: Cause) -> Vec<Action> {
        let is_review = matches!(cause, Cause::Review);
        let resized = self.resized(image, &diff);
        let trusted = std::mem::take(&mut *self.broker.partitions.events.trusted.lock());
        diff.topics.extend(trusted.iter().map(|id| revisit(&id.topic)));
        diff.topics.extend(self.failures.values().flatten().map(revisit));
        match cause {
            Cause::Review => self.retry_tasks(),
            Cause::Progress(finished) => {
                for Finished { id, task, .. } in &finished {
                    // An undeleted topic may be waiting for this log under another name.
                    let renamed = match task {
                        DiskTask::Trash(trashing) => image.topics().by_id(trashing.topic_id),
                        _ => None,
                    };
                    let names = renamed.map(|topic| &topic.name).into_iter().chain([&id.topic]);
                    diff.topics.extend(names.map(revisit));
                }
                self.finish_tasks(image, finished);
            }
        }
        if !self.failures.is_empty() {
            self.open_again(image);
        }
        let mut actions = if is_review {
            reconcile::plan(self.broker.node.id, &self.local, image)
        } else {
            reconcile::plan_changed(self.broker.node.id, &self.local, image, &diff)
        };
        actions.extend(resized);
        actions
    }

    /// Configures the topics that have got more partitions, because the size of their segments may
    /// depend on that number.
    fn resized(&self, image: &Image, diff: &Diff) -> Vec<Action> {
        let resized = |diff: &TopicDiff| {
            let TopicDiff::Changed { name, .. } = diff else { return None };
            let has_grown =
                image.topic(name)?.partitions.len() > self.image.topic(name)?.partitions.len();
            has_grown.then(|| Action::Configure {
                topic: name.clone(),
                values: image.configs().of_topic(name).cloned().unwrap_or_default(),
            })
        };
        diff.topics.iter().filter_map(resized).collect()
    }

    fn perform(&mut self, image: &Image, actions: Vec<Action>) {
        let logged = std::mem::take(&mut self.failures);
        self.trash.waiting.clear();
        for action in actions {
            if action.partition().is_some_and(|id| {
                self.disk_tasks.busy.contains(&id) || self.trash.waiting.contains(&id)
            }) {
                continue;
            }
            if let Err(why) = self.perform_one(image, &action) {
                let failure = format!("{action:?}: {why}");
                if !logged.contains_key(&failure) {
                    error!(?action, %why, "cannot apply a metadata change; retrying every few seconds");
                }
                let topic = match &action {
                    Action::Configure { topic, .. } => Some(topic.clone()),
                    _ => action.partition().map(|id| id.topic),
                };
                self.failures.insert(failure, topic);
            }
        }
        self.broker.partitions.registry.remove(&std::mem::take(&mut self.disk_tasks.retired));
        self.broker.partitions.registry.changed.send_modify(|count| *count += 1);
    }

    fn perform_one(&mut self, image: &Image, action: &Action) -> Result<(), String> {
        match action {
            Action::UnloadCoordinator { kind, partition } => {
                self.unload_coordinator(*kind, *partition)
            }
            Action::Delete { partition, topic_id } => {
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
                let Some(hosted) = self.ready(partition)? else { return Ok(()) };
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

    /// Returns a partition if it may get records: its log dir has not failed, and a checkpoint
    /// lists it.
    fn ready(&mut self, id: &TopicPartition) -> Result<Option<Arc<HostedPartition>>, String> {
        let hosted = self.hosted(id)?;
        if self.broker.partitions.dirs[hosted.log_dir()].has_failed() || hosted.is_poisoned() {
            self.broker.partitions.following.forget(&hosted);
            return Ok(None);
        }
        if self.disk_tasks.unlisted.contains(&hosted.id) {
            self.queue(id, hosted.log_dir(), DiskTask::List);
            return Ok(None);
        }
        Ok(Some(hosted))
    }

    fn lead(
        &mut self,
        image: &Image,
        partition: &TopicPartition,
        leadership: &Leadership,
    ) -> Result<(), String> {
        let Leadership { epoch, partition_epoch, .. } = leadership;
        let Some(hosted) = self.ready(partition)? else { return Ok(()) };
        self.broker.partitions.following.forget(&hosted);
        let mut held = lock(&hosted)?;
        let now = self.broker.node.platform.clock.instant();
        if held.leader().is_err() {
            if hosted.unverified_reason().is_some() {
                // The controller had no report that it was unverified.
                held.go_offline(ErrorCode::LeaderNotAvailable);
                self.broker.partitions.events.conditions_changed.notify_one();
                return Ok(());
            }
            hosted.traffic.restart(now, held.offsets().end == protocol::ids::Offset::ZERO);
        }
        let is_new = !held.leader().is_ok_and(|leader| leader.epoch() >= *epoch);
        let remote = image.remote().log(hosted.key());
        if let Some(remote) = remote.filter(|remote| is_new && held.conflicts_with(remote)) {
            drop(held);
            self.broker.partitions.continue_remote(&hosted, remote)?;
            held = lock(&hosted)?;
        }
        held.set_linked(image.links().is_copy(hosted.topic_id));
        held.become_leader(leadership.clone(), now);
        self.broker.partitions.take_over_remote(image, &hosted, &mut held);
        self.broker.partitions.end_old_transactions(&self.broker.image(), &hosted, &mut held);
        drop(held);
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

    fn load_coordinator(
        &mut self,
        kind: CoordinatorKind,
        partition: PartitionIndex,
        epoch: protocol::ids::LeaderEpoch,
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
        topics.by_id(topic_id)?.partition(id.partition).filter(|it| it.id == *id).cloned()
    }

    fn hosted(&self, id: &TopicPartition) -> Result<Arc<HostedPartition>, String> {
        let topics = self.broker.partitions.registry.topics();
        let hosted =
            topics.by_name(&id.topic).and_then(|topic| topic.partition(id.partition)).cloned();
        hosted.ok_or_else(|| format!("the log of {id} is not open"))
    }
}

/// Returns a change that makes the plan look at a topic again.
fn revisit(topic: &TopicName) -> TopicDiff {
    TopicDiff::Changed { name: topic.clone(), id: TopicId::ZERO, partitions: Vec::new() }
}

/// Locks a partition, unless its disk hangs.
pub(super) fn lock(hosted: &HostedPartition) -> Result<PartitionGuard<'_>, String> {
    hosted
        .lock_briefly()
        .map_err(|_| format!("the log of {} has failed, or its disk is not responding", hosted.id))
}
