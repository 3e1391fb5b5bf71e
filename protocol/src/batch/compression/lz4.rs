//! Reads the first frame of lz4 data, as Java's reader does.
//!
//! The library's decoder differs from it. It rejects an empty uncompressed block, it reports an
//! empty compressed block as the end of the data, and it continues with the next frame if it is
//! read again. Two readers of a batch could then see different records.

use std::borrow::Cow;
use std::io::{self, Cursor, Read};

use lz4_flex::frame::FrameDecoder;

/// The first bytes of a frame.
pub(super) const MAGIC: [u8; 4] = 0x184d_2204_u32.to_le_bytes();
/// The flag for a checksum after each block.
const HAS_BLOCK_CHECKSUMS: u8 = 0b1_0000;
/// The flag for the decompressed size in the header.
pub(super) const HAS_CONTENT_SIZE: u8 = 0b1000;
/// The flag for a checksum after the end mark.
pub(super) const HAS_CONTENT_CHECKSUM: u8 = 0b100;
/// The bit of a block's size that marks it as uncompressed.
pub(super) const UNCOMPRESSED: u32 = 1 << 31;
/// The size of an empty uncompressed block, and its checksum, which only some frames have.
const EMPTY_BLOCK: [u8; 8] = [0, 0, 0, 0x80, 0x05, 0x5d, 0xcc, 0x02];

/// Decompresses one frame, and ignores the data after it.
pub(super) struct Lz4Reader<'a> {
    decoder: FrameDecoder<Cursor<Cow<'a, [u8]>>>,
}

impl<'a> Lz4Reader<'a> {
    /// Fails unless `data` begins with a complete frame.
    pub(super) fn new(data: &'a [u8]) -> io::Result<Self> {
        match first_frame(data) {
            Some(frame) => Ok(Self { decoder: FrameDecoder::new(Cursor::new(frame)) }),
            None => Err(io::Error::other("it does not begin with a complete frame")),
        }
    }
}

impl Read for Lz4Reader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if out.is_empty() {
            return Ok(0);
        }
        loop {
            // A read that returns nothing has consumed an empty block, or the end mark.
            let len = self.decoder.read(out)?;
            let input = self.decoder.get_ref();
            if len > 0 || input.position() == input.get_ref().len() as u64 {
                return Ok(len);
            }
        }
    }
}

/// Returns the first frame, whose end follows from the sizes of its blocks. A frame with empty
/// uncompressed blocks is copied without them. The decoder checks the rest, and refuses a frame
/// with a dictionary id.
fn first_frame(data: &[u8]) -> Option<Cow<'_, [u8]>> {
    let mut rest = data.strip_prefix(&MAGIC)?;
    let flags = *rest.first()?;
    let len_if = |flag: u8, len: usize| if flags & flag == 0 { 0 } else { len };

    // The flags, the block descriptor and the header's checksum take a byte each.
    rest = rest.get(3 + len_if(HAS_CONTENT_SIZE, 8)..)?;
    let mut copy = Vec::new();
    let mut copied_until = 0;
    loop {
        let block_start = data.len() - rest.len();
        let size = u32::from_le_bytes(*rest.split_off(..4)?.first_chunk()?);
        if size == 0 {
            break;
        }
        let block_len = (size & !UNCOMPRESSED) as usize;
        rest = rest.get(block_len + len_if(HAS_BLOCK_CHECKSUMS, 4)..)?;
        let block_end = data.len() - rest.len();
        if EMPTY_BLOCK.starts_with(&data[block_start..block_end]) {
            copy.extend_from_slice(&data[copied_until..block_start]);
            copied_until = block_end;
        }
    }
    rest = rest.get(len_if(HAS_CONTENT_CHECKSUM, 4)..)?;
    let uncopied = &data[copied_until..data.len() - rest.len()];
    if copied_until == 0 {
        return Some(Cow::Borrowed(uncopied));
    }
    copy.extend_from_slice(uncopied);
    Some(Cow::Owned(copy))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use lz4_flex::frame::{BlockMode, FrameEncoder, FrameInfo};

    use super::super::{Compression, compress, decompress, recompress};

    const RECORDS: &[u8] = b"records\0";

    /// Returns a frame for each combination of the optional parts.
    fn frames() -> Vec<Vec<u8>> {
        let mut frames = Vec::new();
        for parts in 0..16 {
            let frame_info = FrameInfo::new()
                .block_checksums(parts & 1 != 0)
                .content_checksum(parts & 2 != 0)
                .content_size((parts & 4 != 0).then_some(RECORDS.len() as u64))
                .block_mode(if parts & 8 != 0 {
                    BlockMode::Linked
                } else {
                    BlockMode::Independent
                });
            let mut encoder = FrameEncoder::with_frame_info(frame_info, Vec::new());
            encoder.write_all(RECORDS).expect("it compresses");
            // Otherwise, every frame would get a content size.
            encoder.flush().expect("it compresses");
            frames.push(encoder.finish().expect("it compresses"));
        }
        frames
    }

    /// Asserts that `data` has these contents, also after a conversion to each codec.
    #[track_caller]
    fn assert_contents(data: &[u8], expected: &[u8]) {
        let contents = decompress(Compression::Lz4, &data.to_vec().into(), 1000);
        assert_eq!(contents.as_deref(), Ok(expected), "{data:?}");
        for codec in Compression::ALL {
            let converted = recompress(Compression::Lz4, data, (codec, None), 1000);
            let contents = decompress(codec, &converted.expect("it converts").into(), 1000);
            assert_eq!(contents.as_deref(), Ok(expected), "{codec:?} from {data:?}");
        }
    }

    /// Regression: the cleaner took such a batch for damage, and a topic with snappy stored the
    /// contents of the second frame without validating them.
    #[test]
    fn data_after_the_first_frame_is_ignored() {
        for frame in frames() {
            for rest in [frame.as_slice(), &[], &[0; 8], b"junk"] {
                assert_contents(&[frame.as_slice(), rest].concat(), RECORDS);
            }
        }
    }

    #[test]
    fn an_empty_block_does_not_end_the_frame() {
        let frame = compress(Compression::Lz4, None, RECORDS).expect("it compresses");
        let (header, rest) = frame.split_at(7);
        let (block, end_mark) = rest.split_at(rest.len() - 4);
        let empty_blocks: [&[u8]; 2] = [&[0, 0, 0, 0x80], &[1, 0, 0, 0, 0]];
        for empty in empty_blocks {
            let data = [header, empty, block, empty, block, empty, end_mark].concat();
            assert_contents(&data, &RECORDS.repeat(2));
        }
    }

    #[test]
    fn the_checksum_of_an_empty_block_is_verified() {
        let frame_info = FrameInfo::new().block_checksums(true);
        let mut encoder = FrameEncoder::with_frame_info(frame_info, Vec::new());
        encoder.write_all(RECORDS).expect("it compresses");
        encoder.flush().expect("it compresses");
        let frame = encoder.finish().expect("it compresses");
        let (header, blocks) = frame.split_at(7);
        let with_checksum =
            |checksum: u32| [header, &[0, 0, 0, 0x80], &checksum.to_le_bytes(), blocks].concat();

        let checksum = twox_hash::XxHash32::oneshot(0, &[]);
        assert_contents(&with_checksum(checksum), RECORDS);
        assert!(decompress(Compression::Lz4, &with_checksum(checksum + 1).into(), 1000).is_err());
    }

    /// Regression: records end with a zero, which was taken for the first byte of the end mark.
    #[test]
    fn a_truncated_frame_is_refused() {
        for frame in frames() {
            for len in 0..frame.len() {
                let truncated = frame[..len].to_vec().into();
                assert!(decompress(Compression::Lz4, &truncated, 1000).is_err(), "{truncated:?}");
            }
        }
    }
}
