//! The outbox: response bytes on their way to one client.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::AsyncWrite;

use crate::scheduling::OversizePermit;

/// The maximum number of slices in one vectored write. More would not be faster: the kernel copies
/// them one by one.
const SLICES_PER_WRITE: usize = 32;

/// The memory of even the smallest response: its buffer, and its entry in the queue.
const CHUNK_BYTES_MIN: usize = 384;

/// The capacity that an empty outbox keeps, in chunks. This memory has no reservation.
const IDLE_CAPACITY: usize = 32;

/// Chunks in the order in which they are sent. Large ones are slices of the log itself, unless the
/// client is slow.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    chunks: VecDeque<Bytes>,
    /// The sum of the chunks' lengths.
    bytes: usize,
    /// The bytes of the first chunk that have been sent. They are freed only with the rest of it.
    sent_of_first: usize,
    /// The number of chunks at the front that have been copied to the heap.
    detached: usize,
    /// True if the stream may still buffer some of the written bytes, as TLS does.
    needs_flush: bool,
    /// The permits of responses beyond the headroom, each with the bytes up to the end of its
    /// response.
    permits: Vec<(usize, OversizePermit)>,
}

impl Outbox {
    pub(super) fn push(&mut self, chunk: Bytes) {
        if !chunk.is_empty() {
            self.bytes += chunk.len();
            self.chunks.push_back(chunk);
        }
    }

    /// Keeps a permit until everything that has been pushed is sent.
    pub(super) fn hold(&mut self, permit: OversizePermit) {
        if self.bytes > 0 {
            self.permits.push((self.bytes, permit));
        }
    }

    /// Returns the permits of the unsent responses.
    pub(super) fn permits(&self) -> impl Iterator<Item = &OversizePermit> {
        self.permits.iter().map(|(_, permit)| permit)
    }

    /// Returns the number of bytes that have not been sent yet.
    pub(super) fn len(&self) -> usize {
        self.bytes
    }

    /// Returns the memory that the chunks keep alive.
    pub(super) fn held_bytes(&self) -> usize {
        (self.bytes + self.sent_of_first).max(self.chunks.len() * CHUNK_BYTES_MIN)
    }

    /// Copies the chunks to the heap, so that they keep no file of a log alive.
    pub(super) fn detach(&mut self) {
        if self.detached == 0 {
            self.sent_of_first = 0;
        }
        for chunk in self.chunks.iter_mut().skip(self.detached) {
            *chunk = Bytes::copy_from_slice(chunk);
        }
        self.detached = self.chunks.len();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Writes until nothing is left.
    pub(super) fn poll_flush<S: AsyncWrite + Unpin>(
        &mut self,
        stream: &mut S,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while !self.chunks.is_empty() {
            let written = ready!(self.poll_write(Pin::new(&mut *stream), cx))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.advance(written);
            self.needs_flush = true;
        }
        if self.needs_flush {
            ready!(Pin::new(stream).poll_flush(cx))?;
            self.needs_flush = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the first chunks, and returns the number of bytes that the stream has accepted.
    fn poll_write<S: AsyncWrite>(
        &self,
        stream: Pin<&mut S>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        // This becomes `send`, which unlike `writev` does not pass through the kernel's file layer.
        if self.chunks.len() == 1 {
            return stream.poll_write(cx, &self.chunks[0]);
        }
        let mut slices = [IoSlice::new(&[]); SLICES_PER_WRITE];
        for (slice, chunk) in slices.iter_mut().zip(&self.chunks) {
            *slice = IoSlice::new(chunk);
        }
        let count = self.chunks.len().min(SLICES_PER_WRITE);
        stream.poll_write_vectored(cx, &slices[..count])
    }

    fn advance(&mut self, mut written: usize) {
        self.bytes -= written;
        self.permits.retain_mut(|(unsent, _)| {
            *unsent = unsent.saturating_sub(written);
            *unsent > 0
        });
        while let Some(front) = self.chunks.front_mut() {
            if written < front.len() {
                front.advance(written);
                self.sent_of_first += written;
                return;
            }
            written -= front.len();
            self.chunks.pop_front();
            self.sent_of_first = 0;
            self.detached = self.detached.saturating_sub(1);
        }
        assert_eq!(written, 0, "the socket wrote more than it was given");
        self.chunks.shrink_to(IDLE_CAPACITY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_write_leaves_the_rest_in_order() {
        let mut outbox = Outbox::default();
        outbox.push(Bytes::from_static(b"abc"));
        outbox.push(Bytes::new());
        outbox.push(Bytes::from_static(b"defg"));
        outbox.advance(5);
        assert_eq!(outbox.len(), 2);
        assert_eq!(outbox.chunks, [Bytes::from_static(b"fg")]);
    }
}
