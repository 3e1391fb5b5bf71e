//! The typed configuration of a broker.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use client::sasl::Jaas;
use client::warnings::Advertised;
use protocol::cordon;

use super::cluster::Cluster;
use super::definitions::{
    Audit, Authorization, Controller, Delegation, Groups, Links, Log, Network, Node, Queues,
    Remote, Replication, Schemas, Telemetry, Tls, Topics, Transactions, Zookeeper,
};
use super::group::GroupSettings;
use super::layers::Layers;
use super::listener_tls::{HTTP, check_controllers, of_registry};
use super::listeners::ListenerName;
use super::problem::{ConfigError, Problem, Severity};
use super::reader::Reader;

/// The class name of Kafka's own authorizer, which Sapwood's authorizer replaces.
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// All keys that the broker supports, typed and validated, grouped as in
/// `docs/reference/configuration.md`. Rebuilt when a dynamic value changes.
///
/// Durations and sizes have types of their own. Values that topics inherit remain plain numbers,
/// because logs compute with timestamps; the field's name gives the unit. Where several keys form
/// one setting (`log.retention.{ms,minutes,hours}`, the listeners), use the method that combines
/// them or [`Cluster`] instead of the fields.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokerConfig {
    /// Settings that are derived from several keys.
    pub cluster: Cluster,
    /// The identity of this process.
    pub node: Node,
    /// Listeners, connections, memory for requests.
    pub network: Network,
    /// Log directories, and the defaults of topics.
    pub log: Log,
    /// The creation of topics.
    pub topics: Topics,
    /// Replication and acknowledgements.
    pub replication: Replication,
    /// The controllers and the metadata log.
    pub controller: Controller,
    /// Consumer groups and their offsets.
    pub groups: Groups,
    /// Share groups and streams groups.
    pub queues: Queues,
    /// Transactions.
    pub transactions: Transactions,
    /// The authorizer.
    pub authorization: Authorization,
    /// Delegation tokens.
    pub delegation: Delegation,
    /// The audit log.
    pub audit: Audit,
    /// Metrics and the HTTP listener.
    pub telemetry: Telemetry,
    /// The certificates of the HTTP listener, if it uses TLS.
    pub http_tls: Option<Tls>,
    /// Links to other clusters.
    pub links: Links,
    /// The schema registry.
    pub schemas: Schemas,
    /// The certificates of the schema registry's listener, if it uses TLS.
    pub registry_tls: Option<Tls>,
    /// The ZooKeeper service.
    pub zookeeper: Zookeeper,
    /// The object store.
    pub remote: Remote,
}

impl BrokerConfig {
    /// Reads and checks all keys. The error contains all problems, not only the first.
    pub fn resolve(layers: &Layers) -> Result<Self, ConfigError> {
        let (config, problems) = Self::read(layers);
        if problems.iter().any(|problem| problem.severity == Severity::Error) {
            Err(ConfigError { problems })
        } else {
            Ok(config)
        }
    }

    /// Reads all keys. Invalid values are replaced by their defaults.
    pub(crate) fn read(layers: &Layers) -> (Self, Vec<Problem>) {
        let mut reader = Reader::new(layers);
        let node = Node::read(&mut reader);
        let network = Network::read(&mut reader);
        let log = Log::read(&mut reader);
        let topics = Topics::read(&mut reader);
        let replication = Replication::read(&mut reader);
        let controller = Controller::read(&mut reader);
        let groups = Groups::read(&mut reader);
        let queues = Queues::read(&mut reader);
        let transactions = Transactions::read(&mut reader);
        let authorization = Authorization::read(&mut reader);
        let delegation = Delegation::read(&mut reader);
        let audit = Audit::read(&mut reader);
        let telemetry = Telemetry::read(&mut reader);
        let http_tls = telemetry
            .http_listener
            .is_secure
            .then(|| reader.for_listener(&ListenerName::new(HTTP), Tls::read));
        let links = Links::read(&mut reader);
        let schemas = Schemas::read(&mut reader);
        let zookeeper = Zookeeper::read(&mut reader);
        let remote = Remote::read(&mut reader);
        let cluster = Cluster::resolve(&mut reader, &node, &network, &log, &controller);
        let registry_tls = of_registry(&mut reader, &schemas.listener, &cluster.listeners);
        let config = Self {
            cluster,
            node,
            network,
            log,
            topics,
            replication,
            controller,
            groups,
            queues,
            transactions,
            authorization,
            delegation,
            audit,
            telemetry,
            http_tls,
            links,
            schemas,
            registry_tls,
            zookeeper,
            remote,
        };
        config.check_together(&mut reader);
        (config, reader.into_problems())
    }

    /// Returns whether the entry of `log.dirs` with this index is cordoned.
    pub fn is_cordoned(&self, index: usize) -> bool {
        let path = &self.cluster.log_dirs[index];
        self.log.cordoned_log_dirs.iter().any(|one| one == cordon::ALL || Path::new(one) == path)
    }

    /// Warns of a cordon that has no effect. An error would make a running broker ignore all its
    /// other dynamic settings too.
    fn check_cordon(&self, reader: &mut Reader<'_>) {
        for entry in self.log.cordoned_log_dirs.iter().filter(|one| *one != cordon::ALL) {
            if !self.cluster.log_dirs.iter().any(|dir| dir == Path::new(entry)) {
                let problem = Problem::error(
                    format!("cordoned.log.dirs names {entry}"),
                    "it is not in log.dirs",
                    "Use the same path as in log.dirs, or * for all directories",
                );
                reader.report(problem.with_severity(Severity::Warning));
            }
        }
    }

    fn check_authorizer(&self, reader: &mut Reader<'_>) {
        let class = &self.authorization.authorizer_class_name;
        if let Some(problem) = Self::authorizer_problem(class) {
            reader.report(problem);
        }
        if !class.is_empty() {
            check_controllers(reader, &self.cluster.listeners, &self.authorization);
        }
    }

    /// Returns the problem with this value of `authorizer.class.name`, if it names a plug-in.
    pub(crate) fn authorizer_problem(class: &str) -> Option<Problem> {
        (!class.is_empty() && class != STANDARD_AUTHORIZER).then(|| {
            Problem::error(
                format!("authorizer.class.name={class}"),
                "Sapwood cannot load Java plug-ins, so its rules would not be enforced",
                format!("Set it to {STANDARD_AUTHORIZER}, or remove it"),
            )
        })
    }

    /// Rejects a loopback address that nodes on other machines would have to connect to. A listener
    /// that only clients use may advertise one, for example when clients connect through a
    /// container's published port.
    fn check_loopback(&self, reader: &mut Reader<'_>) {
        let cluster = &self.cluster;
        let hosts: BTreeSet<&str> = cluster.controllers().map(|at| at.host.as_str()).collect();
        // If the quorum has only one host and this node is a controller, it may run on that host,
        // so the cluster need not span machines.
        let spans_machines = hosts.len() > 1 || !self.node.process_roles.controller;
        if !spans_machines {
            return;
        }
        let is_unreachable = |host: &str| {
            let peers = hosts.iter().map(ToString::to_string).collect();
            Advertised { owner: String::new(), host: host.into(), peers }.warning().is_some()
        };
        for listener in &cluster.listeners {
            // With `controller.quorum.voters`, the addresses of the controllers come from that key.
            let is_for_nodes = listener.name == cluster.inter_broker
                || (listener.for_controllers && cluster.voters.is_empty());
            let advertised = listener.advertised.as_ref().filter(|_| is_for_nodes);
            if let Some(address) = advertised.filter(|address| is_unreachable(&address.host)) {
                reader.report(Problem::error(
                    format!("advertised.listeners={}://{address}", listener.name),
                    "the quorum names other hosts, and nodes there cannot reach a loopback address",
                    "Advertise a name that all nodes can reach. Local clients can have a listener of their own",
                ));
            }
        }
    }

    fn check_heartbeats(&self, reader: &mut Reader<'_>) {
        let defaults = GroupSettings::resolve(self, &BTreeMap::<String, String>::new());
        for (kind, heartbeat, session) in defaults.expiring_sessions() {
            reader.report(Problem::error(
                format!("group.{kind}.session.timeout.ms={session}"),
                format!(
                    "members would be removed between heartbeats: group.{kind}.heartbeat.interval.ms={heartbeat}"
                ),
                "Set it to several heartbeat intervals",
            ));
        }
    }

    /// Checks rules that involve keys from different sections of the configuration.
    fn check_together(&self, reader: &mut Reader<'_>) {
        self.check_authorizer(reader);
        self.check_loopback(reader);
        self.check_cordon(reader);
        if let Some(Err(reason)) =
            self.node.initial_scram_users.as_ref().map(|line| Jaas::parse(line.reveal()))
        {
            let example = "Example: ScramLoginModule required user_ada=\"a password\";";
            reader.report(Problem::error("initial.scram.users", reason.to_string(), example));
        }
        self.zookeeper.check(&self.cluster, reader);
        self.remote.check(reader);
        let low = self.groups.group_min_session_timeout;
        let high = self.groups.group_max_session_timeout;
        if low > high {
            let low = low.as_millis();
            let high = high.as_millis();
            reader.report(Problem::error(
                format!("group.min.session.timeout.ms={low}"),
                format!("it is greater than group.max.session.timeout.ms={high}, so no member could join"),
                "Lower it, or raise group.max.session.timeout.ms",
            ));
        }
        self.check_heartbeats(reader);
        let heartbeat = self.node.broker_heartbeat_interval;
        let session = self.node.broker_session_timeout;
        if heartbeat * 2 > session {
            let heartbeat = heartbeat.as_millis();
            let session = session.as_millis();
            reader.report(Problem::error(
                format!("broker.heartbeat.interval.ms={heartbeat}"),
                format!(
                    "a single lost heartbeat would fence the broker: broker.session.timeout.ms={session}"
                ),
                "Set broker.session.timeout.ms to at least two heartbeat intervals",
            ));
        }
    }
}

impl Default for BrokerConfig {
    /// Returns the configuration of a broker without any settings, with its logs in the current
    /// directory. For tests.
    fn default() -> Self {
        Self::resolve(&Layers::default()).expect("the defaults are valid, which a test ensures")
    }
}
