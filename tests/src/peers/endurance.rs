//! A client that writes and reads while the broker is killed, frozen or cut off:
//! `tests/peers/python/endurance.py`.

use super::{CONFLUENT_KAFKA, Peer, commands};
use crate::process::{Child, run_checked, wait};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(300);

/// One client with its topic, and the directory in which it logs acknowledgments.
#[derive(Debug)]
pub struct Endurance {
    bootstrap: String,
    topic: String,
    dir: TempDir,
    packages: PathBuf,
    power_cuts: bool,
    settings: Vec<String>,
}

impl Endurance {
    /// The client's metadata refresh interval: `topic.metadata.refresh.interval.ms` in the script.
    pub const METADATA_REFRESH: Duration = Duration::from_secs(1);

    /// Installs the client, which uses this topic on the broker at `address`.
    pub fn new(address: SocketAddr, topic: &str) -> Result<Self> {
        Self::on(address.to_string(), topic)
    }

    /// Like [`Endurance::new`], for a cluster with several addresses.
    pub fn on(bootstrap: String, topic: &str) -> Result<Self> {
        let packages = commands::python_packages("confluent-kafka", &[CONFLUENT_KAFKA])?;
        let dir = TempDir::new().context("a directory for the client")?;
        let topic = topic.to_owned();
        Ok(Self { bootstrap, topic, dir, packages, power_cuts: false, settings: Vec::new() })
    }

    /// Allows the loss of records that were read but not yet acknowledged, for tests that cut the
    /// power.
    #[must_use]
    pub fn under_power_cuts(mut self) -> Self {
        self.power_cuts = true;
        self
    }

    /// Adds librdkafka settings (`key=value`).
    #[must_use]
    pub fn with(mut self, settings: Vec<String>) -> Self {
        self.settings = settings;
        self
    }

    /// The directory in which the script keeps its files.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs another command of the script, which must succeed.
    pub fn run(&self, subcommand: &str) -> Result<String> {
        run_checked(subcommand, &mut self.command(subcommand), LIMIT)
    }

    /// Starts writing and reading, until [`Endurance::finish`] stops it.
    pub fn ship(&self) -> Result<Child> {
        self.start("ship")
    }

    /// Starts a command that runs until [`Endurance::finish`] stops it.
    pub fn start(&self, subcommand: &str) -> Result<Child> {
        Child::start(
            subcommand,
            &mut self.command(subcommand),
            &self.dir.path().join(format!("{subcommand}.log")),
        )
    }

    /// Like [`Endurance::ship`], with another client, whose program takes the same arguments and
    /// keeps the same files.
    pub fn ship_with(&self, peer: Peer) -> Result<Child> {
        let mut command = peer.into_command();
        command.args(["ship", &self.bootstrap, &self.topic]).arg(self.dir.path());
        Child::start(&self.topic, &mut command, &self.dir.path().join("ship.log"))
    }

    /// The number of records acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        fs::read(self.dir.path().join("acked"))
            .map_or(0, |rows| rows.iter().filter(|&&byte| byte == b'\n').count())
    }

    /// Waits until `count` more records are acknowledged, so that the broker is serving and busy.
    pub fn await_more(&self, count: usize, shipping: &mut Child) -> Result<()> {
        self.await_more_within(LIMIT, count, shipping)
    }

    /// Like [`Endurance::await_more`], with a time limit.
    pub fn await_more_within(
        &self,
        limit: Duration,
        count: usize,
        shipping: &mut Child,
    ) -> Result<()> {
        let wanted = self.acknowledged() + count;
        wait::until(&format!("{count} more acknowledged records"), limit, || {
            (self.acknowledged() >= wanted || shipping.ended().is_some()).then_some(())
        })?;
        ensure!(shipping.ended().is_none(), "the client exited\n{}", shipping.output_tail());
        Ok(())
    }

    /// Lets the client send the remaining records, and checks that it saw no errors.
    pub fn finish(&self, shipping: &mut Child) -> Result<()> {
        fs::write(self.dir.path().join("stop"), "").context("tell the client to stop")?;
        let status = shipping.wait(LIMIT)?;
        ensure!(status.success(), "the client saw errors\n{}", shipping.output_tail());
        println!("{}", shipping.output());
        Ok(())
    }

    /// Reads the whole topic, and checks that it has every acknowledged record once and in order.
    pub fn verify(&self) -> Result<()> {
        println!("{}", self.run("verify")?);
        Ok(())
    }

    fn command(&self, subcommand: &str) -> Command {
        let mut python = Command::new("python3");
        python.arg("-u").arg(commands::sources("python").join("endurance.py")).arg(subcommand);
        python
            .args([&self.bootstrap, &self.topic])
            .arg(self.dir.path())
            .env("PYTHONPATH", &self.packages)
            .env("CLIENT_SETTINGS", self.settings.join("\n"));
        if self.power_cuts {
            python.env("POWER_CUTS", "1");
        }
        python
    }
}
