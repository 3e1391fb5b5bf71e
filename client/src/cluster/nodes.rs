//! The open connections to each broker.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::NodeId;

use super::view::ClusterView;
use crate::address::Address;
use crate::connection::Connection;

/// The purpose of a connection. A request waits only for earlier requests on the same connection,
/// so requests that may take long have separate ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConnectionType {
    /// Metadata, admin requests, offsets, and Produce.
    Ordinary,
    /// Long polls: Fetch.
    Fetch,
    /// A group's JoinGroup and SyncGroup (which may wait for the whole group), and heartbeats.
    Group,
}

/// The open connections.
#[derive(Debug, Default)]
pub(super) struct Nodes {
    open: BTreeMap<(NodeId, ConnectionType), Connection>,
    /// The connection to a bootstrap address, until its broker id is known.
    bootstrap: Option<Connection>,
    /// The bootstrap address that answered last, for error messages about other addresses.
    answered: Option<Address>,
    /// The advertised addresses that have been reached before. If one fails later, its broker is
    /// down, not misconfigured.
    reached: BTreeSet<Address>,
    /// The addresses that a new connection to any broker tries last, in this order.
    avoided: Vec<Address>,
}

impl Nodes {
    /// Returns the connection to a broker if it is open.
    pub(super) fn get(
        &mut self,
        id: NodeId,
        connection_type: ConnectionType,
    ) -> Option<Connection> {
        let connection = self.open.get(&(id, connection_type))?;
        if connection.needs_replacement() {
            self.open.remove(&(id, connection_type));
            return None;
        }
        Some(connection.clone())
    }

    /// Returns an ordinary connection to any broker.
    pub(super) fn any(&mut self) -> Option<Connection> {
        self.open.retain(|_, connection| !connection.needs_replacement());
        self.bootstrap.take_if(|connection| connection.needs_replacement());
        let ordinary = self
            .open
            .iter()
            .filter(|((_, connection_type), _)| *connection_type == ConnectionType::Ordinary);
        // The caller may have chosen its bootstrap broker because another one is isolated, and has
        // outdated metadata.
        let is_other =
            |connection: &&Connection| Some(connection.address()) != self.answered.as_ref();
        let preferred = ordinary.map(|(_, connection)| connection).min_by_key(is_other);
        self.bootstrap.as_ref().or(preferred).cloned()
    }

    pub(super) fn record_reached(&mut self, advertised: &Address) {
        self.reached.insert(advertised.clone());
    }

    pub(super) fn has_reached(&self, advertised: &Address) -> bool {
        self.reached.contains(advertised)
    }

    pub(super) fn insert(
        &mut self,
        id: NodeId,
        connection_type: ConnectionType,
        connection: Connection,
    ) {
        self.open.insert((id, connection_type), connection);
    }

    pub(super) fn set_bootstrap(&mut self, connection: Connection) {
        self.answered = Some(connection.address().clone());
        self.bootstrap = Some(connection);
    }

    /// Stops asking the broker at this address, as long as another one answers.
    pub(super) fn avoid(&mut self, address: &Address) {
        self.bootstrap.take_if(|connection| connection.address() == address);
        self.open.retain(|_, connection| connection.address() != address);
        self.avoided.retain(|avoided| avoided != address);
        self.avoided.push(address.clone());
    }

    /// Moves the avoided addresses to the end.
    pub(super) fn sort_by_preference(&self, addresses: &mut [&Address]) {
        addresses
            .sort_by_key(|address| self.avoided.iter().position(|avoided| avoided == *address));
    }

    pub(super) fn bootstrap_address(&self) -> Option<Address> {
        self.answered.clone()
    }

    /// Assigns the bootstrap connection to the broker that advertises the same address.
    pub(super) fn identify_bootstrap(&mut self, view: &ClusterView) {
        let Some(connection) = &self.bootstrap else { return };
        let known = view.brokers.values().find(|broker| broker.address == *connection.address());
        if let Some(broker) = known
            && let Some(connection) = self.bootstrap.take()
        {
            self.reached.insert(broker.address.clone());
            self.open.entry((broker.id, ConnectionType::Ordinary)).or_insert(connection);
        }
    }
}
