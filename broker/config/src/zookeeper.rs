//! The rules for the keys of the ZooKeeper service.

use client::platform::is_loopback;

use super::cluster::{Cluster, is_wildcard};
use super::definitions::Zookeeper;
use super::listener::Listener;
use super::listeners::SecurityProtocol;
use super::problem::Problem;
use super::reader::Reader;

impl Zookeeper {
    /// Returns the listener that the service sends its clients to, if it is enabled. That listener
    /// must accept anonymous clients on every address that the service binds, so that the service
    /// grants no additional access.
    pub fn client_listener<'a>(&self, cluster: &'a Cluster) -> Option<&'a Listener> {
        let host = &self.zookeeper_listener.0.as_ref()?.host;
        let usable = cluster.listeners.iter().filter(|listener| {
            let is_as_open = listener.bind.host.is_empty()
                || is_wildcard(&listener.bind.host)
                || listener.bind.host == *host
                || is_loopback(host);
            let is_for_clients = !listener.for_controllers && listener.advertised.is_some();
            listener.protocol == SecurityProtocol::Plaintext && is_for_clients && is_as_open
        });
        usable.min_by_key(|listener| listener.name == cluster.inter_broker)
    }

    pub(crate) fn check(&self, cluster: &Cluster, reader: &mut Reader<'_>) {
        if let Some(address) = &self.zookeeper_listener.0
            && self.client_listener(cluster).is_none()
        {
            reader.report(Problem::error(
                format!("zookeeper.listener={address}"),
                "its clients do not authenticate, and no PLAINTEXT listener accepts clients on that address",
                "Add a PLAINTEXT listener for old clients on the same host, or remove zookeeper.listener",
            ));
        }
        let chroot = &self.zookeeper_chroot;
        if !chroot.is_empty() && (!chroot.starts_with('/') || chroot.ends_with('/')) {
            reader.report(Problem::error(
                format!("zookeeper.chroot={chroot}"),
                "it must begin with a slash, and must not end with one",
                "Set it to a path such as /kafka, or remove it",
            ));
        }
    }
}
