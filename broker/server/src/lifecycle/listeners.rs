//! The listeners. All are bound before the log dirs are opened. Controllers are served as soon as
//! the metadata log is open, and clients as soon as the partitions are open.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use client::boxed;
use config::{BrokerConfig, Listener, ListenerLimits, Settings};
use engine::metadata::Endpoint;
use platform::{Clock, Tasks, watch};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tracing::warn;

use super::error::StartError;
use super::node::{Node, OpenedNode};
use super::registration::host_name;
use crate::Broker;
use crate::access::auth::{Issuer, ListenerAuth, PrincipalCell};
use crate::access::client_quotas::CONNECTION_DELAY_MAX;
use crate::api::{Dispatcher, ExtensionHandlers};
use crate::logs::descriptors::file_limit;
use crate::net::connection::Limits;
use crate::net::controllers::{ControllerHandler, NodeAdmission};
use crate::net::jwks;
use crate::net::listener::{
    self, AcceptDelay, Connections, HandlerFactory, ListenerContext, SocketOptions,
};
use crate::net::permit::{ConnectionCounts, ConnectionLimits};
use crate::net::tls::ServerTls;
use crate::scheduling::limit_refusals::LimitRefusals;
use crate::scheduling::throttle::Throttle;
use crate::scheduling::{FairScheduler, MemoryPools};
use crate::telemetry::Metrics;

/// The budget of the clients that have not logged in, in bytes. Most logins are too small to need a
/// reservation.
const LOGINS_BYTES: usize = 4 << 20;

/// The budget of the controller listeners, in bytes.
const CONTROLLERS_BYTES: usize = 128 << 20;

/// A listener with its socket.
#[derive(Debug)]
pub struct Bound {
    /// The settings of the listener.
    pub listener: Listener,
    socket: TcpListener,
    /// The address that it is bound to.
    pub at: SocketAddr,
    tls: Option<Arc<ServerTls>>,
    auth: Option<Arc<ListenerAuth>>,
}

impl Bound {
    /// Returns the issuer whose OAuth tokens the listener accepts.
    pub fn issuer(&self) -> Option<Arc<Issuer>> {
        self.auth.as_ref()?.issuer.clone()
    }
}

/// Binds every listener.
#[boxed]
pub async fn bind_all(config: &BrokerConfig) -> Result<Vec<Bound>, StartError> {
    let options = SocketOptions {
        backlog: config.network.socket_listen_backlog_size,
        send_buffer: usize::try_from(config.network.socket_send_buffer_bytes).ok(),
        receive_buffer: usize::try_from(config.network.socket_receive_buffer_bytes).ok(),
    };
    let mut bound = Vec::new();
    for listener in &config.cluster.listeners {
        let failed = |error| StartError::Bind {
            listener: listener.name.as_str().to_owned(),
            address: format!("{}:{}", listener.bind.host, listener.bind.port),
            error,
        };
        let mut addresses =
            tokio::net::lookup_host(listener.bind.to_bind()).await.map_err(failed)?;
        let address =
            addresses.next().ok_or_else(|| failed(std::io::ErrorKind::AddrNotAvailable.into()))?;
        let socket = listener::bind(address, &options).map_err(failed)?;
        let at = socket.local_addr().map_err(failed)?;
        let tls = listener.tls.clone().map(ServerTls::open).transpose().map_err(|error| {
            StartError::Tls { listener: listener.name.as_str().to_owned(), error }
        })?;
        let auth = match listener.logins.clone() {
            None => None,
            Some(logins) => {
                let issuer = match &logins.oauth {
                    Some(oauth) => Some(jwks::open(oauth).await?),
                    None => None,
                };
                Some(Arc::new(ListenerAuth { logins, issuer }))
            }
        };
        let listener = listener.clone();
        let tls = tls.map(Arc::new);
        bound.push(Bound { listener, socket, at, tls, auth });
    }
    Ok(bound)
}

/// Returns the endpoints at which these listeners are advertised.
pub fn endpoints(bound: &[Bound]) -> Vec<Endpoint> {
    let endpoint = |Bound { listener, at, .. }: &Bound| {
        let advertised = listener.advertised.as_ref()?;
        Some(Endpoint {
            listener: listener.name.as_str().into(),
            host: if advertised.host.is_empty() {
                host_name().into()
            } else {
                advertised.host.as_str().into()
            },
            port: if advertised.port == 0 { at.port() } else { advertised.port },
            security_protocol: listener.protocol as i16,
        })
    };
    bound.iter().filter_map(endpoint).collect()
}

/// Starts to serve clients.
pub fn serve_clients(
    node: &Node,
    bound: Vec<Bound>,
    extensions: ExtensionHandlers,
    shutdown: &watch::Sender<bool>,
) -> Vec<JoinHandle<()>> {
    let Node { broker, tasks, .. } = node;
    let resources = SharedResources::of_clients(broker);
    let handlers = for_clients(broker, extensions);
    let config = broker.config();
    let clock = broker.node.platform.clock;
    let (own, others): (Vec<_>, Vec<_>) =
        bound.into_iter().partition(|bound| bound.listener.name == config.cluster.inter_broker);
    // If clients have no listener of their own, brokers share all limits with them.
    let is_inter_broker = !others.is_empty();
    let accept_delay =
        if is_inter_broker { no_delay() } else { Arc::clone(&resources.accept_delay) };
    let mut listeners = serve(&resources, &handlers, others, shutdown, tasks, clock);
    let resources = SharedResources { accept_delay, is_inter_broker, ..resources };
    listeners.extend(serve(&resources, &handlers, own, shutdown, tasks, clock));
    listeners
}

/// Starts serving other controllers, brokers that are looking for a controller, and administrators.
/// They have separate limits for memory and connections, which clients cannot use up.
pub fn serve_controllers(
    node: &OpenedNode,
    bound: Vec<Bound>,
    shutdown: &watch::Sender<bool>,
) -> Vec<JoinHandle<()>> {
    serve(
        &SharedResources::new(&node.settings, &node.metrics, node.platform.memory_bytes),
        &for_controllers(node),
        bound,
        shutdown,
        &node.tasks,
        node.platform.clock,
    )
}

fn serve(
    resources: &SharedResources,
    handlers: &HandlerFactory,
    bound: Vec<Bound>,
    shutdown: &watch::Sender<bool>,
    tasks: &Tasks,
    clock: Clock,
) -> Vec<JoinHandle<()>> {
    let serve = |Bound { listener, socket, tls, auth, .. }: Bound| {
        let shared = resources.for_listener(listener.name.as_str(), handlers, shutdown);
        let limits = current_limits(Arc::clone(&resources.settings), listener);
        let rate = limits.clone();
        let shared = ListenerContext {
            tls,
            auth,
            connections_max: Arc::new(move || limits().connections),
            accept_delay: with_listener_rate(
                Arc::clone(&shared.accept_delay),
                move || rate().connection_rate,
                clock,
            ),
            ..shared
        };
        tokio::spawn(tasks.supervise_critical("a listener", listener::accept(socket, shared)))
    };
    bound.into_iter().map(serve).collect()
}

/// Returns a function that looks up the limits of a listener, because they can change at run time.
fn current_limits(
    settings: Arc<ArcSwap<Settings>>,
    listener: Listener,
) -> impl Fn() -> ListenerLimits + Clone + Send + Sync + 'static {
    let Listener { name, limits: at_start, .. } = listener;
    move || {
        let settings = settings.load();
        let found =
            settings.broker().cluster.listeners.iter().find(|listener| listener.name == name);
        found.map_or(at_start, |listener| listener.limits)
    }
}

/// Adds a listener's own rate, in connections per second, to the limit that it shares with others.
fn with_listener_rate(
    shared: AcceptDelay,
    rate: impl Fn() -> Option<u32> + Send + Sync + 'static,
    clock: Clock,
) -> AcceptDelay {
    let throttle = Throttle::default();
    Arc::new(move |from| {
        let Some(rate) = rate() else { return shared(from) };
        let rate = f64::from(rate.max(1));
        let own = throttle.admit(1, rate, CONNECTION_DELAY_MAX, clock.instant()).ok()?;
        Some(own.max(shared(from)?))
    })
}

/// Returns a connection rate limit that never delays.
fn no_delay() -> AcceptDelay {
    Arc::new(|_| Some(Duration::ZERO))
}

fn for_clients(broker: &Arc<Broker>, extensions: ExtensionHandlers) -> HandlerFactory {
    let dispatcher = Dispatcher::with_handlers(Arc::clone(broker), extensions);
    Arc::new(move |peer| Box::new((dispatcher.clone(), peer)))
}

fn for_controllers(node: &OpenedNode) -> HandlerFactory {
    let controller = Arc::clone(&node.controller);
    let broker_handle = node.broker_handle.clone();
    let memory_pools = MemoryPools::new(CONTROLLERS_BYTES, Arc::clone(&node.metrics));
    let admission = Arc::new(NodeAdmission::new(
        node.settings.load().broker(),
        node.platform.clone(),
        memory_pools,
    ));
    Arc::new(move |peer| {
        let host = Arc::clone(&controller);
        let admission = Arc::clone(&admission);
        Box::new(ControllerHandler::new(host, admission, broker_handle.clone(), peer))
    })
}

/// A listener without a socket. It serves the streams that it is given as if they were accepted
/// connections.
pub struct StreamListener {
    shared: ListenerContext,
    connections: Connections,
    shutdown: watch::Sender<bool>,
}

impl StreamListener {
    /// Creates a listener. The node must have registered an endpoint with this name.
    pub fn new(node: &Node, name: &str, extensions: ExtensionHandlers) -> Self {
        let broker = &node.broker;
        Self::with(
            &SharedResources::new(
                &broker.node.settings,
                &broker.node.metrics,
                broker.node.platform.memory_bytes,
            ),
            name,
            &for_clients(broker, extensions),
        )
    }

    /// Creates a listener for other controllers.
    pub fn for_controllers(node: &OpenedNode, name: &str) -> Self {
        Self::with(
            &SharedResources::new(&node.settings, &node.metrics, node.platform.memory_bytes),
            name,
            &for_controllers(node),
        )
    }

    fn with(resources: &SharedResources, name: &str, handlers: &HandlerFactory) -> Self {
        let shutdown = watch::Sender::new(false);
        let shared = resources.for_listener(name, handlers, &shutdown);
        Self { shared, connections: Connections::new(), shutdown }
    }

    /// Serves a client until the client or the listener closes the stream.
    pub fn accept(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        from: SocketAddr,
    ) {
        listener::spawn_connection(
            stream,
            from,
            PrincipalCell::default(),
            &self.shared,
            &self.connections,
        );
    }

    /// Finishes the requests in progress, then closes every stream.
    pub async fn close(self) {
        self.shutdown.send_replace(true);
        drop(self.shared);
        self.connections.wait().await;
    }
}

impl fmt::Debug for StreamListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StreamListener")
            .field("name", &self.shared.listener)
            .finish_non_exhaustive()
    }
}

/// The resources that the connections of several listeners share.
struct SharedResources {
    settings: Arc<ArcSwap<Settings>>,
    metrics: Arc<Metrics>,
    limits: Limits,
    logins: Arc<MemoryPools>,
    scheduler: Arc<FairScheduler>,
    counts: Arc<ConnectionCounts>,
    refusals: Arc<LimitRefusals>,
    /// The rate limit for new client connections.
    accept_delay: AcceptDelay,
    is_inter_broker: bool,
}

impl SharedResources {
    /// Returns the resources for clients. The caller lifts the connection rate limit for a separate
    /// inter-broker listener.
    fn of_clients(broker: &Arc<Broker>) -> Self {
        let resources = Self::new(
            &broker.node.settings,
            &broker.node.metrics,
            broker.node.platform.memory_bytes,
        );
        broker.connections.get_or_init(|| Arc::clone(&resources.counts));
        let refusals = Arc::clone(broker.memory_pools.refusals());
        let scheduler = Arc::clone(&broker.scheduler);
        let broker = Arc::clone(broker);
        let delay = move |from| {
            let now = broker.node.platform.clock.instant();
            broker.access.quotas.connection_delay(&broker.image(), &broker.config(), from, now)
        };
        Self { scheduler, refusals, accept_delay: Arc::new(delay), ..resources }
    }

    fn new(settings: &Arc<ArcSwap<Settings>>, metrics: &Arc<Metrics>, memory_bytes: usize) -> Self {
        let config = Arc::clone(settings.load().broker());
        let network = &config.network;
        let current = Arc::clone(settings);
        let (overrides, unknown) = network.max_connections_per_ip_overrides.resolve();
        for host in unknown {
            warn!(
                "cannot resolve {host} in max.connections.per.ip.overrides, so its limit does not apply; correct the name, and restart"
            );
        }
        let counts = ConnectionCounts::new(move |from| {
            let settings = current.load();
            let network = &settings.broker().network;
            ConnectionLimits {
                total: network.max_connections,
                per_ip: overrides
                    .get(&from.to_canonical())
                    .copied()
                    .unwrap_or(network.max_connections_per_ip),
                files: file_limit(),
                memory_bytes,
            }
        });
        let limits = Limits {
            request_bytes_max: network.socket_request_max_bytes,
            login_bytes_max: network.sasl_server_max_receive_size,
            idle: network.connections_max_idle,
            first_request: network.connection_first_request_timeout,
            request: network.connection_stall_timeout,
        };
        let logins = MemoryPools::new(LOGINS_BYTES, Arc::clone(metrics));
        let scheduler = FairScheduler::for_runtime();
        let accept_delay = no_delay();
        Self {
            settings: Arc::clone(settings),
            metrics: Arc::clone(metrics),
            limits,
            logins,
            scheduler,
            counts,
            refusals: LimitRefusals::new(Arc::clone(metrics)),
            accept_delay,
            is_inter_broker: false,
        }
    }

    fn for_listener(
        &self,
        name: &str,
        handlers: &HandlerFactory,
        shutdown: &watch::Sender<bool>,
    ) -> ListenerContext {
        ListenerContext {
            listener: name.into(),
            handlers: Arc::clone(handlers),
            limits: self.limits,
            logins: Arc::clone(&self.logins),
            scheduler: Arc::clone(&self.scheduler),
            is_inter_broker: self.is_inter_broker,
            counts: Arc::clone(&self.counts),
            refusals: Arc::clone(&self.refusals),
            accept_delay: Arc::clone(&self.accept_delay),
            connections_max: Arc::new(|| None),
            metrics: self.metrics.listeners.of(name),
            shutdown: shutdown.subscribe(),
            tls: None,
            auth: None,
        }
    }
}
