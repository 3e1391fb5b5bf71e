//! An encoded message as a list of slices, to avoid copying large fields.
//!
//! A fetch response consists of a few dozen bytes of header and a megabyte of records that are
//! already in a log. The codec writes into a [`ChunkWriter`]. When it gets to a field that was
//! announced as *shared*, the writer keeps a slice of the field instead of a copy (measured: 1 MB
//! takes 2 µs instead of 50).

use std::collections::VecDeque;

use bytes::buf::UninitSlice;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::buf::ByteBufMut;

/// Shorter fields are copied, because an additional slice makes vectored writes more expensive than
/// a short copy.
const SHARE_LEN_MIN: usize = 1024;

/// The size from which a full slice is followed by a new one. A buffer that doubles would need up
/// to three times the message's size.
const SLICE_LEN: usize = 256 << 10;

/// An encoded message, in slices.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunks(Vec<Bytes>);

impl Chunks {
    /// Returns the slices in order.
    pub fn into_vec(self) -> Vec<Bytes> {
        self.0
    }

    /// Returns the slices in order.
    pub fn as_slice(&self) -> &[Bytes] {
        &self.0
    }

    /// Returns the total length of all slices.
    pub fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    /// Returns whether the message has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Joins the slices. Copies them, unless there is only one.
    pub fn into_bytes(mut self) -> Bytes {
        if self.0.len() == 1 {
            return self.0.pop().unwrap_or_default();
        }
        let mut joined = BytesMut::with_capacity(self.len());
        for chunk in self.0.iter() {
            joined.extend_from_slice(chunk);
        }
        joined.freeze()
    }
}

/// The output of the codec. Begins with space for the frame's length.
#[derive(Debug)]
pub struct ChunkWriter {
    /// The finished slices. The first one begins with the length, which is still zero.
    done: Vec<BytesMutOrShared>,
    done_len: usize,
    /// The slice that is being written.
    tail: BytesMut,
    /// The fields that can be kept as slices, in the order in which they will be written.
    shared: VecDeque<Bytes>,
}

#[derive(Debug)]
enum BytesMutOrShared {
    Written(BytesMut),
    Shared(Bytes),
}

impl ChunkWriter {
    /// Creates an empty frame. `shared` has the large fields of the message, in the order in which
    /// they will be written.
    pub(crate) fn new(mut shared: Vec<Bytes>) -> Self {
        shared.retain(|bytes| bytes.len() >= SHARE_LEN_MIN);
        let mut tail = BytesMut::with_capacity(256);
        tail.put_i32(0);
        Self { done: Vec::new(), done_len: 0, tail, shared: shared.into() }
    }

    /// Appends `bytes` as a slice, or copies them if they are short.
    pub(super) fn put_shared(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARE_LEN_MIN {
            return self.put_copy(bytes);
        }
        let written = self.tail.split();
        self.done_len += written.len() + bytes.len();
        self.done.push(BytesMutOrShared::Written(written));
        self.done.push(BytesMutOrShared::Shared(bytes.clone()));
    }

    #[inline]
    fn put_copy(&mut self, bytes: &[u8]) {
        if bytes.len() > self.tail.capacity() - self.tail.len() {
            self.ensure_capacity(bytes.len());
        }
        self.tail.extend_from_slice(bytes);
    }

    #[cold]
    fn ensure_capacity(&mut self, len_min: usize) {
        if self.tail.len() + len_min <= SLICE_LEN {
            return self.tail.reserve(len_min);
        }
        let full =
            std::mem::replace(&mut self.tail, BytesMut::with_capacity(len_min.max(SLICE_LEN)));
        self.done_len += full.len();
        self.done.push(BytesMutOrShared::Written(full));
    }

    /// Returns the frame with its length filled in; `None` if it is too long for the length field.
    pub(crate) fn finish(mut self) -> Option<Chunks> {
        let len = self.offset() - crate::frame::SIZE_LEN;
        let len = i32::try_from(len).ok()?.to_be_bytes();
        let first = match self.done.first_mut() {
            Some(BytesMutOrShared::Written(first)) => first,
            _ => &mut self.tail,
        };
        first.get_mut(..len.len())?.copy_from_slice(&len);
        let mut chunks: Vec<Bytes> = Vec::with_capacity(self.done.len() + 1);
        chunks.extend(self.done.into_iter().map(|chunk| match chunk {
            BytesMutOrShared::Written(written) => written.freeze(),
            BytesMutOrShared::Shared(shared) => shared,
        }));
        chunks.push(self.tail.freeze());
        chunks.retain(|chunk| !chunk.is_empty());
        Some(Chunks(chunks))
    }
}

#[expect(unsafe_code, reason = "bytes' trait for buffers is unsafe to implement")]
// SAFETY: the contract is about the spare capacity that `chunk_mut` returns and `advance_mut`
// commits. Both forward to `tail`, the `BytesMut` that is being written; `put_slice` only chooses
// between `tail` and a shared slice.
unsafe impl BufMut for ChunkWriter {
    fn remaining_mut(&self) -> usize {
        self.tail.remaining_mut()
    }

    unsafe fn advance_mut(&mut self, count: usize) {
        // SAFETY: forwarded; the caller has initialized `count` bytes of the buffer from
        // `chunk_mut`.
        unsafe { self.tail.advance_mut(count) }
    }

    fn chunk_mut(&mut self) -> &mut UninitSlice {
        self.tail.chunk_mut()
    }

    fn put_slice(&mut self, bytes: &[u8]) {
        let is_next = self.shared.front().is_some_and(|next| std::ptr::eq(&**next, bytes));
        if is_next && let Some(next) = self.shared.pop_front() {
            return self.put_shared(&next);
        }
        self.put_copy(bytes);
    }
}

impl ByteBufMut for ChunkWriter {
    fn offset(&self) -> usize {
        self.done_len + self.tail.len()
    }

    fn seek(&mut self, offset: usize) {
        let at = offset.checked_sub(self.done_len).expect("shared bytes are not overwritten");
        self.tail.resize(at, 0);
    }

    fn range(&mut self, range: std::ops::Range<usize>) -> &mut [u8] {
        let from = range.start.checked_sub(self.done_len);
        let written = from.and_then(|from| self.tail.get_mut(from..from + range.len()));
        written.expect("shared bytes are not overwritten")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_bytes_are_not_copied_and_stay_in_order() {
        let large = Bytes::from(vec![7; 4096]);
        let small = Bytes::from_static(b"small");
        let mut writer = ChunkWriter::new(vec![small.clone(), large.clone()]);
        writer.put_slice(b"before");
        writer.put_slice(&small);
        writer.put_slice(&large);
        writer.put_u8(9);
        assert_eq!(writer.offset(), 4 + 6 + 5 + 4096 + 1);
        let chunks = writer.finish().expect("short");
        assert!(chunks.as_slice().iter().any(|chunk| chunk.as_ptr() == large.as_ptr()));
        assert_eq!(chunks.as_slice().len(), 3);
        let joined = chunks.into_bytes();
        assert_eq!(joined[..4], (6i32 + 5 + 4096 + 1).to_be_bytes());
        assert_eq!(&joined[4..15], b"beforesmall");
        assert_eq!(joined.last(), Some(&9));
    }

    #[test]
    fn a_long_message_is_written_in_slices_that_do_not_grow() {
        let mut writer = ChunkWriter::new(Vec::new());
        let numbers: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_be_bytes).collect();
        for chunk in numbers.chunks(1001) {
            writer.put_slice(chunk);
        }
        let chunks = writer.finish().expect("short");
        assert!(chunks.as_slice().iter().all(|chunk| chunk.len() <= 2 * SLICE_LEN));
        assert!(chunks.into_bytes() == [4_000_000_i32.to_be_bytes().to_vec(), numbers].concat());
    }

    #[test]
    fn equal_bytes_elsewhere_are_not_mistaken_for_the_shared_ones() {
        let large = Bytes::from(vec![7; 4096]);
        let equal_copy = vec![7; 4096];
        let mut writer = ChunkWriter::new(vec![large]);
        writer.put_slice(&equal_copy);
        assert_eq!(writer.finish().expect("short").as_slice().len(), 1);
    }
}
