//! Decompresses a small batch at once, with a reused context and buffer.
//!
//! This is a fast path for the data that clients send: a single frame with the usual options. It
//! accepts nothing that the streaming decoders ([`super::reader`]) refuse, and leaves everything
//! else to them, including all errors.
//!
//! The functions for the codecs write to the front of `out`, and return the number of bytes
//! written. They never read the other bytes of `out`, which may belong to another tenant.

use flate2::{Decompress, FlushDecompress, Status};
use twox_hash::XxHash32;
use zstd::zstd_safe::{self, DCtx, InBuffer, OutBuffer, ResetDirective};

use super::Compression;
use super::contexts::CodecContexts;
use super::lz4::{self, HAS_CONTENT_CHECKSUM, HAS_CONTENT_SIZE, UNCOMPRESSED};
use super::snappy::SnappyReader;

/// The maximum size of the output.
pub(super) const DECOMPRESSED_LEN_MAX: usize = 1 << 20;

/// The maximum size of the input. More would often overflow the buffer, which wastes the attempt,
/// and takes so long that a new context does not matter.
const COMPRESSED_LEN_MAX: usize = DECOMPRESSED_LEN_MAX / 8;

/// Returns the decompressed data, or `None` if `data` needs a streaming decoder: it is unusual,
/// damaged, large, or beyond `limit`.
pub(in crate::batch) fn decompress(
    codec: Compression,
    data: &[u8],
    limit: usize,
) -> Option<Vec<u8>> {
    if codec == Compression::None || data.len() > COMPRESSED_LEN_MAX {
        return None;
    }
    let mut contexts = CodecContexts::acquire()?;
    decompress_with(&mut contexts, codec, data, limit)
}

pub(super) fn decompress_with(
    contexts: &mut CodecContexts,
    codec: Compression,
    data: &[u8],
    limit: usize,
) -> Option<Vec<u8>> {
    if contexts.buffer.is_empty() {
        contexts.buffer = vec![0; DECOMPRESSED_LEN_MAX];
    }
    let out = front(&mut contexts.buffer, limit);
    let len = match codec {
        Compression::None => None,
        Compression::Gzip => gzip_member(
            contexts.gzip_decoder.get_or_insert_with(|| Decompress::new(false)),
            data,
            out,
        ),
        Compression::Snappy => snappy_blocks(data, out),
        Compression::Lz4 => lz4_frame(data, out),
        Compression::Zstd => {
            zstd_frame(contexts.zstd_decoder.get_or_insert_with(DCtx::create), data, out)
        }
    }?;
    Some(out.get(..len)?.to_vec())
}

/// Returns at most the first `len` bytes.
fn front(bytes: &mut [u8], len: usize) -> &mut [u8] {
    let len = len.min(bytes.len());
    bytes.split_at_mut(len).0
}

/// Decompresses one member whose header has none of the optional fields (RFC 1952).
fn gzip_member(decoder: &mut Decompress, data: &[u8], out: &mut [u8]) -> Option<usize> {
    let [0x1f, 0x8b, 8, 0, _, _, _, _, _, _, rest @ ..] = data else { return None };
    let (rest, declared_len) = rest.split_last_chunk::<4>()?;
    let (deflated, checksum) = rest.split_last_chunk::<4>()?;
    let out = out.get_mut(..u32::from_le_bytes(*declared_len) as usize)?;
    decoder.reset(false);
    let status = decoder.decompress(deflated, out, FlushDecompress::Finish).ok()?;
    let is_intact = status == Status::StreamEnd
        && decoder.total_in() == deflated.len() as u64
        && decoder.total_out() == out.len() as u64
        && crc32fast::hash(out) == u32::from_le_bytes(*checksum);
    is_intact.then_some(out.len())
}

fn snappy_blocks(data: &[u8], out: &mut [u8]) -> Option<usize> {
    let mut blocks = SnappyReader::new(data);
    let mut len = 0;
    while let Some(block) = blocks.take_compressed_block().ok()? {
        len += snap::raw::Decoder::new().decompress(block, out.get_mut(len..)?).ok()?;
    }
    Some(len)
}

/// Decompresses one frame of independent blocks without checksums of their own.
///
/// The library's decoder cannot be reused, and clears a buffer of the frame's maximum block size.
/// That is 4 MiB by default in Go, however small the batch is.
fn lz4_frame(data: &[u8], out: &mut [u8]) -> Option<usize> {
    /// The flags for version 1 with independent blocks.
    const REQUIRED_FLAGS: u8 = 0b0110_0000;

    let frame = data.strip_prefix(&lz4::MAGIC)?;
    let [flags, block_descriptor] = *frame.first_chunk::<2>()?;
    if flags & !(HAS_CONTENT_SIZE | HAS_CONTENT_CHECKSUM) != REQUIRED_FLAGS {
        return None;
    }
    let block_len_max: usize = match block_descriptor {
        0x40 => 64 << 10,
        0x50 => 256 << 10,
        0x60 => 1 << 20,
        0x70 => 4 << 20,
        _ => return None,
    };
    let descriptor_len = if flags & HAS_CONTENT_SIZE == 0 { 2 } else { 10 };
    let (descriptor, rest) = frame.split_at_checked(descriptor_len)?;
    let mut rest = rest.strip_prefix(&[(XxHash32::oneshot(0, descriptor) >> 8) as u8])?;

    let mut len = 0;
    loop {
        let size = u32::from_le_bytes(*rest.split_off(..4)?.first_chunk()?);
        if size == 0 {
            break;
        }
        let block = rest.split_off(..(size & !UNCOMPRESSED) as usize)?;
        if block.len() > block_len_max {
            return None;
        }
        let space = front(out.get_mut(len..)?, block_len_max);
        let written = if size & UNCOMPRESSED == 0 {
            lz4_flex::block::decompress_into(block, space).ok()?
        } else {
            space.get_mut(..block.len())?.copy_from_slice(block);
            block.len()
        };
        len += written;
    }

    if flags & HAS_CONTENT_SIZE != 0 && !descriptor.ends_with(&(len as u64).to_le_bytes()) {
        return None;
    }
    if flags & HAS_CONTENT_CHECKSUM != 0 {
        rest = rest.strip_prefix(&XxHash32::oneshot(0, out.get(..len)?).to_le_bytes())?;
    }
    rest.is_empty().then_some(len)
}

/// The largest window for which a reused decoder reserves memory, which every decoder should
/// support (RFC 8878). It only touches as much of it as the output takes.
pub(super) const ZSTD_WINDOW_LEN_MAX: u64 = 8 << 20;

/// Decompresses one frame that fits into its own window.
fn zstd_frame(decoder: &mut DCtx<'_>, data: &[u8], out: &mut [u8]) -> Option<usize> {
    let window_len = zstd_window_len(data).filter(|len| *len <= ZSTD_WINDOW_LEN_MAX)?;
    // Beyond the window, an invalid offset is only noticed if the decoder's buffer is small. The
    // result would then depend on the frames that the decoder has seen before.
    let out = front(out, window_len as usize);
    decoder.reset(ResetDirective::SessionOnly).ok()?;
    let mut input = InBuffer::around(data);
    let mut len = 0;
    loop {
        // With space for more than a block, zstd may take a shortcut that accepts oversized blocks,
        // which the decoders of consumers refuse.
        let space = front(out.get_mut(len..)?, zstd_safe::BLOCKSIZE_MAX as usize);
        let mut output = OutBuffer::around(space);
        let is_finished = decoder.decompress_stream(&mut output, &mut input).ok()? == 0;
        len += output.pos();
        if is_finished {
            return (input.pos() == data.len()).then_some(len);
        }
        // Either the frame is truncated, or `out` is full.
        if output.pos() == 0 {
            return None;
        }
    }
}

/// Returns the size of the window that a frame's header declares (RFC 8878, section 3.1.1.1).
fn zstd_window_len(data: &[u8]) -> Option<u64> {
    const SINGLE_SEGMENT: u8 = 0b10_0000;
    let header = data.strip_prefix(&zstd_safe::MAGICNUMBER.to_le_bytes())?;
    let [flags, window_descriptor] = *header.first_chunk::<2>()?;
    if flags & SINGLE_SEGMENT != 0 {
        return zstd_safe::get_frame_content_size(data).ok()?;
    }
    let base = 1u64 << (10 + (window_descriptor >> 3));
    Some(base + base / 8 * u64::from(window_descriptor & 0b111))
}
