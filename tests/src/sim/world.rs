//! The world of a run: the state that its clients, nodes and faults share.

use std::sync::Arc;
use std::time::Duration;

use client::platform::{Clock, Platform, Random};
use client::{Address, Cluster, ClusterOptions};
use protocol::ids::{NodeId, TimestampMs, TopicPartition};
use storage::disk::{MemDisk, Saved};

use super::durability::Durability;
use super::history::{Event, History};
use super::journals::SavedJournals;
use super::metadata::Metadata;
use super::network::Network;
use super::shape::Shape;
use super::store::Bucket;

/// The wall-clock time at the beginning of every run.
const BEGINNING: TimestampMs = TimestampMs(1_800_000_000_000);

/// The ports of every node: for clients, and for controllers.
pub(super) const PORT: u16 = 9092;
pub(super) const CONTROLLER_PORT: u16 = 9093;

/// The shared state of a run. Clones share one world.
#[derive(Clone, Debug)]
pub(super) struct World {
    pub(super) seed: u64,
    /// The name of the cluster, with which its host names begin.
    pub(super) name: &'static str,
    pub(super) shape: Arc<Shape>,
    /// The disks of each node.
    pub(super) disks: Vec<MemDisk>,
    pub(super) network: Network,
    /// The object store, which only nodes with `remote.store.url` use.
    pub(super) bucket: Bucket,
    pub(super) history: History,
    pub(super) metadata: Metadata,
    pub(super) durability: Durability,
    pub(super) journals: SavedJournals,
}

impl World {
    /// Creates an empty world. Must be called in the run's Tokio runtime, whose clock stands still
    /// between events.
    pub(super) fn new(seed: u64, shape: Shape) -> Self {
        Self::with_history(seed, shape, History::begin())
    }

    fn with_history(seed: u64, shape: Shape, history: History) -> Self {
        let disk = || {
            let disk = MemDisk::new();
            for dir in shape.dirs() {
                disk.mount(&dir);
            }
            disk
        };
        Self {
            seed,
            name: "sapwood",
            disks: shape.roles.iter().map(|_| disk()).collect(),
            network: Network::new(seed, shape.latency_max),
            shape: Arc::new(shape),
            bucket: Bucket::new(seed, history.clone()),
            history,
            metadata: Metadata::default(),
            durability: Durability::new(),
            journals: SavedJournals::default(),
        }
    }

    /// Creates a second cluster, with the same network and history.
    pub(super) fn beside(&self, name: &'static str, shape: Shape) -> Self {
        let network = self.network.clone();
        let history = self.history.clone();
        Self { name, network, ..Self::with_history(!self.seed, shape, history) }
    }

    /// Creates a second cluster with the same bucket, history and host names, but in a network of
    /// its own.
    pub(super) fn elsewhere(&self, shape: Shape) -> Self {
        let bucket = self.bucket.for_next_user();
        let history = self.history.clone();
        Self { name: self.name, bucket, ..Self::with_history(!self.seed, shape, history) }
    }

    /// Returns the host name of a node.
    pub(super) fn host(&self, id: NodeId) -> String {
        format!("{}-{id}", self.name)
    }

    /// Returns the disks of a node.
    pub(super) fn disk(&self, id: NodeId) -> &MemDisk {
        &self.disks[usize::try_from(id.get() - 1).expect("node ids start at 1")]
    }

    /// Returns the files of a replica by name, with the content that is certain to survive a power
    /// cut.
    pub(super) fn saved_files(
        &self,
        id: NodeId,
        topic_partition: &TopicPartition,
    ) -> Vec<(String, Saved)> {
        let files = |name: &str| -> Vec<_> {
            self.shape.dirs().flat_map(|dir| self.disk(id).saved_files(&dir.join(name))).collect()
        };
        let current = files(&topic_partition.to_string());
        if !current.is_empty() {
            return current;
        }
        // During a move between log dirs, the `-future` directory is the replica once the original
        // has been renamed to `-delete` with the same id.
        let names: Vec<String> =
            self.shape.dirs().flat_map(|dir| self.disk(id).saved_subdirs(&dir)).collect();
        let originals = names.iter().filter_map(|name| name.strip_suffix("-delete"));
        let originals = originals.filter(|stem| stem.starts_with(&format!("{topic_partition}.")));
        originals.flat_map(|stem| files(&format!("{stem}-future"))).collect()
    }

    pub(super) fn log_event(&self, event: Event) {
        self.history.log_event(event);
    }

    /// Records that a guarantee was broken.
    pub(super) fn record_violation(&self, what: impl Into<String>) {
        self.log_event(Event::Violation(what.into()));
    }

    /// Returns the current wall-clock time.
    pub(super) fn wall_time(&self) -> TimestampMs {
        let passed = i64::try_from(self.history.now().as_millis()).unwrap_or(i64::MAX);
        TimestampMs(BEGINNING.get() + passed)
    }

    /// Returns a seed for a part of the run that draws its own random numbers.
    pub(super) fn seed_of(&self, purpose: u64) -> u64 {
        // Spread the values far apart, so that neighbouring seeds do not share random numbers.
        self.seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ purpose.wrapping_mul(0xd6e8_feb8_6659_fd93)
    }

    /// Returns the cluster as a client sees it.
    pub(super) fn cluster(&self, client: u32) -> Cluster {
        self.cluster_for(client, Duration::from_secs(30))
    }

    /// Like `cluster`, with a custom operation timeout. A broker with a slow disk takes a long time
    /// to stop.
    pub(super) fn cluster_for(&self, client: u32, max_wait: Duration) -> Cluster {
        self.cluster_at(self.shape.brokers(), client, max_wait)
    }

    /// Returns the cluster for a client that does not bootstrap from this node.
    pub(super) fn cluster_without(&self, node: Option<NodeId>) -> Cluster {
        let others = self.shape.brokers().into_iter().filter(|id| Some(*id) != node);
        self.cluster_at(others.collect(), 0, Duration::from_secs(60))
    }

    fn cluster_at(&self, brokers: Vec<NodeId>, client: u32, max_wait: Duration) -> Cluster {
        Cluster::lazily(self.options(brokers, client, max_wait))
    }

    /// Returns the options of a client that bootstraps from these brokers.
    pub(super) fn options(
        &self,
        brokers: Vec<NodeId>,
        client: u32,
        max_wait: Duration,
    ) -> ClusterOptions {
        let brokers = brokers.into_iter().map(|id| Address::new(self.host(id), PORT));
        let mut options = ClusterOptions::new(brokers.collect());
        options.operation_timeout = max_wait;
        options.connection.request_timeout = Duration::from_secs(10);
        let world = self.clone();
        options.platform = Platform {
            connector: Arc::new(self.network.network_of("client")),
            clock: Clock::from_fn(move || world.wall_time()),
            random: Random::seeded(self.seed_of(u64::from(client) + 1_000)),
        };
        options
    }
}
