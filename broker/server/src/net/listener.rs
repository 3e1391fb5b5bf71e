//! A listener: accepts connections on one address and keeps them within the limits.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use platform::watch;
use protocol::extension::Limit;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tracing::{debug, info, warn};

use super::admin_reserve::IDENTIFICATION_TIMEOUT;
use super::connection::{Closed, Connection, Limits, RequestHandler};
use super::permit::{ConnectionCounts, ConnectionPermit, TLS_SLOTS};
use super::tls::ServerTls;
use crate::access::auth::{ListenerAuth, PrincipalCell};
use crate::api::ClientConnection;
use crate::scheduling::limit_refusals::{LimitRefusals, Usage};
use crate::scheduling::{FairScheduler, MemoryPools, Tenant};
use crate::telemetry::ListenerMetrics;
use crate::telemetry::choices::RefuseReason;

/// The pause after a failed accept (no descriptors left): retrying at once would only spin.
pub(super) const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The interval at which an idle listener checks its certificate, so that the metric of its expiry
/// follows a renewal.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);

/// Creates the handler for the requests of a connection.
pub(crate) type HandlerFactory =
    Arc<dyn Fn(ClientConnection) -> Box<dyn RequestHandler + Send> + Send + Sync>;

/// Returns how long to delay a new connection from an address, or `None` if it is refused.
pub(crate) type AcceptDelay = Arc<dyn Fn(IpAddr) -> Option<Duration> + Send + Sync>;

/// The state that the connections of one listener share.
#[derive(Clone)]
pub(crate) struct ListenerContext {
    /// The listener's name, which determines the broker addresses that its clients are given.
    pub(crate) listener: Arc<str>,
    pub(crate) handlers: HandlerFactory,
    pub(crate) limits: Limits,
    /// The budget of the clients that have not logged in.
    pub(crate) logins: Arc<MemoryPools>,
    pub(crate) scheduler: Arc<FairScheduler>,
    /// True for the inter-broker listener, if clients have another one.
    pub(crate) is_inter_broker: bool,
    pub(crate) counts: Arc<ConnectionCounts>,
    pub(crate) refusals: Arc<LimitRefusals>,
    pub(crate) accept_delay: AcceptDelay,
    /// Returns the listener's own `max.connections`, which can change at run time.
    pub(crate) connections_max: Arc<dyn Fn() -> Option<usize> + Send + Sync>,
    pub(crate) metrics: Arc<ListenerMetrics>,
    pub(crate) shutdown: watch::Receiver<bool>,
    /// The certificates, if the listener uses TLS.
    pub(crate) tls: Option<Arc<ServerTls>>,
    /// The SASL settings, if the listener requires authentication.
    pub(crate) auth: Option<Arc<ListenerAuth>>,
}

/// The socket options of a listener and its connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SocketOptions {
    /// `socket.listen.backlog.size`.
    pub(crate) backlog: i32,
    /// `socket.send.buffer.bytes`; `None` leaves it to the system.
    pub(crate) send_buffer: Option<usize>,
    /// `socket.receive.buffer.bytes`; `None` leaves it to the system.
    pub(crate) receive_buffer: Option<usize>,
}

/// Binds `address`. Accepted sockets inherit the options.
pub(crate) fn bind(address: SocketAddr, options: &SocketOptions) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    #[cfg(target_os = "linux")]
    // Use CUBIC even if the system's default is BBR, whose pacing costs a third of the throughput
    // on a fast network and uses 50% more CPU time. A kernel without CUBIC keeps its default.
    let _ = socket.set_tcp_congestion(b"cubic");
    if let Some(bytes) = options.send_buffer {
        socket.set_send_buffer_size(bytes)?;
    }
    if let Some(bytes) = options.receive_buffer {
        socket.set_recv_buffer_size(bytes)?;
    }
    socket.bind(&address.into())?;
    socket.listen(options.backlog)?;
    TcpListener::from_std(socket.into())
}

/// Accepts connections until the broker shuts down. Returns once all of them have ended.
pub(crate) async fn accept(listener: TcpListener, shared: ListenerContext) {
    let mut shutdown = shared.shutdown.clone();
    let connections = Connections::new();
    loop {
        if let Some(tls) = &shared.tls {
            shared.metrics.certificate_expiry.set(tls.expires_at());
        }
        let accepted = tokio::select! {
            biased;
            _ = shutdown.wait_for(|stop| *stop) => break,
            accepted = listener.accept() => accepted,
            () = tokio::time::sleep(EXPIRY_INTERVAL), if shared.tls.is_some() => continue,
        };
        match accepted {
            Ok((stream, address)) => match stream.set_nodelay(true) {
                Ok(()) => {
                    let tls_principal = PrincipalCell::default();
                    if let Some(tls) = &shared.tls {
                        let stream = tls.secure(stream, Arc::clone(&tls_principal));
                        spawn_connection(stream, address, tls_principal, &shared, &connections);
                    } else {
                        spawn_connection(stream, address, tls_principal, &shared, &connections);
                    }
                }
                Err(error) => {
                    debug!(%address, %error, "the client disconnected before its connection was set up")
                }
            },
            Err(error) => {
                if is_out_of_descriptors(&error) {
                    shared.metrics.connections_refused.of(RefuseReason::Descriptors).increment();
                }
                warn!(%error, listener = %shared.listener, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    connections.wait().await;
}

fn is_out_of_descriptors(error: &io::Error) -> bool {
    use rustix::io::Errno;
    [Errno::MFILE, Errno::NFILE].contains(&Errno::from_io_error(error).unwrap_or(Errno::IO))
}

/// Serves a new connection in its own task, if the limits allow it.
pub(crate) fn spawn_connection<S>(
    stream: S,
    address: SocketAddr,
    tls_principal: PrincipalCell,
    shared: &ListenerContext,
    connections: &Connections,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut limits = shared.limits;
    let mut exceeded = None;
    let (delay, permit) = match admit(address.ip(), shared, connections) {
        Ok(admitted) => admitted,
        Err(usage) => {
            // A limit on the rate saves the work of handshakes, which the reserve would do.
            if usage.limit == Limit::ConnectionRate && !address.ip().is_loopback() {
                return record_refusal(usage, &shared.metrics, &shared.refusals);
            }
            limits.first_request = limits.first_request.min(IDENTIFICATION_TIMEOUT);
            exceeded = Some(Box::new((usage, Arc::clone(&shared.refusals))));
            (Duration::ZERO, shared.counts.enter_reserve(address.ip()))
        }
    };
    let peer = ClientConnection::new(address, Arc::clone(&shared.listener), tls_principal);
    let peer = match &shared.auth {
        None => peer,
        Some(auth) => peer.requiring_login(Arc::clone(auth)),
    };
    let scheduler = Arc::clone(&shared.scheduler);
    let origin = peer.origin();
    let requests = (shared.handlers)(peer);
    let metrics = Arc::clone(&shared.metrics);
    let logins = shared.logins.of(&Tenant::Address(address.ip()));
    metrics.connections_accepted.increment();
    let mut shutdown = shared.shutdown.clone();
    let token = connections.token();
    tokio::spawn(async move {
        let open = metrics.connections.hold();
        if !delay.is_zero() {
            drop(tokio::time::timeout(delay, shutdown.wait_for(|stop| *stop)).await);
        }
        let reserved_slot = permit.reserved_slot().cloned();
        let connection = Connection::new(
            stream,
            requests,
            limits,
            permit,
            logins,
            Arc::clone(&metrics),
            shutdown,
        );
        let closed = {
            let serving = pin!(connection.serve());
            let served = scheduler.serve(origin, serving);
            match reserved_slot {
                None => served.await,
                Some(reserved_slot) => tokio::select! {
                    biased;
                    () = reserved_slot.evicted() => Closed::OverLimit,
                    closed = served => closed,
                },
            }
        };
        drop(open);
        metrics.connections_closed.of(closed.reason()).increment();
        report(address, &closed);
        let is_refused = matches!(
            closed,
            Closed::OverLimit | Closed::FirstRequestTimeout | Closed::AuthenticationTimeout
        );
        if is_refused && let Some(exceeded) = exceeded {
            let (usage, refusals) = *exceeded;
            record_refusal(usage, &metrics, &refusals);
        }
        drop(token);
    });
}

/// Returns the delay and the permit of a new connection, or the limit that it exceeds.
fn admit(
    ip: IpAddr,
    shared: &ListenerContext,
    connections: &Connections,
) -> Result<(Duration, ConnectionPermit), Usage> {
    let exceeded =
        |limit, max| Usage { limit, tenant: Tenant::Address(ip), used: max, max, setting: max };
    if let Some(max) = (shared.connections_max)().filter(|max| connections.count() >= *max) {
        return Err(exceeded(Limit::ListenerConnections, max));
    }
    let delay = (shared.accept_delay)(ip).ok_or_else(|| exceeded(Limit::ConnectionRate, 0))?;
    let slots = if shared.tls.is_some() { TLS_SLOTS } else { 1 };
    Ok((delay, shared.counts.enter(ip, slots, shared.is_inter_broker)?))
}

fn record_refusal(usage: Usage, metrics: &ListenerMetrics, refusals: &LimitRefusals) {
    let reason = match usage.limit {
        Limit::ConnectionsPerIp => RefuseReason::Address,
        Limit::ConnectionRate => RefuseReason::Rate,
        Limit::FileDescriptors => RefuseReason::Descriptors,
        _ => RefuseReason::Total,
    };
    metrics.connections_refused.of(reason).increment();
    refusals.record(usage);
}

fn report(address: SocketAddr, closed: &Closed) {
    match closed {
        Closed::Frame(_) | Closed::Refused(_) | Closed::Handshake(_) => {
            info!(%address, %closed, "connection closed")
        }
        _ => debug!(%address, %closed, "connection ended"),
    }
}

/// Counts running connections, so that a shutdown can wait for them.
pub(crate) struct Connections {
    live: watch::Sender<()>,
}

impl Connections {
    pub(crate) fn new() -> Self {
        Self { live: watch::Sender::new(()) }
    }

    fn count(&self) -> usize {
        self.live.receivers()
    }

    fn token(&self) -> watch::Receiver<()> {
        self.live.subscribe()
    }

    /// Returns when all connections have ended.
    pub(crate) async fn wait(&self) {
        self.live.closed().await;
    }
}
