//! Tests of the conversions. The compatibility tests check the formats against real clients.

use bytes::Bytes;
use proptest::prelude::*;

use super::message::Message;
use super::*;
use crate::ErrorCode;
use crate::batch::validate::{Rules, produced};
use crate::batch::{BatchBuilder, BatchError, BatchOptions, Compression, TimestampType};
use crate::ids::{Offset, TimestampMs};

const FORMATS: [Format; 2] = [Format::V0, Format::V1];

fn rules() -> Rules {
    Rules { produce_version: 2, ..Rules::at(TimestampMs(0)) }
}

/// Returns a batch with the offsets 10, 11 and 15, as compaction may leave it.
fn batch(options: BatchOptions) -> Bytes {
    let mut builder = BatchBuilder::new(options);
    builder.append_at(0, TimestampMs(7), None, Some(b"one"), &[]);
    builder.append_at(1, TimestampMs(9), Some(b"key"), None, &[]);
    builder.append_at(5, TimestampMs(8), Some(b""), Some(b"three"), &[]);
    builder.build(Offset(10)).expect("a batch").into_bytes()
}

fn compressed(compression: Compression) -> Bytes {
    batch(BatchOptions { compression, ..BatchOptions::default() })
}

fn down(stored: Bytes, format: Format, from: i64) -> Converted {
    let mut budget = Budget::for_batches_up_to(1 << 20);
    from_batches(stored, (format, Offset(from), 1 << 20), &mut budget).expect("valid batches")
}

fn offsets(mut set: &[u8]) -> Vec<i64> {
    let take = || (!set.is_empty()).then(|| Message::take(&mut set).expect("a message").offset);
    std::iter::from_fn(take).collect()
}

fn wrapper(compression: Compression, value: &[u8]) -> Bytes {
    let timestamp_type = TimestampType::CreateTime;
    let timestamp = TimestampMs(0);
    let format = Format::V1;
    let key = None;
    let value = Some(value);
    let mut out = Vec::new();
    Message { offset: 0, format, compression, timestamp_type, timestamp, key, value }
        .write(&mut out);
    out.into()
}

#[test]
fn records_survive_both_conversions() {
    for (format, codec) in FORMATS.iter().flat_map(|one| Compression::ALL.map(|two| (*one, two))) {
        let set = down(compressed(codec), format, 0).messages;
        let batch = produced(set.into(), &rules()).expect("a valid message set").batch;
        let expected = if codec == Compression::Zstd { Compression::Gzip } else { codec };
        assert_eq!(batch.header().compression(), expected);
        let records: Vec<_> = batch.records().expect("records").map_while(Result::ok).collect();
        let data = records.iter().map(|one| (one.key.as_deref(), one.value.as_deref()));
        let [one, key, empty, three] = [&b"one"[..], b"key", b"", b"three"].map(Some);
        assert!(data.eq([(None, one), (key, None), (empty, three)]), "{records:?}");
        let times = if format == Format::V0 { [-1; 3] } else { [7, 9, 8] };
        assert!(records.iter().map(|one| one.timestamp.get()).eq(times), "{records:?}");
    }
}

#[test]
fn inner_offsets_are_relative_only_in_format_1() {
    for (format, inner) in [(Format::V0, [11, 15]), (Format::V1, [0, 4])] {
        let set = down(compressed(Compression::Lz4), format, 11).messages;
        let wrapper = Message::take(&mut set.as_slice()).expect("a wrapper");
        assert_eq!(wrapper.offset, 15);
        let value = wrapper.value.expect("a value");
        // The header checksums of Kafka 0.9 and of the lz4 specification.
        assert_eq!(value[4..7], [0x60, 0x40, if format == Format::V0 { 0x1a } else { 0x82 }]);
        let decompressed = format.decompress(Compression::Lz4, value, 1000).expect("valid lz4");
        assert_eq!(offsets(&decompressed), inner);
    }
}

#[test]
fn control_records_are_skipped() {
    let converted =
        down(batch(BatchOptions { control: true, ..Default::default() }), Format::V1, 0);
    assert_eq!((converted.messages.len(), converted.next), (0, Offset(16)));
}

#[test]
fn a_conversion_stops_at_its_limits_but_always_makes_progress() {
    for (bytes_max, budget, expected) in
        [(1, 1000, &[10][..]), (60, 1000, &[10, 11]), (1000, 1, &[10]), (1000, 0, &[])]
    {
        let mut budget = Budget::for_batches_up_to(budget);
        let wanted = (Format::V0, Offset(0), bytes_max);
        let set = from_batches(compressed(Compression::None), wanted, &mut budget).expect("valid");
        assert_eq!((offsets(&set.messages).as_slice(), set.next), (expected, Offset(0)));
    }
}

#[test]
fn a_damaged_batch_does_not_get_a_valid_checksum() {
    let mut damaged = compressed(Compression::None).to_vec();
    *damaged.iter_mut().nth_back(2).expect("a value") ^= 1;
    let mut budget = Budget::for_batches_up_to(1000);
    let converted = from_batches(damaged.into(), (Format::V1, Offset(0), 1000), &mut budget);
    assert!(matches!(converted, Err(BatchError::Crc { .. })), "{converted:?}");
}

#[test]
fn the_codec_of_the_topic_applies() {
    for codec in Compression::ALL {
        let rules = Rules { compression: Some((codec, None)), ..rules() };
        let set = down(compressed(Compression::Snappy), Format::V0, 0).messages;
        assert_eq!(
            produced(set.into(), &rules).expect("valid").batch.header().compression(),
            codec
        );
    }
}

#[test]
fn invalid_message_sets_are_rejected() {
    let gzip = |data: &[u8]| {
        wrapper(Compression::Gzip, &Format::V1.compress(Compression::Gzip, data).expect("gzip"))
    };
    let good = wrapper(Compression::None, b"value");
    let append_time =
        BatchOptions { timestamp_type: TimestampType::LogAppendTime, ..Default::default() };
    let rules = Rules { decompressed_len_max: 100_000, ..rules() };
    for (set, code) in [
        (good.slice(..good.len() - 1), ErrorCode::CorruptMessage),
        ([&good[..good.len() - 1], b"x"].concat().into(), ErrorCode::CorruptMessage),
        (gzip(b""), ErrorCode::CorruptMessage),
        (gzip(&gzip(&good)), ErrorCode::InvalidRecord),
        (gzip(&good.repeat(2000)).repeat(2).into(), ErrorCode::MessageTooLarge),
        (gzip(&good).repeat(10).into(), ErrorCode::MessageTooLarge),
        (good.repeat(3000).into(), ErrorCode::MessageTooLarge),
        (wrapper(Compression::Zstd, b""), ErrorCode::UnsupportedCompressionType),
        (down(batch(append_time), Format::V1, 0).messages.into(), ErrorCode::InvalidTimestamp),
    ] {
        assert_eq!(produced(set, &rules).err().map(|error| error.code), Some(code));
    }
}

proptest! {
    #[test]
    fn damaged_wrappers_never_cause_a_panic(value: Vec<u8>, codec in 0_usize..5, at: usize, flip: u8) {
        let codec = Compression::ALL[codec];
        let _ = produced(wrapper(codec, &value), &rules());
        let mut inner = down(compressed(Compression::None), Format::V1, 0).messages;
        let at = at % inner.len();
        inner[at] ^= flip;
        let _ = produced(inner.into(), &rules());
        let _ = Format::V0.decompress(codec, &value, 1000);
    }
}

/// Returns the offset and the timestamp of each record that is copied from a fetched record set.
fn copied(fetched: &[u8], from: i64) -> Vec<(i64, i64)> {
    let converted = fetched_to_batches(&Bytes::copy_from_slice(fetched), Offset(from));
    let batches = crate::batch::batches(converted.expect("valid messages"));
    let records = batches.flat_map(|batch| batch.expect("a batch").records().expect("records"));
    let records = records.map(|record| record.expect("a record"));
    records.map(|record| (record.offset.get(), record.timestamp.get())).collect()
}

#[test]
fn stored_messages_keep_their_offsets_and_timestamps() {
    for (format, codec) in FORMATS.iter().flat_map(|one| Compression::ALL.map(|two| (*one, two))) {
        let set = down(compressed(codec), format, 0).messages;
        let all = match format {
            Format::V0 => [(10, -1), (11, -1), (15, -1)],
            Format::V1 => [(10, 7), (11, 9), (15, 8)],
        };
        assert_eq!(copied(&set, 0), all, "{format:?} {codec:?}");
        assert_eq!(copied(&set, 11), all[1..], "{format:?} {codec:?}");
        for length in 0..set.len() {
            assert!(all[..2].starts_with(&copied(&set[..length], 0)), "{length} bytes");
        }
    }
}

#[test]
fn a_copy_ends_where_the_format_changes() {
    let batch = compressed(Compression::None);
    let set = down(batch.clone(), Format::V0, 15).messages;
    assert_eq!(copied(&[&set[..], &batch[..]].concat(), 0), [(15, -1)]);
    assert_eq!(copied(&[&batch[..], &set[..]].concat(), 0), [(10, 7), (11, 9), (15, 8)]);
}

#[test]
fn a_stored_wrapper_whose_offsets_do_not_ascend_is_rejected() {
    let inner = wrapper(Compression::None, b"x").repeat(2);
    let value = Format::V1.compress(Compression::Gzip, &inner).expect("compressed");
    let error = fetched_to_batches(&wrapper(Compression::Gzip, &value), Offset::ZERO);
    assert_eq!(error.expect_err("rejected").code, ErrorCode::InvalidRecord);
}
