//! Settings that are derived from several keys: the node's identity, its listeners, and the
//! controllers.
//!
//! Kafka spreads each of them over three or four keys that must agree. The rules are Kafka's, with
//! one exception: a node that is both broker and controller may leave out everything about
//! controllers. It is then a single-node cluster.

use std::net::IpAddr;
use std::path::PathBuf;

use client::sasl::Login;
use protocol::ids::NodeId;

use super::definitions::{Controller, Log, Network, Node, Tls};
use super::listener::Listener;
use super::listener_limits::ListenerLimits;
use super::listener_tls;
use super::listeners::{Endpoint, HostPort, ListenerName, SecurityProtocol};
use super::logins;
use super::problem::Problem;
use super::quorum::Voter;
use super::reader::Reader;

/// Settings that are derived from several keys.
#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// The id of this node.
    pub node_id: NodeId,
    /// All listeners, in the order of `listeners`.
    pub listeners: Vec<Listener>,
    /// The listener for connections between brokers.
    pub inter_broker: ListenerName,
    /// The certificates for connections to controllers, if they use TLS.
    pub to_controllers: Option<Tls>,
    /// The credentials for connections to controllers, if they use SASL.
    pub controller_login: Option<Login>,
    /// The controllers of a static quorum (`controller.quorum.voters`).
    pub voters: Vec<Voter>,
    /// The addresses for finding the controllers of a dynamic quorum
    /// (`controller.quorum.bootstrap.servers`). If `voters` is empty too, this node is a cluster of
    /// one.
    pub bootstrap: Vec<HostPort>,
    /// The directories for partitions; at least one.
    pub log_dirs: Vec<PathBuf>,
    /// The directory for the metadata log.
    pub metadata_log_dir: PathBuf,
}

impl Cluster {
    /// Returns the certificates for connections to other brokers, if they use TLS.
    pub fn to_brokers(&self) -> Option<&Tls> {
        self.of_brokers()?.tls.as_ref()
    }

    /// Returns the credentials for connections to other brokers, if those require authentication.
    pub fn own_login(&self) -> Option<&Login> {
        self.of_brokers()?.logins.as_ref()?.own.as_ref()
    }

    /// Returns the addresses of the controllers that the configuration names.
    pub fn controllers(&self) -> impl Iterator<Item = &HostPort> {
        let bootstrap = self.bootstrap.iter().filter(|_| self.voters.is_empty());
        self.voters.iter().map(|voter| &voter.address).chain(bootstrap)
    }

    fn of_brokers(&self) -> Option<&Listener> {
        self.listeners.iter().find(|listener| listener.name == self.inter_broker)
    }

    /// Combines the keys, and reports contradictions between them.
    pub(crate) fn resolve(
        reader: &mut Reader<'_>,
        node: &Node,
        network: &Network,
        log: &Log,
        controller: &Controller,
    ) -> Self {
        let node_id = node_id(reader, node);
        let listeners = listeners(reader, network, controller);
        let inter_broker = inter_broker(reader, node, network, &listeners);
        let of_brokers = listeners.iter().find(|listener| listener.name == inter_broker);
        if let Some(Listener { name, logins: Some(sasl), .. }) = of_brokers {
            logins::check_own(reader, name, sasl);
        }
        check_controller_listeners(reader, node, controller, &listeners);
        check_quorum(reader, node, controller, node_id);
        let bootstrap = controller.controller_quorum_bootstrap_servers.0.clone();
        let log_dirs = log_dirs(reader, log);
        let metadata_log_dir = match &controller.metadata_log_dir {
            Some(dir) => PathBuf::from(dir),
            None => log_dirs.first().cloned().unwrap_or_default(),
        };
        let voters = controller.controller_quorum_voters.0.clone();
        Self {
            node_id,
            listeners,
            inter_broker,
            to_controllers: listener_tls::to_controllers(reader, network, controller),
            controller_login: logins::to_controllers(reader, network, controller),
            voters,
            bootstrap,
            log_dirs,
            metadata_log_dir,
        }
    }
}

fn node_id(reader: &mut Reader<'_>, node: &Node) -> NodeId {
    let old_name_is_set = node.broker_id >= 0;
    if old_name_is_set && !reader.is_set("node.id") {
        return NodeId(node.broker_id);
    }
    if old_name_is_set && node.broker_id != node.node_id {
        reader.report(Problem::error(
            format!("node.id={} and broker.id={}", node.node_id, node.broker_id),
            "these are two names for the same setting, but the values differ",
            "Remove broker.id",
        ));
    }
    NodeId(node.node_id)
}

fn listeners(reader: &mut Reader<'_>, network: &Network, controller: &Controller) -> Vec<Listener> {
    let for_controllers: Vec<ListenerName> =
        controller.controller_listener_names.iter().map(|name| ListenerName::new(name)).collect();
    let map_is_default = !reader.is_set("listener.security.protocol.map");
    let mut listeners = Vec::new();
    for endpoint in &network.listeners.0 {
        let is_for_controllers = for_controllers.contains(&endpoint.name);
        let mapped = network.listener_security_protocol_map.of(&endpoint.name);
        let unmapped =
            (is_for_controllers && map_is_default).then_some(SecurityProtocol::Plaintext);
        let Some(protocol) = mapped.or(unmapped) else {
            reader.report(Problem::error(
                format!("listeners={endpoint}"),
                format!("listener.security.protocol.map has no protocol for {}", endpoint.name),
                format!("Add {}:PLAINTEXT to listener.security.protocol.map", endpoint.name),
            ));
            continue;
        };
        let logins = logins::of_listener(reader, &endpoint.name, protocol, is_for_controllers);
        let tls = listener_tls::tls(reader, &endpoint.name, protocol);
        if tls.as_ref().is_some_and(|tls| !tls.has_certificate()) {
            reader.report(Problem::error(
                format!("listeners={endpoint}"),
                "it uses TLS, but has no certificate",
                "Set ssl.keystore.location to a PEM file with a private key and its certificate",
            ));
        }
        listeners.push(Listener {
            name: endpoint.name.clone(),
            protocol,
            bind: endpoint.address.clone(),
            advertised: advertised(network, &endpoint.name, is_for_controllers),
            for_controllers: is_for_controllers,
            tls,
            logins,
            limits: ListenerLimits::read(reader, &endpoint.name),
        });
    }
    check_ports(reader, network);
    check_advertised(reader, network, &for_controllers);
    listener_tls::check(reader, &for_controllers, &listeners, network);
    listeners
}

/// Checks that each listener has its own port, as in Kafka. An IPv4 listener and an IPv6 listener
/// may share a port (KIP-797).
fn check_ports(reader: &mut Reader<'_>, network: &Network) {
    let family = |endpoint: &Endpoint| endpoint.address.host.parse().map(|ip: IpAddr| ip.is_ipv4());
    let endpoints = &network.listeners.0;
    for (at, endpoint) in endpoints.iter().enumerate() {
        let shares = |other: &&Endpoint| {
            let families = (family(endpoint), family(other));
            let families_differ = matches!(families, (Ok(one), Ok(other)) if one != other);
            other.address.port == endpoint.address.port && !families_differ
        };
        let other = endpoints.iter().take(at).find(shares).filter(|_| endpoint.address.port != 0);
        if let Some(other) = other {
            reader.report(Problem::error(
                format!("listeners={endpoint}"),
                format!("the listener {} already uses port {}", other.name, other.address.port),
                "Give each listener its own port",
            ));
        }
    }
}

/// Returns the advertised address of a listener: the one in `advertised.listeners`, if that is set,
/// or else the one that it binds to. Listeners for controllers may be missing from
/// `advertised.listeners`.
fn advertised(network: &Network, name: &ListenerName, for_controllers: bool) -> Option<HostPort> {
    let listens = || network.listeners.of(name);
    let endpoint = match &network.advertised_listeners {
        Some(advertised) => {
            advertised.of(name).or_else(|| listens().filter(|_| for_controllers))?
        }
        None => listens()?,
    };
    let mut address = endpoint.address.clone();
    if is_wildcard(&address.host) {
        address.host.clear();
    }
    Some(address)
}

pub(crate) fn is_wildcard(host: &str) -> bool {
    matches!(host, "0.0.0.0" | "::" | "0:0:0:0:0:0:0:0")
}

/// Checks the advertised addresses. As in Kafka, a broker may advertise a controller listener that
/// it does not have, without effect.
fn check_advertised(reader: &mut Reader<'_>, network: &Network, for_controllers: &[ListenerName]) {
    for endpoint in network.advertised_listeners.iter().flat_map(|endpoints| &endpoints.0) {
        let what = format!("advertised.listeners={endpoint}");
        let exists = network.listeners.of(&endpoint.name).is_some();
        if !exists && !for_controllers.contains(&endpoint.name) {
            reader.report(Problem::error(
                what,
                format!("there is no listener {} in listeners", endpoint.name),
                "Add it to listeners, or remove it here",
            ));
        } else if exists && is_wildcard(&endpoint.address.host) {
            reader.report(Problem::error(
                what,
                format!("no client can connect to {}", endpoint.address.host),
                "Use the host name or address at which clients reach this broker",
            ));
        }
    }
}

fn inter_broker(
    reader: &mut Reader<'_>,
    node: &Node,
    network: &Network,
    listeners: &[Listener],
) -> ListenerName {
    let protocol = network.security_inter_broker_protocol;
    let Some(name) = &network.inter_broker_listener_name else {
        let has_protocol = |l: &&Listener| !l.for_controllers && l.protocol == protocol;
        let exact = ListenerName::new(protocol.as_str());
        let any = listeners.iter().find(has_protocol).map(|listener| listener.name.clone());
        return if listeners.iter().any(|l| l.name == exact) {
            exact
        } else {
            any.unwrap_or(exact)
        };
    };
    if reader.is_set("security.inter.broker.protocol") {
        reader.report(Problem::error(
            "inter.broker.listener.name and security.inter.broker.protocol are both set",
            "both select the listener for connections between brokers",
            "Remove security.inter.broker.protocol",
        ));
    }
    let name = ListenerName::new(name);
    let exists = listeners.iter().any(|one| one.name == name && !one.for_controllers);
    if node.process_roles.broker && !exists {
        reader.report(Problem::error(
            format!("inter.broker.listener.name={name}"),
            "it is not in listeners, or it is a controller listener",
            "Set it to a listener of this broker that is not in controller.listener.names",
        ));
    }
    name
}

fn check_controller_listeners(
    reader: &mut Reader<'_>,
    node: &Node,
    controller: &Controller,
    listeners: &[Listener],
) {
    if !listeners.iter().any(|listener| !listener.for_controllers) && node.process_roles.broker {
        reader.report(Problem::error(
            "listeners has no listener for clients",
            "all of them are in controller.listener.names",
            "Add one, for example PLAINTEXT://:9092",
        ));
    }
    for listener in
        listeners.iter().filter(|one| !one.for_controllers && !node.process_roles.broker)
    {
        reader.report(Problem::error(
            format!("listeners contains {}", listener.name),
            "it is a client listener, but this node is only a controller",
            "Add it to controller.listener.names, or remove it",
        ));
    }
    for name in controller.controller_listener_names.iter().map(|name| ListenerName::new(name)) {
        let exists = listeners.iter().any(|listener| listener.name == name);
        if node.process_roles.controller && !exists {
            reader.report(Problem::error(
                format!("controller.listener.names={name}"),
                "a controller must listen on it, but it is not in listeners",
                format!("Add {name}://:9093 to listeners"),
            ));
        }
        if !node.process_roles.controller && exists {
            reader.report(Problem::error(
                format!("listeners contains {name}"),
                "it is a controller listener, but this node is only a broker",
                "Remove it from listeners, but keep it in controller.listener.names",
            ));
        }
    }
}

/// Checks that the list of voters matches this node's roles, and that the configuration says how to
/// reach the controllers.
fn check_quorum(reader: &mut Reader<'_>, node: &Node, controller: &Controller, id: NodeId) {
    let roles = node.process_roles;
    let voters = &controller.controller_quorum_voters.0;
    let servers = &controller.controller_quorum_bootstrap_servers.0;
    let is_named = voters.iter().any(|voter| voter.id == id);
    if roles.controller && !voters.is_empty() && !is_named {
        reader.report(Problem::error(
            "controller.quorum.voters does not contain this node",
            format!("every controller must be a voter, and this is node {id}"),
            format!("Add {id}@host:port to it on every node"),
        ));
    }
    if !roles.controller && is_named {
        reader.report(Problem::error(
            format!("controller.quorum.voters contains node {id}"),
            "that is this node, which is only a broker",
            "Give this node a different node.id, or add controller to process.roles",
        ));
    }
    if !roles.controller && voters.is_empty() && servers.is_empty() {
        reader.report(Problem::error(
            "process.roles=broker",
            "no controllers are configured",
            "Set controller.quorum.bootstrap.servers=host:9093",
        ));
    }
    let names_others = voters.len() > 1 || !servers.is_empty();
    if roles.controller && names_others && controller.controller_listener_names.is_empty() {
        reader.report(Problem::error(
            "controller.listener.names is not set",
            "the other controllers could not connect to this one",
            "Set controller.listener.names=CONTROLLER, and add CONTROLLER://:9093 to listeners",
        ));
    }
}

fn log_dirs(reader: &mut Reader<'_>, log: &Log) -> Vec<PathBuf> {
    let named = log.log_dirs.as_ref().or(log.log_dir.as_ref());
    match named {
        Some(dirs) if dirs.iter().any(|dir| !dir.is_empty()) => {
            dirs.iter().filter(|dir| !dir.is_empty()).map(PathBuf::from).collect()
        }
        Some(_) => {
            reader.report(Problem::error(
                "log.dirs is empty",
                "there is no directory for partitions",
                "Set a directory, or remove the key to use the default",
            ));
            Vec::new()
        }
        None => vec![reader.layers().data_directory().to_path_buf()],
    }
}
