//! Compression of records with gzip, snappy, lz4 and zstd, in the formats that Kafka's clients use.
//!
//! - **gzip**: one or more consecutive members.
//! - **snappy**: Java clients use the format of the xerial library (a header, then blocks with
//!   their lengths), and librdkafka sends a single raw block. This module reads both. It writes the
//!   xerial format, which every client supports.
//! - **lz4**: the frame format. It is written with independent 64 KB blocks and without a content
//!   size, because Java's reader supports nothing else.
//! - **zstd**: frames, since Produce 7 and Fetch 10 (KIP-110).
//!
//! A few kilobytes can decompress to terabytes. So decompression always has a limit, and memory
//! only grows with the actual output, never with the size that a header declares.
//!
//! Most batches are small, and cost less than the creation of a codec's context. They are processed
//! at once, with contexts from a bounded pool. Large batches are streamed, with a new context.

mod contexts;
mod encoders;
mod lz4;
pub(super) mod one_shot;
mod snappy;

use std::cell::Cell;
use std::io::{self, Read, Write};

use bytes::Bytes;
use zstd::zstd_safe::CCtx;

use self::contexts::CodecContexts;
use self::encoders::{compress_gzip, compress_zstd, configure_zstd, gzip_level};
use self::lz4::Lz4Reader;
use self::snappy::{SnappyReader, compress_snappy};

/// The compression of a batch's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// A high compression ratio, but slow.
    Gzip,
    /// Fast, with a low compression ratio.
    Snappy,
    /// Fast, with the fastest decompression.
    Lz4,
    /// Fast, with a high compression ratio (KIP-110).
    Zstd,
}

impl Compression {
    /// All codecs.
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// Returns the codec with this number in a batch's attributes.
    pub const fn from_bits(bits: i16) -> Option<Self> {
        match bits {
            0 => Some(Self::None),
            1 => Some(Self::Gzip),
            2 => Some(Self::Snappy),
            3 => Some(Self::Lz4),
            4 => Some(Self::Zstd),
            _ => None,
        }
    }

    /// Returns the number of the codec in a batch's attributes.
    pub const fn bits(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Gzip => 1,
            Self::Snappy => 2,
            Self::Lz4 => 3,
            Self::Zstd => 4,
        }
    }

    /// Returns the name of the codec in Kafka's configuration (`compression.type`).
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }

    /// Returns the codec with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.name() == name)
    }
}

/// The reason why data cannot be compressed or decompressed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompressionError {
    /// The data is damaged.
    #[error("the {codec} data is damaged: {problem}", codec = codec.name())]
    Damaged {
        /// The codec.
        codec: Compression,
        /// The codec's error message.
        problem: String,
    },
    /// The decompressed data exceeds the limit.
    #[error("the {codec} data decompresses to more than {limit} bytes", codec = codec.name())]
    TooLarge {
        /// The codec.
        codec: Compression,
        /// The limit in bytes.
        limit: usize,
    },
}

/// Compresses `data`. `level` is in the codec's own scale. `None` is its default (gzip 6, zstd 3).
/// Snappy has no levels.
pub fn compress(
    codec: Compression,
    level: Option<i32>,
    mut data: &[u8],
) -> Result<Vec<u8>, CompressionError> {
    let compressed = match codec {
        Compression::Gzip => {
            CodecContexts::with(|kept| compress_gzip(&mut kept.gzip_encoder, level, data))
        }
        Compression::Zstd => {
            CodecContexts::with(|kept| compress_zstd(&mut kept.zstd_encoder, level, data))
        }
        codec => {
            let out = Vec::with_capacity(data.len() / 2);
            compress_stream(codec, level, &mut data, out)
        }
    };
    compressed.map_err(|error| damaged(codec, error))
}

/// Decompresses `data` and compresses it again with `codec` and `level`, incrementally. Fails if
/// the output exceeds `limit` bytes. Memory does not grow with the decompressed size of `data`.
pub fn recompress(
    from: Compression,
    data: &[u8],
    (codec, level): (Compression, Option<i32>),
    limit: usize,
) -> Result<Vec<u8>, CompressionError> {
    // These encoders are expensive to create, and only those for whole inputs are reused.
    if from == Compression::None && matches!(codec, Compression::Gzip | Compression::Zstd) {
        let compressed = compress(codec, level, data)?;
        if compressed.len() > limit {
            return Err(CompressionError::TooLarge { codec, limit });
        }
        return Ok(compressed);
    }
    let mut input = reader(from, data).map_err(|error| damaged(from, error))?;
    let is_full = Cell::new(false);
    let out = Bounded { out: Vec::new(), limit, is_full: &is_full };
    match compress_stream(codec, level, &mut input, out) {
        Ok(bounded) => Ok(bounded.out),
        Err(_) if is_full.get() => Err(CompressionError::TooLarge { codec, limit }),
        Err(error) => Err(damaged(from, error)),
    }
}

/// Accepts up to `limit` bytes.
struct Bounded<'a> {
    out: Vec<u8>,
    limit: usize,
    /// Set when the limit has been exceeded.
    is_full: &'a Cell<bool>,
}

impl Write for Bounded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() > self.limit - self.out.len() {
            self.is_full.set(true);
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.out.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decompresses `data` to at most `limit` bytes. Uncompressed data is returned without copying it.
pub fn decompress(
    codec: Compression,
    data: &Bytes,
    limit: usize,
) -> Result<Bytes, CompressionError> {
    if codec == Compression::None {
        return if data.len() > limit {
            Err(CompressionError::TooLarge { codec, limit })
        } else {
            Ok(data.clone())
        };
    }
    if let Some(decompressed) = one_shot::decompress(codec, data, limit) {
        return Ok(decompressed.into());
    }
    check_blocks(codec, data, limit)?;
    let failed = |error: io::Error| damaged(codec, error);
    // Read one byte more than allowed, to tell whether the data is too large.
    let mut input = reader(codec, data).map_err(failed)?.take((limit as u64).saturating_add(1));
    let mut out = Vec::with_capacity(data.len().saturating_mul(3).min(limit).min(1 << 20));
    input.by_ref().take(GROWN_LEN_MAX).read_to_end(&mut out).map_err(failed)?;
    let mut len = out.len() as u64;
    if len == GROWN_LEN_MAX {
        len += io::copy(&mut input, &mut io::sink()).map_err(failed)?;
    }
    drop(input);
    if len > limit as u64 {
        return Err(CompressionError::TooLarge { codec, limit });
    }
    if len > out.len() as u64 {
        out = vec![0; len as usize];
        reader(codec, data).and_then(|mut again| again.read_exact(&mut out)).map_err(failed)?;
    }
    Ok(out.into())
}

/// The size up to which a buffer grows with the output. Larger output is measured first, because a
/// growing buffer takes up to three times the memory, even for data that then exceeds the limit.
const GROWN_LEN_MAX: u64 = 15 << 20;

/// Fails if a single block exceeds `limit`. Snappy's blocks can have any size, and are decompressed
/// whole.
pub(super) fn check_blocks(
    codec: Compression,
    data: &[u8],
    limit: usize,
) -> Result<(), CompressionError> {
    let len_max = |compressed: &[u8]| compressed.len().saturating_mul(SnappyReader::EXPANSION_MAX);
    if codec != Compression::Snappy || len_max(data) <= limit {
        return Ok(());
    }
    // The reader reports damaged blocks.
    let mut blocks = SnappyReader::new(data);
    while let Ok(Some(compressed)) = blocks.take_compressed_block() {
        if snap::raw::decompress_len(compressed)
            .is_ok_and(|len| len > limit && len <= len_max(compressed))
        {
            return Err(CompressionError::TooLarge { codec, limit });
        }
    }
    Ok(())
}

/// Returns a reader that decompresses `data` incrementally, and needs little memory.
pub fn reader<'a>(codec: Compression, data: &'a [u8]) -> io::Result<Box<dyn Read + 'a>> {
    Ok(match codec {
        Compression::None => Box::new(data),
        Compression::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(data)),
        Compression::Snappy => Box::new(SnappyReader::new(data)),
        Compression::Lz4 => Box::new(Lz4Reader::new(data)?),
        Compression::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(data)?),
    })
}

pub(super) fn damaged(codec: Compression, error: impl std::fmt::Display) -> CompressionError {
    CompressionError::Damaged { codec, problem: error.to_string() }
}

fn compress_stream<W: Write>(
    codec: Compression,
    level: Option<i32>,
    input: &mut impl Read,
    mut out: W,
) -> io::Result<W> {
    match codec {
        Compression::None => io::copy(input, &mut out).map(|_| out),
        Compression::Gzip => {
            let mut encoder = flate2::write::GzEncoder::new(out, gzip_level(level));
            io::copy(input, &mut encoder)?;
            encoder.finish()
        }
        Compression::Snappy => compress_snappy(input, out),
        Compression::Lz4 => {
            use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
            let frame_info =
                FrameInfo::new().block_mode(BlockMode::Independent).block_size(BlockSize::Max64KB);
            let mut encoder = FrameEncoder::with_frame_info(frame_info, out);
            io::copy(input, &mut encoder)?;
            // Otherwise, the header of a single block gets a content size, which Kafka's clients
            // before 0.10 reject (KIP-57).
            encoder.flush()?;
            Ok(encoder.finish()?)
        }
        Compression::Zstd => {
            let mut context = CCtx::create();
            configure_zstd(&mut context, level)?;
            let mut encoder = zstd::stream::Encoder::with_context(out, &mut context);
            io::copy(input, &mut encoder)?;
            encoder.finish()
        }
    }
}

#[cfg(test)]
mod reuse_tests;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const CODECS: [Compression; 4] =
        [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn compressed_data_decompresses_to_the_original(
            data in proptest::collection::vec(any::<u8>(), 0..1000), repeats in 1usize..200,
        ) {
            let data = data.repeat(repeats);
            for codec in Compression::ALL {
                let compressed = compress(codec, None, &data).expect("it can be compressed");
                let decompressed = decompress(codec, &compressed.into(), data.len());
                prop_assert_eq!(decompressed.as_deref(), Ok(data.as_slice()), "{:?}", codec);
            }
        }

        #[test]
        fn damaged_data_never_causes_a_panic(
            flips in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..6),
        ) {
            let data = b"a log line that repeats itself, ".repeat(50);
            for codec in CODECS {
                let mut compressed = compress(codec, None, &data).expect("it can be compressed");
                for (at, byte) in &flips {
                    let at = at % compressed.len();
                    compressed[at] ^= byte;
                }
                let _ = decompress(codec, &compressed.into(), 1 << 20);
            }
        }
    }

    #[test]
    fn large_output_takes_no_more_memory_than_its_size() {
        let mut data = vec![0; 17 << 20];
        data.push(1);
        let compressed = compress(Compression::Zstd, None, &data).expect("it compresses");
        let decompressed =
            decompress(Compression::Zstd, &compressed.into(), data.len()).expect("it fits");
        let decompressed = Vec::from(decompressed);
        assert_eq!(decompressed.capacity(), data.len());
        assert!(decompressed.eq(&data));
    }

    #[test]
    fn a_snappy_block_beyond_the_limit_is_refused_before_it_is_decompressed() {
        let mut block = snap::raw::Encoder::new().compress_vec(&[0; 4096]).expect("it compresses");
        // Decompression would notice this damage.
        block.push(0xff);
        let refused = CompressionError::TooLarge { codec: Compression::Snappy, limit: 1000 };
        assert_eq!(decompress(Compression::Snappy, &block.into(), 1000), Err(refused));
    }

    #[test]
    fn decompression_stops_at_the_limit() {
        let data = vec![0; 8 << 20];
        for codec in CODECS {
            let compressed: Bytes =
                compress(codec, None, &data).expect("it can be compressed").into();
            let limit = data.len() - 1;
            assert_eq!(
                decompress(codec, &compressed, limit),
                Err(CompressionError::TooLarge { codec, limit })
            );
            assert!(decompress(codec, &compressed, data.len()).is_ok());
        }
    }

    #[test]
    fn recompressed_data_is_equal_and_within_the_limit() {
        let data = b"a log line that repeats itself, ".repeat(5000);
        for (from, to) in Compression::ALL.iter().flat_map(|from| CODECS.map(|to| (*from, to))) {
            let compressed = compress(from, None, &data).expect("it can be compressed");
            let again = recompress(from, &compressed, (to, Some(1)), data.len()).expect("it fits");
            let limit = again.len();
            assert_eq!(recompress(from, &compressed, (to, Some(1)), limit), Ok(again.clone()));
            let too_large = CompressionError::TooLarge { codec: to, limit: limit - 1 };
            assert_eq!(recompress(from, &compressed, (to, Some(1)), limit - 1), Err(too_large));
            assert_eq!(decompress(to, &again.into(), data.len()).as_deref(), Ok(&data[..]));
        }
    }

    #[test]
    fn a_raw_snappy_block_as_librdkafka_sends_it_is_read() {
        let data = b"raw snappy raw snappy raw snappy".repeat(10);
        let compressed =
            snap::raw::Encoder::new().compress_vec(&data).expect("it can be compressed");
        let decompressed = decompress(Compression::Snappy, &compressed.into(), 1 << 20);
        assert_eq!(decompressed.as_deref(), Ok(data.as_slice()));
    }

    #[test]
    fn a_snappy_block_that_declares_gigabytes_is_rejected_without_allocating() {
        // The preamble declares 2^32 − 1 bytes, but no data follows.
        let bad_length = Bytes::from_static(&[0xff, 0xff, 0xff, 0xff, 0x0f]);
        assert!(matches!(
            decompress(Compression::Snappy, &bad_length, usize::MAX),
            Err(CompressionError::Damaged { codec: Compression::Snappy, .. })
        ));
    }

    #[test]
    fn codecs_round_trip_by_name_and_bits() {
        for codec in Compression::ALL {
            assert_eq!(Compression::from_bits(codec.bits()), Some(codec));
            assert_eq!(Compression::from_name(codec.name()), Some(codec));
        }
        assert_eq!(Compression::from_bits(5), None);
    }
}
