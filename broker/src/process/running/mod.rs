//! A running broker: a node and its listeners.

use std::net::SocketAddr;
use std::sync::Arc;

use config::{BrokerConfig, Settings};
use platform::Platform;
use platform::watch;
use registry::{RegistryPort, SchemaRegistry};
use server::api::ExtensionHandlers;
use server::lifecycle::StartError;
use server::lifecycle::listeners::{Bound, bind_all, endpoints, serve_clients, serve_controllers};
use server::lifecycle::{Node, OpenedNode};
use tokio::task::JoinHandle;
use tracing::info;

use super::{monitoring, registry_port};
use crate::zookeeper;

/// A broker that serves clients.
#[derive(Debug)]
pub struct Running {
    node: Node,
    addresses: Vec<(String, SocketAddr)>,
    http_address: Option<SocketAddr>,
    registry_address: Option<SocketAddr>,
    /// The HTTP ports are served until this is dropped.
    shutdown: watch::Sender<bool>,
    listeners: Vec<JoinHandle<()>>,
    /// Other controllers are served until this node's controller has stopped.
    for_controllers: watch::Sender<bool>,
}

impl Running {
    /// Starts a broker. When this returns, it serves clients.
    pub async fn start(settings: Settings) -> Result<Self, StartError> {
        let mut platform = Platform::system();
        let clock = platform.clock;
        let config = settings.broker().clone();
        platform.store =
            store::open(&config).map_err(|error| StartError::Store(error.to_string()))?;
        // Bind first, so that a second broker with the same port fails before it touches the log
        // dirs.
        let bound = bind_all(&config).await?;
        let zookeeper = bind_zookeeper(&config).await?;
        let shutdown = watch::Sender::new(false);
        let (console, http_address) = monitoring::serve_console(&config, &shutdown).await?;
        let registry_port = registry_port::bind(&config, &bound, &shutdown).await?;
        let is_for_controllers = |bound: &Bound| bound.listener.for_controllers;
        let (for_controllers, bound): (Vec<_>, Vec<_>) =
            bound.into_iter().partition(is_for_controllers);
        let connector = platform.connector.clone();
        let node = OpenedNode::open(platform, settings, endpoints(&for_controllers)).await?;
        console.joining(node.controller(), connector);
        let controller_shutdown = watch::Sender::new(false);
        // Announce the client listeners, or the controller listeners if the node has no client
        // listeners.
        let announced = if bound.is_empty() { &for_controllers } else { &bound };
        let address = |bound: &Bound| (bound.listener.name.as_str().to_owned(), bound.at);
        let addresses = announced.iter().map(address).collect();
        serve_controllers(&node, for_controllers, &controller_shutdown);
        let node = node.join(endpoints(&bound)).await?;
        // Started before clients are served, so that the console includes all requests. Until then,
        // connections wait in the backlog.
        console.opened(&node.broker, &node.tasks);
        let registry = Arc::new(SchemaRegistry::new(&node.broker));
        node.start_serving().await;
        if let Some(port) = &registry_port {
            port.open_to(&node.broker, &registry);
        }
        let registry_address = registry_port.as_ref().map(RegistryPort::address);
        let extensions =
            ExtensionHandlers { console: Some(console.handler()), registry: Some(registry) };
        let mut listeners = serve_clients(&node, bound, extensions, &shutdown);
        listeners.extend(zookeeper.map(|port| port.serve(&node, shutdown.subscribe())));
        info!(node_id = node.broker.node_id().get(), cluster_id = %node.broker.cluster_id(), http = http_address.map(tracing::field::display), took = ?clock.instant().0, "the broker is ready");
        let for_controllers = controller_shutdown;
        Ok(Self {
            node,
            addresses,
            http_address,
            registry_address,
            shutdown,
            listeners,
            for_controllers,
        })
    }

    /// Returns the address of the first listener, for display to the user.
    pub(super) fn first_address(&self) -> String {
        self.addresses.first().map_or_else(String::new, |(_, address)| address.to_string())
    }

    /// Returns every listener with its address.
    pub(super) fn addresses(&self) -> String {
        let each: Vec<String> =
            self.addresses.iter().map(|(name, at)| format!("{name}://{at}")).collect();
        each.join(", ")
    }

    /// Returns the address of the HTTP port, if there is one.
    pub(super) fn http_address(&self) -> Option<SocketAddr> {
        self.http_address
    }

    /// Returns the address of the schema registry's port, if there is one.
    pub(super) fn registry_address(&self) -> Option<SocketAddr> {
        self.registry_address
    }

    /// Returns the memory of the machine or container, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        self.node.broker.platform().memory_bytes
    }

    /// Waits until an essential part of the broker fails.
    pub(super) async fn failed(&self) -> StartError {
        self.node.failed().await
    }

    /// Waits until share groups have finished the records that they hold.
    pub(super) async fn drain_queues(&self) {
        self.node.drain_queues().await;
    }

    /// Stops the broker cleanly: finishes the requests in progress, then stops the node.
    pub async fn stop(self) {
        self.node.hand_over().await;
        self.shutdown.send_replace(true);
        // Responses in progress may still be sent.
        let config = self.node.broker.config();
        let deadline = tokio::time::Instant::now() + config.node.shutdown_timeout;
        for listener in self.listeners {
            let _ = tokio::time::timeout_at(deadline, listener).await;
        }
        self.node.stop().await;
        self.for_controllers.send_replace(true);
    }
}

/// Binds the address in `zookeeper.listener`, if there is one.
async fn bind_zookeeper(config: &BrokerConfig) -> Result<Option<zookeeper::Port>, StartError> {
    let Some(address) = &config.zookeeper.zookeeper_listener.0 else { return Ok(None) };
    zookeeper::Port::bind(address).await.map(Some).map_err(|error| StartError::Bind {
        listener: "zookeeper.listener".to_owned(),
        address: address.to_string(),
        error,
    })
}

#[cfg(test)]
mod tests;
