//! Kafka Connect: distributed workers, which are controlled over HTTP, and MirrorMaker, which is
//! built on them.

use super::commands;
use crate::process::{Child, free_port, http, wait};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const VERSION: &str = "4.3.1";
/// A worker scans all its jars before it accepts requests.
const START_LIMIT: Duration = Duration::from_secs(120);

/// The jars of the workers and of Kafka's own connectors.
#[derive(Debug)]
pub struct Connect(PathBuf);

impl Connect {
    /// Installs the jars.
    pub fn new() -> Result<Self> {
        let parts = ["connect-runtime", "connect-file", "connect-mirror"];
        let parts = parts.map(|part| format!("org.apache.kafka:{part}:{VERSION}"));
        let artifacts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let artifacts = [&artifacts[..], &[commands::JAVA_LOGGER]].concat();
        Ok(Self(commands::maven("connect", &artifacts)?))
    }

    /// Starts MirrorMaker with this settings file.
    pub fn mirror(&self, name: &str, settings: &Path) -> Result<Child> {
        self.start(name, "mirror.MirrorMaker", settings)
    }

    /// Starts a worker with these settings, added to those that every worker needs.
    pub fn worker(&self, name: &str, dir: &Path, settings: &[&str]) -> Result<Worker> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let listener = format!("listeners=http://{address}");
        let file = dir.join(format!("{name}.properties"));
        fs::write(&file, [settings, &[&listener]].concat().join("\n")).context("the settings")?;
        let mut child = self.start(name, "cli.ConnectDistributed", &file)?;
        wait::until("a worker to serve", START_LIMIT, || {
            let serves =
                http::get(address, "/connectors").is_ok_and(|response| response.status == 200);
            (serves || child.ended().is_some()).then_some(())
        })?;
        ensure!(child.ended().is_none(), "{}", child.output_tail());
        Ok(Worker { child, address })
    }

    fn start(&self, name: &str, class: &str, settings: &Path) -> Result<Child> {
        let mut java = Command::new("java");
        java.args(["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]);
        java.arg(format!("{}/*", self.0.display()));
        java.arg(format!("org.apache.kafka.connect.{class}")).arg(settings);
        Child::start(name, &mut java, &settings.with_extension("log"))
    }
}

/// One process of a Connect cluster.
#[derive(Debug)]
pub struct Worker {
    /// The process.
    pub child: Child,
    address: SocketAddr,
}

impl Worker {
    /// The address of its HTTP interface, which also identifies it among the workers.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Creates a connector with this configuration (JSON), or changes its configuration.
    pub fn configure(&self, connector: &str, configuration: &str) -> Result<()> {
        let path = format!("/connectors/{connector}/config");
        let response = http::put(self.address, &path, configuration)?;
        ensure!(response.status < 300, "{}: {}", response.status, response.body);
        Ok(())
    }

    /// Restarts the connector's only task if it has failed, as an operator would: Connect gives up
    /// on a task that starts while another worker shuts down.
    pub fn restart_failed_task(&self, connector: &str) -> Result<()> {
        if self.status(connector)?.contains("\"FAILED\"") {
            http::request(
                self.address,
                "POST",
                &format!("/connectors/{connector}/tasks/0/restart"),
            )?;
        }
        Ok(())
    }

    /// The status of the connector and its tasks, as reported by Connect (JSON).
    pub fn status(&self, connector: &str) -> Result<String> {
        Ok(http::get(self.address, &format!("/connectors/{connector}/status"))?.body)
    }
}
