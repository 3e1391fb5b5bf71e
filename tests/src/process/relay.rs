//! A slow link on loopback. Unlike `tc netem`, it needs no root and no kernel module.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::free_port;

const CHUNK_BYTES: usize = 16 << 10;
/// The number of chunks that may be under way in one direction of a connection.
const CHUNKS_MAX: usize = 256;

/// A port that relays its connections to another one, with a delay, until it is dropped.
#[derive(Debug)]
pub struct Relay {
    address: SocketAddr,
    _runtime: Runtime,
}

impl Relay {
    /// Starts a relay to `target`. The delay applies in each direction.
    pub fn start(target: SocketAddr, delay: Duration) -> Result<Self> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let listener = runtime.block_on(TcpListener::bind(address)).context("the relay's port")?;
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, target, delay));
            }
        });
        Ok(Self { address, _runtime: runtime })
    }

    /// The address that stands in for the target's.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

async fn relay(client: TcpStream, target: SocketAddr, delay: Duration) -> io::Result<()> {
    let server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    tokio::join!(forward(from_client, to_server, delay), forward(from_server, to_client, delay));
    Ok(())
}

/// Copies one direction of a connection. Its end is passed on after the bytes that are under way.
async fn forward(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay: Duration) {
    let (sender, mut receiver) = mpsc::channel(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            if sender.send((Instant::now() + delay, buffer[..length].to_vec())).await.is_err() {
                break;
            }
        }
    };
    let write = async move {
        while let Some((due, chunk)) = receiver.recv().await {
            sleep_until(due).await;
            if to.write_all(&chunk).await.is_err() {
                break;
            }
        }
    };
    tokio::join!(read, write);
}
