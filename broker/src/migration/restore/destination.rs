//! The id and the brokers of the new cluster.

use std::collections::BTreeMap;

use cli::Failure;
use config::BrokerConfig;
use engine::restore::Destination;
use protocol::ids::NodeId;
use server::lifecycle::quorum::configured_controllers;
use storage::dir::ClusterId;

use super::Node;

/// The id of a broker, and its rack.
type Broker = (NodeId, Option<String>);

/// The options that describe the new cluster.
#[derive(Debug, clap::Args)]
pub(super) struct DestinationArgs {
    /// The id of the new cluster [default: cluster.id, or a random one]
    #[arg(long, value_name = "NEW", value_parser = parse_id, allow_hyphen_values = true)]
    cluster_id: Option<String>,
    /// All brokers of the new cluster, over which the replicas are spread [default:
    /// controller.quorum.voters, or this node]
    #[arg(long, value_name = "ID[:RACK]", value_delimiter = ',', value_parser = parse_broker)]
    brokers: Vec<Broker>,
}

impl DestinationArgs {
    /// Returns the new cluster. If the command only `verifies` a backup, its brokers do not matter.
    pub(super) fn resolve(&self, node: &Node, verifies: bool) -> Result<Destination, Failure> {
        let configured = node.config.node.cluster_id.as_ref();
        if let Some((given, configured)) = self.cluster_id.as_ref().zip(configured)
            && given != configured
        {
            return Err(Failure::usage(format!(
                "--cluster-id is {given}, but cluster.id is {configured}"
            ))
            .advise("the node would not start: use the same id in both, or remove one"));
        }
        let random = || ClusterId::from_random(node.platform.random.uuid().as_u128()).to_string();
        let cluster_id = self.cluster_id.as_ref().or(configured).cloned().unwrap_or_else(random);
        let mut listed = self.brokers.clone();
        if listed.is_empty() {
            listed = match default_brokers(&node.config) {
                Err(_) if verifies => vec![(node.config.cluster.node_id, None)],
                brokers => brokers?,
            };
        }
        // Sorted, so that the order on the command line does not make a node differ from the
        // others.
        let mut brokers = BTreeMap::new();
        for (id, rack) in listed {
            if brokers.insert(id, rack).is_some() {
                return Err(Failure::usage(format!("--brokers lists broker {id} twice")));
            }
        }
        Ok(Destination { cluster_id, brokers: brokers.into_iter().collect() })
    }

    /// Returns whether the id of the new cluster is not random.
    pub(super) fn has_id(&self, config: &BrokerConfig) -> bool {
        self.cluster_id.is_some() || config.node.cluster_id.is_some()
    }
}

/// Returns whether this node is the whole cluster.
pub(super) fn is_alone(config: &BrokerConfig, to: &Destination) -> bool {
    let is_only_broker = to.brokers.iter().all(|(id, _)| *id == config.cluster.node_id);
    is_only_broker
        && config.node.process_roles.controller
        && configured_controllers(config).len() <= 1
}

/// Returns the value of `--brokers`.
pub(super) fn broker_list(to: &Destination) -> String {
    let word = |(id, rack): &Broker| match rack {
        Some(rack) => format!("{id}:{rack}"),
        None => id.to_string(),
    };
    Vec::from_iter(to.brokers.iter().map(word)).join(",")
}

/// Returns the voters. If this node is a broker too, so presumably are the others. Their racks are
/// unknown.
fn default_brokers(config: &BrokerConfig) -> Result<Vec<Broker>, Failure> {
    let roles = &config.node.process_roles;
    let voters = &config.cluster.voters;
    let is_combined = roles.broker && roles.controller;
    if is_combined && configured_controllers(config).len() <= 1 {
        Ok(vec![(config.cluster.node_id, None)])
    } else if is_combined && !voters.is_empty() {
        Ok(voters.iter().map(|voter| (voter.id, None)).collect())
    } else {
        Err(Failure::usage("the configuration does not tell which nodes are brokers")
            .advise("list them, as in --brokers 1,2,3 or --brokers 1:east,2:west"))
    }
}

fn parse_id(text: &str) -> Result<String, &'static str> {
    // The id becomes a part of the keys in the store.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if !text.is_empty() && text.chars().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("expected letters, digits, - and _")
    }
}

fn parse_broker(text: &str) -> Result<Broker, &'static str> {
    let (id, rack) = text.split_once(':').unwrap_or((text, ""));
    let id = id.parse::<i32>().ok().filter(|id| *id >= 0);
    let id = id.ok_or("expected a node id and optionally a rack, such as 1 or 1:east")?;
    Ok((NodeId(id), (!rack.is_empty()).then(|| rack.to_owned())))
}
