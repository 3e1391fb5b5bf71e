//! Binds and serves the ZooKeeper port.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use config::HostPort;
use platform::watch;
use server::lifecycle::Node;
use server::net::port;
use tokio::task::{JoinHandle, JoinSet};
use tracing::info;

use super::peer::Peer;
use super::service::Service;
use super::{connection, log, reservations};

/// A port that is bound but not served yet.
#[derive(Debug)]
pub(crate) struct Port(port::Port);

impl Port {
    /// Binds the address in `zookeeper.listener`.
    pub(crate) async fn bind(address: &HostPort) -> io::Result<Self> {
        let port = port::Port::bind("zookeeper.listener", address).await?;
        info!(address = %port.address, "listening for ZooKeeper clients");
        Ok(Self(port))
    }

    /// Serves until the broker begins to stop. Its clients can then resume their sessions on
    /// another broker.
    pub(crate) fn serve(self, node: &Node, mut stopping: watch::Receiver<bool>) -> JoinHandle<()> {
        let config = node.broker.config();
        let listener = config.zookeeper.client_listener(&config.cluster);
        let listener = listener.expect("the configuration was checked");
        let service = Arc::new(Service::new(Arc::clone(&node.broker), listener.name.to_string()));
        tokio::spawn(node.tasks.supervise_critical("the ZooKeeper port", async move {
            tokio::select! {
                () = accept(&self.0, &service) => {}
                () = Box::pin(log::follow(&service)) => {}
                () = Box::pin(log::protect(&service)) => {}
                () = Box::pin(log::expire_sessions(&service)) => {}
                () = Box::pin(log::truncate_log(&service)) => {}
                () = reservations::follow(&service) => {}
                () = follow_metadata(&service) => {}
                _ = stopping.changed() => {}
            }
        }))
    }
}

/// Fires the watches on brokers and topics as soon as the metadata changes.
async fn follow_metadata(service: &Service) {
    let mut images = service.broker.controller().subscribe();
    while images.changed().await.is_ok() {
        drop(service.state());
    }
}

async fn accept(port: &port::Port, service: &Arc<Service>) {
    // Dropping the set ends the connections.
    let mut connections = JoinSet::new();
    // Each connection holds one reference to its peer.
    let mut peers = BTreeMap::<IpAddr, Arc<Peer>>::new();
    loop {
        let (stream, from) = port.accept().await;
        while connections.try_join_next().is_some() {}
        let address = from.ip().to_canonical();
        peers.retain(|other, peer| *other == address || Arc::strong_count(peer) > 1);
        let config = service.broker.config();
        let total_max = config.zookeeper.zookeeper_max_connections;
        let peer_max = config.zookeeper.zookeeper_max_connections_per_ip;
        let new_peer = || Arc::new(Peer::new(&service.broker, address));
        let peer = peers.entry(address).or_insert_with(new_peer);
        if connections.len() >= total_max {
            service.report(address, &format!("zookeeper.max.connections={total_max} is reached"));
        } else if Arc::strong_count(peer) > peer_max {
            let reason = format!("zookeeper.max.connections.per.ip={peer_max} is reached");
            service.report(address, &reason);
        } else {
            connections.spawn(connection::serve(stream, Arc::clone(service), Arc::clone(peer)));
        }
    }
}
