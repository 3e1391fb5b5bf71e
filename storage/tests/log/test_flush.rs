//! The guarantees of a flush while the log is in use.

use std::path::Path;

use protocol::batch::{BatchOptions, RecordBatch};
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::log::LogConfig;

use crate::support::{
    DIR, append, batch, batch_of, delete_before, flush, mem_disk, open, open_context, open_with,
    read_all,
};

/// Retention can remove a segment from the unsynced list while a flush is syncing it. The flush
/// then used to take the next segment off the list instead. That segment had been filled in the
/// meantime, so its records were acknowledged but never synced.
#[test]
fn a_segment_filled_during_a_flush_is_synced_by_the_next_one() {
    for seed in 0..16 {
        let disk = mem_disk();
        let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        for time in 0..4 {
            append(&mut log, batch(&[time], 200)).expect("appended");
        }
        let flushed = log.unflushed().expect("unsynced").run().expect("synced");
        let retained = delete_before(&mut log, 3).expect("deleted");
        assert_eq!(retained.segments, 1);
        for time in 4..7 {
            append(&mut log, batch(&[time], 200)).expect("appended");
        }
        log.flushed(flushed);
        flush(&mut log);
        assert_eq!(log.flushed_offset(), Offset(7));
        drop(log);
        disk.crash(seed);
        let (log, _) =
            open_with(&disk.any(), Path::new(DIR), config, open_context(false, Offset(7)));
        assert_eq!(read_all(&log, Offset(3)).len(), 4, "after the power cut {seed}");
    }
}

fn sent(sequence: i32) -> RecordBatch {
    let options = BatchOptions {
        producer_id: ProducerId(7),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
        ..BatchOptions::default()
    };
    batch_of(&[1], 10, options)
}

/// A snapshot that could not be written used to count as saved. The log then closed without a
/// snapshot, and startup found no producers.
#[test]
fn a_producer_snapshot_is_written_later_if_the_disk_is_full() {
    let disk = mem_disk();
    let config = LogConfig { segment_ms: 1000, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    append(&mut log, sent(0)).expect("appended");
    flush(&mut log);
    assert!(log.roll_if_due(TimestampMs(5000)).expect("rolled"), "a roll takes a snapshot");
    disk.set_capacity(Some(0));
    flush(&mut log);
    disk.set_capacity(None);
    let end = log.close().expect("closed");
    let (mut log, _) = open_with(&disk.any(), Path::new(DIR), config, open_context(true, end));
    assert!(append(&mut log, sent(0)).expect("known").duplicate);
}

/// Found by simulation: recovery treated a segment as durable although its name was not synced, and
/// no later flush synced the directory.
#[test]
fn a_segment_that_was_created_just_before_a_kill_survives_a_later_power_cut() {
    for seed in 0..16 {
        let disk = mem_disk();
        let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        append(&mut log, batch(&[1], 700)).expect("appended");
        flush(&mut log);
        append(&mut log, batch(&[2], 700)).expect("appended to a new segment");
        drop(log);
        let reopen =
            || open_with(&disk.any(), Path::new(DIR), config, open_context(false, Offset::ZERO)).0;
        assert_eq!(reopen().flushed_offset(), Offset(2));
        disk.crash(seed);
        assert_eq!(reopen().end_offset(), Offset(2), "seed {seed}");
    }
}

/// Found by simulation: a truncation failed on the producer snapshots of deleted segments, which
/// took the whole log dir offline.
#[test]
fn a_log_can_be_truncated_while_deleted_segments_wait_for_their_removal() {
    let mut log =
        open(&mem_disk().any(), LogConfig { segment_bytes: 1000, ..LogConfig::default() });
    let mut sequences = 0..;
    while log.segments().count() < 6 {
        append(&mut log, sent(sequences.next().expect("endless"))).expect("appended");
        flush(&mut log);
    }
    let bases: Vec<Offset> = log.segments().map(|segment| segment.base_offset).collect();
    log.advance_start(bases[3]).expect("within the log");
    assert_eq!(log.delete_before_start().expect("the disk works").segments, 3);
    assert_eq!(log.truncate_to(bases[5], |_| Ok(())).expect("the disk works"), bases[5]);
}
