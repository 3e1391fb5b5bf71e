//! An excerpt returns the batches of the moment at which it was taken, or fails.

use std::io::{self, ErrorKind};

use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::ids::{Offset, TimestampMs};
use storage::disk::MemDisk;
use storage::log::{Excerpt, Log, LogConfig};

use crate::support::{DIR, append, delete_before, flush, open, open_with, opening, read_all};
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

fn read_rest(mut excerpt: Excerpt, from: i64, max_bytes: u64) -> io::Result<Vec<u8>> {
    excerpt.skip_to(Offset(from))?;
    let size = excerpt.bytes_left();
    let mut all = Vec::new();
    while excerpt.bytes_left() > 0 {
        let piece = excerpt.read(max_bytes)?;
        let mut batches = protocol::batch::batches(piece.clone());
        let count = batches.by_ref().count();
        assert!(count > 0 && batches.rest().is_empty(), "a piece has whole batches");
        assert!(count == 1 || piece.len() as u64 <= max_bytes);
        all.extend_from_slice(&piece);
    }
    assert_eq!(all.len() as u64, size);
    Ok(all)
}

#[test]
fn an_excerpt_has_the_batches_from_any_offset_but_no_later_ones() {
    for from in 0..60 {
        let mut log = written(&MemDisk::new());
        let wanted = bytes_from(&log, from);
        let excerpts = [(0, 1), (from, 400), (from, u64::MAX)]
            .map(|(first, max_bytes)| (log.excerpt(Offset(first)), max_bytes));
        write(&mut log, 10);
        for (excerpt, max_bytes) in excerpts {
            assert_eq!(read_rest(excerpt, from, max_bytes).expect("read"), wanted, "from {from}");
        }
    }
}

#[test]
fn an_excerpt_outlasts_a_compaction_and_a_deletion() {
    let mut log = written(&MemDisk::new());
    let wanted = bytes_from(&log, 5);
    let [first, second] = [(); 2].map(|()| log.excerpt(Offset(5)));
    compact(&mut log).expect("no fault").expect("no segment has changed");
    assert_ne!(bytes_from(&log, 5), wanted);
    assert_eq!(read_rest(first, 5, 400).expect("read"), wanted);
    let removal = delete_before(&mut log, 60).expect("deleted").removal;
    removal.expect("there are files").run().expect("removed");
    assert_eq!(read_rest(second, 5, 400).expect("read"), wanted);
}

#[test]
fn an_excerpt_never_opens_the_successor_of_a_closed_segment() {
    let disk = MemDisk::new();
    let mut closed = written(&disk);
    closed.close().expect("closed");
    drop(closed);
    let (mut log, _) = open_with(&disk.any(), DIR.as_ref(), config(), opening(true, Offset(60)));
    let excerpt = log.excerpt(Offset::ZERO);
    compact(&mut log).expect("no fault").expect("no segment has changed");
    match read_rest(excerpt, 0, 400) {
        Ok(bytes) => assert_eq!(bytes, bytes_from(&written(&MemDisk::new()), 0)),
        Err(error) => assert_eq!(error.kind(), ErrorKind::NotFound),
    }
}

#[test]
fn an_excerpt_fails_after_a_truncation() {
    let mut log = written(&MemDisk::new());
    let mut excerpt = log.excerpt(Offset(58));
    excerpt.skip_to(Offset(58)).expect("found");
    log.truncate_to(Offset(58), |_| Ok(())).expect("truncated");
    write(&mut log, 1);
    assert_eq!(excerpt.read(400).map_err(|error| error.kind()), Err(ErrorKind::NotFound));
}

#[test]
fn an_excerpt_leaves_a_cold_log_cold() {
    let mut log = written(&MemDisk::new());
    for _ in 0..10 {
        log.evict_idle();
    }
    assert!(!log.is_warm());
    read_rest(log.excerpt(Offset::ZERO), 0, 400).expect("read");
    assert!(!log.is_warm());
}
