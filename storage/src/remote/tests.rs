//! Tests of the content of remote segments and incremental segments.

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchError, BatchOptions, RecordBatch};
use protocol::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
};
use uuid::Uuid;

use super::*;
use crate::segment::txn_index::AbortedTransaction;

/// Returns a transactional batch with one record, whose timestamp is ten times its offset.
fn batch(offset: i64, producer: i64, bytes: usize) -> RecordBatch {
    let mut builder = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(0),
        transactional: true,
        ..BatchOptions::default()
    });
    builder.append(TimestampMs(10 * offset), None, Some(vec![0; bytes].as_slice()), &[]);
    builder.build(Offset(offset)).expect("a batch")
}

fn joined(batches: &[RecordBatch]) -> Bytes {
    Vec::from_iter(batches.iter().flat_map(|batch| batch.bytes().to_vec())).into()
}

fn name_of(batches: &[RecordBatch]) -> RemoteSegmentName {
    let last = batches.last().expect("a remote segment has a batch").header();
    let remote_segment = RemoteSegment {
        epoch_range: EpochRangeId { epoch: LeaderEpoch(5), number: 255 },
        first: batches[0].header().base_offset,
        end: last.next_offset(),
        last_epoch: LeaderEpoch(4),
        max_timestamp: last.max_timestamp,
        bytes: joined(batches).len() as u64,
    };
    RemoteSegmentName {
        partition: (TopicId(Uuid::from_u128(7)), PartitionIndex(3)),
        remote_segment,
    }
}

fn aborted(producer: i64, first: i64, marker: i64) -> AbortedTransaction {
    AbortedTransaction {
        producer_id: ProducerId(producer),
        first_offset: Offset(first),
        marker_offset: Offset(marker),
        last_stable_offset: Offset(marker + 1),
    }
}

fn small() -> (RemoteSegmentName, RemoteSegmentIndex) {
    let batches = [batch(40, 9, 1), batch(41, 9, 1)];
    let name = name_of(&batches);
    (name, RemoteSegmentIndex::build(&name, &batches, vec![aborted(9, 30, 50)]))
}

fn with_valid_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let crc = crc32fast::hash(&bytes[8..]);
    bytes[4..8].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// Every later release must read these bytes.
#[test]
fn the_encoding_of_an_index_is_stable() {
    let golden = [
        "53575231 41976ae2",
        "00 00",
        "00000000000000000000000000000007 00000003",
        "00000005 00000000000000ff",
        "0000000000000028 000000000000002a",
        "443e707c",
        "00000001",
        "000000000000002a 000000000000008a 000000000000019a",
        "0000 0000000000000009 000000000000001e 0000000000000032 0000000000000033",
    ];
    let (name, index) = small();
    let hex = String::from_iter(index.encode().iter().map(|byte| format!("{byte:02x}")));
    assert_eq!(hex, golden.concat().replace(' ', ""));
    assert_eq!(RemoteSegmentIndex::decode(&name, &index.encode()), Ok(index));
}

#[test]
fn an_index_belongs_to_one_name() {
    let (name, index) = small();
    let changes: [fn(&mut RemoteSegmentName); 7] = [
        |name| name.partition.0 = TopicId::ZERO,
        |name| name.partition.1 = PartitionIndex(0),
        |name| name.remote_segment.epoch_range.epoch = LeaderEpoch(0),
        |name| name.remote_segment.epoch_range.number = 0,
        |name| name.remote_segment.first = Offset(0),
        |name| name.remote_segment.end = Offset(99),
        |name| name.remote_segment.bytes = 99,
    ];
    for change in changes {
        let mut other = name;
        change(&mut other);
        assert_eq!(
            RemoteSegmentIndex::decode(&other, &index.encode()),
            Err(RemoteSegmentError::OtherSegment)
        );
    }
}

#[test]
fn a_remote_segment_of_a_newer_release_is_refused_by_name() {
    let (name, index) = small();
    for (at, what) in [(8, "version"), (9, "transformation")] {
        let mut bytes = index.encode().to_vec();
        bytes[at] = 1;
        let decoded = RemoteSegmentIndex::decode(&name, &with_valid_checksum(bytes));
        assert_eq!(decoded, Err(RemoteSegmentError::Unsupported { what, number: 1 }));
    }
}

#[test]
fn damage_is_detected_and_a_forged_index_stays_within_its_remote_segment() {
    let batches = Vec::from_iter((0..3).map(|offset| batch(offset, 9, 70_000)));
    let name = name_of(&batches);
    let intact = RemoteSegmentIndex::build(&name, &batches, vec![aborted(9, 0, 5)]).encode();
    for at in 0..intact.len() {
        assert!(RemoteSegmentIndex::decode(&name, &intact[..at]).is_err(), "cut at {at}");
        let cut = with_valid_checksum(intact[..at.max(8)].to_vec());
        let flipped = [0x01_u8, 0x80, 0xff].map(|bits| {
            let mut bytes = intact.to_vec();
            bytes[at] ^= bits;
            assert!(RemoteSegmentIndex::decode(&name, &bytes).is_err(), "changed at {at}");
            with_valid_checksum(bytes)
        });
        for forged in flipped.iter().chain([&cut]) {
            let Ok(index) = RemoteSegmentIndex::decode(&name, forged) else { continue };
            for from in [i64::MIN, 0, 1, 2, i64::MAX] {
                let range = index.range(Offset(from), 1);
                assert!(
                    range.start <= range.end && range.end <= name.remote_segment.bytes,
                    "{range:?}"
                );
            }
        }
    }
}

#[test]
fn a_range_has_whole_batches_from_shortly_before_the_wanted_one() {
    // Compaction has removed the odd offsets.
    let batches = Vec::from_iter((0..40).map(|number| batch(100 + 2 * number, 9, 10_000)));
    let name = name_of(&batches);
    let object = joined(&batches);
    let index = RemoteSegmentIndex::build(&name, &batches, Vec::new());
    let read = |from, bytes| {
        let range = index.range(from, bytes);
        verified_batches(object.slice(range.start as usize..range.end as usize)).expect("whole")
    };
    for from in 100..179 {
        let wanted = &batches[(from as usize - 99) / 2];
        let block = read(Offset(from), 0);
        assert!(block.contains(wanted) && block.len() <= 7, "from {from}");
        let found = index.first_reaching(TimestampMs(10 * from)).expect("a record is that recent");
        assert_eq!(read(found, 0), block, "from {from}");
    }
    assert_eq!(read(Offset(100), 100_000), batches[..14]);
    assert_eq!(read(Offset(0), u64::MAX), batches);
    assert!(read(Offset(179), 1).is_empty());
    assert_eq!(index.first_reaching(TimestampMs(1781)), None);
}

#[test]
fn an_index_keeps_only_the_transactions_with_batches_in_its_remote_segment() {
    let batches = Vec::from_iter((10..20).map(|offset| batch(offset, offset, 0)));
    let name = name_of(&batches);
    let own = Vec::from_iter((10..20).map(|offset| aborted(offset, offset, offset + 10)));
    let spanning = (100..200).map(|producer| aborted(producer, 0, producer));
    let index = RemoteSegmentIndex::build(&name, &batches, spanning.chain(own.clone()).collect());
    assert_eq!(index.aborted(Offset(10)..Offset(20)), own);
    assert_eq!(index.aborted(Offset(15)..Offset(17)), own[..7]);
    assert!(index.encode().len() as u64 <= RemoteSegmentIndex::bytes_max(&name));
}

#[test]
fn incomplete_damaged_and_repeated_batches_are_refused() {
    let whole = joined(&[batch(1, 9, 1), batch(2, 9, 1)]);
    let cut = verified_batches(whole.slice(..whole.len() - 1));
    assert!(matches!(cut, Err(RemoteSegmentError::Batch(BatchError::Truncated { .. }))), "{cut:?}");
    let mut damaged = whole.to_vec();
    damaged[65] ^= 1;
    let damaged = verified_batches(damaged.into());
    assert!(
        matches!(damaged, Err(RemoteSegmentError::Batch(BatchError::Crc { .. }))),
        "{damaged:?}"
    );
    let repeated = verified_batches(joined(&[batch(1, 9, 1), batch(1, 9, 1)]));
    assert_eq!(repeated, Err(RemoteSegmentError::OutOfOrder(Offset(1))));
}

fn directory() -> IncrementalSegmentDirectory {
    let slice =
        |(topic, index), slice_sequence, (first, end), (position, bytes)| IncrementalSlice {
            partition: (TopicId(Uuid::from_u128(topic)), PartitionIndex(index)),
            slice_sequence,
            first: Offset(first),
            end: Offset(end),
            position,
            bytes,
        };
    IncrementalSegmentDirectory(vec![
        slice((7, 3), 255, (40, 42), (0, 138)),
        slice((8, 0), 1, (5, 9), (138, 0)),
    ])
}

/// Every later release must read these bytes.
#[test]
fn the_encoding_of_a_directory_is_stable() {
    let golden = [
        "53575431 799e7df5",
        "00 00",
        "00000000000000000000000000000007 00000003 00000000000000ff",
        "0000000000000028 000000000000002a 0000000000000000 000000000000008a",
        "00000000000000000000000000000008 00000000 0000000000000001",
        "0000000000000005 0000000000000009 000000000000008a 0000000000000000",
    ];
    let encoded = directory().encode();
    let hex = String::from_iter(encoded.iter().map(|byte| format!("{byte:02x}")));
    assert_eq!(hex, golden.concat().replace(' ', ""));
    assert_eq!(IncrementalSegmentDirectory::decode(&encoded), Ok(directory()));
}

#[test]
fn a_damaged_a_newer_and_an_impossible_directory_are_refused() {
    let intact = directory().encode();
    let changed = |at: usize| {
        let mut bytes = intact.to_vec();
        bytes[at] ^= 0x80;
        bytes
    };
    for at in 0..intact.len() {
        assert!(IncrementalSegmentDirectory::decode(&intact[..at]).is_err(), "cut at {at}");
        assert!(IncrementalSegmentDirectory::decode(&changed(at)).is_err(), "changed at {at}");
    }
    let forged = |at| IncrementalSegmentDirectory::decode(&with_valid_checksum(changed(at)));
    assert_eq!(forged(8), Err(RemoteSegmentError::Unsupported { what: "version", number: 0x80 }));
    assert_eq!(
        forged(9),
        Err(RemoteSegmentError::Unsupported { what: "transformation", number: 0x80 })
    );
    // These are the first bytes of the two offsets, the position and the length.
    for at in [38, 46, 54, 62] {
        assert!(matches!(forged(at), Err(RemoteSegmentError::Directory(_))), "changed at {at}");
    }
}
