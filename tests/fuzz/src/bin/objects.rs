//! Reads a remote segment or an incremental segment. The input has its key, and then its content.
//!
//! The ranges that an accepted index returns must lie within the object.
#![no_main]

use bytes::Bytes;
use protocol::ids::{Offset, TimestampMs};
use sapwood_fuzz::{correct_checksum, split_object};
use storage::remote::{IncrementalSegmentDirectory, IncrementalSegmentName};
use storage::remote::{RemoteSegmentIndex, RemoteSegmentName, verified_batches};

sapwood_fuzz::target!(check);

fn check(input: &[u8]) -> Option<()> {
    let (key, mut object) = split_object(input)?;
    match RemoteSegmentName::parse(key) {
        Some(name) => check_remote_segment(&name, &mut object),
        None => check_incremental_segment(&IncrementalSegmentName::parse(key)?, &mut object),
    }
}

fn check_remote_segment(name: &RemoteSegmentName, object: &mut [u8]) -> Option<()> {
    let segment = name.remote_segment;
    RemoteSegmentIndex::allows_length(name, object.len() as u64);
    let _ = RemoteSegmentIndex::verify(name, object);
    let (batches, index) = object.split_at_mut_checked(segment.bytes as usize)?;
    correct_checksum(index);
    let index = RemoteSegmentIndex::decode(name, index).ok()?;

    let found = index.first_reaching(segment.max_timestamp).unwrap_or(segment.first);
    for from in [Offset::ZERO, found, segment.end, Offset(i64::MAX)] {
        for bytes in [0, 100, u64::MAX] {
            let range = index.range(from, bytes);
            read_batches(&batches[range.start as usize..range.end as usize]);
        }
        index.aborted(from..segment.end);
    }
    index.first_reaching(TimestampMs(i64::MAX));
    assert_eq!(RemoteSegmentIndex::decode(name, &index.encode()), Ok(index));
    Some(())
}

fn check_incremental_segment(name: &IncrementalSegmentName, object: &mut [u8]) -> Option<()> {
    let _ = name.verify(object);
    let (encoded, batches) = object.split_at_mut_checked(name.directory_bytes as usize)?;
    correct_checksum(encoded);
    let directory = IncrementalSegmentDirectory::decode(encoded).ok()?;
    assert_eq!(directory.encode(), *encoded);
    for slice in directory.0 {
        let end = slice.position + slice.bytes;
        read_batches(batches.get(slice.position as usize..end as usize)?);
    }
    Some(())
}

fn read_batches(bytes: &[u8]) {
    for batch in verified_batches(Bytes::copy_from_slice(bytes)).unwrap_or_default() {
        assert!(batch.header().base_offset < batch.header().next_offset());
    }
}
