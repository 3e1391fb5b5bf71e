//! Binds and serves the HTTP port.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use config::HttpListener;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use platform::{restart_after_panics, watch};
use server::access::auth::PrincipalCell;
use server::net::port::Port;
use server::net::tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tracing::{debug, warn};

use super::guard::Visitor;
use super::state::Console;

/// The maximum number of connections. At the limit, a new connection replaces an old one, so that health checks never wait in the backlog.
const CONNECTIONS_MAX: usize = 128;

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
}

/// Binds the address in `http.listener`; returns `None` if there is none. If the default address cannot be bound, this only
/// logs a warning, because the broker works without it.
pub async fn bind(wanted: &HttpListener, tls: Option<Arc<ServerTls>>) -> io::Result<Option<Bound>> {
    let Some(address) = &wanted.address else { return Ok(None) };
    match Port::bind("http.listener", address).await {
        Ok(port) => Ok(Some(Bound { port, tls })),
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
    /// Returns the address of the port.
    pub fn address(&self) -> SocketAddr {
        self.port.address
    }

    /// Serves until the broker has stopped. Open connections are then closed.
    pub fn serve(self, console: Console) {
        spawn_until_stopped(console.stopping.clone(), async move {
            let accept = || accept(&self.port, self.tls.as_ref(), console.clone());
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

async fn accept(port: &Port, tls: Option<&Arc<ServerTls>>, console: Console) {
    let mut open = Vec::new();
    let stopped = console.stopping.clone();
    let router = console.router();
    loop {
        let (stream, from) = port.accept().await;
        // If this fails, a client that does not read keeps its connection.
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(UNREAD_WAIT));
        let service = TowerToHyperService::new(router.clone().layer(Extension(Visitor::new(from))));
        make_room(&mut open);
        let task = match tls {
            None => spawn_until_stopped(stopped.clone(), serve(stream, service)),
            Some(tls) => {
                let stream = tls.secure(stream, PrincipalCell::default());
                spawn_until_stopped(stopped.clone(), serve(stream, service))
            }
        };
        open.push((from.ip(), task));
        // Yield, because an aborted task closes its socket only when the runtime next schedules it.
        tokio::task::yield_now().await;
    }
}

/// At the limit, closes the oldest connection of the address with the most connections. `open` is ordered by age.
fn make_room(open: &mut Vec<(IpAddr, JoinHandle<()>)>) {
    open.retain(|(_, task)| !task.is_finished());
    if open.len() < CONNECTIONS_MAX {
        return;
    }
    let mut counts = BTreeMap::<IpAddr, usize>::new();
    open.iter().for_each(|(address, _)| *counts.entry(*address).or_default() += 1);
    let most = counts.values().max();
    if let Some(oldest) = open.iter().position(|(address, _)| counts.get(address) == most) {
        open.remove(oldest).1.abort();
    }
}

async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    service: TowerToHyperService<axum::Router>,
) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_WAIT)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        debug!(%error, "an HTTP connection failed");
    }
}
