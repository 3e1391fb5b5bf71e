//! The broker of any release of Apache Kafka, from the published jars.

use super::{commands, conda};
use crate::process::{Child, Properties, run_checked};
use anyhow::{Context, Result};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const FORMAT_LIMIT: Duration = Duration::from_secs(180);
const CLUSTER_ID: &str = "c2Fwd29vZC1saW5rLXRlcw";
/// Kafka 4 uses log4j to manage its log levels, but does not declare the dependency.
const LOG4J: &str = "org.apache.logging.log4j:log4j-core:2.26.1";
/// Releases before Kafka 2.4 come with ZooKeeper 3.4, whose client does not work with Java 17.
const ZOOKEEPER: &str = "org.apache.zookeeper:zookeeper:3.5.9";

/// An installed release.
#[derive(Debug)]
pub struct KafkaRelease {
    jars: PathBuf,
    java: PathBuf,
}

impl KafkaRelease {
    /// Installs a release, such as `3.9.1`, unless it is installed already.
    pub fn install(release: &str) -> Result<Self> {
        let is_before_2_4 = ["2.1.", "2.2.", "2.3."].iter().any(|it| release.starts_with(it));
        let scala = if is_before_2_4 { "2.12" } else { "2.13" };
        let broker = format!("org.apache.kafka:kafka_{scala}:{release}");
        let mut artifacts = vec![broker.as_str(), commands::JAVA_LOGGER, LOG4J];
        if is_before_2_4 {
            artifacts.push(ZOOKEEPER);
        }
        let jars = commands::maven(&format!("kafka-broker-{release}"), &artifacts)?;
        Ok(Self { jars, java: conda::old_java()? })
    }

    /// Formats the directories of a node, with these additional flags of `kafka-storage.sh format`.
    pub fn format(&self, properties: &Properties, flags: &[&str]) -> Result<()> {
        let file = properties.write().context("write server.properties")?;
        let mut tool = self.java();
        tool.args(["kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c"]).arg(file);
        run_checked("StorageTool", tool.args(flags), FORMAT_LIMIT).map(drop)
    }

    /// Starts a node without waiting until it is serving.
    pub fn launch(&self, properties: &Properties) -> Result<Child> {
        let file = properties.write().context("write server.properties")?;
        let log = properties.dir().join("broker.log");
        Child::start("Apache Kafka", self.java().arg("kafka.Kafka").arg(file), &log)
    }

    pub(super) fn java(&self) -> Command {
        let mut java = Command::new(&self.java);
        // Several JVMs share the machine.
        java.args(["-Xmx512M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]);
        java.arg(format!("{}/*", self.jars.display()));
        java
    }
}
