//! A client that connects to a node in the same way as the other nodes do, for commands that run on
//! the node's machine.

use std::time::Duration;

use client::Address;
use client::cluster::{Cluster, ClusterOptions, EndpointType};
use config::BrokerConfig;
use server::lifecycle::registration::host_name;
use server::net::tls;
use server::net::tls_error::TlsError;

/// The time limit for each operation, including retries.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Returns a client with the certificate and the credentials of the node that has this
/// configuration. It connects to the node's inter-broker listener, or to its controller listener if
/// the node is only a controller.
pub(crate) fn own_client(config: &BrokerConfig) -> Result<Cluster, TlsError> {
    let cluster = &config.cluster;
    let is_broker = config.node.process_roles.broker;
    let listener = cluster.listeners.iter().find(|listener| {
        if is_broker { listener.name == cluster.inter_broker } else { listener.for_controllers }
    });
    let voter = cluster.voters.iter().find(|voter| !is_broker && voter.id == cluster.node_id);
    let listener = listener.map(|listener| listener.advertised.as_ref().unwrap_or(&listener.bind));
    let address = voter.map(|voter| &voter.address).or(listener).map(|address| {
        let host = if address.host.is_empty() { host_name() } else { address.host.clone() };
        Address::new(host.as_str(), address.port)
    });

    let mut options = ClusterOptions::new(address.into_iter().collect());
    options.operation_timeout = TIMEOUT;
    options.connection.request_timeout = TIMEOUT;
    let certificates = if is_broker {
        options.connection.login = cluster.own_login().cloned();
        cluster.to_brokers()
    } else {
        options.endpoint_type = EndpointType::Controllers;
        options.connection.login.clone_from(&cluster.controller_login);
        cluster.to_controllers.as_ref()
    };
    options.platform.connector = tls::connector(certificates, &options.platform.connector)?;
    Ok(Cluster::lazily(options))
}
