//! Binds and serves the HTTP port.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use config::{HostPort, HttpListener};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use platform::{restart_after_panics, watch};
use server::access::auth::PrincipalCell;
use server::net::port::Port;
use server::net::tls::ServerTls;
use server::scheduling::{FairScheduler, Origin, Tenant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tracing::{debug, warn};

use super::guard::Visitor;
use super::state::Console;

/// Limits the file descriptors of the port. At the limit, a new connection replaces an old one, so that no newcomer waits in the backlog.
const CONNECTIONS_MAX: usize = 128;

/// The number of connections without a login that are never closed for one with a login. Health checks and newcomers need them.
const STRANGERS_ASSURED: usize = CONNECTIONS_MAX / 4;

/// The maximum size of the head of a request, and of the chunks of a stream that are prepared ahead of its client.
const BUFFER_BYTES: usize = 192 << 10;

/// The time within which a client must send the head of its request.
const HEAD_WAIT: Duration = Duration::from_secs(10);

/// The time after which the kernel closes a connection whose client does not read.
#[cfg(target_os = "linux")]
const UNREAD_WAIT: Duration = Duration::from_secs(30);

/// A port that is bound but not served yet.
#[derive(Debug)]
pub struct Bound {
    port: Port,
    tls: Option<Arc<ServerTls>>,
    routes: fn(Console) -> axum::Router,
}

/// Binds the address in `http.listener`; returns `None` if there is none. If the default address cannot be bound, this only
/// logs a warning, because the broker works without it.
pub async fn bind(wanted: &HttpListener, tls: Option<Arc<ServerTls>>) -> io::Result<Option<Bound>> {
    let Some(address) = &wanted.address else { return Ok(None) };
    match Port::bind("http.listener", address).await {
        Ok(port) => Ok(Some(Bound { port, tls, routes: Console::router })),
        Err(error) if wanted.is_default() => {
            warn!(
                %address, %error,
                "cannot serve metrics, health checks and the console: set http.listener to a free address, or leave it empty"
            );
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

impl Bound {
    /// Binds the address in `metrics.listener`, which serves only the metrics.
    pub async fn for_metrics(address: &HostPort) -> io::Result<Self> {
        let port = Port::bind("metrics.listener", address).await?;
        Ok(Self { port, tls: None, routes: Console::metrics_router })
    }

    /// Returns the address of the port.
    pub fn address(&self) -> SocketAddr {
        self.port.address
    }

    /// Serves until the broker has stopped. Open connections are then closed.
    pub fn serve(self, console: Console) {
        spawn_until_stopped(console.stopping.clone(), async move {
            let accept = || accept(&self, console.clone());
            restart_after_panics("the HTTP port", accept).await;
        });
    }
}

/// Spawns a task that is dropped once the broker has stopped. It keeps running during the shutdown, so that a supervisor can
/// see that the broker is stopping.
pub(crate) fn spawn_until_stopped(
    mut stopping: watch::Receiver<bool>,
    task: impl Future<Output = ()> + Send + 'static,
) -> JoinHandle<()> {
    let stopped = async move { while stopping.changed().await.is_ok() {} };
    tokio::spawn(async move {
        tokio::select! {
            () = task => {}
            () = stopped => {}
        }
    })
}

async fn accept(Bound { port, tls, routes }: &Bound, console: Console) {
    let mut open = Vec::new();
    let stopped = console.stopping.clone();
    let router = routes(console.clone());
    loop {
        let (stream, from) = port.accept().await;
        // If this fails, a client that does not read keeps its connection.
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(UNREAD_WAIT));
        let visitor = Visitor::new(from);
        let service =
            TowerToHyperService::new(router.clone().layer(Extension(Arc::clone(&visitor))));
        let turns = console.broker().map(|it| (Arc::clone(it.scheduler()), visitor.origin()));
        make_room(&mut open);
        let task = match tls {
            None => spawn_until_stopped(stopped.clone(), serve(stream, service, turns)),
            Some(tls) => {
                let stream = tls.secure(stream, PrincipalCell::default());
                spawn_until_stopped(stopped.clone(), serve(stream, service, turns))
            }
        };
        open.push((visitor, task));
        // Yield, because an aborted task closes its socket only when the runtime next schedules it.
        platform::wakes::yield_now().await;
    }
}

/// At the limit, closes the oldest connection of the tenant with the most connections. Those that have not logged in go first.
/// `open` is ordered by age.
fn make_room(open: &mut Vec<(Arc<Visitor>, JoinHandle<()>)>) {
    open.retain(|(_, task)| !task.is_finished());
    if open.len() < CONNECTIONS_MAX {
        return;
    }
    let strangers = open.iter().filter(|(visitor, _)| !visitor.is_admitted()).count();
    let closes_admitted = strangers <= STRANGERS_ASSURED;
    let candidate =
        |visitor: &Visitor| (visitor.is_admitted() == closes_admitted).then(|| visitor.tenant());
    let tenants = Vec::from_iter(open.iter().map(|(visitor, _)| candidate(visitor)));
    let mut counts = BTreeMap::<&Tenant, usize>::new();
    tenants.iter().flatten().for_each(|tenant| *counts.entry(tenant).or_default() += 1);
    let most = counts.values().max();
    let has_most = |tenant: &Tenant| counts.get(tenant) == most;
    if let Some(oldest) = tenants.iter().position(|tenant| tenant.as_ref().is_some_and(has_most)) {
        open.remove(oldest).1.abort();
    }
}

/// Serves a connection. Once the broker has started, it takes `turns` with the connections of Kafka's clients.
async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    service: TowerToHyperService<axum::Router>,
    turns: Option<(Arc<FairScheduler>, Origin)>,
) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_WAIT)
        .max_buf_size(BUFFER_BYTES)
        // Otherwise hyper may copy a response, and so release its charge before it is sent.
        .writev(true)
        .serve_connection(TokioIo::new(stream), service);
    let served = match turns {
        Some((scheduler, origin)) => scheduler.serve(origin, connection).await,
        None => connection.await,
    };
    if let Err(error) = served {
        debug!(%error, "an HTTP connection failed");
    }
}
