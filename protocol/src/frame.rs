//! Splits a stream into frames. A frame begins with a four-byte length.
//!
//! The declared length is not trusted. It is checked against a limit first, and then memory is
//! reserved according to the data that has arrived: a peer that declares a hundred megabytes and
//! sends ten bytes costs sixteen kilobytes. Once an eighth of a frame has arrived, space for the
//! rest is reserved at once. So the buffer for a one-megabyte frame is reallocated only twice, and
//! only a seventh of the frame's bytes are copied.
//!
//! If all frames taken from a decoder have been dropped, the next frame reuses their memory. Then
//! nothing is allocated or moved, and the pages are already mapped.
//!
//! [`FrameDecoder`] does no IO. The owner of the socket reads into [`FrameDecoder::space`] and
//! calls [`FrameDecoder::take`] until it returns `None`. Frames share the memory of the buffer and
//! are not copied.

use bytes::{Buf, Bytes, BytesMut};

/// The size of the length field before a frame.
pub const SIZE_LEN: usize = 4;
/// The space for the first read of a frame. A larger frame gets more space once this is full.
const INITIAL_CAPACITY: usize = 16 * 1024;
/// The maximum ratio of a frame's reserved space to the data that has arrived.
const GROWTH: usize = 8;
/// The size from which a frame gets no spare capacity.
const HUGE_LEN: usize = 8 << 20;

/// Limits on received frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameLimits {
    /// The maximum length of a frame in bytes, without its length field
    /// (`socket.request.max.bytes`).
    pub frame_len_max: usize,
}

impl Default for FrameLimits {
    /// Returns Kafka's default: 100 MiB.
    fn default() -> Self {
        Self { frame_len_max: 100 << 20 }
    }
}

/// The reason why a stream cannot be split into frames. The rest of the stream is then unusable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant describes its fields")]
pub enum FrameError {
    /// The length is negative.
    #[error("a frame declares {0} bytes")]
    Negative(i32),
    /// The length exceeds the limit.
    #[error("a frame declares {len} bytes; the limit is {limit}")]
    TooLong { len: usize, limit: usize },
    /// The stream begins with a TLS handshake: the peer expects encryption on this port.
    #[error("the peer speaks TLS; this listener does not")]
    Tls,
    /// The stream begins with an HTTP request.
    #[error("the peer speaks HTTP, not Kafka's protocol")]
    Http,
}

/// Splits a stream into frames.
#[derive(Debug)]
pub struct FrameDecoder {
    limits: FrameLimits,
    buffer: BytesMut,
    /// The space for the first read of a frame, in bytes.
    initial_capacity: usize,
}

impl FrameDecoder {
    /// Creates a decoder without allocating memory.
    pub fn new(limits: FrameLimits) -> Self {
        Self::with_initial_capacity(limits, INITIAL_CAPACITY)
    }

    /// Like [`Self::new`], with this many bytes of space for the first read of a frame.
    pub fn with_initial_capacity(limits: FrameLimits, initial_capacity: usize) -> Self {
        assert!(initial_capacity > 0, "a read needs space");
        Self { limits, buffer: BytesMut::new(), initial_capacity }
    }

    /// Changes the limits from the next frame on, for example after the peer has authenticated.
    pub fn set_limits(&mut self, limits: FrameLimits) {
        self.limits = limits;
    }

    /// Returns the buffer with spare capacity for the next read at its end. Only append to it.
    pub fn space(&mut self) -> &mut BytesMut {
        let have = self.buffer.len();
        let wanted = match self.announced() {
            Some(len) => (SIZE_LEN + len).saturating_sub(have),
            None => self.initial_capacity,
        };
        let capacity = wanted.clamp(1, self.initial_capacity.max(have * (GROWTH - 1)));
        // Reclaim the memory of earlier frames early, while there is little to move.
        if !self.buffer.try_reclaim(wanted.max(capacity)) {
            self.reserve(capacity, have + wanted);
        }
        &mut self.buffer
    }

    /// Reserves `more` bytes. The capacity at least doubles, but not beyond the `end` of a huge
    /// frame.
    fn reserve(&mut self, more: usize, end: usize) {
        let doubled = 2 * self.buffer.capacity();
        let grows = self.buffer.len() + more > self.buffer.capacity();
        if !grows || end < HUGE_LEN || doubled <= end {
            return self.buffer.reserve(more);
        }
        // A vector can grow by an exact amount, and without a copy.
        let mut bytes = Vec::from(std::mem::take(&mut self.buffer));
        bytes.reserve_exact(more.max(end - bytes.len()));
        self.buffer = Bytes::from(bytes).into();
    }

    /// Appends bytes that were read elsewhere.
    #[cfg(test)]
    fn feed(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Takes the next frame, without its length, if it is complete.
    pub fn take(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some(first) = self.buffer.first_chunk::<SIZE_LEN>() else { return Ok(None) };
        let announced = i32::from_be_bytes(*first);
        let len = usize::try_from(announced).map_err(|_| {
            self.detect_other_protocol(*first).unwrap_or(FrameError::Negative(announced))
        })?;
        let limit = self.limits.frame_len_max;
        if len > limit {
            return Err(self
                .detect_other_protocol(*first)
                .unwrap_or(FrameError::TooLong { len, limit }));
        }
        if self.buffer.len() - SIZE_LEN < len {
            return Ok(None);
        }
        self.buffer.advance(SIZE_LEN);
        Ok(Some(self.buffer.split_to(len).freeze()))
    }

    /// Frees the memory that holds no received data.
    pub fn shrink(&mut self) {
        self.buffer = BytesMut::from(&*self.buffer);
    }

    /// Returns the number of bytes that have arrived but have not been taken.
    pub fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// Returns the size of the memory that is reserved for received and expected data.
    pub fn reserved(&self) -> usize {
        self.buffer.capacity()
    }

    /// Returns the length of the frame that is arriving, if it is known and valid. Use it to budget
    /// memory.
    pub fn announced(&self) -> Option<usize> {
        let first = self.buffer.first_chunk::<SIZE_LEN>()?;
        usize::try_from(i32::from_be_bytes(*first))
            .ok()
            .filter(|len| *len <= self.limits.frame_len_max)
    }

    /// Recognizes other protocols by their first bytes, for a helpful log message.
    fn detect_other_protocol(&self, first: [u8; SIZE_LEN]) -> Option<FrameError> {
        match &first {
            [0x16, 0x03, 0x00..=0x04, _] => Some(FrameError::Tls),
            b"GET " | b"POST" | b"HEAD" | b"PUT " | b"OPTI" | b"DELE" | b"CONN" | b"PRI " => {
                Some(FrameError::Http)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn framed(frames: &[Vec<u8>]) -> Vec<u8> {
        let mut stream = Vec::new();
        for frame in frames {
            stream.extend_from_slice(&(frame.len() as i32).to_be_bytes());
            stream.extend_from_slice(frame);
        }
        stream
    }

    #[test]
    fn a_huge_frame_reserves_no_more_than_its_size() {
        let stream = framed(&[vec![7; HUGE_LEN + HUGE_LEN / 8]]);
        let mut decoder = FrameDecoder::new(FrameLimits::default());
        for chunk in stream.chunks(INITIAL_CAPACITY) {
            decoder.space().extend_from_slice(chunk);
            assert!(decoder.reserved() <= stream.len());
        }
        assert!(decoder.take().expect("a valid length").expect("a frame") == stream[SIZE_LEN..]);
    }

    proptest! {
        #[test]
        fn frames_are_reassembled_from_any_chunks(
            frames in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 1..8),
            chunk_lens in proptest::collection::vec(1usize..64, 1..200),
        ) {
            let stream = framed(&frames);
            let mut decoder = FrameDecoder::new(FrameLimits::default());
            let mut taken = Vec::new();
            let mut rest = stream.as_slice();
            for chunk_len in chunk_lens.iter().cycle() {
                if rest.is_empty() {
                    break;
                }
                let (now, later) = rest.split_at((*chunk_len).min(rest.len()));
                decoder.space().extend_from_slice(now);
                rest = later;
                while let Some(frame) = decoder.take().expect("the lengths are small") {
                    taken.push(frame.to_vec());
                }
            }
            prop_assert_eq!(taken, frames);
            prop_assert_eq!(decoder.buffered(), 0);
        }
    }

    #[test]
    fn memory_grows_with_received_and_not_with_announced_bytes() {
        let mut decoder = FrameDecoder::new(FrameLimits::default());
        decoder.feed(&(100i32 << 20).to_be_bytes());
        decoder.feed(b"ten bytes.");
        assert_eq!(decoder.take(), Ok(None));
        decoder.space();
        assert!(decoder.reserved() <= 2 * INITIAL_CAPACITY, "{}", decoder.reserved());
        decoder.feed(&[0; 100_000]);
        decoder.space();
        assert!(decoder.reserved() <= 100_014 * 2 * GROWTH, "{}", decoder.reserved());
        // The decoder never reserves more than the frame needs.
        let mut decoder = FrameDecoder::new(FrameLimits::default());
        decoder.feed(&20_000i32.to_be_bytes());
        decoder.feed(&[0; 19_000]);
        decoder.space();
        assert!(decoder.reserved() < 2 * 20_004, "{}", decoder.reserved());
    }

    #[test]
    fn a_second_large_frame_reuses_the_memory_of_the_first() {
        let mut decoder = FrameDecoder::new(FrameLimits::default());
        let stream = framed(&[vec![7; 1_000_000]]);
        let mut receive = |reads: &mut usize| {
            let mut rest = stream.as_slice();
            while !rest.is_empty() {
                let space = decoder.space();
                let capacity = (space.capacity() - space.len()).min(rest.len());
                let (now, later) = rest.split_at(capacity);
                space.extend_from_slice(now);
                rest = later;
                *reads += 1;
            }
            let frame = decoder.take().expect("it is short enough").expect("it is whole");
            frame.as_ptr()
        };
        let mut first_reads = 0;
        let mut second_reads = 0;
        let first = receive(&mut first_reads);
        assert_eq!(receive(&mut second_reads), first);
        assert_eq!((first_reads, second_reads), (3, 1), "reads that were needed");
    }

    #[test]
    fn lengths_out_of_bounds_are_refused_at_once() {
        let take = |first: [u8; 4]| {
            let mut decoder = FrameDecoder::new(FrameLimits { frame_len_max: 1000 });
            decoder.feed(&first);
            decoder.take()
        };
        assert_eq!(take([0xff; 4]), Err(FrameError::Negative(-1)));
        assert_eq!(
            take(1001i32.to_be_bytes()),
            Err(FrameError::TooLong { len: 1001, limit: 1000 })
        );
        assert_eq!(take(1000i32.to_be_bytes()), Ok(None));
        assert_eq!(take([0x16, 3, 1, 2]), Err(FrameError::Tls));
        assert_eq!(take(*b"GET "), Err(FrameError::Http));
    }

    #[test]
    fn an_empty_frame_is_valid() {
        let mut decoder = FrameDecoder::new(FrameLimits::default());
        decoder.feed(&[0; 4]);
        assert_eq!(decoder.take(), Ok(Some(Bytes::new())));
    }
}
