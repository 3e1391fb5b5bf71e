//! The open connections to other brokers. Responses are sent in order, so a request that waits
//! delays all later ones on its connection.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::connection::Connection;
use parking_lot::Mutex;
use protocol::ids::{NodeId, TopicName};

use crate::scheduling::Tenant;

/// The number of connections above which the unused ones of tenants and topics are closed.
const KEPT_MAX: usize = 1_024;

/// The class of a connection. Requests of different classes use separate connections, and so cannot
/// delay each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionClass {
    /// For requests that no client can hold up.
    Shared,
    /// For requests whose responses depend on the state of a tenant, such as its transactions.
    Tenant(Tenant),
    /// For writes to a topic, whose quota pauses the connection.
    Topic(TopicName),
}

/// The broker, the API key, the task and the class of a connection.
pub(super) type Key = (NodeId, i16, &'static str, ConnectionClass);

/// The connections that were used recently.
#[derive(Debug, Default)]
pub(super) struct Connections(Mutex<BTreeMap<Key, Arc<Connection>>>);

impl Connections {
    /// Returns a connection, unless it has to be opened.
    pub(super) fn get(&self, key: &Key) -> Option<Arc<Connection>> {
        self.0.lock().get(key).filter(|known| !known.needs_replacement()).cloned()
    }

    /// Adds a connection, and closes those that are no longer worth keeping.
    pub(super) fn insert(&self, key: Key, connection: Arc<Connection>) {
        let mut all = self.0.lock();
        let has_capacity = all.len() < KEPT_MAX;
        all.retain(|(.., class), known| {
            *class == ConnectionClass::Shared
                || Arc::strong_count(known) > 1
                || (has_capacity && !known.needs_replacement())
        });
        all.insert(key, connection);
    }

    pub(super) fn remove(&self, key: &Key) {
        self.0.lock().remove(key);
    }
}
