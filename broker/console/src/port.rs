//! Binds and serves the HTTP port.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use config::{HostPort, HttpListener};
use http_server::{Limits, Site};
use server::net::port::Port;
use server::net::tls::ServerTls;
use tracing::warn;

use super::state::Console;

const LIMITS: Limits =
    Limits { connections: 128, buffer_bytes: 192 << 10, head_wait: Duration::from_secs(10) };

/// A port that is bound but not served yet.
#[derive(Debug)]
pub struct Bound {
    port: Port,
    tls: Option<Arc<ServerTls>>,
    routes: fn(Console) -> axum::Router,
}

/// Binds the address in `http.listener`; returns `None` if there is none. If the default address
/// cannot be bound, this only logs a warning, because the broker works without it.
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
        let broker = Arc::clone(&console.broker);
        let stopping = console.stopping.clone();
        let router = (self.routes)(console);
        Site { router, limits: LIMITS, broker, stopping }.serve(self.port, self.tls);
    }
}
