//! A frame: the encoding of one record in a journal.
//!
//! ```text
//! magic     u32   "SWJ1"
//! crc       u32   CRC-32 (IEEE) of everything after it
//! length    u32   of the body
//! sequence  u64   number of this frame; one more than the frame before it, across segments
//! synced    u64   frames below this number were durable when this one was written
//! kind      u8    kind of the record
//! version   u8    of the body's layout
//! body
//! ```
//!
//! `synced` distinguishes a torn write from a damaged disk. If a later frame says that an
//! unreadable frame was durable, acknowledged data has been lost. Otherwise the unreadable frame is
//! a torn write that was never acknowledged.

use engine::metadata::codec::{Field, Reader};
use memchr::memmem;

const MAGIC: u32 = u32::from_be_bytes(*b"SWJ1");
const HEADER_LEN: usize = 4 + 4 + 4 + 8 + 8 + 1 + 1;
/// The length of magic and checksum, which the checksum does not cover.
const UNCHECKED_LEN: usize = 8;

/// The encoding of one record in a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Frame<'a> {
    pub(super) sequence: u64,
    pub(super) synced: u64,
    pub(super) kind: u8,
    pub(super) version: u8,
    pub(super) body: &'a [u8],
}

impl<'a> Frame<'a> {
    /// Appends the frame to `out`.
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        let start = out.len();
        MAGIC.put(out);
        0u32.put(out);
        let length = u32::try_from(self.body.len()).expect("a batch of records is far below 4 GiB");
        length.put(out);
        self.sequence.put(out);
        self.synced.put(out);
        self.kind.put(out);
        self.version.put(out);
        out.extend_from_slice(self.body);
        let crc = crc32fast::hash(&out[start + UNCHECKED_LEN..]);
        out[start + 4..start + UNCHECKED_LEN].copy_from_slice(&crc.to_be_bytes());
    }

    /// Returns the frame at the start of `bytes`, or `None` if it is incomplete or damaged.
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut input = Reader::new(bytes);
        if u32::take(&mut input).ok()? != MAGIC {
            return None;
        }
        let crc = u32::take(&mut input).ok()?;
        let length = u32::take(&mut input).ok()? as usize;
        let sequence = u64::take(&mut input).ok()?;
        let synced = u64::take(&mut input).ok()?;
        let kind = u8::take(&mut input).ok()?;
        let version = u8::take(&mut input).ok()?;
        let body = input.bytes(length).ok()?;
        let checked = bytes.get(UNCHECKED_LEN..HEADER_LEN + length)?;
        let is_intact = crc32fast::hash(checked) == crc;
        is_intact.then_some(Self { sequence, synced, kind, version, body })
    }

    /// Returns the format version of these bytes, if it is newer than this release supports.
    pub(super) fn newer_layout(bytes: &[u8]) -> Option<char> {
        let [family @ .., ours] = MAGIC.to_be_bytes();
        let found = *bytes.strip_prefix(&family)?.first()?;
        (found > ours && found.is_ascii_alphanumeric()).then_some(char::from(found))
    }

    /// Returns the length in bytes.
    pub(super) fn len(&self) -> usize {
        HEADER_LEN + self.body.len()
    }

    /// Returns every valid frame that starts anywhere in `bytes`. Used to search the data after a
    /// damaged frame.
    pub(super) fn find_all(bytes: &'a [u8]) -> impl Iterator<Item = Self> {
        let magic = MAGIC.to_be_bytes();
        let magics = memmem::Finder::new(&magic).into_owned();
        // Frames may start anywhere, even within another one.
        let mut from = 0;
        let next = move || {
            let at = from + magics.find(&bytes[from..])?;
            from = at + 1;
            Some(at)
        };
        std::iter::from_fn(next).filter_map(|at| Self::read(&bytes[at..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_read_back_unless_a_bit_has_changed() {
        let frame = Frame { sequence: 9, synced: 8, kind: 2, version: 0, body: b"body" };
        let mut bytes = Vec::new();
        frame.put(&mut bytes);
        assert_eq!(Frame::read(&bytes), Some(frame));
        assert_eq!(bytes.len(), frame.len());
        for bit in 0..bytes.len() * 8 {
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Frame::read(&bytes), None, "bit {bit} changed");
            bytes[bit / 8] ^= 1 << (bit % 8);
        }
        for length in 0..bytes.len() {
            assert_eq!(Frame::read(&bytes[..length]), None);
        }
    }

    #[test]
    fn a_frame_is_found_after_arbitrary_bytes() {
        let frame = Frame { sequence: 9, synced: 8, kind: 2, version: 0, body: b"body" };
        let mut bytes = b"SWJ1 not a frame".to_vec();
        frame.put(&mut bytes);
        assert_eq!(Frame::find_all(&bytes).collect::<Vec<_>>(), [frame]);
    }
}
