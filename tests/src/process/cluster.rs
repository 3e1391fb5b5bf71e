//! A cluster of our brokers, each in its own process.

use super::{Child, Environment, Properties, Sapwood, binary, free_port};
use anyhow::{Context, Result, anyhow};
use std::process::Command;
use tempfile::TempDir;

/// A cluster. Its directory is removed when it is dropped.
#[derive(Debug)]
pub struct Cluster {
    /// The brokers, ordered by `node.id`, which starts at 1.
    pub brokers: Vec<Sapwood>,
    /// The controller-only nodes.
    pub controllers: Vec<Child>,
    /// The controllers' addresses, for nodes that join.
    controller_addresses: String,
    _dir: TempDir,
}

/// The nodes of a cluster that has not started yet.
#[derive(Debug)]
pub struct NewCluster {
    /// Their settings, ordered by `node.id`.
    pub nodes: Vec<Properties>,
    dir: TempDir,
}

impl Cluster {
    /// Starts this many brokers, each with a replica of every partition. Returns when all of them
    /// are serving.
    pub fn start(count: usize) -> Result<Self> {
        Self::start_with(count, |_, _| ())
    }

    /// Like [`Cluster::start`], with settings changed for each `node.id`.
    pub fn start_with(count: usize, change: impl Fn(usize, &mut Properties)) -> Result<Self> {
        NewCluster::of(count, change)?.start()
    }

    /// Like [`Cluster::start_with`], with an environment for each `node.id`.
    pub fn start_in(
        count: usize,
        environment: impl Fn(usize) -> Environment + Sync,
        change: impl Fn(usize, &mut Properties),
    ) -> Result<Self> {
        NewCluster::of(count, change)?.start_each(|properties| {
            let id = properties.get("node.id").parse().context("invalid node.id")?;
            Sapwood::start_from_in(properties, environment(id))
        })
    }

    fn empty() -> Result<Self> {
        let dir = TempDir::new().context("a directory for the nodes")?;
        let controller_addresses = String::new();
        Ok(Self { brokers: Vec::new(), controllers: Vec::new(), controller_addresses, _dir: dir })
    }

    /// Starts a single broker, which others may join. Its `__consumer_offsets` topic will have
    /// three replicas.
    pub fn of_one() -> Result<Self> {
        let mut cluster = Self::empty()?;
        cluster.join("broker,controller")?;
        let first = cluster.brokers[0].properties();
        cluster.controller_addresses = first.get("controller.quorum.bootstrap.servers").to_owned();
        Ok(cluster)
    }

    /// Starts three controller-only nodes, and this many nodes that are only brokers.
    pub fn with_controllers(brokers: usize) -> Result<Self> {
        let mut cluster = Self::empty()?;
        let at = || format!("127.0.0.1:{}", free_port());
        let addresses = [at(), at(), at()];
        cluster.controller_addresses = addresses.join(",");
        for (id, address) in (101..).zip(addresses) {
            let mut properties = cluster.properties(id, "controller")?;
            let listener = format!("CONTROLLER://{address}");
            properties.set("listeners", &listener).set("advertised.listeners", &listener);
            let command = Command::new(binary()?);
            cluster.controllers.push(Sapwood::launch(&properties, command)?);
        }
        (0..brokers).try_for_each(|_| cluster.join("broker"))?;
        Ok(cluster)
    }

    /// Starts another broker, which finds the controllers by their addresses. Returns when it is
    /// serving.
    pub fn join(&mut self, roles: &str) -> Result<()> {
        let mut properties = self.properties(self.brokers.len() + 1, roles)?;
        if !roles.contains("controller") {
            let clients = format!("PLAINTEXT://{}", properties.address());
            properties.set("listeners", &clients);
        }
        self.brokers.push(Sapwood::start_from(properties)?);
        Ok(())
    }

    fn properties(&self, id: usize, roles: &str) -> Result<Properties> {
        let home = self._dir.path().join(format!("node-{id}"));
        std::fs::create_dir(&home).context("a directory for a node")?;
        let mut properties = Properties::alone(&home);
        properties
            .set("node.id", &id.to_string())
            .set("process.roles", roles)
            .set("offsets.topic.replication.factor", "3");
        if !self.controller_addresses.is_empty() {
            properties.set("controller.quorum.bootstrap.servers", &self.controller_addresses);
        }
        Ok(properties)
    }

    /// The addresses of the controller-only nodes.
    pub fn controllers_at(&self) -> Vec<String> {
        self.controller_addresses.split(',').map(str::to_owned).collect()
    }

    /// The bootstrap addresses for clients.
    pub fn bootstrap(&self) -> String {
        let addresses = self.brokers.iter().map(|broker| broker.address().to_string());
        addresses.collect::<Vec<_>>().join(",")
    }
}

impl NewCluster {
    /// Configures this many brokers as [`Cluster::start_with`] does.
    pub fn of(count: usize, change: impl Fn(usize, &mut Properties)) -> Result<Self> {
        let dir = TempDir::new().context("a directory for the brokers")?;
        let controllers: Vec<u16> = (0..count).map(|_| free_port()).collect();
        let voter = |(id, port): (usize, &u16)| format!("{id}@127.0.0.1:{port}");
        let voters: Vec<String> = (1..).zip(&controllers).map(voter).collect();
        let properties = (1..).zip(&controllers).map(|(id, controller)| {
            let home = dir.path().join(format!("broker-{id}"));
            std::fs::create_dir(&home).context("a directory for a broker")?;
            let mut properties = Properties::alone(&home);
            let clients = format!("PLAINTEXT://{}", properties.address());
            properties
                .set("node.id", &id.to_string())
                .set("listeners", &format!("{clients},CONTROLLER://127.0.0.1:{controller}"))
                .set("controller.quorum.bootstrap.servers", "")
                .set("controller.quorum.voters", &voters.join(","))
                .set("offsets.topic.replication.factor", &count.to_string())
                .set("min.insync.replicas", &(count / 2 + 1).to_string());
            // Three brokers get that by default.
            if count != 3 {
                properties.set("default.replication.factor", &count.to_string());
            }
            change(id, &mut properties);
            Ok(properties)
        });
        let nodes = properties.collect::<Result<Vec<_>>>()?;
        Ok(Self { nodes, dir })
    }

    /// Starts the brokers. Returns when all of them are serving.
    pub fn start(self) -> Result<Cluster> {
        self.start_each(Sapwood::start_from)
    }

    fn start_each(self, start: impl Fn(Properties) -> Result<Sapwood> + Sync) -> Result<Cluster> {
        let Self { nodes, dir } = self;
        // Start them in parallel: none of them is ready until a majority is running.
        let brokers = std::thread::scope(|scope| {
            let start = |properties| scope.spawn(|| start(properties));
            let starting: Vec<_> = nodes.into_iter().map(start).collect();
            let joined = starting.into_iter().map(|thread| {
                thread.join().unwrap_or_else(|_| Err(anyhow!("a broker's thread panicked")))
            });
            joined.collect::<Result<Vec<_>>>()
        })?;
        Ok(Cluster {
            brokers,
            controllers: Vec::new(),
            controller_addresses: String::new(),
            _dir: dir,
        })
    }
}
