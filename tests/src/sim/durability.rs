//! Durability, the most important invariant: every replica that the controller may elect has all
//! [guaranteed](super::guaranteed) data on its disk. Guaranteed data means records that were
//! acknowledged with `acks=all` or under the default `min.acks`, committed offsets, and transaction
//! markers.
//!
//! At any moment, the controller may elect a member of the ISR or one of
//! the eligible leader replicas (KIP-966). This module reads their disks directly, as a power cut
//! would leave them, whether their brokers run or not. It therefore detects a loss as soon as the
//! loss becomes possible, before a replica without the records is elected and the last good copy is
//! truncated.
//!
//! A partition is checked immediately after each new guarantee and each change of its metadata. A
//! later check could miss an empty replica that has joined the ISR, because it catches up within
//! milliseconds. All partitions are checked after each fault, and periodically.
//!
//! A replica that has lost a disk is exempt from the check until the controller unfences its broker
//! again. By then, the broker must have reported which replicas it has lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{Image, Partition, Reassignment};
use parking_lot::Mutex;
use protocol::ids::{NodeId, Offset, TopicName, TopicPartition};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::checkpoints::recovery_points;
use super::creations::Creations;
use super::decisions::broken_rule;
use super::guaranteed::{Guarantee, GuaranteedData, markers};
use super::history::Event;
use super::plan::METRICS;
use super::replicas::out_of_sync;
use super::saved::{Fact, SavedLogs};
use super::topics::used_partitions;
use super::world::World;

/// The interval between checks of all partitions.
const PERIOD: Duration = Duration::from_secs(1);

/// The durability check. Clones share their state.
#[derive(Clone)]
pub(super) struct Durability {
    state: Arc<Mutex<State>>,
    /// Notified after a new guarantee or a change of the metadata.
    changed: Arc<Notify>,
}

#[derive(Default)]
struct State {
    partitions: BTreeMap<TopicPartition, Watched>,
    creations: Creations,
    /// The partitions that have lost their last complete replica.
    restarted: BTreeSet<TopicPartition>,
    /// The `restarted` partitions, plus those whose leader has lost its replica, and those that a
    /// change of `min.insync.replicas` has left to such replicas.
    at_risk: BTreeSet<TopicPartition>,
    /// The brokers that have lost a disk, each with its broker epoch at that time.
    exempt: BTreeMap<NodeId, i64>,
    /// True while a deleted topic must keep its records.
    is_undeleting: bool,
    /// True while all replicas must stay in sync.
    is_quiescent: bool,
    /// True while a reassignment to a single replica is on its way to the controller.
    is_reducing_replicas: bool,
}

#[derive(Default)]
struct Watched {
    guaranteed: GuaranteedData,
    logs: SavedLogs,
    /// The replicas that had all the guaranteed data when they were last read.
    complete: BTreeSet<NodeId>,
    /// The metadata at the last check.
    last_seen: Option<Partition>,
}

impl Durability {
    pub(super) fn new() -> Self {
        let partitions = used_partitions(true, true)
            .into_iter()
            .map(|topic_partition| (topic_partition, Watched::default()));
        let state = State { partitions: partitions.collect(), ..State::default() };
        Self { state: Arc::new(Mutex::new(state)), changed: Arc::default() }
    }

    /// Keeps checking the disks. Returns as soon as any guarantee is broken: simulating the
    /// consequences would take a long time and reveal nothing new.
    pub(super) async fn watch(&self, world: &World) {
        while !world.history.has_violation() {
            let next = Instant::now() + PERIOD;
            while timeout_at(next, self.changed.notified()).await.is_ok() {
                self.check_replicas(world, false);
            }
            self.check(world);
        }
    }

    /// Triggers a check of the replicas that have joined an ISR or become eligible.
    pub(super) fn metadata_changed(&self) {
        self.changed.notify_one();
    }

    /// Registers a record that was acknowledged as durable.
    pub(super) fn guarantee(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        guarantee: Guarantee,
    ) {
        let mut state = self.state.lock();
        let watched = state.partitions.entry(partition.clone()).or_default();
        watched.guaranteed.require(offset, guarantee);
        watched.complete.clear();
        self.changed.notify_one();
    }

    /// Takes over the records that another check has guaranteed.
    pub(super) fn adopt(&self, other: &Self) {
        let mut state = self.state.lock();
        let other = other.state.lock();
        for (topic_partition, Watched { guaranteed, .. }) in &other.partitions {
            let Some(watched) = state.partitions.get_mut(topic_partition) else { continue };
            if watched.guaranteed.records.len() < guaranteed.records.len() {
                watched.guaranteed.records.clone_from(&guaranteed.records);
                watched.complete.clear();
                self.changed.notify_one();
            }
        }
    }

    /// Records that a coordinator has returned these offsets as committed.
    pub(super) fn guarantee_commits(
        &self,
        world: &World,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) {
        let mut state = self.state.lock();
        let all = state.partitions.iter_mut();
        for (log, watched) in all.filter(|(log, _)| &*log.topic == TopicName::CONSUMER_OFFSETS) {
            for id in world.shape.brokers() {
                watched.logs.read(world, id, log);
            }
            let first_commit = |position: (&TopicPartition, &Offset)| {
                watched.logs.ever().find_map(|(at, fact)| match fact {
                    Fact::Commit { group: by, topic_partition, offset }
                        if (topic_partition, offset) == position && by == group =>
                    {
                        Some(*at)
                    }
                    _ => None,
                })
            };
            let last = offsets.iter().filter_map(first_commit).max();
            watched.guaranteed.commit = watched.guaranteed.commit.max(last);
            watched.complete.clear();
        }
        self.changed.notify_one();
    }

    /// Stops requiring the records before `offset` to survive, because a client has asked to delete
    /// them.
    pub(super) fn release(&self, partition: &TopicPartition, offset: Offset, now: Duration) {
        if let Some(Watched { guaranteed, .. }) = self.state.lock().partitions.get_mut(partition) {
            guaranteed.release(offset, now);
        }
    }

    /// Returns the offset after the last guaranteed record.
    pub(super) fn end(&self, partition: &TopicPartition) -> Option<Offset> {
        let state = self.state.lock();
        let (last, _) = state.partitions.get(partition)?.guaranteed.records.last_key_value()?;
        Some(last.next())
    }

    /// Returns whether the partition has lost its last complete replica. If so, its log start
    /// offset may have moved backwards.
    pub(super) fn has_restarted(&self, partition: &TopicPartition) -> bool {
        self.state.lock().restarted.contains(partition)
    }

    /// Returns the partitions whose last in-sync or eligible replica may have been lost. Only these
    /// may need an unclean election.
    pub(super) fn at_risk(&self) -> Vec<TopicPartition> {
        self.state.lock().at_risk.iter().cloned().collect()
    }

    /// Records that the operator has changed `min.insync.replicas` of a topic. A lower value makes
    /// the controller forget the eligible replicas (KIP-966). It cannot know yet if all members of
    /// the ISR have lost their disks.
    pub(super) fn minimum_changed(&self, world: &World, topic: &str) {
        let image = world.metadata.image();
        let Some(topic) = image.topic(topic) else { return };
        let mut state = self.state.lock();
        for (partition, metadata) in topic.numbered() {
            if electable_replicas(metadata).all(|(id, _)| state.exempt.contains_key(&id)) {
                state.at_risk.insert(TopicPartition { topic: topic.name.clone(), partition });
            }
        }
    }

    /// Announces that a broker is going to lose its replicas of the topic `only`, or of all topics.
    /// Returns false if that would lose the last complete replica of a partition.
    ///
    /// The [metrics topic](METRICS) is an exception. If it loses its last complete replica, the operator
    /// elects an incomplete one, and only the records of the best remaining replica must survive.
    pub(super) fn allow_replica_loss(&self, world: &World, id: NodeId, only: Option<&str>) -> bool {
        let image = world.metadata.image();
        let mut state = self.state.lock();
        // A reassignment in flight may leave a single replica. A topic that is about to be
        // undeleted is in the trash, which this check does not cover.
        if state.is_reducing_replicas || state.is_undeleting {
            return false;
        }
        let State { partitions, restarted, at_risk, exempt, .. } = &mut *state;
        let mut last = Vec::new();
        let mut led = Vec::new();
        for topic in image.topics().iter().filter(|one| only.is_none_or(|name| name == &*one.name))
        {
            for (partition, metadata) in topic.numbered() {
                let topic_partition = TopicPartition { topic: topic.name.clone(), partition };
                // A leader may be proposing to shrink the ISR to itself. The other replicas then
                // become ineligible, although they have every record.
                if metadata.leader == Some(id) {
                    led.push(topic_partition.clone());
                }
                let is_complete = |other: &NodeId| *other != id && !exempt.contains_key(other);
                if metadata.replicas.contains(&id)
                    && !electable_replicas(metadata).any(|(one, _)| is_complete(&one))
                {
                    last.push((topic_partition, metadata));
                }
                // The controller may already have decided to remove the old replicas of a
                // reassignment.
                let Reassignment { removing, .. } = &metadata.reassignment;
                let mut target = metadata.replicas.iter().filter(|one| !removing.contains(one));
                if !removing.is_empty()
                    && target.clone().any(|one| *one == id)
                    && !target.any(is_complete)
                {
                    return false;
                }
            }
        }
        if last.iter().any(|(topic_partition, _)| &*topic_partition.topic != METRICS) {
            return false;
        }
        at_risk.extend(led);
        for (topic_partition, metadata) in last {
            restarted.insert(topic_partition.clone());
            at_risk.insert(topic_partition.clone());
            let Watched { guaranteed, logs, complete, .. } =
                partitions.entry(topic_partition.clone()).or_default();
            // The operator may cancel the reassignment that adds a replica.
            let stays =
                |other: &&NodeId| **other != id && !metadata.reassignment.adding.contains(other);
            let others = metadata.replicas.iter().filter(stays);
            let kept = others
                .map(|other| guaranteed.kept_by(logs.read(world, *other, &topic_partition).0));
            guaranteed.records = kept.max_by_key(BTreeMap::len).unwrap_or_default();
            complete.clear();
        }
        let epoch = image.brokers().get(id).map_or(-1, |broker| broker.epoch);
        exempt.insert(id, epoch);
        true
    }

    /// Announces that the operator is going to unregister a broker. New topics may lack it from
    /// then on.
    pub(super) fn announce_unregistration(&self, id: NodeId) {
        self.state.lock().creations.discount(id);
    }

    /// Sets whether a reassignment to a single replica is in flight. No cluster survives the loss
    /// of that replica's disk.
    pub(super) fn set_reducing_replicas(&self, is_reducing_replicas: bool) {
        self.state.lock().is_reducing_replicas = is_reducing_replicas;
    }

    /// Keeps faults from destroying replicas while a topic is being deleted and undeleted.
    pub(super) fn set_undeleting(&self, is_undeleting: bool) {
        self.state.lock().is_undeleting = is_undeleting;
    }

    /// Sets whether all replicas must stay in sync from now on.
    pub(super) fn set_quiescent(&self, is_quiescent: bool) {
        self.state.lock().is_quiescent = is_quiescent;
    }

    /// Checks every in-sync or eligible replica.
    pub(super) fn check(&self, world: &World) {
        self.check_replicas(world, true);
    }

    /// Checks the in-sync and eligible replicas. Skips those that are known to be complete, unless
    /// `all` is true.
    fn check_replicas(&self, world: &World, all: bool) {
        let image = world.metadata.image();
        let mut state = self.state.lock();
        let found = state.find_violation(world, &image, all);
        let found = found.or_else(|| state.creations.find_violation(&world.shape, &image));
        let found = found.or_else(|| all.then(|| state.invalid_recovery_point(world)).flatten());
        let found = found.or_else(|| state.is_quiescent.then(|| out_of_sync(&image)).flatten());
        if let Some(found) = found.filter(|_| !world.history.has_violation()) {
            world.record_violation(format!("{}: {found}", world.name));
        }
    }
}

impl fmt::Debug for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Durability").finish_non_exhaustive()
    }
}

impl State {
    fn invalid_recovery_point(&mut self, world: &World) -> Option<String> {
        let mut brokers = world.shape.brokers().into_iter();
        brokers.find_map(|id| {
            recovery_points(world, id).into_iter().find_map(|(topic_partition, point)| {
                let end =
                    self.partitions.get_mut(&topic_partition)?.logs.read(world, id, &topic_partition).0.flushed_end()?;
                (point > end).then(|| {
                    format!("broker {id} has {topic_partition} up to {end}, but its recovery point is {point}")
                })
            })
        })
    }

    fn find_violation(&mut self, world: &World, image: &Image, all: bool) -> Option<String> {
        self.exempt.retain(|id, epoch| {
            let broker = image.brokers().get(*id);
            broker.is_none_or(|broker| broker.fenced || broker.epoch <= *epoch)
        });
        let mut ended = Vec::new();
        for (topic_partition, Watched { guaranteed, logs, complete, last_seen }) in
            &mut self.partitions
        {
            let Some(partition) =
                image.partition(&topic_partition.topic, topic_partition.partition)
            else {
                continue;
            };
            if let Some(rule) = broken_rule(
                (&world.shape, image),
                &topic_partition.topic,
                last_seen.as_ref(),
                partition,
            ) {
                return Some(format!("{topic_partition} {rule}: {partition:?}"));
            }
            if last_seen.as_ref() != Some(&**partition) {
                *last_seen = Some(Partition::clone(partition));
                world.log_event(Event::Note(format!(
                    "{}: {topic_partition} is {partition:?}",
                    world.name
                )));
            }
            let electable =
                || electable_replicas(partition).filter(|(id, _)| !self.exempt.contains_key(id));
            complete.retain(|id| electable().any(|(other, _)| other == *id));
            for (id, membership) in electable() {
                let is_new = complete.insert(id);
                if !is_new && !all {
                    continue;
                }
                let (log, has_changed) = logs.read(world, id, topic_partition);
                if !is_new && !has_changed {
                    continue;
                }
                guaranteed.expire(world.history.now());
                if let Some(missing) = guaranteed.missing_in(log, topic_partition) {
                    return Some(format!(
                        "broker {id} is {membership}, but its disk lacks {missing} of {topic_partition}: {partition:?}"
                    ));
                }
                ended.extend(markers(log));
            }
        }
        let mut has_new = false;
        for (topic_partition, producer, started) in ended {
            let watched = self.partitions.entry(topic_partition).or_default();
            if watched.guaranteed.markers.entry(producer).or_default().insert(started) {
                watched.complete.clear();
                has_new = true;
            }
        }
        has_new.then(|| self.find_violation(world, image, false)).flatten()
    }
}

/// Returns the replicas that may lead without an unclean election, each with the reason.
fn electable_replicas(partition: &Partition) -> impl Iterator<Item = (NodeId, &'static str)> {
    let in_sync = partition.isr.iter().map(|id| (*id, "in sync"));
    in_sync.chain(partition.eligible.iter().map(|id| (*id, "eligible")))
}
