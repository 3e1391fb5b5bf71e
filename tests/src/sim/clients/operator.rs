//! An operator: reassigns many partitions at once, changes the reassignments before they complete,
//! deletes records, and elects leaders, while nodes restart. None of this may lose a record
//! that the operator did not delete.

use std::collections::BTreeMap;
use std::time::Duration;

use client::admin::{Admin, ConfigChange, Election, ReplicationFactor, Resource, Target};
use protocol::ids::{NodeId, Offset, TopicPartition};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep, timeout};

use crate::sim::history::Event;
use crate::sim::plan::{METRICS, OperatorPlan};
use crate::sim::world::World;

const ID: u32 = 75;
/// The time limit for the final reassignments. The same limit applies to everything else that must
/// finish after the last fault.
const TIMEOUT: Duration = Duration::from_secs(400);

/// The delay between the last fault and the operator's unclean elections. Slow disks have worked
/// off their backlog by then.
const ELECTION_DELAY: Duration = Duration::from_secs(20);

/// An action of the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::sim) enum Action {
    /// Reassigns partitions.
    Reassign,
    /// Removes the replicas of one broker, and adds them again as soon as they are gone.
    ReassignAndRevert,
    /// Cancels reassignments.
    Cancel,
    /// Elects the preferred leaders.
    ElectPreferred,
    /// Unregisters a broker. If it is alive, it registers again.
    Unregister,
    /// Deletes records from the `metrics` topic.
    Trim,
    /// Changes `min.insync.replicas` of a topic.
    ChangeMinimum,
    /// Moves replicas between the log dirs of a broker, sometimes slowly.
    MoveDisks,
    /// Changes `num.replica.fetchers` of all brokers.
    ChangeFetchers,
}

/// The actions that a plan draws from. The plan adds the other actions separately.
pub(in crate::sim) const ACTIONS: &[Action] = &[
    Action::Reassign,
    Action::ReassignAndRevert,
    Action::Cancel,
    Action::ElectPreferred,
    Action::Unregister,
    Action::Trim,
    Action::ChangeMinimum,
];

impl Action {
    /// Returns whether the action makes sense with a single broker.
    pub(in crate::sim) fn suits_one_broker(self) -> bool {
        self == Self::Trim
    }
}

/// The state of the operator.
struct Operator {
    world: World,
    admin: Admin,
    plan: OperatorPlan,
    rng: SmallRng,
    /// All partitions that are used.
    partitions: Vec<TopicPartition>,
    brokers: Vec<NodeId>,
    /// The lowest log start offset that each partition may have, as confirmed by a broker.
    trimmed: BTreeMap<TopicPartition, Offset>,
}

/// Runs until the deadline. At the end, assigns every partition to all brokers.
pub(in crate::sim) async fn operate(
    world: World,
    plan: OperatorPlan,
    partitions: Vec<TopicPartition>,
    until: Instant,
) {
    let mut operator = Operator {
        admin: Admin::new(world.cluster(ID)),
        rng: SmallRng::seed_from_u64(world.seed_of(u64::from(ID))),
        brokers: world.shape.brokers(),
        trimmed: BTreeMap::new(),
        world,
        plan,
        partitions,
    };
    while Instant::now() < until {
        let pause = u64::try_from(operator.plan.pause_max.as_millis()).expect("fits a u64");
        sleep(Duration::from_millis(operator.rng.random_range(0..=pause))).await;
        operator.act().await;
    }
    if timeout(TIMEOUT, operator.restore_all_replicas()).await.is_err() {
        let missing_replicas = operator.describe_missing_replicas();
        operator.world.record_violation(format!(
            "not all partitions get their replicas in sync: {missing_replicas}"
        ));
    }
    operator.check_trimmed().await;
}

/// Keeps electing leaders for the partitions that have no in-sync or eligible replica left, as the
/// documentation advises operators to do. Runs after the last fault.
pub(in crate::sim) async fn elect_uncleanly(world: World) {
    let admin = Admin::new(world.cluster(ID + 1));
    loop {
        sleep(ELECTION_DELAY).await;
        let image = world.metadata.image();
        let mut lost = world.durability.at_risk();
        lost.retain(|topic_partition| {
            let partition = image.partition(&topic_partition.topic, topic_partition.partition);
            partition.is_some_and(|one| one.isr.is_empty() && one.eligible.is_empty())
        });
        if !lost.is_empty() {
            world.log_event(Event::Note(format!("the operator elects leaders for {lost:?}")));
            let _ = admin.elect_leaders(Election::Unclean, Some(&lost)).await;
        }
    }
}

impl Operator {
    /// Carries out one action. The response does not matter: it may be lost.
    async fn act(&mut self) {
        match *self.plan.actions.choose(&mut self.rng).expect("not empty") {
            Action::Reassign => {
                self.reassign().await;
                // Change the reassignment before it is done.
                if self.rng.random_bool(0.5) {
                    let short_pause = Duration::from_millis(self.rng.random_range(0..300));
                    sleep(short_pause).await;
                    self.reassign().await;
                }
            }
            Action::ReassignAndRevert => self.reassign_and_revert().await,
            Action::Cancel => {
                let targets = self
                    .some_partitions()
                    .into_iter()
                    .map(|topic_partition| (topic_partition, None));
                self.change(targets.collect()).await;
            }
            Action::ElectPreferred => {
                self.log_event("elects the preferred leaders");
                let _ = self.admin.elect_leaders(Election::Preferred, None).await;
            }
            Action::Unregister => {
                let id = *self.brokers.choose(&mut self.rng).expect("not empty");
                self.log_event(&format!("unregisters broker {id}"));
                self.world.durability.announce_unregistration(id);
                let _ = self.admin.unregister_broker(id).await;
            }
            Action::Trim => self.trim().await,
            Action::MoveDisks => self.move_disks().await,
            Action::ChangeFetchers => {
                let fetchers = self.rng.random_range(1..=4_u32).to_string();
                self.log_event(&format!("sets num.replica.fetchers={fetchers}"));
                let change = ("num.replica.fetchers".to_owned(), ConfigChange::Set(fetchers));
                let _ = self.admin.alter_configs(&Resource::Broker(None), &[change], false).await;
            }
            Action::ChangeMinimum => {
                let topic =
                    self.partitions.choose(&mut self.rng).expect("not empty").topic.to_string();
                let minimum = self.rng.random_range(1..=self.world.shape.replicas()).to_string();
                self.log_event(&format!("sets min.insync.replicas={minimum} for {topic}"));
                let change = ("min.insync.replicas".to_owned(), ConfigChange::Set(minimum));
                let resource = Resource::Topic(topic.clone());
                let _ = self.admin.alter_configs(&resource, &[change], false).await;
                self.world.durability.minimum_changed(&self.world, &topic);
            }
        }
    }

    async fn reassign(&mut self) {
        let targets = self.some_partitions().into_iter().map(|topic_partition| {
            self.brokers.shuffle(&mut self.rng);
            let count = self.rng.random_range(self.plan.replicas_min..=self.brokers.len());
            (topic_partition, Some(self.brokers[..count].to_vec()))
        });
        let targets = targets.collect();
        self.change(targets).await;
    }

    async fn reassign_and_revert(&mut self) {
        let partitions = self.some_partitions();
        self.brokers.shuffle(&mut self.rng);
        let to = |ids: &[NodeId]| {
            partitions
                .iter()
                .map(|topic_partition| (topic_partition.clone(), Some(ids.to_vec())))
                .collect()
        };
        self.change(to(&self.brokers[1..])).await;
        let limit = Instant::now() + Duration::from_secs(2);
        let is_moving = |topic_partition: &TopicPartition| {
            let image = self.world.metadata.image();
            image
                .partition(&topic_partition.topic, topic_partition.partition)
                .is_some_and(|one| !one.reassignment.is_none())
        };
        while Instant::now() < limit && partitions.iter().any(is_moving) {
            sleep(Duration::from_millis(10)).await;
        }
        self.change(to(&self.brokers)).await;
    }

    async fn move_disks(&mut self) {
        let id = *self.brokers.choose(&mut self.rng).expect("not empty");
        let dirs: Vec<String> =
            self.world.shape.dirs().map(|dir| dir.display().to_string()).collect();
        let partitions = self.some_partitions().into_iter();
        let target = |topic_partition| {
            (topic_partition, dirs.choose(&mut self.rng).expect("not empty").clone())
        };
        let targets: BTreeMap<_, _> = partitions.map(target).collect();
        let rate =
            [20_000, 200_000, i64::MAX].choose(&mut self.rng).expect("not empty").to_string();
        self.log_event(&format!(
            "moves replicas of broker {id} at {rate} bytes per second: {targets:?}"
        ));
        let key = "replica.alter.log.dirs.io.max.bytes.per.second".to_owned();
        let change = [(key, ConfigChange::Set(rate))];
        let _ = self.admin.alter_configs(&Resource::Broker(Some(id)), &change, false).await;
        let _ = self.admin.move_replicas(id, &targets).await;
    }

    /// Returns some partitions, often all of them, so that changes overlap.
    fn some_partitions(&mut self) -> Vec<TopicPartition> {
        let mut some = self.partitions.clone();
        if self.rng.random_bool(0.5) {
            some.shuffle(&mut self.rng);
            some.truncate(self.rng.random_range(1..=some.len()));
        }
        some
    }

    async fn change(&self, targets: Vec<(TopicPartition, Target)>) {
        let moves = targets.iter().map(|(topic_partition, replicas)| match replicas {
            Some(replicas) => {
                let ids: Vec<String> = replicas.iter().map(ToString::to_string).collect();
                format!("{topic_partition} to {}", ids.join(","))
            }
            None => format!("{topic_partition} back to where it was"),
        });
        self.log_event(&format!("reassigns {}", moves.collect::<Vec<_>>().join(", ")));
        let is_single =
            |(_, target): &(_, Target)| target.as_ref().is_some_and(|ids| ids.len() == 1);
        self.world.durability.set_reducing_replicas(targets.iter().any(is_single));
        let _ = self.admin.reassign_each(&targets, ReplicationFactor::MayChange).await;
        self.world.durability.set_reducing_replicas(false);
    }

    /// Deletes the records before an acknowledged one, in some partitions of the `metrics` topic.
    async fn trim(&mut self) {
        let mut before = BTreeMap::new();
        for topic_partition in self
            .some_partitions()
            .into_iter()
            .filter(|topic_partition| &*topic_partition.topic == METRICS)
        {
            if let Some(end) = self.world.durability.end(&topic_partition) {
                let offset = Offset(self.rng.random_range(0..=end.get()));
                self.world.durability.release(&topic_partition, offset, self.world.history.now());
                before.insert(topic_partition, Some(offset));
            }
        }
        self.log_event(&format!("deletes records before {before:?}"));
        for (topic_partition, start) in self.admin.delete_records(&before).await.unwrap_or_default()
        {
            if let Ok(start) = start {
                self.log_event(&format!("is told that {topic_partition} starts at {start}"));
                self.trimmed.insert(topic_partition, start);
            }
        }
    }

    /// Checks that deleted records stay deleted after every election.
    async fn check_trimmed(&self) {
        for (topic_partition, bounds) in
            self.admin.offset_bounds(self.trimmed.keys()).await.unwrap_or_default()
        {
            if self.world.durability.has_restarted(&topic_partition) {
                continue;
            }
            let trimmed = self.trimmed[&topic_partition];
            if let Some(start) = bounds.start.filter(|start| *start < trimmed) {
                let what =
                    format!("{topic_partition} starts at {start}, but was trimmed to {trimmed}");
                self.world.record_violation(what);
            }
        }
    }

    /// Assigns every partition to all brokers, and returns when all replicas are in sync.
    async fn restore_all_replicas(&self) {
        let targets: Vec<_> = self
            .partitions
            .iter()
            .map(|topic_partition| (topic_partition.clone(), Some(self.brokers.clone())))
            .collect();
        for iteration in 0_usize.. {
            if iteration % 3 == 0 {
                let _ = self.admin.reassign_each(&targets, ReplicationFactor::MayChange).await;
            }
            sleep(Duration::from_secs(1)).await;
            let image = self.world.metadata.image();
            let has_all = |topic_partition: &TopicPartition| {
                // A coordinator's topic only exists if a client has needed it.
                image.partition(&topic_partition.topic, topic_partition.partition).is_none_or(
                    |one| one.reassignment.is_none() && one.isr.len() == self.brokers.len(),
                )
            };
            if self.partitions.iter().all(has_all) {
                return;
            }
        }
    }

    /// Describes the first partition whose ISR lacks a broker, and the state of all brokers, as the
    /// controller sees them.
    fn describe_missing_replicas(&self) -> String {
        let image = self.world.metadata.image();
        let found = self.partitions.iter().find_map(|topic_partition| {
            let partition =
                image.topic(&topic_partition.topic)?.partition(topic_partition.partition)?;
            let missing_broker = self.brokers.iter().find(|id| !partition.isr.contains(id))?;
            let files = self
                .world
                .saved_files(*missing_broker, topic_partition)
                .into_iter()
                .map(|(name, _)| name);
            let files: Vec<_> = files.filter(|name| name.ends_with(".log")).collect();
            Some(format!("{topic_partition}: {partition:?}, broker {missing_broker} has {files:?}"))
        });
        let brokers: Vec<_> = image.brokers().iter().map(|one| (one.id, one.may_lead())).collect();
        format!("{}; brokers, and whether they may lead: {brokers:?}", found.unwrap_or_default())
    }

    fn log_event(&self, what: &str) {
        self.world.log_event(Event::Note(format!("the operator {what}")));
    }
}
