//! A read buffer between the socket and TLS. rustls reads 4 KB at a time, and without a buffer each
//! read would be a system call.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use rustls::{ContentType, InvalidMessage};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// The buffer size. The buffer is freed when it is empty, so that idle connections need no memory.
const BUFFER_BYTES: usize = 64 << 10;

/// A stream with a read buffer.
#[derive(Debug)]
pub struct ReadAhead<S> {
    stream: S,
    read: BytesMut,
    /// True if the next byte must begin a TLS handshake.
    expects_hello: bool,
}

impl<S> ReadAhead<S> {
    /// Adds a read buffer to a stream.
    pub fn of(stream: S) -> Self {
        Self { stream, read: BytesMut::new(), expects_hello: false }
    }

    /// Adds a read buffer to a server's stream. If the client sends plain text, the first read
    /// fails, so that rustls sends no alert. Kafka's Java client would misread the alert as the
    /// length of a 352 MB response, and run out of memory.
    pub fn accepted(stream: S) -> Self {
        Self { expects_hello: true, ..Self::of(stream) }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadAhead<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, read, expects_hello } = self.get_mut();
        if read.is_empty() {
            let mut fresh = BytesMut::with_capacity(BUFFER_BYTES);
            ready!(pin!(stream.read_buf(&mut fresh)).poll(cx))?;
            let is_plain = |first: &u8| ContentType::from(*first) != ContentType::Handshake;
            if std::mem::take(expects_hello) && fresh.first().is_some_and(is_plain) {
                let error = rustls::Error::from(InvalidMessage::InvalidContentType);
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, error)));
            }
            *read = fresh;
        }
        let part = read.len().min(buffer.remaining());
        buffer.put_slice(&read[..part]);
        read.advance(part);
        if read.is_empty() {
            *read = BytesMut::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadAhead<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn small_reads_get_everything_in_order() {
        let sent: Vec<u8> = (0..200_000).map(|number| number as u8).collect();
        let mut stream = ReadAhead::of(&sent[..]);
        let mut read = Vec::new();
        let mut chunk = [0; 4096];
        loop {
            match stream.read(&mut chunk).await.expect("it is there") {
                0 => break,
                count => read.extend_from_slice(&chunk[..count]),
            }
        }
        assert_eq!(read, sent);
        assert_eq!(stream.read.capacity(), 0, "nothing is held");
    }
}
