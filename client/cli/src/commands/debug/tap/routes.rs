//! Routes: the listener for each broker.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use client::address::Address;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use super::exchange::Exchange;
use super::session;

/// The maximum number of listeners, which is enough for any cluster that is debugged by hand.
const ROUTES_MAX: usize = 1000;

/// The listeners by broker, and the channel for captured requests.
#[derive(Debug)]
pub(super) struct Routes {
    ip: IpAddr,
    open: Mutex<HashMap<Address, SocketAddr>>,
    exchanges: mpsc::Sender<Exchange>,
}

impl Routes {
    /// Creates an empty set of routes. Listeners that are opened later bind to `ip`.
    pub(super) fn new(ip: IpAddr, exchanges: mpsc::Sender<Exchange>) -> Self {
        Self { ip, open: Mutex::default(), exchanges }
    }

    /// The channel for captured requests.
    pub(super) fn exchanges(&self) -> &mpsc::Sender<Exchange> {
        &self.exchanges
    }

    /// Returns the listener for a broker. If there is none yet, opens one on `port`, or on any free port if `port` is 0.
    pub(super) fn open(self: &Arc<Self>, broker: Address, port: u16) -> io::Result<SocketAddr> {
        let mut open = self.open.lock();
        if let Some(local) = open.get(&broker) {
            return Ok(*local);
        }
        if open.len() >= ROUTES_MAX {
            return Err(io::Error::other("too many brokers"));
        }
        let listener = std::net::TcpListener::bind((self.ip, port))?;
        listener.set_nonblocking(true)?;
        let local = listener.local_addr()?;
        open.insert(broker.clone(), local);
        tokio::spawn(accept(TcpListener::from_std(listener)?, broker, Arc::clone(self)));
        Ok(local)
    }
}

async fn accept(listener: TcpListener, broker: Address, routes: Arc<Routes>) {
    loop {
        match listener.accept().await {
            Ok((client, from)) => {
                tokio::spawn(serve(client, from, broker.clone(), Arc::clone(&routes)));
            }
            // A failed accept affects only one client, so keep listening.
            Err(error) => tracing::debug!(%error, "accept"),
        }
    }
}

async fn serve(client: TcpStream, from: SocketAddr, broker: Address, routes: Arc<Routes>) {
    if let Err(error) = session::run(client, from, &broker, &routes).await {
        eprintln!("{from}: {error}");
    }
}
