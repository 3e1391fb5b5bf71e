//! A log on a full disk, or in a process with too many open files: it rejects, postpones or skips
//! the work, and then recovers.

use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::disk::{Disk, Fault, MemDisk};
use storage::log::{AppendError, Log, LogConfig, SyncError};

use crate::support::{
    DIR, append, batch, delete_before, flush, in_epoch, mem_disk, open, read_all,
};

fn small() -> LogConfig {
    LogConfig { segment_bytes: 1000, segment_ms: 1000, ..LogConfig::default() }
}

/// Writes three batches per segment, with ascending timestamps.
fn written(disk: &MemDisk, config: LogConfig, batches: i64) -> Log {
    let mut log = open(&disk.any(), config);
    for time in 0..batches {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    flush(&mut log);
    log
}

/// Makes the log close its files, as it does when idle.
fn close_files(log: &mut Log) {
    log.evict_idle();
    log.evict_idle();
}

/// The file used to be opened during the first write, where every error is fatal, so the log dir
/// went offline.
#[test]
fn an_append_without_file_descriptors_can_be_retried() {
    for (batches, fault) in [(1, Fault::Open), (3, Fault::Open), (3, Fault::Name)] {
        let disk = mem_disk();
        let mut log = written(&disk, small(), batches);
        close_files(&mut log);
        disk.inject(fault, 1);
        let refused = append(&mut log, batch(&[9], 200)).expect_err("no file descriptor");
        assert!(matches!(refused, AppendError::NoSpace(_)), "{refused}");
        assert!(refused.to_string().contains("os error"), "{refused}");
        assert!(!log.is_failed());
        append(&mut log, batch(&[9], 200)).expect("a file descriptor is available");
        assert_eq!(read_all(&log, Offset::ZERO).len() as i64, batches + 1);
    }
}

#[test]
fn a_flush_without_file_descriptors_can_be_retried() {
    let mut refused = 0;
    for nth in 1..10 {
        let disk = mem_disk();
        let mut log = written(&disk, small(), 1);
        close_files(&mut log);
        assert!(log.roll_if_due(TimestampMs(5000)).expect("rolled"), "a file needs trimming");
        log.append_leader(vec![batch(&[9], 200)], in_epoch(1)).expect("appended");
        disk.inject(Fault::Open, nth);
        while let Some(task) = log.unflushed() {
            match task.run() {
                Ok(flushed) => log.flushed(flushed),
                Err(error) => {
                    assert!(matches!(error, SyncError::NoSpace { .. }), "{error}");
                    refused += 1;
                }
            }
        }
        assert_eq!((log.flushed_offset(), log.is_failed()), (Offset(2), false));
    }
    assert_eq!(refused, 3, "the file to trim, the epochs, and the directory");
}

/// Regression: a topic that was deleted on disks without inodes had no leader after its undelete.
#[test]
fn a_log_that_has_no_free_space_to_close_keeps_its_records_through_a_power_cut() {
    for seed in 0..20 {
        let disk = mem_disk();
        let mut log = open(&disk.any(), small());
        for time in 0..4 {
            append(&mut log, batch(&[time], 200)).expect("appended");
        }
        disk.inject(Fault::Name, 1);
        disk.inject(Fault::Open, 1);
        log.close().expect_err("it needs new files");
        disk.clear_faults();
        disk.inject(Fault::Name, 1);
        log.close_for_recovery().expect("it creates no file");
        disk.clear_faults();
        drop(log);
        disk.crash(seed);
        assert_eq!(read_all(&open(&disk.any(), small()), Offset::ZERO).len(), 4);
    }
}

#[test]
fn a_segment_that_cannot_be_mapped_is_still_written_and_read() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { segment_bytes: 400_000, ..LogConfig::default() });
    disk.inject(Fault::Map, 1);
    for time in 0..50 {
        append(&mut log, batch(&[time], 10_000)).expect("appended");
    }
    flush(&mut log);
    drop(log);
    let log = open(&disk.any(), LogConfig::default());
    disk.inject(Fault::Map, 1);
    assert_eq!(read_all(&log, Offset::ZERO).len(), 50);
}

/// All records of the newest segment were too old, so a new one had to be created. There was no
/// space for it, which used to end the retention pass before anything was deleted.
#[test]
fn a_full_disk_does_not_keep_retention_from_freeing_space() {
    let disk = mem_disk();
    let mut log = written(&disk, small(), 7);
    disk.inject(Fault::Name, 1);
    assert!(!log.roll_if_due(TimestampMs(50_000)).expect("no fault"), "no space to roll");
    disk.inject(Fault::Name, 1);
    let retained = delete_before(&mut log, 7).expect("deleted");
    assert_eq!((retained.segments, log.segments().count()), (2, 1));
    append(&mut log, batch(&[60_000], 200)).expect("appended");
}

#[test]
fn files_that_cannot_be_renamed_are_removed_at_once() {
    let disk = mem_disk();
    let mut log = written(&disk, small(), 4);
    disk.inject(Fault::Name, 1);
    let retained = delete_before(&mut log, 3).expect("deleted");
    assert_eq!((retained.segments, log.is_failed()), (1, false));
    let names = disk.list(Path::new(DIR)).expect("listed").into_iter().map(|entry| entry.name);
    let logs: Vec<_> = names.filter(|name| name.contains(".log")).collect();
    assert_eq!(logs, ["00000000000000000003.log"]);
}
