//! A cluster: the connections to its brokers, and its metadata.
//!
//! Producers, consumers and the admin client get their connections from a [`Cluster`]. It connects
//! to one of the bootstrap addresses, discovers the brokers, and connects to each when it is first
//! needed. A closed connection is replaced by the next call that needs it.
//!
//! The client opens one connection per broker and [`ConnectionType`] (kind of request). A broker
//! answers a connection's requests in order, and a fetch that waits for records must not block a
//! heartbeat. For the same reason each consumer has dedicated connections for requests that may
//! wait ([`Cluster::with_dedicated_connections`]): a JoinGroup that waits for another member must
//! not block that member's heartbeat.

mod controllers;
pub(crate) mod leaders;
mod metadata;
mod nodes;
mod route;
mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicPartition};

use crate::address::Address;
use crate::boxed;
use crate::connection::{Connection, ConnectionOptions};
use crate::error::Error;
use crate::platform::Platform;
use crate::retry::{Attempts, Backoff};
use nodes::Nodes;

pub use metadata::TopicSelection;
pub use nodes::ConnectionType;
pub use route::CoordinatorType;
pub use view::{Broker, ClusterView, Partition, Topic};

/// The kind of node that the client connects to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndpointType {
    /// Brokers.
    #[default]
    Brokers,
    /// Controllers, which only serve admin requests (KIP-919). They take the place of the brokers
    /// in a [`Cluster`].
    Controllers,
}

/// Options for connecting to a cluster.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// The addresses to try first (`bootstrap.servers`, or `bootstrap.controllers`), in this order.
    pub bootstrap: Vec<Address>,
    /// True if requests that any broker can answer keep their own connection to the bootstrap
    /// address.
    pub keeps_bootstrap: bool,
    /// The kind of node at these addresses.
    pub endpoint_type: EndpointType,
    /// Options for each connection.
    pub connection: ConnectionOptions,
    /// The time limit for an operation with all its retries (`default.api.timeout.ms`).
    pub operation_timeout: Duration,
    /// The delay between attempts.
    pub backoff: Backoff,
    /// The source of streams, time and randomness.
    pub platform: Platform,
}

impl ClusterOptions {
    /// Creates default options for the cluster at these addresses.
    pub fn new(bootstrap: Vec<Address>) -> Self {
        Self {
            bootstrap,
            keeps_bootstrap: false,
            endpoint_type: EndpointType::Brokers,
            connection: ConnectionOptions::default(),
            operation_timeout: Duration::from_secs(60),
            backoff: Backoff::default(),
            platform: Platform::system(),
        }
    }
}

/// A handle to a cluster. Clones share the connections and the view.
#[derive(Clone, Debug)]
pub struct Cluster {
    shared: Arc<Shared>,
    /// The connections for requests that may wait at the broker. They close with the last handle
    /// that uses them.
    dedicated: Arc<Mutex<Nodes>>,
}

#[derive(Debug)]
struct Shared {
    options: ClusterOptions,
    view: RwLock<Arc<ClusterView>>,
    nodes: Mutex<Nodes>,
    /// The known coordinators. An entry is removed when its broker turns out not to be the
    /// coordinator.
    coordinators: Mutex<BTreeMap<(CoordinatorType, String), NodeId>>,
    /// One lock per broker (`None` for any broker), so that only one caller connects at a time and
    /// the others reuse its connection. A broker that is down does not block connections to other
    /// brokers.
    connecting: Mutex<BTreeMap<Option<NodeId>, Arc<tokio::sync::Mutex<()>>>>,
}

impl Cluster {
    /// Connects to the first bootstrap address that answers.
    #[boxed]
    pub async fn connect(options: ClusterOptions) -> Result<Self, Error> {
        let cluster = Self::lazily(options);
        cluster.any().await?;
        Ok(cluster)
    }

    /// Creates a cluster that connects when a connection is first needed.
    pub fn lazily(options: ClusterOptions) -> Self {
        let shared = Shared {
            options,
            view: RwLock::default(),
            nodes: Mutex::default(),
            coordinators: Mutex::default(),
            connecting: Mutex::default(),
        };
        Self { shared: Arc::new(shared), dedicated: Arc::default() }
    }

    /// Returns a handle with its own connections for requests that may wait at the broker. It
    /// shares the view and the ordinary connections.
    pub fn with_dedicated_connections(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), dedicated: Arc::default() }
    }

    /// The options that the cluster was created with.
    pub fn options(&self) -> &ClusterOptions {
        &self.shared.options
    }

    /// The cached metadata of the cluster.
    pub fn view(&self) -> Arc<ClusterView> {
        Arc::clone(&self.shared.view.read())
    }

    /// Returns the leader of a partition. Refreshes the metadata if it is unknown.
    pub async fn leader_of(&self, partition: &TopicPartition) -> Result<NodeId, Error> {
        let known = |view: &ClusterView| view.partition(partition)?.leader;
        if let Some(leader) = known(&self.view()) {
            return Ok(leader);
        }
        let view = self.refresh(TopicSelection::one(&partition.topic)).await?;
        known(&view).ok_or_else(|| Error::no_leader(&view, partition))
    }

    /// Returns a retry schedule that uses the cluster's backoff and ends after `limit`.
    pub fn attempts(&self, limit: Duration) -> Attempts {
        let options = self.options();
        Attempts::within(options.backoff, limit, options.platform.random.clone())
    }

    /// Retries `attempt` until it succeeds, fails permanently, or reaches the operation timeout.
    /// Refreshes the metadata between attempts if the error indicates that it is stale.
    pub async fn retrying<T, F>(&self, mut attempt: impl FnMut() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let mut attempts = self.attempts(self.options().operation_timeout);
        loop {
            let error = match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            if !error.is_retriable() || !attempts.again().await {
                return Err(error);
            }
            tracing::debug!(%error, "retrying");
            if error.wants_metadata() {
                self.shared.coordinators.lock().clear();
                self.refresh_known().await;
            }
        }
    }

    /// Returns an ordinary connection to any broker.
    #[boxed]
    pub async fn any(&self) -> Result<Connection, Error> {
        if let Some(connection) = self.shared.nodes.lock().any() {
            return Ok(connection);
        }
        let cluster = self.clone();
        detached(async move {
            let _guard = cluster.connect_lock(None).lock_owned().await;
            if let Some(connection) = cluster.shared.nodes.lock().any() {
                return Ok(connection);
            }
            cluster.bootstrap().await
        })
        .await
    }

    /// Returns a connection to one broker. Fetches the brokers' addresses if none is known yet.
    pub async fn node(
        &self,
        id: NodeId,
        connection_type: ConnectionType,
    ) -> Result<Connection, Error> {
        if let Some(connection) = self.nodes(connection_type).lock().get(id, connection_type) {
            return Ok(connection);
        }
        let cluster = self.clone();
        detached(async move {
            let _guard = cluster.connect_lock(Some(id)).lock_owned().await;
            if cluster.view().brokers.is_empty() {
                cluster.refresh(TopicSelection::Brokers).await?;
            }
            if let Some(connection) = cluster.nodes(connection_type).lock().get(id, connection_type)
            {
                return Ok(connection);
            }
            cluster.open(id, connection_type).await
        })
        .await
    }

    fn connect_lock(&self, to: Option<NodeId>) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(self.shared.connecting.lock().entry(to).or_default())
    }

    /// Returns the connections of this type.
    fn nodes(&self, connection_type: ConnectionType) -> &Mutex<Nodes> {
        match connection_type {
            ConnectionType::Ordinary => &self.shared.nodes,
            ConnectionType::Fetch | ConnectionType::Group => &self.dedicated,
        }
    }

    /// Opens a connection to one broker, at its advertised address.
    #[boxed]
    async fn open(&self, id: NodeId, connection_type: ConnectionType) -> Result<Connection, Error> {
        let view = self.view();
        let Some(broker) = view.brokers.get(&id) else {
            let cause = format!("broker {id} is not among the cluster's live brokers");
            return Err(Error::Unreachable { address: format!("broker {id}"), cause });
        };
        match self.connection_to(&broker.address).await {
            Ok(connection) => {
                self.shared.nodes.lock().record_reached(&broker.address);
                self.nodes(connection_type).lock().insert(id, connection_type, connection.clone());
                Ok(connection)
            }
            Err(error) => Err(self.explain_connect_error(id, &broker.address, error)),
        }
    }

    async fn connection_to(&self, address: &Address) -> Result<Connection, Error> {
        let options = self.options();
        Connection::connect(&*options.platform.connector, address, &options.connection).await
    }

    /// Opens a connection to the first bootstrap address or known broker that answers.
    async fn bootstrap(&self) -> Result<Connection, Error> {
        let view = self.view();
        let given = self.options().bootstrap.iter();
        let known = view.brokers.values().map(|broker| &broker.address);
        let mut addresses = Vec::from_iter(given.chain(known));
        self.shared.nodes.lock().sort_by_preference(&mut addresses);
        let mut failures = Vec::new();
        for address in addresses {
            if failures.iter().any(|(tried, _)| *tried == address) {
                continue;
            }
            match self.connection_to(address).await {
                Ok(connection) => {
                    self.shared.nodes.lock().set_bootstrap(connection.clone());
                    return Ok(connection);
                }
                Err(error) => failures.push((address, error)),
            }
        }
        Err(Error::combine_failures(failures))
    }

    /// Explains a connection failure. If the client has never reached an advertised address, and
    /// none is a bootstrap address, the advertised addresses are assumed to be wrong. Otherwise the
    /// broker is down.
    fn explain_connect_error(&self, node: NodeId, advertised: &Address, error: Error) -> Error {
        let view = self.view();
        let given = &self.options().bootstrap;
        let bootstrap = {
            let nodes = self.shared.nodes.lock();
            nodes.bootstrap_address().filter(|_| {
                // Include this address explicitly, since the latest view may no longer list this
                // broker, or may be empty.
                let mut all = view.brokers.values().map(|one| &one.address).chain([advertised]);
                !all.any(|address| given.contains(address) || nodes.has_reached(address))
            })
        };
        match (bootstrap, error) {
            (Some(bootstrap), Error::Unreachable { cause, .. }) => {
                Error::Advertised { bootstrap, node, advertised: advertised.clone(), cause }
            }
            (Some(bootstrap), Error::TimedOut { .. }) => {
                let cause = "no response".into();
                Error::Advertised { bootstrap, node, advertised: advertised.clone(), cause }
            }
            (_, error) => error,
        }
    }
}

/// Runs `work` in its own task, so that it continues even if the caller stops polling. Other
/// callers may be waiting for it. For example, a consumer does not poll its fetches during a
/// commit. If a fetch held the lock for connecting, the commit would wait forever.
async fn detached<T: Send + 'static>(
    work: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> Result<T, Error> {
    // The task ends without a result only if its runtime shuts down.
    tokio::spawn(work).await.unwrap_or(Err(Error::Closed))
}

impl Error {
    /// Explains why a partition has no leader: it does not exist, or it is leaderless now.
    fn no_leader(view: &ClusterView, partition: &TopicPartition) -> Self {
        let operation = format!("find the leader of {partition}");
        match view.topics.get(&partition.topic) {
            Some(topic) if topic.partition(partition.partition).is_none() => {
                let message = format!(
                    "topic \"{}\" has {} partitions, numbered from 0",
                    topic.name,
                    topic.partitions.len()
                );
                Self::refused(operation, ErrorCode::UnknownTopicOrPartition, Some(&message))
            }
            Some(_) => Self::refused(operation, ErrorCode::LeaderNotAvailable, None),
            None => Self::refused(operation, ErrorCode::UnknownTopicOrPartition, None),
        }
    }

    /// Combines the failures of all addresses into one: a rejected login if there is one, or else
    /// the last error. If that is `Unreachable`, it lists every address that was tried.
    fn combine_failures(mut failures: Vec<(&Address, Self)>) -> Self {
        let tried: Vec<String> = failures.iter().map(|(address, _)| address.to_string()).collect();
        failures
            .sort_by_key(|(_, error)| error.code() == Some(ErrorCode::SaslAuthenticationFailed));
        let last = failures.into_iter().next_back().map(|(_, error)| error);
        match last {
            Some(Self::Unreachable { cause, .. }) => {
                Self::Unreachable { address: tried.join(" or "), cause }
            }
            Some(error) => error,
            None => Self::Invalid("no broker address was given".into()),
        }
    }
}

#[cfg(test)]
mod tests;
