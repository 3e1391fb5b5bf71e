//! A port for a protocol other than Kafka's: HTTP or ZooKeeper.

use std::io;
use std::net::SocketAddr;

use config::HostPort;
use tokio::net::{TcpListener, TcpStream};
use tracing::warn;

use super::listener::ACCEPT_PAUSE;
use crate::logs::descriptors::file_limit;

/// A bound port.
#[derive(Debug)]
pub struct Port {
    /// The local address.
    pub address: SocketAddr,
    socket: TcpListener,
    /// The configuration key of the address.
    key: &'static str,
}

impl Port {
    /// Binds the address that is the value of `key`.
    pub async fn bind(key: &'static str, address: &HostPort) -> io::Result<Self> {
        let socket = TcpListener::bind(address.to_bind()).await?;
        Ok(Self { address: socket.local_addr()?, socket, key })
    }

    /// Returns how many connections a port may keep open. They come out of the sixteenth of the
    /// file descriptors that Kafka's clients leave, and must not take all of it.
    pub fn connections_max() -> usize {
        (file_limit() / 64).max(1)
    }

    /// Waits for the next connection. After an error, it logs a warning and tries again.
    pub async fn accept(&self) -> (TcpStream, SocketAddr) {
        loop {
            match self.socket.accept().await {
                Ok(accepted) => return accepted,
                Err(error) => warn!(%error, listener = self.key, "cannot accept a connection"),
            }
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}
