//! The connections to the source that belong to one client connection.
//!
//! Kafka handles one request of a connection at a time, and a JoinGroup waits for the other members. Clients that shared a connection
//! would therefore wait for each other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::connection::{Call, Connection, ConnectionOptions};
use client::{Address, Error};
use parking_lot::Mutex;
use protocol::StrBytes;
use protocol::ids::NodeId;
use protocol::versions::oldest_current;
use tokio::time::sleep;

use super::Relay;
use crate::link::sources::LinkSource;
use crate::link::switching::RELAY_PREFIX;
use crate::link::upstreams::Lease;
use crate::telemetry::choices::LinkTask;

/// The maximum length of a client id that is passed to the source.
const CLIENT_ID_LENGTH_MAX: usize = 200;

/// The pauses before further attempts to connect, in which the source notices that other connections have closed.
const RETRY_PAUSES_MS: [u64; 3] = [10, 100, 1_000];

/// The open connections, by link and broker. They close with the client's connection.
#[derive(Clone, Debug, Default)]
pub(in crate::api) struct Upstream(Arc<Mutex<BTreeMap<(String, NodeId), Lease>>>);

/// The reason why a forwarded request has no response.
#[derive(Debug)]
pub(super) enum Failure {
    /// The client negotiated a newer version before the link was joined. It negotiates again after a disconnect.
    VersionTooNew,
    /// The source does not support the API, or has dropped this version.
    Unsupported,
    /// The client may retry. The request may have been carried out.
    Unavailable(String),
}

impl Failure {
    /// The reason for closing a connection whose client must negotiate its versions again.
    pub(super) const RENEGOTIATE: &str = "a link has changed the supported API versions";
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl Relay {
    /// Sends a request to a broker of the source, in the client's version unless Kafka 4 has dropped that.
    /// The broker may take `wait` longer than usual to respond.
    pub(super) async fn send<R: Call>(
        &self,
        source: &LinkSource,
        node: NodeId,
        request: &R,
        wait: Duration,
    ) -> Result<R::Response, Failure> {
        let sent = self.exchange(source, node, request, wait).await;
        source.metrics.forwarded_requests.of(R::KEY).increment();
        source.metrics.errors.of(LinkTask::Forward).add(u64::from(sent.is_err()));
        sent
    }

    async fn exchange<R: Call>(
        &self,
        source: &LinkSource,
        node: NodeId,
        request: &R,
        wait: Duration,
    ) -> Result<R::Response, Failure> {
        let key = (source.spec.name.clone(), node);
        let known = self.upstream.0.lock().get(&key).and_then(Lease::connection);
        let connection = match known {
            Some(connection) => connection,
            None => {
                self.upstream.0.lock().retain(|_, lease| lease.connection().is_some());
                let (lease, connection) = Box::pin(self.connect(source, node)).await?;
                self.upstream.0.lock().insert(key, lease);
                connection
            }
        };
        let version = self.head.version.max(oldest_current(R::KEY));
        match connection.versions().of(R::KEY as i16) {
            Some(versions) if versions.contains(&version) => {
                self.check_contact()?;
                let response = connection.send(request, version, wait).await?.await?;
                self.check_contact().map(|()| response)
            }
            Some(versions) if version > *versions.end() => Err(Failure::VersionTooNew),
            _ => Err(Failure::Unsupported),
        }
    }

    /// Fails if the controllers may have fenced this broker. A switch does not wait for it then, and would miss what it acknowledges.
    fn check_contact(&self) -> Result<(), Failure> {
        match self.broker.peers.may_be_fenced() {
            true => Err(Failure::Unavailable("this broker cannot reach a controller".into())),
            false => Ok(()),
        }
    }

    async fn connect(
        &self,
        source: &LinkSource,
        node: NodeId,
    ) -> Result<(Lease, Arc<Connection>), Failure> {
        let unavailable = |why: &str| Failure::Unavailable(why.to_owned());
        let (switching, view) = (&self.broker.links.switching, source.cluster.view());
        self.broker.check_source(source, &view).map_err(Failure::Unavailable)?;
        let target = view.brokers.get(&node).ok_or_else(|| unavailable("its broker is down"))?;
        let account = self.with_call(|call| call.peer.account(call.broker));
        let lease = switching.upstreams.lease(&account);
        let lease =
            lease.ok_or_else(|| unavailable("this client has too many connections to it"))?;
        let client_id = self.head.client_id.as_deref().unwrap_or_default();
        let client_id: String = client_id.chars().take(CLIENT_ID_LENGTH_MAX).collect();
        let client_id = StrBytes::from_string(format!("{RELAY_PREFIX}{client_id}"));
        let cluster = source.cluster.options();
        let options = ConnectionOptions { client_id, ..cluster.connection.clone() };
        let connection = self.open(source, &target.address, &options).await?;
        *switching.source_versions.lock() = Some(connection.versions().clone());
        let connection = Arc::new(connection);
        lease.fill(&connection);
        Ok((lease, connection))
    }

    /// Opens a connection. If the source turns it away but keeps others, it has probably reached a limit, so some of those make room, once.
    async fn open(
        &self,
        source: &LinkSource,
        address: &Address,
        options: &ConnectionOptions,
    ) -> Result<Connection, Error> {
        let cluster = source.cluster.options();
        let connect = || Connection::connect(&*cluster.platform.connector, address, options);
        let mut error = match connect().await {
            Err(error) if may_be_limit(&error) => error,
            other => return other,
        };
        let count = self.broker.links.switching.upstreams.shed(address);
        if count == 0 {
            return Err(error);
        }
        source.report_recurring("connections", || {
            format!(
                "the source accepted no new connection while {count} were open for forwarded clients, so some were closed ({error}). \
                 It may be overloaded. If it limits connections, raise max.connections and max.connections.per.ip there, or list this \
                 cluster's brokers in max.connections.per.ip.overrides"
            )
        });
        for pause in RETRY_PAUSES_MS {
            // After a timeout the client retries, because a switch may be waiting for this request.
            if matches!(error, Error::TimedOut { .. }) {
                break;
            }
            sleep(Duration::from_millis(pause)).await;
            error = match connect().await {
                Err(error) if may_be_limit(&error) => error,
                other => return other,
            };
        }
        Err(error)
    }
}

/// Returns whether a limit on connections can cause this error. At `max.connections` Kafka stops accepting, which ends in a timeout. At
/// `max.connections.per.ip` it closes the connection, and a TLS handshake reports that as unreachable.
fn may_be_limit(error: &Error) -> bool {
    matches!(error, Error::Unreachable { .. } | Error::Disconnected { .. } | Error::TimedOut { .. })
        && !error.is_about_certificate()
}
