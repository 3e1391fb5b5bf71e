//! Tests that reused contexts behave like new ones, and stay small.

use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};

use super::one_shot::{DECOMPRESSED_LEN_MAX, ZSTD_WINDOW_LEN_MAX, decompress_with};
use super::*;

fn events(count: usize) -> Vec<u8> {
    let event = |at: usize| format!(r#"{{"id":{},"level":"info","path":"/orders"}}"#, at * 7919);
    (0..count).flat_map(|at| event(at).into_bytes()).collect()
}

/// Returns `data` in the formats that clients send.
fn encodings(data: &[u8]) -> Vec<(Compression, Vec<u8>)> {
    let mut encodings = Vec::new();
    for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        encodings.push((codec, compress(codec, None, data).expect("it compresses")));
    }
    let raw_block = snap::raw::Encoder::new().compress_vec(data).expect("it compresses");
    encodings.push((Compression::Snappy, raw_block));
    let without_size = zstd::encode_all(data, 3).expect("it compresses");
    encodings.push((Compression::Zstd, without_size));
    let frame_info = FrameInfo::new()
        .block_size(BlockSize::Max256KB)
        .content_size(Some(data.len() as u64))
        .content_checksum(true);
    let mut encoder = FrameEncoder::with_frame_info(frame_info, Vec::new());
    encoder.write_all(data).expect("it compresses");
    encodings.push((Compression::Lz4, encoder.finish().expect("it compresses")));
    encodings
}

fn streamed(codec: Compression, data: &[u8]) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    reader(codec, data).ok()?.read_to_end(&mut out).ok()?;
    Some(out)
}

/// Returns a zstd frame with this header, and with a run-length block of each of these lengths.
fn zstd_runs(header: &[u8], lengths: &[u32]) -> Vec<u8> {
    let mut frame = [&[0x28, 0xb5, 0x2f, 0xfd][..], header].concat();
    for (at, len) in lengths.iter().enumerate() {
        let block_header = (len << 3) | 0b10 | u32::from(at + 1 == lengths.len());
        frame.extend_from_slice(&block_header.to_le_bytes()[..3]);
        frame.push(b'x');
    }
    frame
}

#[test]
fn interleaved_codecs_and_sizes_share_the_contexts() {
    let mut contexts = CodecContexts::new();
    for count in [500, 1, 7000, 16] {
        let data = events(count);
        for (codec, compressed) in encodings(&data) {
            let beyond_limit = decompress_with(&mut contexts, codec, &compressed, data.len() - 1);
            assert!(beyond_limit.is_none(), "{codec:?}, {count} events");
            let decompressed = decompress_with(&mut contexts, codec, &compressed, data.len());
            assert!(decompressed.as_ref() == Some(&data), "{codec:?}, {count} events");
        }
    }
}

#[test]
fn damaged_data_is_never_treated_differently_and_does_not_affect_the_next_batch() {
    let mut contexts = CodecContexts::new();
    let other_tenant = b"a secret of another tenant. ".repeat(20);
    for ((codec, intact), (_, next)) in
        encodings(&events(4)).into_iter().zip(encodings(&other_tenant))
    {
        let mut damaged = vec![intact.repeat(2), [&intact[..], &[0][..]].concat()];
        for (at, byte) in intact.iter().enumerate() {
            damaged.push(intact[..at].to_vec());
            for replacement in (0..8).map(|bit| byte ^ (1u8 << bit)).chain([0]) {
                let mut changed = intact.clone();
                changed[at] = replacement;
                damaged.push(changed);
            }
        }
        for data in damaged {
            if let Some(accepted) = decompress_with(&mut contexts, codec, &data, usize::MAX) {
                assert_eq!(Some(accepted), streamed(codec, &data), "{codec:?}: {data:?}");
            }
            let decompressed = decompress_with(&mut contexts, codec, &next, usize::MAX);
            assert_eq!(decompressed.as_ref(), Some(&other_tenant), "{codec:?} after {data:?}");
        }
    }
}

#[test]
fn a_large_zstd_window_is_left_to_a_decoder_that_is_not_kept() {
    let mut contexts = CodecContexts::new();
    for window_log in 10..=31u8 {
        let frame = zstd_runs(&[0, (window_log - 10) << 3], &[1000]);
        let decompressed = decompress_with(&mut contexts, Compression::Zstd, &frame, usize::MAX);
        assert_eq!(decompressed.is_some(), window_log <= 23, "2^{window_log}");
        let kept = contexts.zstd_decoder.as_ref().expect("a decoder").sizeof();
        assert!(kept < ZSTD_WINDOW_LEN_MAX as usize + (1 << 20), "{kept} bytes");
        // Consumers refuse windows of more than 128 MiB too.
        let decompressed = decompress(Compression::Zstd, &frame.into(), 1000);
        assert_eq!(decompressed.is_ok(), window_log <= 27, "2^{window_log}");
    }
}

#[test]
fn unusual_zstd_frames_are_left_to_the_streaming_decoder() {
    let single_segment = [&[0b1010_0000][..], &200_000u32.to_le_bytes()[..]].concat();
    let cases = [
        ("beyond its window", zstd_runs(&[0, 0], &[1000, 1000]), true),
        ("beyond the buffer", zstd_runs(&[0, 11 << 3], &[1 << 17; 9]), true),
        ("two frames", zstd_runs(&[0, 0], &[10]).repeat(2), true),
        ("an oversized block", zstd_runs(&single_segment, &[200_000]), false),
    ];
    let mut contexts = CodecContexts::new();
    for (case, frame, is_valid) in cases {
        let decompressed = decompress_with(&mut contexts, Compression::Zstd, &frame, usize::MAX);
        assert!(decompressed.is_none(), "{case}");
        assert_eq!(streamed(Compression::Zstd, &frame).is_some(), is_valid, "{case}");
        assert_eq!(contexts.buffer.len(), DECOMPRESSED_LEN_MAX);
    }
}

#[test]
fn a_reused_zstd_encoder_writes_the_same_bytes_and_is_kept_only_while_small() {
    let mut kept = None;
    let cases = [
        (3, 7000, true),
        (19, 16, true),
        (3, 1, true),
        (12, 7000, false),
        (-5, 500, true),
        (3, 16, true),
    ];
    for (level, count, is_kept) in cases {
        let data = events(count);
        let reused = compress_zstd(&mut kept, Some(level), &data).expect("it compresses");
        let fresh = compress_zstd(&mut None, Some(level), &data).expect("it compresses");
        assert!(reused == fresh, "level {level}, {count} events");
        assert_eq!(kept.is_some(), is_kept, "level {level}, {count} events");
    }
}

#[test]
fn a_reused_gzip_encoder_writes_the_same_bytes() {
    let mut kept = None;
    // Level 0 only stores the data, so its output outgrows the first buffer.
    for level in [6, 0, 1, 9] {
        for count in [2000, 1, 0, 16] {
            let data = events(count);
            let reused = compress_gzip(&mut kept, Some(level), &data).expect("it compresses");
            let fresh = compress_gzip(&mut None, Some(level), &data).expect("it compresses");
            assert!(reused == fresh, "level {level}, {count} events");
            assert!(streamed(Compression::Gzip, &reused) == Some(data));
        }
    }
}

#[test]
fn the_codecs_work_while_the_pool_is_exhausted() {
    let _held: Vec<_> = std::iter::from_fn(CodecContexts::acquire).collect();
    let data = events(16);
    for (codec, compressed) in encodings(&data) {
        assert_eq!(decompress(codec, &compressed.into(), data.len()).as_deref(), Ok(&data[..]));
    }
}
