//! Determines how this node joins its cluster, according to the configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::{BrokerConfig, HostPort, InitialControllers, Voter};
use engine::metadata::{Endpoint, KNOWN_FEATURES};
use platform::{Platform, Tasks};
use protocol::ids::NodeId;
use raft::{ConfiguredController, JoinOptions, Member, QuorumRole, RaftHost};
use storage::dir::{DirectoryId, cluster_of};

use super::error::StartError;
use super::metadata_dir::MetadataDir;
use crate::backups::bootstrap_check::EarlierData;

/// Makes the node a member of the quorum, and keeps requesting its configured role.
pub(super) async fn join_quorum(
    controller: &Arc<RaftHost>,
    config: &BrokerConfig,
    initial: Option<&InitialControllers>,
    platform: &Platform,
    tasks: &Tasks,
) -> Result<(), StartError> {
    let options = join_options(config, initial);
    if options.controllers.is_empty() {
        return Ok(());
    }
    let options = Arc::new(options);
    // Other nodes cannot connect to a broker-only node, so it fetches its Raft messages instead.
    // Both tasks end with the `RaftHost`.
    if !config.node.process_roles.controller {
        let controller = Arc::clone(controller);
        let options = Arc::clone(&options);
        let fetch = async move { controller.fetch_relayed_messages(&options).await };
        tokio::spawn(tasks.supervise_critical("the fetching of metadata", fetch));
    }
    let platform = platform.clone();
    let bootstrap_refusal =
        async move { EarlierData::find(&platform).await.as_ref().map(EarlierData::refusal) };
    controller.join_quorum(&options, Box::pin(bootstrap_refusal)).await?;
    let controller = Arc::clone(controller);
    let maintain = async move { controller.maintain_membership(&options).await };
    tokio::spawn(tasks.supervise_critical("the membership in the quorum", maintain));
    Ok(())
}

/// Returns the options for joining the cluster, according to the configuration.
fn join_options(config: &BrokerConfig, initial: Option<&InitialControllers>) -> JoinOptions {
    let BrokerConfig { cluster, controller, node, .. } = config;
    let joins = !cluster.voters.is_empty() || controller.controller_quorum_auto_join_enable;
    let is_controller = node.process_roles.controller;
    let role = if is_controller && joins { QuorumRole::Voter } else { QuorumRole::Observer };
    let may_bootstrap = is_controller && initial != Some(&InitialControllers::Others);
    JoinOptions { controllers: configured_controllers(config), may_bootstrap, role }
}

/// Returns the controllers that the configuration names, with their node ids if these are
/// configured.
pub fn configured_controllers(config: &BrokerConfig) -> Vec<ConfiguredController> {
    let static_voters = addresses(config).into_iter();
    let static_voters: Vec<_> = static_voters
        .map(|(id, endpoints)| ConfiguredController { id: Some(id), endpoints })
        .collect();
    if !static_voters.is_empty() {
        return static_voters;
    }
    let found = |at: &HostPort| ConfiguredController { id: None, endpoints: endpoint(config, at) };
    config.cluster.bootstrap.iter().map(found).collect()
}

/// Returns the controllers with which this node bootstraps a new cluster directly. If there are
/// none, it [asks to join](join_quorum).
pub(super) fn initial_voters(
    config: &BrokerConfig,
    identity: &NodeIdentity,
    initial: Option<&InitialControllers>,
) -> BTreeMap<DirectoryId, Member> {
    let cluster = &config.cluster;
    let node_id = cluster.node_id;
    let endpoints = identity.endpoints.clone();
    let features = KNOWN_FEATURES.to_vec();
    let me = || BTreeMap::from([(identity.directory_id, Member { node_id, endpoints, features })]);
    match initial {
        Some(InitialControllers::Standalone) => me(),
        Some(InitialControllers::Others) => BTreeMap::new(),
        Some(InitialControllers::Listed(listed)) => {
            let member = |(voter, id): &(Voter, DirectoryId)| {
                let endpoints = endpoint(config, &voter.address).to_vec();
                // Each controller reports its own features.
                (*id, Member { node_id: voter.id, endpoints, features: Vec::new() })
            };
            listed.iter().map(member).collect()
        }
        None if is_alone(config) => me(),
        None => BTreeMap::new(),
    }
}

/// Returns whether the configuration names no controllers.
fn is_alone(config: &BrokerConfig) -> bool {
    config.cluster.voters.is_empty() && config.cluster.bootstrap.is_empty()
}

/// Refuses a node without a log that would be one of the [`initial_voters`] of a cluster, although
/// the store has backups.
pub(super) async fn check_bootstrap(
    platform: &Platform,
    config: &BrokerConfig,
    metadata: &MetadataDir,
) -> Result<(), StartError> {
    let initial_voters = match &metadata.initial {
        Some(InitialControllers::Standalone) => 1,
        Some(InitialControllers::Others) => 0,
        Some(InitialControllers::Listed(listed)) => listed.len(),
        None => usize::from(is_alone(config)),
    };
    if initial_voters == 0 {
        return Ok(());
    }
    let Some(earlier) = EarlierData::find(platform).await else { return Ok(()) };
    // One of several controllers may have been formatted again, and finds the others running.
    if initial_voters > 1
        && let EarlierData::Backups(cluster_id) = &earlier
        && cluster_of(&platform.disk, &metadata.path).is_some_and(|id| id.as_str() == cluster_id)
    {
        return Ok(());
    }
    Err(raft::StartError::NotCreated(earlier.refusal()).into())
}

/// The identity of this node among the controllers.
pub(super) struct NodeIdentity {
    pub(super) directory_id: DirectoryId,
    /// The endpoints at which the other controllers reach this node.
    pub(super) endpoints: Vec<Endpoint>,
}

/// Returns the endpoints of the controllers that are configured with an id.
pub(super) fn addresses(config: &BrokerConfig) -> BTreeMap<NodeId, Arc<[Endpoint]>> {
    let voters = config.cluster.voters.iter();
    voters.map(|voter| (voter.id, endpoint(config, &voter.address))).collect()
}

/// Returns the endpoint of a controller, on the listener that is configured for controllers.
fn endpoint(config: &BrokerConfig, at: &HostPort) -> Arc<[Endpoint]> {
    let listener = config.controller.controller_listener_names.first();
    let listener = listener.map_or("CONTROLLER", String::as_str).into();
    let host = at.host.as_str().into();
    let port = at.port;
    [Endpoint { listener, host, port, security_protocol: 0 }].into()
}
