//! Connectors, which open the byte streams of connections.

use std::fmt;
use std::io;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::address::Address;

/// Opens streams to brokers.
pub trait Connector: fmt::Debug + Send + Sync {
    /// Opens a stream to this address. Dropping the future cancels the attempt.
    ///
    /// Users see the error as the reason why the broker is unreachable.
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>>;

    /// Returns when the peer's certificate expires, as the time since 1970, or `None` if there is
    /// none.
    fn certificate_expiry(&self, _: &Address) -> BoxFuture<'static, Option<Duration>> {
        async { None }.boxed()
    }
}

/// A bidirectional stream of bytes. It closes when both halves are dropped.
pub struct Stream {
    pub(crate) reader: Box<dyn AsyncRead + Send + Unpin>,
    pub(crate) writer: Box<dyn AsyncWrite + Send + Unpin>,
}

impl Stream {
    /// Wraps an async stream, such as one end of [`tokio::io::duplex`].
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self { reader: Box::new(reader), writer: Box::new(writer) }
    }
}

impl From<TcpStream> for Stream {
    fn from(stream: TcpStream) -> Self {
        let (reader, writer) = stream.into_split();
        Self { reader: Box::new(reader), writer: Box::new(writer) }
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").finish_non_exhaustive()
    }
}

/// Connects by TCP to the first of the host's addresses that answers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Connector for Tcp {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        let Address { host, port } = address.clone();
        async move {
            let stream = TcpStream::connect((host, port)).await?;
            // Each request is written at once: waiting for more bytes would only add latency.
            stream.set_nodelay(true)?;
            Ok(stream.into())
        }
        .boxed()
    }
}
