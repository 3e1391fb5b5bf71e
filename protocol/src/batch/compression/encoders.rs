//! Compresses a whole input with a reused encoder of gzip or zstd.

use std::io;

use flate2::{Compress, FlushCompress, Status};
use zstd::zstd_safe::{self, CCtx, CParameter, ResetDirective};

/// Compresses `data` with the encoder in `kept` if it has this level, or else with a new one.
/// Leaves the encoder there, unless it has failed.
pub(super) fn compress_gzip(
    kept: &mut Option<(flate2::Compression, Compress)>,
    level: Option<i32>,
    data: &[u8],
) -> io::Result<Vec<u8>> {
    const WINDOW_BITS: u8 = 15;
    let level = gzip_level(level);
    let mut encoder = match kept.take() {
        Some((kept_level, mut encoder)) if kept_level == level => {
            encoder.reset();
            encoder
        }
        _ => Compress::new_gzip(level, WINDOW_BITS),
    };
    let mut out = Vec::new();
    loop {
        // The encoder only fills the spare capacity.
        out.reserve(data.len() / 2 + 512);
        let rest = data.get(encoder.total_in() as usize..).unwrap_or_default();
        let status = encoder.compress_vec(rest, &mut out, FlushCompress::Finish);
        if status.map_err(io::Error::other)? == Status::StreamEnd {
            *kept = Some((level, encoder));
            return Ok(out);
        }
    }
}

/// Returns this level of gzip, or the default if it is not one.
pub(super) fn gzip_level(level: Option<i32>) -> flate2::Compression {
    match level {
        Some(level @ 0..=9) => flate2::Compression::new(level.unsigned_abs()),
        _ => flate2::Compression::default(),
    }
}

/// The highest level of zstd whose tables are small by default.
const ZSTD_SMALL_LEVEL_MAX: i32 = 9;
/// The sizes of the tables for higher levels, as powers of two: about 16 MB in total. Level 22
/// would take 640 MB for input of any size.
const ZSTD_LIMITS: [CParameter; 3] =
    [CParameter::WindowLog(21), CParameter::HashLog(20), CParameter::ChainLog(21)];

/// The maximum size of a zstd encoder that is kept. The default level needs less for any input.
const ZSTD_KEPT_ENCODER_LEN_MAX: usize = 2 << 20;

/// Compresses `data` with the encoder in `kept`, or with a new one. Leaves the encoder there,
/// unless it has failed or is large.
///
/// Unlike a stream, this tells zstd the size of the input. It then initializes smaller tables, and
/// stores the size in the frame, so that readers allocate no more memory than they need.
pub(super) fn compress_zstd(
    kept: &mut Option<CCtx<'static>>,
    level: Option<i32>,
    data: &[u8],
) -> io::Result<Vec<u8>> {
    let mut encoder = kept.take().unwrap_or_default();
    configure_zstd(&mut encoder, level)?;
    let mut out: Vec<u8> = Vec::with_capacity(zstd_safe::compress_bound(data.len()));
    encoder.compress2(&mut out, data).map_err(zstd_error)?;
    if encoder.sizeof() <= ZSTD_KEPT_ENCODER_LEN_MAX {
        *kept = Some(encoder);
    }
    Ok(out)
}

/// Prepares an encoder for a new frame at this level.
pub(super) fn configure_zstd(encoder: &mut CCtx<'_>, level: Option<i32>) -> io::Result<()> {
    let level = level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL);
    encoder.reset(ResetDirective::SessionAndParameters).map_err(zstd_error)?;
    encoder.set_parameter(CParameter::CompressionLevel(level)).map_err(zstd_error)?;
    if level > ZSTD_SMALL_LEVEL_MAX {
        for limit in ZSTD_LIMITS {
            encoder.set_parameter(limit).map_err(zstd_error)?;
        }
    }
    Ok(())
}

fn zstd_error(code: usize) -> io::Error {
    io::Error::other(zstd_safe::get_error_name(code))
}
