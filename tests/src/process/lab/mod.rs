//! A laboratory: brokers on separate virtual hosts, with a network and disks that a test can break.
//!
//! ```text
//!   clients ──┐        ┌── broker 1 ── disk 1
//!             ├─ router ┼── broker 2 ── disk 2
//!                      └── broker 3 ── disk 3
//! ```
//!
//! Each machine is a network namespace with a link to the router, and a small ext4 file system in
//! memory. All of it is invisible from outside, and is removed when the test ends (`namespace_init`). It
//! needs root, loop devices, and the tools `ip` and `unshare`.

mod disk;
mod machine;
mod namespace_init;
mod namespaces;
mod network;

pub use disk::Disk;
pub use machine::Machine;
pub(crate) use namespace_init::NamespaceInit;
pub use namespaces::Namespaces;
pub use network::{Filter, Flow, Host, Network, between};

use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};

use self::machine::{CONTROLLERS, UnstartedMachine};
use super::loop_fs::may_mount;
use super::{Child, CmdOutput, Properties, binary};

/// The host on which clients run.
pub const CLIENTS: Host = Host(0);

/// A laboratory. The machines are dropped first, and the init process last.
#[derive(Debug)]
pub struct Lab {
    /// The brokers' machines, ordered by `node.id`, which starts at 1.
    pub machines: Vec<Machine>,
    /// The brokers of another implementation, if these run instead.
    other_brokers: Vec<(Child, Disk)>,
    /// The addresses of the brokers.
    addresses: Vec<String>,
    /// The network between them.
    pub network: Network,
    /// The namespaces in which clients run.
    pub clients: Namespaces,
    _namespace_init: NamespaceInit,
}

impl Lab {
    /// Starts this many brokers, each with a replica of every partition.
    pub fn start(count: u8, change: fn(Host, &mut Properties)) -> Result<Self> {
        let (mut lab, unstarted) = Self::prepare(count, change)?;
        // Start them in parallel: none of them is ready until a majority is running.
        lab.machines = std::thread::scope(|scope| {
            let starting: Vec<_> =
                unstarted.into_iter().map(|unstarted| scope.spawn(|| unstarted.start())).collect();
            let joined = starting.into_iter().map(|thread| {
                thread.join().unwrap_or_else(|_| Err(anyhow!("a broker's thread panicked")))
            });
            joined.collect::<Result<Vec<_>>>()
        })?;
        Ok(lab)
    }

    /// Like [`Lab::start`], with the brokers that `launch` starts, such as Apache Kafka's. It does
    /// not wait until they serve, and [`Lab::machines`] is empty.
    pub fn start_other(
        count: u8,
        change: fn(Host, &mut Properties),
        launch: impl Fn(&Properties) -> Result<Child> + Sync,
    ) -> Result<Self> {
        let (mut lab, unstarted) = Self::prepare(count, change)?;
        for machine in unstarted {
            lab.other_brokers.push(machine.launch(&launch)?);
        }
        Ok(lab)
    }

    /// Creates the network, and the machines without their brokers.
    fn prepare(
        count: u8,
        change: fn(Host, &mut Properties),
    ) -> Result<(Self, Vec<UnstartedMachine>)> {
        is_allowed().context("this test needs root, loop devices and namespaces")?;
        // Build the binary first if necessary: that needs the outside network.
        binary()?;
        let namespace_init = NamespaceInit::start()?;
        let network = Network::new(namespace_init.namespaces())?;
        let clients = network.connect(CLIENTS)?;
        let voter = |id: u8| format!("{id}@{}:{CONTROLLERS}", Host(id).ip());
        let voters = (1..=count).map(voter).collect::<Vec<_>>().join(",");
        let mut machines = Vec::new();
        let mut addresses = Vec::new();
        for host in (1..=count).map(Host) {
            let mut unstarted =
                UnstartedMachine::new(namespace_init.dir(), host, network.connect(host)?)?;
            unstarted
                .properties
                .set("controller.quorum.bootstrap.servers", "")
                .set("controller.quorum.voters", &voters)
                .set("default.replication.factor", &count.to_string())
                .set("offsets.topic.replication.factor", &count.to_string())
                .set("min.insync.replicas", &(count / 2 + 1).to_string());
            change(host, &mut unstarted.properties);
            addresses.push(unstarted.properties.address().to_string());
            machines.push(unstarted);
        }
        let lab = Self {
            machines: Vec::new(),
            other_brokers: Vec::new(),
            addresses,
            network,
            clients,
            _namespace_init: namespace_init,
        };
        Ok((lab, machines))
    }

    /// The bootstrap addresses for clients.
    pub fn bootstrap(&self) -> String {
        self.addresses.join(",")
    }

    /// Runs `sapwood` with these arguments on the clients' host, and returns its output.
    pub fn run_cli(&self, words: &[&str]) -> CmdOutput {
        self.run_cli_at(&self.bootstrap(), words)
    }

    /// Like [`Lab::run_cli`], with this broker as the only bootstrap address.
    pub fn run_cli_via(&self, Host(broker): Host, words: &[&str]) -> CmdOutput {
        self.run_cli_at(&self.addresses[usize::from(broker) - 1], words)
    }

    fn run_cli_at(&self, servers: &str, words: &[&str]) -> CmdOutput {
        let words = [words, &["--brokers", servers]].concat();
        self.clients.run(|| CmdOutput::by_sapwood(&words)).expect("the command runs")
    }
}

fn is_allowed() -> Result<()> {
    ensure!(may_mount(), "not root, or no /dev/loop-control");
    let output = CmdOutput::by(
        Command::new("unshare").args(["--net", "--mount", "--pid", "--fork", "true"]),
    )?;
    ensure!(output.code == Some(0), "{}", output.err.trim());
    Ok(())
}
