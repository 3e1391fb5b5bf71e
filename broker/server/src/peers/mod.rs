//! The other nodes: the connections to them, the detection of their failures, and the comparison of
//! their clocks.

mod clock;
pub mod clock_check;
mod connections;
pub(crate) mod failures;
pub(crate) mod lease;
pub(crate) mod recently_failed;
pub mod reports;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use client::Address;
use client::connection::{Connection, ConnectionOptions};
use client::platform::Connector;
use config::{BrokerConfig, Settings};
use engine::metadata::Image;
use parking_lot::Mutex;
use platform::{Clock, Platform, Tasks, wakes};
use protocol::ids::{NodeId, TimestampMs};
use protocol::messages::ApiVersionsRequest;
use protocol::{ApiKey, ErrorCode, StrBytes};
use raft::RaftHost;
use tokio::time::timeout;

use self::clock_check::ClockCheck;
pub(crate) use self::connections::ConnectionClass;
use self::connections::Connections;
use self::failures::{Failures, Symptom};
use self::lease::LeaseTracker;
use self::recently_failed::RecentlyFailed;

/// The beginning of the client ids with which a broker connects to others.
pub(crate) const CLIENT_ID_PREFIX: &str = "broker-";

/// The maximum time for connecting to another broker. After a second or two the kernel retries at
/// ever longer intervals, and would be slow to notice that the network is up again.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The maximum time that a port may take to refuse a connection.
const REFUSAL_WAIT_MAX: Duration = Duration::from_millis(500);

/// The part of a broker that connects to other nodes and detects their failures.
#[derive(Debug)]
pub struct Peers {
    /// The brokers that may just have died.
    pub(crate) recently_failed: RecentlyFailed,
    /// Knows whether another node may have taken over this broker's roles.
    pub(crate) lease: Arc<LeaseTracker>,
    /// Compares this node's clock with those of the others.
    pub(crate) clock_check: Arc<ClockCheck>,
    /// One connection for each broker and API that was used recently. Responses are sent in order,
    /// and the response to adding partitions to a transaction may wait until markers are written.
    /// Sending those markers on the same connection would deadlock.
    connections: Connections,
    /// The brokers that this node reached on its latest connection attempt, each with its broker
    /// epoch.
    reached: Mutex<BTreeMap<NodeId, i64>>,
    /// The brokers that this one cannot work with.
    pub(crate) failures: Failures,
    node_id: NodeId,
    /// The epoch that the controller gave this process when it registered.
    epoch: AtomicI64,
    clock: Clock,
    connector: Arc<dyn Connector>,
    settings: Arc<ArcSwap<Settings>>,
    controller: Arc<RaftHost>,
}

impl Peers {
    pub(crate) fn new(
        platform: &Platform,
        settings: &Arc<ArcSwap<Settings>>,
        controller: &Arc<RaftHost>,
        epoch: i64,
    ) -> Self {
        Self {
            epoch: AtomicI64::new(epoch),
            recently_failed: RecentlyFailed::default(),
            lease: Arc::new(LeaseTracker::new(settings.load().broker(), platform.clock)),
            clock_check: Arc::default(),
            connections: Connections::default(),
            reached: Mutex::default(),
            failures: Failures::default(),
            node_id: settings.load().broker().cluster.node_id,
            clock: platform.clock,
            connector: Arc::clone(&platform.connector),
            settings: Arc::clone(settings),
            controller: Arc::clone(controller),
        }
    }

    /// Starts the comparison of the clocks.
    pub(crate) fn start(self: &Arc<Self>, tasks: &Tasks) {
        tasks.spawn_restartable("the comparison of clocks", self, clock::run);
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Records the epoch of a new registration.
    pub(crate) fn set_epoch(&self, epoch: i64) {
        self.epoch.store(epoch, Ordering::Release);
    }

    /// Returns the timestamp for new records, corrected if this node's clock is wrong.
    pub(crate) fn wall_time(&self) -> TimestampMs {
        if self.clock_check.may_correct() {
            self.clock_check.correct(self.clock.now()).wall
        } else {
            // This saves each append from reading the monotonic clock.
            self.clock.wall()
        }
    }

    /// Like [`Self::wall_time`], but returns `None` while the wall clock cannot be trusted.
    pub(crate) fn trusted_wall_time(&self) -> Option<TimestampMs> {
        self.clock_check.is_trusted(self.clock.now()).then(|| self.wall_time())
    }

    /// Returns whether no other node has been heard from for a session timeout, although some may
    /// be running.
    pub fn is_cut_off(&self) -> bool {
        self.lease.is_cut_off()
    }

    /// Returns whether the controllers have been silent for a session timeout.
    pub fn are_controllers_silent(&self) -> bool {
        self.lease.unanswered_for().is_some_and(|time| time >= self.session())
    }

    /// Opens a connection to another broker, for one of this broker's own tasks.
    pub(crate) async fn connect(&self, to: NodeId, task: &str) -> Result<Connection, PeerError> {
        let config = self.config();
        let image = self.controller.image();
        let other = image.brokers().get(to).ok_or(PeerError::UnknownAddress)?;
        let endpoint = other.endpoint(config.cluster.inter_broker.as_str());
        let endpoint = endpoint.ok_or(PeerError::UnknownAddress)?;
        let address = Address::new(&*endpoint.host, endpoint.port);
        let options = ConnectionOptions {
            client_id: StrBytes::from_string(format!("{CLIENT_ID_PREFIX}{}-{task}", self.node_id)),
            connect_timeout: CONNECT_WAIT_MAX,
            request_timeout: config.replication.replica_socket_timeout,
            login: config.cluster.own_login().cloned(),
            ..ConnectionOptions::default()
        };
        let connection = Connection::connect(&*self.connector, &address, &options).await;
        match connection {
            Ok(_) => self.reached.lock().insert(to, other.epoch),
            Err(_) => self.reached.lock().remove(&to),
        };
        let refusal =
            connection.as_ref().err().filter(|error| error.kind() == client::error::Kind::Denied);
        self.failures.set(to, Symptom::RefusedLogin, refusal.map(ToString::to_string));
        Ok(connection?)
    }

    /// Returns whether the latest attempt of any task to connect to this process of a broker has
    /// succeeded.
    pub(crate) fn has_reached(&self, to: NodeId, epoch: i64) -> bool {
        self.reached.lock().get(&to) == Some(&epoch)
    }

    /// Checks that a broker responds. Opens a new connection only if the last one has failed, or
    /// belongs to another broker epoch. Returns the error, if any.
    pub(crate) async fn probe(&self, to: NodeId, epoch: i64) -> Option<client::Error> {
        if self.has_reached(to, epoch) {
            let request = ApiVersionsRequest::default();
            let ping = self.call_for_task("probe", to, &request, 0);
            if let Ok(Ok(_)) = timeout(CONNECT_WAIT_MAX, ping).await {
                return None;
            }
            self.connections.remove(&(
                to,
                ApiKey::ApiVersions as i16,
                "probe",
                ConnectionClass::Shared,
            ));
        }
        match self.connect(to, "probe").await {
            Err(PeerError::Client(error)) => Some(error),
            _ => None,
        }
    }

    /// Sends a request to another broker, or to this one, over a connection that is shared by all
    /// requests of the same API.
    pub(crate) async fn call<R: client::connection::Call>(
        &self,
        peer: NodeId,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ErrorCode> {
        self.call_for_task("peer", peer, request, version).await
    }

    /// Like [`Self::call`], but fails with `BROKER_NOT_AVAILABLE` as soon as `is_obsolete` holds
    /// for the metadata. The request may still arrive afterwards.
    pub(crate) async fn call_until_obsolete<R: client::connection::Call>(
        &self,
        peer: NodeId,
        request: &R,
        version: i16,
        is_obsolete: impl Fn(&Image) -> bool,
    ) -> Result<R::Response, ErrorCode> {
        let mut images = self.controller.subscribe();
        let becomes_obsolete = async { drop(images.wait_for(|image| is_obsolete(image)).await) };
        tokio::select! {
            biased;
            response = self.call(peer, request, version) => response,
            () = becomes_obsolete => {
                // The network may have lost the request. Later ones would wait for its
                // retransmission, which can come long after the network has healed.
                self.connections.remove(&(peer, R::KEY as i16, "peer", ConnectionClass::Shared));
                Err(ErrorCode::BrokerNotAvailable)
            }
        }
    }

    /// Like [`Self::call`], but the connection belongs to one task, so the requests of other tasks
    /// cannot delay this one.
    pub(crate) async fn call_for_task<R: client::connection::Call>(
        &self,
        task: &'static str,
        peer: NodeId,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ErrorCode> {
        self.call_in_class(task, ConnectionClass::Shared, peer, request, version).await
    }

    /// Like [`Self::call_for_task`], for a request on behalf of a client that can delay the
    /// response.
    pub(crate) async fn call_in_class<R: client::connection::Call>(
        &self,
        task: &'static str,
        class: ConnectionClass,
        peer: NodeId,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ErrorCode> {
        self.call_with_extra_timeout((task, class), peer, (request, version), Duration::ZERO).await
    }

    /// Like [`Self::call_in_class`], for a request that may take `wait` longer than others.
    pub(crate) async fn call_with_extra_timeout<R: client::connection::Call>(
        &self,
        (task, class): (&'static str, ConnectionClass),
        peer: NodeId,
        (request, version): (&R, i16),
        wait: Duration,
    ) -> Result<R::Response, ErrorCode> {
        let key = (peer, R::KEY as i16, task, class);
        let connection = match self.connections.get(&key) {
            Some(known) => known,
            None => {
                let opened = self.connect(peer, task).await;
                let connection = opened.map_err(|_| ErrorCode::BrokerNotAvailable)?;
                let connection = Arc::new(connection);
                self.connections.insert(key.clone(), Arc::clone(&connection));
                connection
            }
        };
        let response = async {
            let response = connection.send(request, version, wait).await?;
            // Sending has woken the writer task of a shared connection. This thread's next append
            // must not delay that task.
            wakes::record_wake();
            response.await
        };
        // A broker that dies silently never responds, and others take over its partitions long
        // before the request times out.
        let response = tokio::select! {
            biased;
            response = response => response.map_err(|error| error.to_string()),
            () = self.await_inactive(peer) => Err("the broker is fenced or removed".to_owned()),
        };
        response.map_err(|error| {
            tracing::debug!(broker = %peer, error, "no response from another broker");
            self.connections.remove(&key);
            ErrorCode::BrokerNotAvailable
        })
    }

    /// Like [`Self::call_for_task`], but also waits for a fenced broker, which may be running.
    pub(crate) async fn call_even_if_fenced<R: client::connection::Call>(
        &self,
        task: &'static str,
        peer: NodeId,
        request: &R,
        version: i16,
    ) -> Option<R::Response> {
        if self.controller.image().brokers().is_active(peer) {
            return self.call_for_task(task, peer, request, version).await.ok();
        }
        let connection = self.connect(peer, task).await.ok()?;
        connection.send(request, version, Duration::ZERO).await.ok()?.await.ok()
    }

    /// Returns whether all other brokers have exited, so that their ports refuse connections. A
    /// silent broker may only be unreachable.
    pub(crate) async fn is_last_alive(&self) -> bool {
        let config = self.config();
        let image = self.controller.image();
        for other in image.brokers().iter().filter(|other| other.id != self.node_id) {
            let listener = config.cluster.inter_broker.as_str();
            let Some(endpoint) = other.endpoint(listener) else { return false };
            let address = Address::new(&*endpoint.host, endpoint.port);
            let response = timeout(REFUSAL_WAIT_MAX, self.connector.connect(&address)).await;
            let is_refusal = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
            if !response.is_ok_and(|connected| connected.err().is_some_and(is_refusal)) {
                return false;
            }
        }
        true
    }

    /// Waits until a broker is fenced or removed, according to the metadata.
    async fn await_inactive(&self, peer: NodeId) {
        let mut images = self.controller.subscribe();
        drop(images.wait_for(|image| !image.brokers().is_active(peer)).await);
    }

    fn config(&self) -> Arc<BrokerConfig> {
        Arc::clone(self.settings.load().broker())
    }

    /// Returns the broker session timeout.
    fn session(&self) -> Duration {
        self.config().node.broker_session_timeout
    }
}

/// Returns whether a client id has the form that [`Peers::connect`] gives it. Any client can choose
/// such an id.
pub(crate) fn is_client_id_of_peer(id: &str) -> bool {
    let parts = id.strip_prefix(CLIENT_ID_PREFIX).and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(node, _)| node.parse::<i32>().is_ok())
}

/// The reason why an exchange with another broker has failed. A fetcher then starts another
/// session.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerError {
    #[error("its address is unknown")]
    UnknownAddress,
    #[error(transparent)]
    Client(#[from] client::Error),
    #[error("it responded with {0}")]
    Refused(ErrorCode),
}
