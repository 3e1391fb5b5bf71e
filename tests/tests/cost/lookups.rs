//! The cost of a single lookup in a log. Each read has a buffer, so the allocated bytes include
//! those that are read.

use std::io::ErrorKind;
use std::path::Path;

use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::disk::{Disk, MemDisk};
use storage::files::{Budget, OpenFiles};
use storage::log::{LeaderAppend, Log, LogConfig, OpenContext, ReadLimits};
use storage::producer::Origin;

use crate::{PROCESS, heap};

const DIR: &str = "/t-0";
const SEGMENT_MEMORY_MAX: isize = 2048;

/// Returns a log that was filled, closed and opened again. Nearly every batch has an index entry.
fn restarted(disk: &MemDisk, segment_bytes: u32, fill: impl FnOnce(&mut Log)) -> Log {
    let config = LogConfig { segment_bytes, index_interval_bytes: 1, ..LogConfig::default() };
    let open = |clean_shutdown, recovery_point| {
        let opening = OpenContext {
            topic_id: None,
            clean_shutdown,
            recovery_point,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let files = OpenFiles::new(disk.any(), Budget::default());
        Log::open(&files, Path::new(DIR), config, opening).expect("the log opens").0
    };
    let mut log = open(false, Offset::ZERO);
    fill(&mut log);
    let end = log.close().expect("the disk works");
    drop(log);
    open(true, end)
}

fn append(log: &mut Log, batch: RecordBatch, origin: Origin) {
    let by = LeaderAppend { epoch: LeaderEpoch(0), origin, now: TimestampMs(0) };
    log.append_leader(vec![batch], by).expect("the append succeeds");
}

/// Appends a record whose timestamp is its offset.
fn write(log: &mut Log, options: BatchOptions) {
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(log.end_offset().get()), None, Some(b"x".as_slice()), &[]);
    append(log, batch.build(Offset::ZERO).expect("a batch"), Origin::Client { verified: true });
}

fn with_records(count: i64, segment_bytes: u32) -> Log {
    let fill = |log: &mut Log| (0..count).for_each(|_| write(log, BatchOptions::default()));
    restarted(&MemDisk::new(), segment_bytes, fill)
}

fn allocated_by(work: impl FnOnce()) -> isize {
    let before = heap::allocated_by_this_thread();
    work();
    heap::allocated_by_this_thread() - before
}

/// Finds a record in every way.
fn look_up(log: &Log, offset: i64) {
    let from = Offset(offset);
    let end = log.end_offset();
    let limits = ReadLimits { max_bytes: 200, up_to: end, at_least_one: true };
    let bytes = log.read(from, limits).expect("within the log").load().expect("read").concat();
    assert_eq!(bytes[..8], offset.to_be_bytes());
    assert_eq!(log.aborted_from(from).run(from.next()).expect("searched"), []);
    let by_time = log.offset_for_timestamp(TimestampMs(offset)).run().expect("searched");
    assert_eq!(by_time.map(|found| found.offset), Some(from));
    let newest = log.max_timestamp_offset().run().expect("searched");
    assert_eq!(newest.map(|found| found.offset.next()), Some(end));
    let unread = log.first_unread(from, end).run().expect("searched");
    assert_eq!(unread.map(|found| found.offset), Some(from));
}

#[test]
fn a_lookup_reads_and_keeps_little_of_a_large_index() {
    let _shared = PROCESS.read();
    let log = with_records(60_000, 1 << 20);
    let segments = log.segments().count() as isize;
    let held = heap::held_by_this_thread();
    for offset in [20_000, 7, 29_000, 11_111] {
        let bytes = allocated_by(|| look_up(&log, offset));
        assert!(bytes < 300_000, "{bytes} bytes to look up offset {offset}");
    }
    let kept = heap::held_by_this_thread() - held;
    assert!(kept < segments * SEGMENT_MEMORY_MAX, "{kept} bytes for {segments} segments");
    let sample = || assert!(log.first_unread(Offset(3_000), log.end_offset()).run().is_ok());
    let bytes = allocated_by(sample);
    assert!(bytes < 10_000, "{bytes} bytes for a sample of the lag");
}

#[test]
fn a_lookup_costs_the_same_among_many_segments() {
    let _shared = PROCESS.read();
    let [few, many] = [100, 1_600].map(|count| {
        let log = with_records(count, 100);
        assert_eq!(log.segments().count() as i64, count);
        // The first search by time learns the age of each segment.
        look_up(&log, count / 2);
        allocated_by(|| look_up(&log, count / 2))
    });
    assert!(many <= 2 * few, "{few} bytes among few segments, and {many} among many");
}

/// A search may load or rebuild indexes, which are released only when a warm log becomes cold.
#[test]
fn a_search_makes_a_cold_log_warm() {
    let _shared = PROCESS.read();
    let mut log = with_records(10, 100);
    for _ in 0..20 {
        log.evict_idle();
    }
    assert!(!log.is_warm());
    log.offset_for_timestamp(TimestampMs(5)).run().expect("searched");
    assert!(log.is_warm());
}

/// Appends a transaction of one record, and its abort marker.
fn abort(log: &mut Log, sequence: i32) {
    let producer_id = ProducerId(1);
    let producer_epoch = ProducerEpoch(0);
    let options = BatchOptions {
        producer_id,
        producer_epoch,
        base_sequence: Sequence(sequence),
        transactional: true,
        ..BatchOptions::default()
    };
    write(log, options);
    let marker = EndTransactionMarker { outcome: Outcome::Abort, coordinator_epoch: 0 };
    let batch =
        marker.batch(producer_id, producer_epoch, TimestampMs(0), LeaderEpoch(0), log.end_offset());
    append(log, batch, Origin::Markers { transaction_version: 0 });
    let end = log.end_offset();
    log.producers_mut().advance_high_watermark(end);
}

#[test]
fn a_large_transaction_index_is_searched_in_its_file_and_still_reveals_damage() {
    let _shared = PROCESS.read();
    let disk = MemDisk::new();
    let log = restarted(&disk, 400_000, |log| (0..3_000).for_each(|number| abort(log, number)));
    let search = |from: i64| log.aborted_from(Offset(from)).run(Offset(from + 200));
    let held = heap::held_by_this_thread();
    for from in (0..4_000).step_by(190) {
        let found = search(from).expect("the index is intact");
        let firsts = Vec::from_iter(found.iter().map(|it| it.first_offset.get()));
        assert_eq!(firsts, Vec::from_iter((from..from + 200).step_by(2)));
    }
    let kept = heap::held_by_this_thread() - held;
    assert!(kept < SEGMENT_MEMORY_MAX, "{kept} bytes");

    disk.evict();
    assert_eq!(log.aborted_from(Offset::ZERO).try_resident(Offset(2)), None);
    let index = Path::new(DIR).join("00000000000000000000.txnindex");
    let producer_of_first = 9;
    assert!(disk.info(&index).expect("it exists").len > 50_000);
    disk.corrupt(&index, producer_of_first).expect("within the file");
    assert_eq!(search(0).expect_err("the index is damaged").kind(), ErrorKind::InvalidData);
}

#[test]
fn one_search_from_many_offsets_finds_what_a_search_from_each_finds() {
    let _shared = PROCESS.read();
    let log = restarted(&MemDisk::new(), 30_000, |log| {
        for round in 0..40 {
            for records in [1, 1, 7, 1, 30, 2] {
                let mut batch = BatchBuilder::new(BatchOptions::default());
                for record in 0..records {
                    let timestamp = TimestampMs(log.end_offset().get() + record);
                    batch.append(timestamp, None, Some([b'x'; 100].as_slice()), &[]);
                }
                let batch = batch.build(Offset::ZERO).expect("a batch");
                append(log, batch, Origin::Client { verified: true });
            }
            abort(log, round);
        }
    });
    assert!(log.segments().count() > 3);
    let end = log.end_offset().get();
    for (start, up_to, step) in [(0, end, 1), (0, end, 13), (0, end, 170), (100, end - 50, 3)] {
        let search = |from: Offset| log.first_unread(from.max(Offset(start)), Offset(up_to));
        let offsets = Vec::from_iter((-1..end + 5).step_by(step).map(Offset));
        let together = search(Offset::ZERO).run_from_each(&offsets);
        assert_eq!(together.len(), offsets.len());
        for (from, found) in offsets.iter().zip(together) {
            let alone = search(*from).run().expect("searched");
            assert_eq!(found.expect("searched"), alone, "from {from}, in steps of {step}");
        }
    }
}

#[test]
fn offsets_that_are_close_together_share_their_reads() {
    let _shared = PROCESS.read();
    let log = with_records(5_000, 1 << 20);
    let offsets = Vec::from_iter((1_000..3_000).map(Offset));
    let search = log.first_unread(Offset::ZERO, log.end_offset());
    let bytes = allocated_by(|| drop(search.run_from_each(&offsets)));
    assert!(bytes < 200 * offsets.len() as isize, "{bytes} bytes");
}
