//! A TLS stream that is read one record at a time.
//!
//! Each read from rustls first fills the whole buffer with zeros. For a large request, the buffer
//! would be cleared again for each 16 KB TLS record. In measurements, that took twice as long as
//! all other work.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The maximum length of a record (RFC 8446, section 5.1).
const RECORD: usize = 16 << 10;

/// Reads at most as many bytes as a record can hold.
pub fn poll_read_record<S: AsyncRead + ?Sized>(
    stream: Pin<&mut S>,
    cx: &mut Context<'_>,
    buffer: &mut ReadBuf<'_>,
) -> Poll<io::Result<()>> {
    let limit = buffer.remaining().min(RECORD);
    let mut part = ReadBuf::new(buffer.initialize_unfilled_to(limit));
    ready!(stream.poll_read(cx, &mut part))?;
    let read = part.filled().len();
    buffer.advance(read);
    Poll::Ready(Ok(()))
}

/// A stream that is read one record at a time.
pub(super) struct Records<S>(pub(super) S);

impl<S: AsyncRead + Unpin> AsyncRead for Records<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        poll_read_record(Pin::new(&mut self.0), cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Records<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn data_is_read_one_record_at_a_time() {
        let sent = vec![7; 3 * RECORD + 5];
        let mut stream = Records(&sent[..]);
        let mut read = Vec::with_capacity(1 << 20);
        assert_eq!(stream.read_buf(&mut read).await.expect("it is there"), RECORD);
        stream.read_to_end(&mut read).await.expect("it is there");
        assert_eq!(read, sent);
    }
}
