//! The test harness of a partial failure: a cluster, its clients, and the records that it has
//! acknowledged.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use client::admin::{Admin, Election, NewTopic, ReplicationFactor};
use client::connection::Connection;
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::{CommittedOffset, GroupOffsets, Isolation, OffsetAt};
use client::producer::{Acks, Producer, ProducerOptions, Record};
use engine::metadata::Partition;
use futures::future::try_join_all;
use protocol::batch::Compression;
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicPartition};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use storage::disk::Disk;
use tokio::time::{Instant, sleep, timeout};

use crate::sim::fleet::Fleet;
use crate::sim::history::Event;
use crate::sim::nemesis::FaultCounts;
use crate::sim::network::{Flow, PacketFault};
use crate::sim::process::{Crash, Process};
use crate::sim::replicas;
use crate::sim::shape::{Replication, Role, Shape};
use crate::sim::topics::topic;
use crate::sim::world::{PORT, World};

/// The default of `broker.session.timeout.ms`.
pub(super) const SESSION: Duration = Duration::from_secs(9);
/// The time limit for a step whose duration is not guaranteed.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for a request to a cluster that serves.
pub(super) const PROMPTLY: Duration = Duration::from_secs(4);
/// One group for each coordinator.
pub(super) const GROUPS: [&str; 3] = ["a", "b", "c"];

/// The settings of a cluster that does not have the defaults.
pub(super) const EXPLICIT: Replication = Replication::Explicit { in_sync_min: 2 };

/// The purpose of the random number that selects the [`Replication`].
const REPLICATION_PURPOSE: u64 = 8_000;

/// The values in a log, by offset.
pub(super) type Values = BTreeMap<Offset, Option<Bytes>>;

pub(super) struct Harness {
    pub(super) world: World,
    pub(super) fleet: Fleet,
    pub(super) rng: SmallRng,
    /// The description of the case.
    pub(super) case: String,
    /// The node that clients do not bootstrap from.
    pub(super) avoided: Option<NodeId>,
    /// The settings of the cluster that [`Self::start`] starts. Half of the seeds have the defaults.
    pub(super) replication: Replication,
    pub(super) acks: Acks,
    pub(super) acknowledged: BTreeMap<TopicPartition, Values>,
    pub(super) fault_counts: FaultCounts,
}

impl Harness {
    pub(super) fn new(seed: u64) -> Self {
        Self::on(World::new(seed, Shape::alone()), &[])
    }

    /// Creates nodes with these settings on the machines of a world. None runs yet.
    pub(super) fn on(world: World, settings: &[String]) -> Self {
        let fleet = Fleet::new(&world, settings);
        let rng = SmallRng::seed_from_u64(world.seed);
        let has_defaults = SmallRng::seed_from_u64(world.seed_of(REPLICATION_PURPOSE)).random();
        Self {
            world,
            fleet,
            rng,
            case: String::new(),
            avoided: None,
            replication: if has_defaults { Replication::Defaults } else { EXPLICIT },
            acks: Acks::All,
            acknowledged: BTreeMap::new(),
            fault_counts: FaultCounts::new(),
        }
    }

    /// Starts a cluster.
    pub(super) async fn start(
        &mut self,
        case: impl Debug,
        machines: (&[Role], usize),
        settings: &[&str],
    ) -> Result<()> {
        self.prepare(case, machines, settings);
        self.start_stopped().await
    }

    /// Creates the machines and nodes of a cluster. None runs yet.
    pub(super) fn prepare(
        &mut self,
        case: impl Debug,
        (roles, log_dirs): (&[Role], usize),
        settings: &[&str],
    ) {
        let replication = match self.replication {
            Replication::Explicit { .. } if roles.len() == 1 => {
                Replication::Explicit { in_sync_min: 1 }
            }
            wanted => wanted,
        };
        self.case = format!("{case:?} on {roles:?} with {log_dirs} log dirs and {replication:?}");
        let latency_max = Duration::from_millis(self.rng.random_range(1..10));
        let roles = roles.to_vec();
        let shape = Shape { roles, log_dirs, replication, latency_max, ..Shape::alone() };
        self.world = World::new(self.world.seed, shape);
        let settings: Vec<_> = settings.iter().map(ToString::to_string).collect();
        self.fleet = Fleet::new(&self.world, &settings);
    }

    pub(super) async fn start_stopped(&mut self) -> Result<()> {
        ensure!(self.fleet.start().await, "the nodes do not start");
        Ok(())
    }

    pub(super) async fn end(mut self) {
        self.crash_all(Crash::Killed);
        self.fleet.reap().await;
    }

    pub(super) fn crash_all(&mut self, crash: Crash) {
        for process in self.fleet.processes.iter_mut() {
            process.die(crash);
        }
    }

    pub(super) fn node(&mut self, id: NodeId) -> &mut Process {
        self.fleet.processes.iter_mut().find(|process| process.id == id).expect("the node exists")
    }

    /// Returns the active controller. All nodes must be running.
    pub(super) fn active_controller(&mut self) -> Result<NodeId> {
        self.node(NodeId(1)).broker().controller().leader().context("no controller")
    }

    /// Opens a connection to this broker, as a client.
    pub(super) async fn connect(&self, broker: NodeId) -> Result<Connection> {
        let options = self.world.options(vec![broker], 1, TIMEOUT);
        let connector = &*options.platform.connector;
        Ok(Connection::connect(connector, &options.bootstrap[0], &options.connection).await?)
    }

    /// Delays the packets between all brokers' ports for clients, each direction by a random time
    /// in this range. Followers then lag, while the controllers stay quick.
    pub(super) fn delay_replication(&mut self, delays_ms: Range<u64>) {
        let world = &self.world;
        for from in world.shape.brokers() {
            for to in world.shape.brokers() {
                let flow = Flow::to_port(&world.host(from), &world.host(to), PORT);
                let delay = Duration::from_millis(self.rng.random_range(delays_ms.clone()));
                world.network.add_fault(&[flow], PacketFault::Delay(delay));
            }
        }
    }

    pub(super) fn log_event(&self, what: impl Into<String>) {
        self.world.log_event(Event::Note(what.into()));
    }

    pub(super) fn admin(&self) -> Admin {
        Admin::new(self.world.cluster_without(self.avoided))
    }

    pub(super) fn producer(&self, options: ProducerOptions) -> Result<Producer> {
        let options = ProducerOptions { compression: Compression::None, ..options };
        Ok(Producer::new(self.world.cluster_without(self.avoided), options)?)
    }

    /// Creates a topic with one partition.
    pub(super) async fn create(
        &self,
        new: NewTopic,
        replicas: &[NodeId],
    ) -> Result<TopicPartition> {
        let topic_partition =
            TopicPartition { topic: topic(&new.name), partition: PartitionIndex(0) };
        let new = NewTopic { assignment: vec![replicas.to_vec()], ..new };
        for (_, created) in self.admin().create_topics(&[new], false).await? {
            created?;
        }
        Ok(topic_partition)
    }

    pub(super) fn partition(&self, topic_partition: &TopicPartition) -> Arc<Partition> {
        let image = self.world.metadata.image();
        Arc::clone(
            image
                .partition(&topic_partition.topic, topic_partition.partition)
                .expect("the partition exists"),
        )
    }

    /// Returns the directory of a replica.
    pub(super) fn subdir(&self, id: NodeId, topic_partition: &TopicPartition) -> Result<PathBuf> {
        let mut subdirs = self.world.shape.dirs().map(|dir| dir.join(topic_partition.to_string()));
        subdirs.find(|subdir| self.world.disk(id).list(subdir).is_ok()).context("no directory")
    }

    /// Waits until the state of a partition meets a condition.
    pub(super) async fn until(
        &self,
        topic_partition: &TopicPartition,
        what: &str,
        is_met: impl Fn(&Partition) -> bool,
    ) -> Result<()> {
        let limit = Instant::now() + TIMEOUT;
        while !is_met(&self.partition(topic_partition)) {
            ensure!(
                Instant::now() < limit,
                "{topic_partition} never gets {what}: {:?}",
                self.partition(topic_partition)
            );
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    /// Writes `count` batches of one record. Each must be acknowledged within the limit.
    pub(super) async fn write(
        &mut self,
        topic_partition: &TopicPartition,
        (count, bytes): (usize, usize),
        limit: Duration,
    ) -> Result<()> {
        let acks = self.acks;
        let idempotent = self.acks == Acks::All;
        let options = ProducerOptions {
            acks,
            idempotent,
            delivery_timeout: limit,
            ..ProducerOptions::default()
        };
        let producer = self.producer(options)?;
        for _ in 0..count {
            let key = self.rng.random::<u64>().to_string();
            let value = Bytes::from(key.repeat(bytes / key.len() + 1));
            let record = Record::new(topic_partition.topic.clone(), value.clone()).key(key);
            let sent = timeout(limit, async { producer.send(record).await?.await }).await;
            let refused = || {
                format!(
                    "{topic_partition} accepts no records: {:?}",
                    self.partition(topic_partition)
                )
            };
            let offset = sent.with_context(refused)?.with_context(refused)?.offset;
            let values = self.acknowledged.entry(topic_partition.clone()).or_default();
            let earlier = values.insert(offset.context("no offset")?, Some(value));
            ensure!(earlier.is_none(), "{topic_partition} has lost the record at {offset:?}");
        }
        Ok(())
    }

    /// Commits an offset with every coordinator.
    pub(super) async fn commit(
        &self,
        topic_partition: &TopicPartition,
        limit: Duration,
    ) -> Result<()> {
        let admin = self.admin();
        let offsets = [(topic_partition.clone(), CommittedOffset::at(Offset::ZERO))].into();
        let commits = try_join_all(GROUPS.map(|group| admin.commit_offsets(group, &offsets)));
        timeout(limit, commits).await.context("a group cannot commit")??;
        Ok(())
    }

    /// Returns the committed offsets of every coordinator's group.
    pub(super) async fn committed(&self) -> Result<Vec<GroupOffsets>> {
        let admin = self.admin();
        Ok(try_join_all(GROUPS.map(|group| admin.committed_offsets(group))).await?)
    }

    /// Reads a partition up to its last acknowledged record, and checks that none is missing.
    pub(super) async fn read(&self, topic_partition: &TopicPartition) -> Result<Values> {
        let expected = &self.acknowledged[topic_partition];
        let mut found = Values::new();
        let reset = Some(OffsetAt::Start);
        let isolation = Isolation::ReadCommitted;
        let options = ConsumerOptions { reset, isolation, ..ConsumerOptions::default() };
        let mut consumer = Consumer::new(self.world.cluster_without(self.avoided), options);
        consumer.assign([topic_partition.clone()]);
        let limit = Instant::now() + TIMEOUT;
        while found.keys().next_back() < expected.keys().next_back() && Instant::now() < limit {
            let records = consumer.poll(Duration::from_secs(1)).await.context("read")?;
            found.extend(records.into_iter().map(|record| (record.offset, record.value)));
        }
        let lost = expected.iter().filter(|(at, value)| found.get(at) != Some(value)).count();
        ensure!(
            lost == 0,
            "{topic_partition} lacks {lost} of {}: {:?}",
            expected.len(),
            self.partition(topic_partition)
        );
        Ok(found)
    }

    /// Gives partitions these replicas, and waits for that.
    pub(super) async fn reassign(
        &self,
        partitions: &[TopicPartition],
        replicas: &[NodeId],
    ) -> Result<()> {
        let mut targets = Vec::new();
        for partition in partitions {
            targets.push((partition.clone(), Some(replicas.to_vec())));
        }
        for (_, begun) in self.admin().reassign_each(&targets, ReplicationFactor::MayChange).await?
        {
            begun?;
        }
        for partition in partitions {
            self.until(partition, "its new replicas", |now| {
                now.reassignment.is_none() && *now.replicas == *replicas
            })
            .await?;
        }
        Ok(())
    }

    /// Makes the first replica the leader, once all replicas are in sync.
    pub(super) async fn elect_preferred(&self, topic_partition: &TopicPartition) -> Result<()> {
        self.until(topic_partition, "a full ISR", |now| now.isr.len() == now.replicas.len())
            .await?;
        let limit = Instant::now() + TIMEOUT;
        while self.partition(topic_partition).leader
            != Some(self.partition(topic_partition).replicas[0])
        {
            ensure!(
                Instant::now() < limit,
                "no preferred leader: {:?}",
                self.partition(topic_partition)
            );
            let only = std::slice::from_ref(topic_partition);
            self.admin().elect_leaders(Election::Preferred, Some(only)).await?;
            sleep(Duration::from_millis(300)).await;
        }
        Ok(())
    }

    /// Waits until all replicas are in sync, and have the same batches from the first acknowledged
    /// record on.
    pub(super) async fn converge(&self, topic_partition: &TopicPartition) -> Result<()> {
        let first = self.acknowledged[topic_partition].keys().next().copied().unwrap_or_default();
        let log = |id: &NodeId| replicas::read(&self.world, *id, topic_partition).split_off(&first);
        let are_equal = |now: &Partition| {
            now.isr.len() == now.replicas.len()
                && now.replicas.windows(2).all(|pair| log(&pair[0]) == log(&pair[1]))
        };
        self.until(topic_partition, "equal replicas", are_equal).await
    }
}
