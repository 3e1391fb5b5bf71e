//! The reconciler: brings this broker into the state that the metadata requires.
//!
//! It waits for a new image, asks `reconcile` for the necessary actions, and performs them one after the other, on a thread
//! that may wait for the disk. A failure is logged and retried by the next pass. Partitions on a hung disk are left
//! for later too, and do not delay the others. Only the reconciler adds partitions to the registry and removes them.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::{Diff, Image};
use engine::partition::Leadership;
use engine::reconcile::{
    self, Action, CoordinatorKind, Local, LocalPartition, LocalTopic, Origin, Role,
};
use platform::pass_on;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId, TopicPartition};
use storage::dir::Retire;
use tokio::task::JoinError;
use tracing::error;

use super::created::Created;
use super::leaderships;
use crate::node::Broker;
use crate::node::partitions::disk_space::WriteMode;
use crate::node::partitions::hosted::{HostedPartition, Partition};
use crate::node::partitions::topic::log_config;

/// The maximum wait for a partition's lock, which is normally held only for a memory copy. A longer wait means that the
/// lock is held by an append to a hung disk.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// The delay after a failure before everything is checked again.
const RETRY: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Reconciler {
    pub(super) broker: Arc<Broker>,
    pub(super) local: Local,
    /// The image that `local` reflects, apart from actions that have failed.
    image: Arc<Image>,
    /// The failures of the last pass. Each is logged once, however often it is retried.
    failures: HashSet<String>,
    /// The log dirs in which locking a partition has timed out during this pass.
    pub(super) hanging: HashSet<usize>,
    /// The logs in each log dir that its checkpoints may not [list](Self::list) yet.
    pub(super) unlisted: BTreeMap<usize, BTreeSet<TopicPartition>>,
    /// The earliest time at which to retry the logs that could not be opened.
    pub(super) open_again_at: Instant,
}

impl Reconciler {
    /// Opens every log in the log dirs, several at a time.
    pub(super) fn open(broker: Arc<Broker>) -> std::io::Result<Self> {
        let found = broker.partitions.logs.find(&broker.platform.random)?;
        let mut reconciler = Self {
            broker,
            local: Local::default(),
            image: Arc::default(),
            failures: HashSet::new(),
            hanging: HashSet::new(),
            unlisted: BTreeMap::new(),
            open_again_at: Instant::default(),
        };
        reconciler.open_logs(&reconciler.broker.image(), &found.logs);
        for (moving, target) in found.moves {
            reconciler.broker.partitions.resume_move(moving, target)?;
        }
        Ok(reconciler)
    }

    /// Performs all actions needed to match the current image.
    pub(super) async fn catch_up(self) -> Result<Self, JoinError> {
        let image = self.broker.image();
        let actions = reconcile::plan(self.broker.node_id, &self.local, &image);
        self.carry_out(image, actions).await
    }

    /// Applies each new metadata image until the broker stops.
    pub(super) async fn run(mut self) {
        let mut images = self.broker.controller.subscribe();
        loop {
            match tokio::time::timeout(RETRY, images.changed()).await {
                Ok(Err(_)) => return,
                Err(_) if self.failures.is_empty() => continue,
                Ok(Ok(())) | Err(_) => {}
            }
            let image = Arc::clone(&images.borrow_and_update());
            match self.follow(image).await {
                Ok(this) => self = this,
                Err(failure) => return pass_on(failure),
            }
        }
    }

    /// Brings the broker in line with the image.
    async fn follow(mut self, image: Arc<Image>) -> Result<Self, JoinError> {
        if !self.broker.partitions.logs.to_open_again().is_empty() {
            let (broker, image) = (Arc::clone(&self.broker), Arc::clone(&image));
            let open_again = move |_: &Arc<Broker>| {
                self.open_again(&image);
                self
            };
            self = broker.blocking(open_again).await?;
        }
        let me = self.broker.node_id;
        let diff = Diff::between(&self.image, &image);
        leaderships::count(me, &self.image, &image, &diff, &self.broker.metrics);
        let now = self.broker.platform.clock.instant();
        self.broker.peers.recently_failed.follow(&diff.brokers, &self.image, &image, now);
        self.broker.coordinators.groups.forget_topics(diff.removed().cloned().collect());
        let actions = if self.failures.is_empty() {
            reconcile::plan_changed(me, &self.local, &image, &diff)
        } else {
            reconcile::plan(me, &self.local, &image)
        };
        let this = self.carry_out(image, actions).await?;
        if !diff.brokers.is_empty() {
            this.broker
                .replication
                .candidates
                .note_all(this.broker.partitions.registry.partitions());
        }
        Ok(this)
    }

    /// Performs the planned actions, on a thread that may wait for the disk. Does nothing once the broker stops.
    async fn carry_out(
        mut self,
        image: Arc<Image>,
        actions: Vec<Action>,
    ) -> Result<Self, JoinError> {
        self.retire_all(&actions).await;
        let broker = Arc::clone(&self.broker);
        let work = move |broker: &Arc<Broker>| {
            let may_change = broker.partitions.may_change.lock();
            if *may_change {
                self.perform(&image, actions);
                self.image = image;
            }
            self
        };
        broker.blocking(work).await
    }

    /// Takes the partitions that are to be removed out of service, and waits until no flusher is using their directories.
    async fn retire_all(&self, actions: &[Action]) {
        for action in actions {
            if let Action::Delete { partition, topic_id } | Action::SetAside { partition, topic_id } =
                action
                && let Some(hosted) = self.hosted_of(partition, *topic_id)
            {
                hosted.retire().await;
            }
        }
    }

    fn perform(&mut self, image: &Image, actions: Vec<Action>) {
        let logged = std::mem::take(&mut self.failures);
        self.hanging.clear();
        let mut created = Created::beside(&self.broker);
        for action in actions {
            // Add all new partitions to the registry at once, before any other action uses them.
            if !matches!(action, Action::Create { .. }) {
                created.publish(&self.broker.partitions.registry);
            }
            if let Err(why) = self.perform_one(image, &action, &mut created) {
                let failure = format!("{action:?}: {why}");
                if !logged.contains(&failure) {
                    error!(?action, %why, "cannot apply a metadata change; retrying every few seconds");
                }
                self.failures.insert(failure);
            }
        }
        created.publish(&self.broker.partitions.registry);
        self.broker.partitions.registry_changed.send_modify(|count| *count += 1);
    }

    fn perform_one(
        &mut self,
        image: &Image,
        action: &Action,
        created: &mut Created,
    ) -> Result<(), String> {
        match action {
            Action::UnloadCoordinator { kind, partition } => {
                self.unload_coordinator(*kind, *partition)
            }
            Action::Delete { partition, topic_id } => {
                self.remove(partition, *topic_id, Retire::Delete)?
            }
            Action::SetAside { partition, topic_id } => {
                self.remove(partition, *topic_id, Retire::Stray)?
            }
            Action::ConfigureBroker { all, own } => self.configure_broker(all, own)?,
            Action::Configure { topic, values } => self.configure_topic(topic, values)?,
            Action::Create { partition, topic_id } => {
                self.create(image, partition, *topic_id, created)?
            }
            Action::Suspend { partition, epoch } => {
                let hosted = self.hosted(partition)?;
                self.broker.replication.following.forget(&hosted);
                self.lock(&hosted)?.go_offline(ErrorCode::LeaderNotAvailable);
                self.note_role(partition, Role::Idle { epoch: *epoch });
            }
            Action::Follow { partition, leader, epoch } => {
                let hosted = self.hosted(partition)?;
                self.list(&hosted)?;
                self.lock(&hosted)?.follow(*leader, *epoch);
                self.broker.replication.following.follow(*leader, &hosted);
                self.note_role(partition, Role::Follower { leader: *leader, epoch: *epoch });
            }
            Action::Lead { partition, leadership } => self.lead(image, partition, leadership)?,
            Action::LoadCoordinator { kind, partition, epoch } => {
                self.load_coordinator(*kind, *partition, *epoch)?;
            }
        }
        Ok(())
    }

    fn create(
        &mut self,
        image: &Image,
        id: &TopicPartition,
        topic_id: TopicId,
        created: &mut Created,
    ) -> Result<(), String> {
        let config = self.broker.resolve_topic(image, &id.topic);
        let now = self.broker.platform.clock.wall();
        let logs = &self.broker.partitions.logs;
        // Prefer the dirs that accept records, and then those that are not cordoned. Among these, choose the requested dir, or else
        // the one with the fewest partitions. A cordon is no reason to fail, because the replica is already assigned to this broker.
        let requested = self.broker.partitions.moves.take_preference(id);
        let load = |dir| if requested == Some(dir) { 0 } else { 1 + created.in_dir(dir) };
        let write_modes = self.broker.partitions.write_modes();
        let own = self.broker.config();
        let rank =
            |dir: usize| (write_modes[dir] != WriteMode::All, own.is_cordoned(dir), load(dir));
        let made = logs.create(id, topic_id, log_config(&config, id), now, rank);
        let (log_dir, log) = made.map_err(|error| error.to_string())?;
        self.unlisted.entry(log_dir).or_default().insert(id.clone());
        let topic = self.local.topics.entry(id.topic.clone()).or_insert_with(|| LocalTopic {
            config: image.configs().of_topic(&id.topic).cloned().unwrap_or_default(),
            ..LocalTopic::default()
        });
        let role = Role::Idle { epoch: protocol::ids::LeaderEpoch::NONE };
        topic
            .partitions
            .insert(id.partition, LocalPartition { topic_id, role, origin: Origin::Assigned });
        let metrics = self.broker.metrics.topics.of(&id.topic);
        let partition = Partition::new(id.clone(), topic_id, log);
        created.push(HostedPartition::new(partition, log_dir, metrics), config);
        Ok(())
    }

    fn lead(
        &mut self,
        image: &Image,
        partition: &TopicPartition,
        leadership: &Leadership,
    ) -> Result<(), String> {
        let Leadership { epoch, partition_epoch, .. } = leadership;
        let hosted = self.hosted(partition)?;
        // Do not lead a partition whose log dir has failed, even if its log has had no error: nothing is written there any more.
        if self.broker.partitions.has_failed(hosted.log_dir()) {
            return Ok(());
        }
        self.list(&hosted)?;
        self.broker.replication.following.forget(&hosted);
        let mut held = self.lock(&hosted)?;
        let now = self.broker.platform.clock.instant();
        if held.leader().is_err() {
            hosted.traffic.restart(now, held.offsets().end == protocol::ids::Offset::ZERO);
        }
        held.set_linked(image.links().is_copy(hosted.topic_id));
        held.become_leader(leadership.clone(), now);
        drop(held);
        self.broker.replication.candidates.note(&hosted);
        self.note_role(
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
        match kind {
            CoordinatorKind::Group => self.broker.coordinators.groups.load(&hosted, epoch),
            CoordinatorKind::Transaction => {
                self.broker.coordinators.transactions.load(&hosted, epoch)
            }
        }
        self.local.coordinators.insert((kind, partition), epoch);
        Ok(())
    }

    fn unload_coordinator(&mut self, kind: CoordinatorKind, partition: PartitionIndex) {
        match kind {
            CoordinatorKind::Group => self.broker.coordinators.groups.unload(partition),
            CoordinatorKind::Transaction => self.broker.coordinators.transactions.unload(partition),
        }
        self.local.coordinators.remove(&(kind, partition));
    }

    fn note_role(&mut self, id: &TopicPartition, role: Role) {
        let topic = self.local.topics.get_mut(&id.topic);
        if let Some(partition) = topic.and_then(|topic| topic.partitions.get_mut(&id.partition)) {
            partition.role = role;
            partition.origin = Origin::Assigned;
        }
    }

    /// Locks a partition, unless its disk hangs. In that case the pass stops waiting for other partitions in the same log dir.
    pub(super) fn lock<'a>(
        &mut self,
        hosted: &'a HostedPartition,
    ) -> Result<MutexGuard<'a, Partition>, String> {
        let is_hanging = self.hanging.contains(&hosted.log_dir());
        let timeout = if is_hanging { Duration::ZERO } else { LOCK_TIMEOUT };
        match hosted.lock_within(timeout) {
            Some(held) => held.map_err(|code| code.to_string()),
            None => {
                self.hanging.insert(hosted.log_dir());
                let dir = self.broker.partitions.logs.dir(hosted.log_dir()).path().display();
                Err(format!("the disk of log dir {dir} is not responding"))
            }
        }
    }

    /// Returns the partition only if its topic has this id. Another topic with the same name does not match.
    pub(super) fn hosted_of(
        &self,
        id: &TopicPartition,
        topic_id: TopicId,
    ) -> Option<Arc<HostedPartition>> {
        let topics = self.broker.partitions.registry.topics();
        topics.by_id(topic_id)?.partition(id.partition).cloned()
    }

    fn hosted(&self, id: &TopicPartition) -> Result<Arc<HostedPartition>, String> {
        let topics = self.broker.partitions.registry.topics();
        let hosted =
            topics.by_name(&id.topic).and_then(|topic| topic.partition(id.partition)).cloned();
        hosted.ok_or_else(|| format!("the log of {id} is not open"))
    }
}
