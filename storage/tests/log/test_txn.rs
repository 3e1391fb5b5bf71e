//! Aborted transactions: as in Kafka, each one is indexed in the segment that holds its marker,
//! even after crashes and truncations.
//!
//! The batches come from a partition that Kafka 4.3.1 wrote, and so does the expected list.

use std::path::Path;

use bytes::Bytes;
use protocol::batch::{RecordBatch, batches};
use protocol::ids::{Offset, TimestampMs};
use storage::disk::{Disk, Fault, MemDisk, read_file};
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, OpenError, SyncError};
use storage::segment::txn_index::{AbortedTransaction, TxnIndex};

use crate::support::{DIR, flush, mem_disk, open, open_context, open_with};

fn fixture(name: &str) -> Vec<u8> {
    let subdir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/kafka-4.3.1/txn-0");
    std::fs::read(subdir.join(name)).expect("a fixture")
}

pub(crate) fn written() -> Vec<RecordBatch> {
    let files = ["00000000000000000000.log", "00000000000000000002.log"].map(fixture);
    batches(Bytes::from(files.concat())).map(|batch| batch.expect("valid data")).collect()
}

/// Returns the aborted transactions whose markers lie before `end`.
fn expected(end: Offset) -> Vec<AbortedTransaction> {
    let index = TxnIndex::parse(Offset(2), &fixture("00000000000000000002.txnindex"));
    let mut entries = index.expect("valid data").entries().to_vec();
    assert_eq!(entries.len(), 3);
    entries.retain(|entry| entry.marker_offset < end);
    entries
}

/// Returns the entries of all index files.
fn listed(disk: &MemDisk) -> Vec<AbortedTransaction> {
    let names = disk.list(Path::new(DIR)).expect("listed").into_iter().map(|entry| entry.name);
    let files = names.filter(|name| name.ends_with(".txnindex")).flat_map(|name| {
        let bytes = read_file(&disk.any(), &Path::new(DIR).join(&name)).expect("read");
        assert!(!bytes.is_empty(), "there is a file only if something was aborted");
        let base = name[..20].parse().expect("an offset");
        TxnIndex::parse(Offset(base), &bytes).expect("whole").entries().to_vec()
    });
    files.collect()
}

fn follow(log: &mut Log, batch: RecordBatch) -> bool {
    log.append_follower(batch.into_bytes(), TimestampMs(0)).is_ok()
}

#[test]
fn the_transaction_index_matches_kafkas_and_is_durable() {
    for segment_bytes in [1 << 20, 300] {
        let config = LogConfig { segment_bytes, ..LogConfig::default() };
        let disk = mem_disk();
        let mut durable = Offset::ZERO;
        let mut log = open(&disk.any(), config);
        for (at, batch) in written().into_iter().enumerate() {
            assert!(follow(&mut log, batch));
            if at % 2 == 1 {
                flush(&mut log);
                durable = log.flushed_offset();
            }
            assert_eq!(listed(&disk), expected(durable));
        }
        flush(&mut log);
        assert_eq!(listed(&disk), expected(log.end_offset()));
    }
}

/// The index file used to be missing, so that consumers got aborted records after a restart.
#[test]
fn the_transaction_index_matches_the_batches_after_a_power_cut() {
    for segment_bytes in [1 << 20, 300] {
        let config = LogConfig { segment_bytes, ..LogConfig::default() };
        for cut in 0.. {
            let mut has_completed = false;
            for seed in 0..4 {
                let disk = mem_disk();
                let mut log = open(&disk.any(), config);
                disk.cut_power_after(cut);
                let mut durable = Offset::ZERO;
                has_completed = written().into_iter().all(|batch| {
                    let flushed = follow(&mut log, batch)
                        && log.unflushed().is_none_or(|task| {
                            task.run().is_ok_and(|flushed| {
                                log.flushed(flushed);
                                true
                            })
                        });
                    durable = log.flushed_offset();
                    flushed
                });
                drop(log);
                disk.crash(seed);
                let (log, _) =
                    open_with(&disk.any(), Path::new(DIR), config, open_context(false, durable));
                assert!(log.end_offset() >= durable);
                assert_eq!(listed(&disk), expected(log.end_offset()), "cut {cut}, seed {seed}");
            }
            if has_completed {
                break;
            }
        }
    }
}

/// Found by simulation: recovery accepted entries that were only in the page cache, and consumers
/// got aborted records after a power cut.
#[test]
fn the_transaction_index_is_durable_after_a_kill_or_a_failed_sync() {
    let config = LogConfig { segment_ms: i64::MAX, ..LogConfig::default() };
    for (nth, is_killed) in (1..20).flat_map(|nth| [(nth, true), (nth, false)]) {
        let disk = mem_disk();
        let mut log = open(&disk.for_current_process().any(), config);
        assert!(written().into_iter().all(|batch| follow(&mut log, batch)));
        if is_killed {
            disk.cut_power_after(nth)
        } else {
            disk.inject(Fault::Sync, nth)
        }
        drop(log.unflushed().expect("unsynced").run());
        disk.kill();
        disk.clear_faults();
        let (mut log, _) =
            open_with(&disk.any(), Path::new(DIR), config, open_context(false, Offset::ZERO));
        let end = log.close().expect("the disk works");
        drop(log);
        disk.crash(nth);
        assert_eq!(listed(&disk), expected(end), "change {nth}, killed: {is_killed}");
    }
}

/// A failed read of a marker used to be reported as damage, so the broker did not retry the log.
#[test]
fn a_read_error_while_the_log_is_opened_is_not_reported_as_damage() {
    for nth in 1..100 {
        let disk = mem_disk();
        let mut log = open(&disk.for_current_process().any(), LogConfig::default());
        assert!(written().into_iter().all(|batch| follow(&mut log, batch)));
        disk.kill();
        disk.inject(Fault::Read, nth);
        let files = OpenFiles::new(disk.any(), Budget::default());
        let context = open_context(false, Offset::ZERO);
        let opened = Log::open(&files, Path::new(DIR), LogConfig::default(), context);
        assert!(!matches!(opened, Err(OpenError::Damaged(_))), "read {nth}");
    }
}

#[test]
fn truncating_the_log_truncates_the_transaction_index() {
    let end = written().last().expect("a batch").header().next_offset();
    for to in 0..=end.get() {
        let disk = mem_disk();
        let mut log = open(&disk.any(), LogConfig { segment_bytes: 300, ..LogConfig::default() });
        assert!(written().into_iter().all(|batch| follow(&mut log, batch)));
        flush(&mut log);
        let end = log.truncate_to(Offset(to), |_| Ok(())).expect("truncated");
        assert_eq!(listed(&disk), expected(end), "cut at {to}");
        let again = written().into_iter().filter(|batch| batch.header().base_offset >= end);
        assert!(again.into_iter().all(|batch| follow(&mut log, batch)));
        flush(&mut log);
        assert_eq!(
            listed(&disk),
            expected(log.end_offset()),
            "truncated to {to} and written again"
        );
    }
}

#[test]
fn nothing_is_acknowledged_without_space_for_the_transaction_index() {
    let disk = mem_disk();
    // There is one segment, so that the transaction index is the first file that a flush creates.
    let mut log = open(&disk.any(), LogConfig { segment_ms: i64::MAX, ..LogConfig::default() });
    assert!(written().into_iter().all(|batch| follow(&mut log, batch)));
    disk.inject(Fault::Name, 1);
    let error = log.unflushed().expect("unsynced").run().expect_err("no space for a new file");
    assert!(matches!(error, SyncError::NoSpace { .. }), "{error}");
    assert_eq!(listed(&disk), []);
    flush(&mut log);
    assert_eq!(listed(&disk), expected(log.flushed_offset()));
}
