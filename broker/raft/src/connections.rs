//! Long-lived connections to other controllers, one for each [`MessageClass`].
//!
//! Messages use an API key that Kafka does not have, within Kafka's frames and headers, so that a
//! controller listener can distinguish them from requests that clients send there by mistake.
//!
//! A broken cable causes no error. The kernel retransmits lost data with exponential backoff, and a
//! connection that was silent for a minute may stay silent for another minute after the cable is
//! repaired. So a connection without a response for [`RESPONSE_TIMEOUT`] is replaced, and failed
//! attempts to connect are retried at short intervals.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use client::Address;
use client::connection::{Connection, ConnectionOptions};
use client::platform::Connector;
use client::sasl::Login;
use engine::metadata::Endpoint;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::network::{MessageClass, Transport};

/// The API key of messages between controllers: "SW", far above all of Kafka's.
pub const RAFT_API: i16 = i16::from_be_bytes(*b"SW");

/// The version of the frame around a message. The message itself has a separate version.
const VERSION: i16 = 0;

/// The time without a response after which a connection is replaced. Heartbeats that still arrive
/// through it delay the fencing of a broker that gets no answers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for connecting to a machine.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The time within which a running machine refuses a connection to a closed port.
const REFUSAL_WAIT_MAX: Duration = Duration::from_millis(500);

/// The long-lived connections to the other controllers. Clones share the connections.
#[derive(Clone)]
pub struct ControllerConnections {
    connector: Arc<dyn Connector>,
    options: ConnectionOptions,
    open: Arc<Mutex<BTreeMap<(Address, MessageClass), OpenConnection>>>,
}

/// An open connection.
#[derive(Debug)]
struct OpenConnection {
    connection: Connection,
    /// The time of its last response, or of its opening.
    answered_at: Instant,
    /// The time since which a message has been waiting for a response. Reset whenever a response
    /// arrives.
    unanswered_since: Option<Instant>,
}

impl ControllerConnections {
    /// Creates an empty set of connections. Each connection authenticates with `login`, if there is
    /// one.
    pub fn new(connector: Arc<dyn Connector>, login: Option<Login>) -> Self {
        let options = ConnectionOptions {
            connect_timeout: CONNECT_WAIT_MAX,
            login,
            ..ConnectionOptions::default()
        };
        Self { connector, options, open: Arc::default() }
    }

    async fn exchange(
        &self,
        to: Address,
        class: MessageClass,
        message: Vec<u8>,
    ) -> io::Result<Vec<u8>> {
        let key = (to, class);
        let known = self.open.lock().get(&key).map(|open| open.connection.clone());
        let connection = match known.filter(|connection| !connection.needs_replacement()) {
            Some(connection) => connection,
            None => self.connect(&key).await?,
        };
        let mut awaited =
            Awaited { connections: self, key: &key, sent_at: Instant::now(), is_answered: false };
        match connection.exchange(RAFT_API, VERSION, message).await {
            Ok(answer) => {
                awaited.is_answered = true;
                Ok(answer.into())
            }
            Err(error) => {
                self.open.lock().remove(&key);
                Err(io::Error::other(error))
            }
        }
    }

    async fn connect(&self, key: &(Address, MessageClass)) -> io::Result<Connection> {
        let refused = |reason: String| io::Error::new(io::ErrorKind::ConnectionRefused, reason);
        let address = &key.0;
        let limit = self.options.connect_timeout;
        let stream = timeout(limit, self.connector.connect(address)).await;
        let stream = stream.map_err(|_| refused(format!("connecting to {address} timed out")))?;
        let stream = stream.map_err(|error| refused(format!("{address}: {error}")))?;
        let peer = address.clone();
        let options = self.options.clone();
        let connection = match options.login {
            None => Connection::raw(stream, peer, options),
            Some(_) => timeout(limit, Connection::over(stream, peer, options))
                .await
                .map_err(|_| refused(format!("authenticating with {address} timed out")))?
                .map_err(|error| refused(error.to_string()))?,
        };
        // A concurrent call may have connected first. Its connection is replaced here, and closes
        // when that call completes.
        let opened = OpenConnection {
            connection: connection.clone(),
            answered_at: Instant::now(),
            unanswered_since: None,
        };
        self.open.lock().insert(key.clone(), opened);
        Ok(connection)
    }
}

/// A message that awaits its response. Dropping it before the response arrives marks the connection
/// as unresponsive.
struct Awaited<'a> {
    connections: &'a ControllerConnections,
    key: &'a (Address, MessageClass),
    sent_at: Instant,
    is_answered: bool,
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        let mut open = self.connections.open.lock();
        let Some(entry) = open.get_mut(self.key) else { return };
        if self.is_answered {
            entry.answered_at = Instant::now();
            entry.unanswered_since = None;
            return;
        }
        let unanswered_since =
            entry.unanswered_since.get_or_insert(self.sent_at.max(entry.answered_at));
        if unanswered_since.elapsed() >= RESPONSE_TIMEOUT {
            open.remove(self.key);
        }
    }
}

impl Transport for ControllerConnections {
    fn call(
        &self,
        to: &Arc<[Endpoint]>,
        class: MessageClass,
        message: Vec<u8>,
    ) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let connections = self.clone();
        let to = Arc::clone(to);
        async move {
            let Some(endpoint) = to.first() else {
                let reason = "the address of this controller is unknown";
                return Err(io::Error::new(io::ErrorKind::ConnectionRefused, reason));
            };
            let address = Address::new(&*endpoint.host, endpoint.port);
            connections.exchange(address, class, message).await
        }
        .boxed()
    }

    fn is_refused(&self, to: &Arc<[Endpoint]>) -> BoxFuture<'static, bool> {
        let connections = self.clone();
        let to = Arc::clone(to);
        async move {
            for endpoint in to.iter() {
                let address = Address::new(&*endpoint.host, endpoint.port);
                let answer =
                    timeout(REFUSAL_WAIT_MAX, connections.connector.connect(&address)).await;
                let refused = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
                if !answer.is_ok_and(|connected| connected.err().is_some_and(refused)) {
                    return false;
                }
            }
            !to.is_empty()
        }
        .boxed()
    }
}

impl fmt::Debug for ControllerConnections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControllerConnections")
            .field("open", &self.open.lock().keys())
            .finish_non_exhaustive()
    }
}
