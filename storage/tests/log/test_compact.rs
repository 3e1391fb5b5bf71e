//! Compaction of a log that is read, written and truncated during the compaction.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use protocol::batch::{BatchBuilder, BatchOptions, Compression, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::compact::schedule::Policy;
use storage::compact::{CompactError, CompactionLimits, ThrottleFn};
use storage::disk::{Disk, Fault, MemDisk};
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig};

use crate::support::{DIR, all, append, flush, in_epoch, open, open_context, open_with, read_all};

const POLICY: Policy = Policy { dirty_ratio_min: 0.0, lag_ms_min: 0, lag_ms_max: i64::MAX };
const COMPACTION_LIMITS: CompactionLimits = CompactionLimits {
    delete_retention_ms: 1000,
    keeps_expired_from: Offset(i64::MAX),
    segment_bytes: 1000,
    map_bytes_max: 1 << 16,
    decompressed_bytes_max: 1 << 20,
};
fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1000,
        index_interval_bytes: 100,
        compact: true,
        ..LogConfig::default()
    }
}

const NOW: TimestampMs = TimestampMs(1000);

/// Builds a batch that writes `key` at `time`.
fn put(key: u8, time: i64) -> RecordBatch {
    put_by(BatchOptions::default(), key, time)
}

fn put_by(producer: BatchOptions, key: u8, time: i64) -> RecordBatch {
    let mut builder = BatchBuilder::new(producer);
    builder.append(TimestampMs(time), Some(&[key]), Some(&[key; 50]), &[]);
    builder.build(Offset::ZERO).expect("a batch")
}

/// Writes a few keys once, and then `keys` others again and again. Everything is synced.
fn written(mut log: Log, keys: u8, records: i64) -> Log {
    for early in 100..103 {
        append(&mut log, put(early, 0)).expect("appended");
    }
    for (time, key) in (0..records).zip((0..keys).cycle()) {
        append(&mut log, put(key, time)).expect("appended");
    }
    flush(&mut log);
    log
}

/// Runs one pass over everything that may be compacted.
pub(crate) fn compact(log: &mut Log) -> Result<Option<Offset>, CompactError> {
    let compaction = log.compaction(log.end_offset());
    let dirty_range = compaction.dirty_range(Offset::ZERO, NOW, &POLICY)?;
    compaction.run(dirty_range, NOW, COMPACTION_LIMITS, ThrottleFn::unlimited(), |swap| {
        match log.swap_in(swap) {
            Ok(Some(_)) => ControlFlow::Continue(()),
            Ok(None) | Err(_) => ControlFlow::Break(()),
        }
    })
}

/// Returns the offset of the last record of each key, and the number of records.
fn last_of_each(log: &Log) -> (BTreeMap<Vec<u8>, Offset>, usize) {
    let batches = read_all(log, log.start_offset());
    let records = batches.iter().flat_map(|batch| batch.records().expect("whole"));
    let records: Vec<_> = records.map(|record| record.expect("whole")).collect();
    let last = records.iter().map(|r| (r.key.as_deref().unwrap_or_default().to_vec(), r.offset));
    (last.collect(), records.len())
}

#[test]
fn a_compacted_log_reads_and_appends_and_opens_as_before() {
    let disk = MemDisk::new();
    let mut log = written(open(&disk.any(), config()), 3, 100);
    let before = last_of_each(&log).0;
    let end = log.end_offset();
    let segments = log.segments().count();
    let point = compact(&mut log).expect("no fault").expect("no segment has changed");
    let active = log.segments().last().expect("a segment").base_offset;
    assert_eq!(point, active, "all but the newest segment is clean");
    let (after, left) = last_of_each(&log);
    assert_eq!(after, before);
    assert!(left < 20, "{left} of 100 records are left");
    compact(&mut log).expect("no fault").expect("no segment has changed");
    assert!(log.segments().count() < segments / 2, "small segments are merged");
    assert_eq!(last_of_each(&log).0, before);
    log = written(log, 3, 10);
    assert_eq!(log.end_offset(), end.plus(13));
    let after = last_of_each(&log);
    let end = log.end_offset();
    log.close().expect("closed");
    for clean in [true, false] {
        let (log, report) =
            open_with(&disk.any(), DIR.as_ref(), config(), open_context(clean, Offset::ZERO));
        assert_eq!((log.end_offset(), report.truncated), (end, None));
        assert_eq!(last_of_each(&log), after);
    }
}

/// Skipping the batch could let one of its values outlive a later tombstone.
#[test]
fn a_batch_that_is_too_large_to_decompress_ends_the_pass_and_loses_nothing() {
    let disk = MemDisk::new();
    let mut log = open(&disk.any(), config());
    let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
    let mut large = BatchBuilder::new(options);
    large.append(TimestampMs(0), Some(&[0]), Some(&vec![0; 2 << 20]), &[]);
    append(&mut log, large.build(Offset::ZERO).expect("a batch")).expect("appended");
    let mut log = written(log, 3, 30);
    let before = last_of_each(&log);
    assert!(matches!(compact(&mut log), Err(CompactError::Batch(_))));
    assert_eq!(last_of_each(&log), before);
}

#[test]
fn a_lack_of_file_descriptors_only_postpones_a_compaction() {
    for nth in 1..60 {
        let disk = MemDisk::new();
        let mut log = written(open(&disk.any(), config()), 3, 30);
        let before = last_of_each(&log).0;
        disk.inject(Fault::Open, nth);
        drop(compact(&mut log));
        disk.clear_faults();
        assert!(!log.is_failed(), "open number {nth}");
        compact(&mut log).expect("no fault").expect("no segment has changed");
        assert_eq!(last_of_each(&log).0, before);
    }
}

#[test]
fn recovery_removes_only_a_damaged_batch_and_keeps_the_evidence() {
    let size = put(1, 0).size_in_bytes() as u64;
    let config = LogConfig { compact: false, ..config() };
    for at in 3 * size..4 * size {
        let disk = MemDisk::new();
        drop(written(open(&disk.any(), config), 3, 30));
        disk.corrupt(format!("{DIR}/{:020}.log", 0).as_ref(), at).expect("the segment exists");
        for _again in 0..2 {
            let (log, _) =
                open_with(&disk.any(), DIR.as_ref(), config, open_context(false, Offset::ZERO));
            let found = (last_of_each(&log).1, log.end_offset(), log.suspect_from());
            assert_eq!(found, (32, Offset(33), Some(Offset(3))), "byte {at}");
        }
        let kept = disk.info(format!("{DIR}/{:020}.damaged", 3).as_ref()).expect("set aside");
        assert_eq!(kept.len, size);
    }
}

#[test]
fn recovery_keeps_the_gaps_of_a_log_that_is_no_longer_compacted() {
    let disk = MemDisk::new();
    let mut log = written(open(&disk.any(), config()), 3, 100);
    compact(&mut log).expect("no fault").expect("no segment has changed");
    let before = last_of_each(&log);
    let end = log.end_offset();
    drop(log);
    let deleting = LogConfig { compact: false, ..config() };
    let (log, report) =
        open_with(&disk.any(), DIR.as_ref(), deleting, open_context(false, Offset::ZERO));
    assert_eq!((log.end_offset(), report.truncated), (end, None));
    assert_eq!(last_of_each(&log), before);
}

/// A full disk has no space for a producer snapshot, and a restart can restore the
/// producers' state only from their batches. Compaction used to remove those batches, so that a
/// retried batch was appended twice.
#[test]
fn the_producers_of_compacted_records_are_known_after_a_crash() {
    let disk = MemDisk::new();
    let mut log = written(open(&disk.any(), config()), 1, 1);
    for sequence in 0..40 {
        let producer = BatchOptions {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(0),
            base_sequence: Sequence(sequence),
            ..BatchOptions::default()
        };
        append(&mut log, put_by(producer, 1, 0)).expect("appended");
    }
    for _ in 0..40 {
        append(&mut log, put(2, 0)).expect("appended");
    }
    disk.set_capacity(Some(0));
    flush(&mut log);
    disk.set_capacity(None);
    compact(&mut log).expect("no fault");
    let known = |log: &Log| log.producers().get(ProducerId(7)).cloned();
    let before = known(&log);
    drop(log);
    let (log, _) =
        open_with(&disk.any(), DIR.as_ref(), config(), open_context(false, Offset::ZERO));
    assert_eq!(known(&log), before);
}

/// If the first records of an epoch had been compacted away, crash recovery used to move the
/// epoch's start offset forward. A follower would then have kept records of the previous epoch that
/// no other replica has.
#[test]
fn compaction_does_not_change_the_start_of_an_epoch() {
    let disk = MemDisk::new();
    let mut log = open(&disk.any(), config());
    for (time, epoch) in
        (0..60).zip([0, 0, 0, 0, 0, 2, 2, 2, 5].into_iter().chain(std::iter::repeat(5)))
    {
        let appended = log.append_leader(vec![put(time as u8 % 3, time)], in_epoch(epoch));
        appended.expect("appended");
    }
    flush(&mut log);
    compact(&mut log).expect("no fault").expect("no segment has changed");
    let epochs = log.epochs().clone();
    assert!(read_all(&log, Offset::ZERO).len() < 30, "it is compacted");
    drop(log);
    let (log, _) =
        open_with(&disk.any(), DIR.as_ref(), config(), open_context(false, Offset::ZERO));
    assert_eq!(log.epochs(), &epochs);
    assert_eq!(
        epochs.end_offset_for(LeaderEpoch(0), log.end_offset()).map(|end| end.end_offset),
        Some(Offset(5))
    );
}

#[test]
fn an_interrupted_pass_is_completed_by_the_next_one() {
    let disk = MemDisk::new();
    let mut log = written(open(&disk.any(), config()), 3, 100);
    let before = last_of_each(&log).0;
    for batches in [0, 3, 110, 150] {
        let calls = Cell::new(0);
        let throttle = |_| {
            calls.set(calls.get() + 1);
            if calls.get() > batches { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        let compaction = log.compaction(log.end_offset());
        let dirty_range = compaction.dirty_range(Offset::ZERO, NOW, &POLICY).expect("no fault");
        let ended = compaction.run(
            dirty_range,
            NOW,
            COMPACTION_LIMITS,
            ThrottleFn::new(&throttle),
            |swap| {
                let removal = log.swap_in(swap).expect("no fault");
                assert!(removal.is_some(), "no segment has changed");
                ControlFlow::Continue(())
            },
        );
        assert_eq!(ended.expect("no fault"), None, "after {batches} batches");
        assert_eq!(last_of_each(&log).0, before);
    }
    compact(&mut log).expect("no fault").expect("no segment has changed");
    assert_eq!(last_of_each(&log).0, before);
}

#[test]
fn a_read_plan_returns_its_records_or_an_error() {
    let disk = MemDisk::new();
    written(open(&disk.any(), config()), 3, 100).close().expect("closed");
    let files = OpenFiles::new(disk.any(), Budget { files_max: 1, maps_max: 0 });
    let open_context = open_context(true, Offset::ZERO);
    let (mut log, _) =
        Log::open(&files, DIR.as_ref(), config(), open_context).expect("the log opens");
    let limits = all(log.end_offset());
    let plans: Vec<_> = [0, 12, 24, 36, 48, 60, 72]
        .map(Offset)
        .map(|at| (at, log.read(at, limits).expect("within")))
        .into();
    let before: Vec<_> =
        plans.iter().map(|(_, plan)| plan.load().expect("read").concat()).collect();
    compact(&mut log).expect("no fault").expect("no segment has changed");
    let mut gone = 0;
    for ((at, plan), before) in plans.iter().zip(before) {
        match plan.load() {
            Ok(bytes) => assert_eq!(bytes.concat(), before, "planned at {at}"),
            Err(error) => {
                assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "planned at {at}");
                gone += 1;
            }
        }
    }
    assert!(gone > 1, "{gone} of them were closed");
}

#[test]
fn a_swap_is_dropped_if_its_segments_have_changed_meanwhile() {
    let disk = MemDisk::new();
    let mut log = written(open(&disk.any(), config()), 3, 100);
    let compaction = log.compaction(log.end_offset());
    let dirty_range = compaction.dirty_range(Offset::ZERO, NOW, &POLICY).expect("no fault");
    log.truncate_to(Offset(5), |_| Ok(())).expect("no fault");
    let before = last_of_each(&log);
    let result =
        compaction.run(dirty_range, NOW, COMPACTION_LIMITS, ThrottleFn::unlimited(), |swap| {
            assert!(log.swap_in(swap).expect("no fault").is_none());
            ControlFlow::Break(())
        });
    // The files that the pass wanted to read may already be gone.
    assert!(
        matches!(result, Ok(None) | Err(CompactError::Io(_) | CompactError::Batch(_))),
        "{result:?}"
    );
    assert_eq!(last_of_each(&log), before);
}

#[test]
fn a_log_opens_with_every_key_after_an_interrupted_compaction() {
    let build = |disk: &MemDisk| {
        let log = open(&disk.any(), config());
        disk.sync_dir("".as_ref()).expect("no fault");
        written(log, 3, 40)
    };
    let (steps, expected) = {
        let disk = MemDisk::new();
        let mut log = build(&disk);
        let expected = last_of_each(&log).0;
        let before = disk.changes();
        compact(&mut log).expect("no fault");
        (disk.changes() - before, expected)
    };
    assert!(steps > 20, "{steps}");
    for cut in 1..=steps {
        for seed in 0..3 {
            let disk = MemDisk::new();
            let mut log = build(&disk);
            let end = log.end_offset();
            let flushed = log.flushed_offset();
            disk.cut_power_after(cut);
            let _ = compact(&mut log);
            drop(log);
            disk.crash(seed);
            let (log, _) =
                open_with(&disk.any(), DIR.as_ref(), config(), open_context(false, flushed));
            assert_eq!(log.end_offset(), end, "cut {cut}, seed {seed}");
            assert_eq!(last_of_each(&log).0, expected, "cut {cut}, seed {seed}");
        }
    }
}
