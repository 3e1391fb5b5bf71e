//! The shape of a cluster: its machines, their roles, their disks, and how fast they are.

use std::path::PathBuf;
use std::time::Duration;

use protocol::ids::NodeId;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;

fn dir(number: usize) -> PathBuf {
    PathBuf::from(format!("/disk-{number}"))
}

/// The role of a node (`process.roles`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Both,
    Broker,
    Controller,
}

impl Role {
    pub(super) fn is_broker(self) -> bool {
        self != Self::Controller
    }

    pub(super) fn is_controller(self) -> bool {
        self != Self::Broker
    }

    /// The value of `process.roles`.
    pub(super) fn roles(self) -> &'static str {
        match self {
            Self::Both => "broker,controller",
            Self::Broker => "broker",
            Self::Controller => "controller",
        }
    }
}

/// The settings that decide how many copies an acknowledged record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replication {
    /// No replication factor, `min.insync.replicas` or `min.acks` is set.
    Defaults,
    /// `min.acks=1`, this `min.insync.replicas`, and [`Shape::replicas`] for all factors.
    Explicit { in_sync_min: usize },
}

/// The machines of a simulated cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Shape {
    /// The role of each node, beginning with node 1.
    pub(super) roles: Vec<Role>,
    /// The number of log dirs of each node, each on a disk of its own.
    pub(super) log_dirs: usize,
    pub(super) replication: Replication,
    /// The maximum latency between two machines. Some bugs only show if it is high.
    pub(super) latency_max: Duration,
    /// The longest duration of blocking work, such as a sync, on a healthy disk.
    pub(super) work_max: Duration,
}

const FAST: Duration = Duration::from_millis(2);

/// The maximum number of initial replicas of a partition.
const REPLICAS_MAX: usize = 3;

impl Shape {
    /// Returns a single node that is both broker and controller.
    pub(super) fn alone() -> Self {
        let latency_max = FAST;
        let work_max = FAST;
        let replication = Replication::Defaults;
        Self { roles: vec![Role::Both], log_dirs: 1, replication, latency_max, work_max }
    }

    /// Draws a cluster. Three nodes with both roles are the most common, and the cheapest.
    pub(super) fn draw(rng: &mut SmallRng) -> Self {
        use Role::{Both, Broker, Controller};
        let roles = match rng.random_range(0..10) {
            0..6 => vec![Both; 3],
            6 => vec![Both, Both, Both, Broker],
            7 => vec![Controller, Both, Both, Broker],
            8 => vec![Controller, Broker, Broker, Broker],
            _ => vec![Both; 5],
        };
        let log_dirs = *[1, 1, 2, 3].choose(rng).expect("not empty");
        let in_sync_min = *[1, 2, 2, 2, 3].choose(rng).expect("not empty");
        let mut time = |slow: &[u64]| {
            if rng.random_bool(0.5) {
                FAST
            } else {
                Duration::from_millis(*slow.choose(rng).expect("not empty"))
            }
        };
        let latency_max = time(&[20, 100]);
        let work_max = time(&[15, 60]);
        let replication = Replication::Explicit { in_sync_min };
        Self { roles, log_dirs, replication, latency_max, work_max }
    }

    /// Returns whether the brokers have the default settings for replication. A record that they
    /// acknowledge with `acks=1` is then as durable as one with `acks=all`.
    pub(super) fn has_defaults(&self) -> bool {
        self.replication == Replication::Defaults
    }

    /// Returns the settings (`key=value`) for its [`Replication`].
    pub(super) fn replication_settings(&self) -> Vec<String> {
        let Replication::Explicit { in_sync_min } = self.replication else { return Vec::new() };
        let replicas = self.replicas();
        vec![
            format!("default.replication.factor={replicas}"),
            format!("offsets.topic.replication.factor={replicas}"),
            format!("transaction.state.log.replication.factor={replicas}"),
            format!("share.coordinator.state.topic.replication.factor={replicas}"),
            format!("min.insync.replicas={in_sync_min}"),
            "min.acks=1".to_owned(),
        ]
    }

    pub(super) fn brokers(&self) -> Vec<NodeId> {
        self.ids(Role::is_broker)
    }

    pub(super) fn controllers(&self) -> Vec<NodeId> {
        self.ids(Role::is_controller)
    }

    fn ids(&self, is_wanted: impl Fn(Role) -> bool) -> Vec<NodeId> {
        let nodes = (1..).map(NodeId).zip(&self.roles);
        nodes.filter(|(_, role)| is_wanted(**role)).map(|(id, _)| id).collect()
    }

    /// Returns the number of initial replicas of a partition.
    pub(super) fn replicas(&self) -> usize {
        self.brokers().len().min(REPLICAS_MAX)
    }

    /// Returns the log dirs of each node. The first one has the metadata log.
    pub(super) fn dirs(&self) -> impl Iterator<Item = PathBuf> + use<> {
        (1..=self.log_dirs).map(dir)
    }

    /// Returns one of the log dirs that a node can do without. There must be several.
    pub(super) fn dir(&self, nth: usize) -> PathBuf {
        dir(2 + nth % (self.log_dirs - 1))
    }
}
