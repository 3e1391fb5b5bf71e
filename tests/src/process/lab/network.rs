//! The network of a laboratory: a router with a virtual link to each host.
//!
//! A cut connection loses packets silently, as when a cable breaks: the router drops what one host
//! sends to another. A cut affects one direction only, and neither end is told that a connection
//! has ended.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use super::machine::{CLIENTS, CONTROLLERS};
use super::namespaces::Namespaces;
use crate::process::run_checked;

const LIMIT: Duration = Duration::from_secs(30);

/// A host, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(pub u8);

impl Host {
    /// Its IP address.
    pub fn ip(self) -> IpAddr {
        Ipv4Addr::new(10, 7, self.0, 2).into()
    }
}

/// A direction: from the first host to the second.
pub type Flow = (Host, Host);

/// Both directions between each of `some` and each of `others`.
pub fn between(some: &[Host], others: &[Host]) -> BTreeSet<Flow> {
    let pairs = some.iter().flat_map(|one| others.iter().map(move |other| (*one, *other)));
    pairs.filter(|(one, other)| one != other).flat_map(|(a, b)| [(a, b), (b, a)]).collect()
}

/// The packets that a firewall between two hosts stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// All, silently.
    Drop,
    /// All, with an ICMP error.
    Reject,
    /// Those of the brokers' port, which carries the replication.
    BrokerPort,
    /// Those of the controllers' port.
    ControllerPort,
    /// Full-size ones, silently, as with a wrong MTU.
    LargePackets,
    /// Those sent to either port, as with an inbound firewall. The target can still connect out.
    Inbound,
}

impl Filter {
    /// The filters that can affect both directions of a link.
    pub const ALL: [Self; 5] =
        [Self::Drop, Self::Reject, Self::BrokerPort, Self::ControllerPort, Self::LargePackets];
}

/// The network.
#[derive(Debug)]
pub struct Network {
    router: Namespaces,
    cut: BTreeSet<Flow>,
    /// Hosts without power. They neither send nor receive, regardless of which directions are cut.
    dead: BTreeSet<Host>,
    /// The routing rules that [`Network::filter`] has added.
    filters: Vec<String>,
}

impl Network {
    pub(super) fn new(router: &Namespaces) -> Result<Self> {
        let network = Self {
            router: router.clone(),
            cut: BTreeSet::new(),
            dead: BTreeSet::new(),
            filters: Vec::new(),
        };
        network.shell("ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward")?;
        Ok(network)
    }

    /// Connects a host to the router, and returns the namespaces in which the host's processes run.
    pub(super) fn connect(&self, Host(number): Host) -> Result<Namespaces> {
        let host = self.router.with_new_network()?;
        let end = format!("/proc/{}/fd/{}", std::process::id(), host.network());
        self.shell(&format!(
            "ip link add to-{number} type veth peer name eth0 netns {end}
             ip address add 10.7.{number}.1/24 dev to-{number}
             ip link set to-{number} up"
        ))?;
        let own = format!(
            "ip link set lo up
             ip address add 10.7.{number}.2/24 dev eth0
             ip link set eth0 up
             ip route add default via 10.7.{number}.1"
        );
        shell(&host, &own)?;
        Ok(host)
    }

    /// Cuts these directions, and restores all others.
    pub fn cut(&mut self, flows: BTreeSet<Flow>) -> Result<()> {
        let rule = |verb: &str, (from, to): &Flow| {
            format!("ip rule {verb} from {} to {} blackhole\n", from.ip(), to.ip())
        };
        let heals = self.cut.difference(&flows).map(|flow| rule("delete", flow));
        let breaks = flows.difference(&self.cut).map(|flow| rule("add", flow));
        let rules: String = heals.chain(breaks).collect();
        self.shell(&rules)?;
        self.cut = flows;
        Ok(())
    }

    /// Stops some packets in these directions, until the network heals.
    pub fn filter(&mut self, flows: &BTreeSet<Flow>, filter: Filter) -> Result<()> {
        let mut script = String::new();
        let mut rules = Vec::new();
        for (from, to) in flows {
            let flow = format!("from {} to {}", from.ip(), to.ip());
            match filter {
                Filter::Drop => rules.push(format!("{flow} blackhole")),
                Filter::Reject => rules.push(format!("{flow} prohibit")),
                Filter::BrokerPort | Filter::ControllerPort => {
                    let port = if filter == Filter::BrokerPort { CLIENTS } else { CONTROLLERS };
                    rules.push(format!("{flow} ipproto tcp dport {port} blackhole"));
                    rules.push(format!("{flow} ipproto tcp sport {port} blackhole"));
                }
                Filter::Inbound => {
                    for port in [CLIENTS, CONTROLLERS] {
                        rules.push(format!("{flow} ipproto tcp dport {port} blackhole"));
                    }
                }
                Filter::LargePackets => {
                    let route = format!("{} dev to-{} mtu lock 1400", to.ip(), to.0);
                    script += &format!("ip route replace {route} table 7\n");
                    rules.push(format!("{flow} table 7"));
                }
            }
        }
        if filter == Filter::LargePackets {
            // Otherwise the router would tell the sender to use smaller packets.
            rules.insert(0, "iif lo ipproto icmp blackhole".to_owned());
        }
        for rule in rules {
            script += &format!("ip rule add {rule}\n");
            self.filters.push(rule);
        }
        self.shell(&script)
    }

    /// Restores all directions.
    pub fn heal(&mut self) -> Result<()> {
        for rule in std::mem::take(&mut self.filters) {
            self.shell(&format!("ip rule delete {rule}"))?;
        }
        self.cut(BTreeSet::new())
    }

    /// Permanently drops all packets to a node's two ports. Its outgoing connections still work.
    pub fn block_ports(&self, host: Host) -> Result<()> {
        let rule = |port: u16| {
            format!("ip rule add to {} ipproto tcp dport {port} blackhole\n", host.ip())
        };
        self.shell(&[CLIENTS, CONTROLLERS].map(rule).concat())
    }

    /// Disconnects a host that has lost its power, or connects it again.
    pub(super) fn set_power(&mut self, host: Host, is_on: bool) -> Result<()> {
        let changes = if is_on { self.dead.remove(&host) } else { self.dead.insert(host) };
        let verb = if is_on { "delete" } else { "add" };
        let ip = host.ip();
        let rules = format!("ip rule {verb} from {ip} blackhole\nip rule {verb} to {ip} blackhole");
        if changes { self.shell(&rules) } else { Ok(()) }
    }

    /// Limits the bandwidth to a host. Most of the excess is dropped. `None` removes the limit.
    pub fn limit_bandwidth(&self, Host(number): Host, kilobits: Option<u32>) -> Result<()> {
        self.shell(&match kilobits {
            Some(rate) => format!(
                "tc qdisc replace dev to-{number} root tbf rate {rate}kbit burst 16kb limit 32kb"
            ),
            None => format!("tc qdisc delete dev to-{number} root 2>/dev/null || true"),
        })
    }

    fn shell(&self, script: &str) -> Result<()> {
        shell(&self.router, script)
    }
}

fn shell(namespaces: &Namespaces, script: &str) -> Result<()> {
    let run = || run_checked("ip (iproute2)", Command::new("sh").args(["-ec", script]), LIMIT);
    namespaces.run(run).map(drop).with_context(|| script.to_owned())
}
