//! A machine in a laboratory: a host with a disk, and the broker that runs there.

use std::path::Path;

use anyhow::{Context, Result};

use super::disk::Disk;
use super::namespaces::Namespaces;
use super::network::{Host, Network};
use crate::process::{Child, Properties, Sapwood, signal};

/// The clients' port.
pub(super) const CLIENTS: u16 = 9092;
/// The controllers' port.
pub(super) const CONTROLLERS: u16 = 9093;
/// Enough for ten minutes of writing. Unused space takes no memory.
const DISK_MEGABYTES: u64 = 1024;

/// A machine. The disk is dropped first: a broker cannot end while its disk is frozen.
#[derive(Debug)]
pub struct Machine {
    /// Its address in the network.
    pub host: Host,
    /// The disk that holds the broker's log directory.
    pub disk: Disk,
    namespaces: Namespaces,
    /// The broker.
    pub broker: Sapwood,
}

/// A machine whose broker has not been started yet.
pub(super) struct UnstartedMachine {
    host: Host,
    disk: Disk,
    namespaces: Namespaces,
    pub(super) properties: Properties,
}

impl UnstartedMachine {
    pub(super) fn new(dir: &Path, host: Host, namespaces: Namespaces) -> Result<Self> {
        let disk = Disk::new(dir, host, &namespaces, DISK_MEGABYTES)?;
        let home = dir.join(format!("broker-{}", host.0));
        std::fs::create_dir(&home).context("a directory for a broker")?;
        let mut properties = Properties::at((host.ip(), CLIENTS).into(), CONTROLLERS, &home);
        properties.set("node.id", &host.0.to_string()).use_disk(disk.path());
        Ok(Self { host, disk, namespaces, properties })
    }

    /// Starts the broker, and returns when it is serving.
    pub(super) fn start(self) -> Result<Machine> {
        let Self { host, disk, namespaces, properties } = self;
        let broker = namespaces.run(|| Sapwood::start_from(properties))?;
        Ok(Machine { host, disk, namespaces, broker })
    }

    /// Starts another implementation of a broker.
    pub(super) fn launch(
        self,
        launch: impl FnOnce(&Properties) -> Result<Child> + Send,
    ) -> Result<(Child, Disk)> {
        let child = self.namespaces.run(|| launch(&self.properties))?;
        Ok((child, self.disk))
    }
}

impl Machine {
    /// Runs a function on this machine, as [`Namespaces::run`] does.
    pub fn run<T: Send>(&self, action: impl FnOnce() -> T + Send) -> T {
        self.namespaces.run(action)
    }

    /// Kills the broker with SIGKILL. Unfreezes its disk first, because a frozen disk would block
    /// the kill.
    pub fn kill(&mut self) -> Result<()> {
        self.disk.resume()?;
        self.broker.kill();
        Ok(())
    }

    /// Restarts the stopped broker, and returns when it is serving.
    pub fn restart(&mut self) -> Result<()> {
        self.namespaces.run(|| self.broker.restart())
    }

    /// Like [`Machine::restart`], but does not wait: a broker that cannot reach a controller never
    /// becomes ready.
    pub fn restart_without_waiting(&mut self) -> Result<()> {
        self.namespaces.run(|| self.broker.restart_without_waiting())
    }

    /// Stops the process without ending it, like a virtual machine that is being migrated.
    pub fn freeze(&self) {
        signal::freeze(self.broker.pid());
    }

    /// Resumes the process, which is unaware of the pause.
    pub fn thaw(&self) {
        signal::thaw(self.broker.pid());
    }

    /// Cuts the power: peers are not told that connections have ended, and unsynced data is lost.
    pub fn cut_power(&mut self, network: &mut Network) -> Result<()> {
        network.set_power(self.host, false)?;
        self.disk.cut_power()?;
        self.kill()
    }

    /// Restores the power. The broker must be started separately.
    pub fn power_on(&self, network: &mut Network) -> Result<()> {
        self.disk.power_on()?;
        network.set_power(self.host, true)
    }
}
