//! Accepts and serves the connections of an HTTP port.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use platform::{restart_after_panics, watch};
use server::Broker;
use server::net::port::Port;
use server::net::tls::ServerTls;
use server::scheduling::Tenant;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tracing::debug;

use crate::connection::HttpConnection;

/// The time after which the kernel closes a connection whose client does not read.
#[cfg(target_os = "linux")]
const UNREAD_WAIT: Duration = Duration::from_secs(30);

/// The routes of a port, and the limits within which it serves them.
#[derive(Debug)]
pub struct Site {
    /// The handlers. Each request has its `Arc<HttpConnection>` as an extension.
    pub router: Router,
    /// The limits on the connections.
    pub limits: Limits,
    /// Once it is set, connections share the scheduler with those of Kafka's clients.
    pub broker: Arc<OnceLock<Arc<Broker>>>,
    /// The port is served until the sender is dropped.
    pub stopping: watch::Receiver<bool>,
}

/// The limits on the connections of a port.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// At this limit, a new connection replaces an old one, so that it does not wait in the
    /// backlog.
    pub connections: usize,
    /// The maximum size of the head of a request, and of the chunks of a stream that are prepared
    /// ahead of its client.
    pub buffer_bytes: usize,
    /// The time within which a client must send the head of its next request.
    pub head_wait: Duration,
}

impl Site {
    /// Serves the port until the process has stopped. Open connections are then closed.
    pub fn serve(self, port: Port, tls: Option<Arc<ServerTls>>) {
        spawn_until_stopped(self.stopping.clone(), async move {
            restart_after_panics("the HTTP port", || self.accept(&port, tls.as_deref())).await;
        });
    }

    async fn accept(&self, port: &Port, tls: Option<&ServerTls>) {
        let mut open = Vec::new();
        loop {
            let (stream, from) = port.accept().await;
            // If this fails, a client that does not read keeps its connection.
            #[cfg(target_os = "linux")]
            let _ = socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(UNREAD_WAIT));
            // If this fails, the end of a response may wait for an acknowledgement.
            let _ = stream.set_nodelay(true);
            let client = HttpConnection::new(from);
            evict_if_full(&mut open, self.limits.connections.min(Port::connections_max()));
            let task = match tls {
                None => self.spawn(stream, &client),
                Some(tls) => self.spawn(tls.secure(stream, client.origin().tls_principal), &client),
            };
            open.push((client, task));
            // Yield, because an aborted task closes its socket only when the runtime next schedules
            // it.
            platform::wakes::yield_now().await;
        }
    }

    /// Starts the task that serves a connection.
    fn spawn(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        client: &Arc<HttpConnection>,
    ) -> JoinHandle<()> {
        let router = self.router.clone().layer(Extension(Arc::clone(client)));
        let scheduling =
            self.broker.get().map(|broker| (Arc::clone(broker.scheduler()), client.origin()));
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.limits.head_wait)
            .max_buf_size(self.limits.buffer_bytes)
            // Otherwise hyper may copy a response, and so release its reservation before it is
            // sent.
            .writev(true)
            .serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
        spawn_until_stopped(self.stopping.clone(), async move {
            let served = match scheduling {
                Some((scheduler, origin)) => scheduler.serve(origin, connection).await,
                None => connection.await,
            };
            if let Err(error) = served {
                debug!(%error, "an HTTP connection failed");
            }
        })
    }
}

/// At the limit, closes the oldest connection of the tenant with the most connections. Those that
/// have not logged in go first. `open` is ordered by age.
fn evict_if_full(open: &mut Vec<(Arc<HttpConnection>, JoinHandle<()>)>, limit: usize) {
    open.retain(|(_, task)| !task.is_finished());
    if open.len() < limit {
        return;
    }
    let unadmitted = open.iter().filter(|(client, _)| !client.is_admitted()).count();
    // A quarter of the connections are never closed for one with a login, because health checks and
    // new clients need them.
    let closes_admitted = unadmitted <= limit / 4;
    let candidate = |client: &HttpConnection| {
        (client.is_admitted() == closes_admitted).then(|| client.tenant())
    };
    let tenants = Vec::from_iter(open.iter().map(|(client, _)| candidate(client)));
    let mut counts = BTreeMap::<&Tenant, usize>::new();
    for tenant in tenants.iter().flatten() {
        *counts.entry(tenant).or_default() += 1;
    }
    let most = counts.values().max();
    let has_most = |tenant: &Tenant| counts.get(tenant) == most;
    if let Some(oldest) = tenants.iter().position(|tenant| tenant.as_ref().is_some_and(has_most)) {
        open.remove(oldest).1.abort();
    }
}

/// Spawns a task that is dropped once the broker has stopped. It keeps running during the shutdown,
/// so that a supervisor can see that the broker is stopping.
pub fn spawn_until_stopped(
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
