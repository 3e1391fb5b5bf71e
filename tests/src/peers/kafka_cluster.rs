//! A cluster of any release of Apache Kafka, as the source of a link.

use super::KafkaRelease;
use crate::process::{Child, Properties, free_port, run_sapwood, wait};
use anyhow::{Context, Result, bail};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(180);
const CONTROLLER_ID: &str = "100";

/// Brokers with a separate process for their metadata: ZooKeeper before Kafka 3, otherwise a KRaft
/// controller. Any broker can therefore be killed without the loss of a quorum.
#[derive(Debug)]
pub struct KafkaCluster {
    /// The brokers, ordered by `node.id`, which starts at 1.
    brokers: Vec<(Properties, Child)>,
    _metadata: Child,
    kafka: KafkaRelease,
    dir: TempDir,
}

impl KafkaCluster {
    /// Starts this many brokers of a release, each with a replica of every partition. Returns when
    /// all of them are serving.
    pub fn start(release: &str, count: usize) -> Result<Self> {
        Self::start_with(release, count, |_| ())
    }

    /// Like [`KafkaCluster::start`], with changed settings on all nodes.
    pub fn start_with(
        release: &str,
        count: usize,
        change: impl Fn(&mut Properties),
    ) -> Result<Self> {
        let kafka = KafkaRelease::install(release)?;
        let dir = TempDir::new().context("a directory for Apache Kafka")?;
        let port = free_port();
        let is_kraft = !release.starts_with("2.");
        let node = |id: &str| -> Result<Properties> {
            let mut properties = node_properties(&dir.path().join(id), id, count)?;
            if is_kraft {
                use_kraft(&mut properties, port)
            } else {
                use_zookeeper(&mut properties, port)
            }
            change(&mut properties);
            if is_kraft {
                kafka.format(&properties, &[])?;
            }
            Ok(properties)
        };
        let metadata = if is_kraft {
            kafka.launch(&node(CONTROLLER_ID)?)?
        } else {
            launch_zookeeper(&kafka, dir.path(), port)?
        };
        let mut brokers = Vec::new();
        for id in 1..=count {
            let properties = node(&id.to_string())?;
            let child = kafka.launch(&properties)?;
            brokers.push((properties, child));
        }
        let mut cluster = Self { brokers, _metadata: metadata, kafka, dir };
        (1..=count).try_for_each(|id| cluster.await_serving(id))?;
        Ok(cluster)
    }

    /// The bootstrap addresses for clients.
    pub fn bootstrap(&self) -> String {
        let addresses = self.brokers.iter().map(|(properties, _)| properties.address().to_string());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// The metadata directory of the KRaft controller.
    pub fn metadata_dir(&self) -> PathBuf {
        self.dir.path().join(CONTROLLER_ID).join("data/__cluster_metadata-0")
    }

    /// The settings of the broker with this `node.id`.
    pub fn properties(&self, id: usize) -> &Properties {
        &self.brokers[id - 1].0
    }

    /// Kills the broker with this `node.id`.
    pub fn kill(&mut self, id: usize) {
        self.brokers[id - 1].1.kill();
    }

    /// Starts a broker again after it was killed. Returns when it is serving.
    pub fn restart(&mut self, id: usize) -> Result<()> {
        let (properties, child) = &mut self.brokers[id - 1];
        *child = self.kafka.launch(properties)?;
        self.await_serving(id)
    }

    /// Waits until a broker lists itself. It responds to ApiVersions before it has joined the
    /// cluster.
    fn await_serving(&mut self, id: usize) -> Result<()> {
        let (properties, child) = &mut self.brokers[id - 1];
        let address = properties.address().to_string();
        let is_listed = || {
            let brokers = run_sapwood(&address, "cluster brokers -o name --timeout 2s");
            brokers.is_ok_and(|brokers| brokers.lines().any(|listed| listed == id.to_string()))
        };
        let served = wait::until_slowly("Apache Kafka to serve", LIMIT, || {
            (child.ended().is_some() || is_listed()).then_some(())
        });
        if served.is_err() || child.ended().is_some() {
            bail!("broker {id} of Apache Kafka does not serve\n{}", child.output_tail());
        }
        Ok(())
    }
}

fn node_properties(home: &Path, id: &str, brokers: usize) -> Result<Properties> {
    std::fs::create_dir(home).context("a directory for a node")?;
    let mut properties = Properties::alone(home);
    let clients = format!("PLAINTEXT://{}", properties.address());
    let replicas = brokers.to_string();
    properties
        .set("node.id", id)
        .set("listeners", &clients)
        .set("default.replication.factor", &replicas)
        .set("offsets.topic.replication.factor", &replicas)
        .set("log.cleaner.dedupe.buffer.size", "2097152")
        .set("min.insync.replicas", &brokers.div_ceil(2).to_string())
        .remove("controller.quorum.bootstrap.servers")
        .remove("http.listener");
    Ok(properties)
}

fn use_kraft(properties: &mut Properties, port: u16) {
    properties
        .set("process.roles", "broker")
        .set("controller.quorum.voters", &format!("{CONTROLLER_ID}@127.0.0.1:{port}"));
    if properties.get("node.id") == CONTROLLER_ID {
        properties
            .set("process.roles", "controller")
            .set("listeners", &format!("CONTROLLER://127.0.0.1:{port}"))
            .remove("advertised.listeners");
    }
}

fn use_zookeeper(properties: &mut Properties, port: u16) {
    let id = properties.get("node.id").to_owned();
    properties
        .set("broker.id", &id)
        .set("zookeeper.connect", &format!("127.0.0.1:{port}"))
        .set("zookeeper.session.timeout.ms", "6000")
        .set("zookeeper.connection.timeout.ms", "60000")
        .remove("node.id")
        .remove("process.roles")
        .remove("controller.listener.names");
}

fn launch_zookeeper(kafka: &KafkaRelease, dir: &Path, port: u16) -> Result<Child> {
    let file = dir.join("zoo.cfg");
    let data = dir.join("zookeeper");
    let settings = format!(
        "clientPortAddress=127.0.0.1\nclientPort={port}\ndataDir={}\nadmin.enableServer=false\ntickTime=1000\n",
        data.display()
    );
    std::fs::write(&file, settings).context("write zoo.cfg")?;
    let mut server = kafka.java();
    server.arg("-Dzookeeper.jmx.log4j.disable=true");
    server.arg("org.apache.zookeeper.server.ZooKeeperServerMain").arg(file);
    Child::start("ZooKeeper", &mut server, &dir.join("zookeeper.log"))
}
