//! A tail snapshot returns the batches of the moment at which it was taken, or fails.

use std::io::{self, ErrorKind};

use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::ids::{Offset, TimestampMs};
use storage::disk::MemDisk;
use storage::log::{Log, LogConfig, TailSnapshot};

use crate::support::{DIR, append, delete_before, flush, open, open_context, open_with, read_all};
use crate::test_compact::compact;

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1000,
        index_interval_bytes: 100,
        compact: true,
        ..LogConfig::default()
    }
}

/// Appends batches with two records each, all with the same key.
fn write(log: &mut Log, batches: u8) {
    for number in 0..batches {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        for _ in 0..2 {
            builder.append(TimestampMs(0), Some(&[0]), Some(&[number; 50]), &[]);
        }
        append(log, builder.build(Offset::ZERO).expect("a batch")).expect("appended");
    }
    flush(log);
}

fn written(disk: &MemDisk) -> Log {
    let mut log = open(&disk.any(), config());
    write(&mut log, 30);
    log
}

fn bytes_from(log: &Log, from: i64) -> Vec<u8> {
    read_all(log, Offset(from)).into_iter().flat_map(RecordBatch::into_bytes).collect()
}

fn read_rest(mut snapshot: TailSnapshot, from: i64, max_bytes: u64) -> io::Result<Vec<u8>> {
    snapshot.skip_to(Offset(from))?;
    let size = snapshot.bytes_left();
    let mut all = Vec::new();
    while snapshot.bytes_left() > 0 {
        let chunk = snapshot.read(max_bytes)?;
        let mut batches = protocol::batch::batches(chunk.clone());
        let count = batches.by_ref().count();
        assert!(count > 0 && batches.rest().is_empty(), "a chunk has whole batches");
        assert!(count == 1 || chunk.len() as u64 <= max_bytes);
        all.extend_from_slice(&chunk);
    }
    assert_eq!(all.len() as u64, size);
    Ok(all)
}

#[test]
fn a_tail_snapshot_has_the_batches_from_any_offset_but_no_later_ones() {
    for from in 0..60 {
        let mut log = written(&MemDisk::new());
        let wanted = bytes_from(&log, from);
        let snapshots = [(0, 1), (from, 400), (from, u64::MAX)]
            .map(|(first, max_bytes)| (log.tail_snapshot(Offset(first)), max_bytes));
        write(&mut log, 10);
        for (snapshot, max_bytes) in snapshots {
            assert_eq!(read_rest(snapshot, from, max_bytes).expect("read"), wanted, "from {from}");
        }
    }
}

#[test]
fn a_tail_snapshot_outlasts_a_compaction_and_a_deletion() {
    let mut log = written(&MemDisk::new());
    let wanted = bytes_from(&log, 5);
    let [first, second] = [(); 2].map(|()| log.tail_snapshot(Offset(5)));
    compact(&mut log).expect("no fault").expect("no segment has changed");
    assert_ne!(bytes_from(&log, 5), wanted);
    assert_eq!(read_rest(first, 5, 400).expect("read"), wanted);
    let removal = delete_before(&mut log, 60).expect("deleted").removal;
    removal.expect("there are files").run().expect("removed");
    assert_eq!(read_rest(second, 5, 400).expect("read"), wanted);
}

#[test]
fn a_tail_snapshot_never_opens_the_successor_of_a_closed_segment() {
    let disk = MemDisk::new();
    let mut closed = written(&disk);
    closed.close().expect("closed");
    drop(closed);
    let (mut log, _) =
        open_with(&disk.any(), DIR.as_ref(), config(), open_context(true, Offset(60)));
    let snapshot = log.tail_snapshot(Offset::ZERO);
    compact(&mut log).expect("no fault").expect("no segment has changed");
    match read_rest(snapshot, 0, 400) {
        Ok(bytes) => assert_eq!(bytes, bytes_from(&written(&MemDisk::new()), 0)),
        Err(error) => assert_eq!(error.kind(), ErrorKind::NotFound),
    }
}

#[test]
fn a_tail_snapshot_fails_after_a_truncation() {
    let mut log = written(&MemDisk::new());
    let mut snapshot = log.tail_snapshot(Offset(58));
    snapshot.skip_to(Offset(58)).expect("found");
    log.truncate_to(Offset(58), |_| Ok(())).expect("truncated");
    write(&mut log, 1);
    assert_eq!(snapshot.read(400).map_err(|error| error.kind()), Err(ErrorKind::NotFound));
}

#[test]
fn a_tail_snapshot_leaves_a_cold_log_cold() {
    let mut log = written(&MemDisk::new());
    for _ in 0..10 {
        log.evict_idle();
    }
    assert!(!log.is_warm());
    read_rest(log.tail_snapshot(Offset::ZERO), 0, 400).expect("read");
    assert!(!log.is_warm());
}
