//! Index files that are outdated, truncated or missing: they cost time, but never change a result.

use std::path::Path;

use protocol::ids::{Offset, TimestampMs};
use storage::disk::{Disk, DiskFile, MemDisk, OpenMode};
use storage::log::{Log, LogConfig, ReadLimits};

use crate::support::{
    DIR, ages, all, append, batch, flush, mem_disk, open, open_context, open_with, read,
};

fn path(name: &str) -> std::path::PathBuf {
    Path::new(DIR).join(name)
}

/// Closes the log, changes its files, and opens it again.
fn reopen(disk: &MemDisk, mut log: Log, change: impl FnOnce()) -> Log {
    let config = *log.config();
    let end = log.close().expect("closed");
    change();
    open_with(&disk.any(), Path::new(DIR), config, open_context(true, end)).0
}

/// Every index that was ever read used to stay in memory.
#[test]
fn indexes_of_sealed_segments_are_unloaded_and_loaded_again() {
    for is_missing in [false, true] {
        let disk = mem_disk();
        let config =
            LogConfig { segment_bytes: 3 << 20, index_interval_bytes: 512, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        for time in 0..500 {
            append(&mut log, batch(&[time], 10_000)).expect("appended");
        }
        let mut log = reopen(&disk, log, || {
            if is_missing {
                disk.remove_file(&path("00000000000000000000.index")).expect("removed");
            }
        });
        let limits = all(Offset(101));
        let is_in_memory =
            |log: &Log| log.read(Offset(100), limits).expect("within").try_resident().is_some();
        for _ in 0..2 {
            assert!(!is_in_memory(&log));
            assert_eq!(read(&log, Offset(100), limits)[7], 100);
            assert!(is_in_memory(&log));
            log.evict_idle();
            flush(&mut log);
            log.evict_idle();
        }
    }
}

/// Indexes are not synced. If a power cut removed the end of one, its segment used to look older
/// than it was, and retention deleted it.
#[test]
fn a_time_index_that_lost_its_end_does_not_make_a_segment_older() {
    let (disk, log) = timed();
    let log = reopen(&disk, log, || {
        let index = disk.open(&path("00000000000000000000.timeindex"), OpenMode::Write);
        index.expect("there").set_len(12).expect("truncated");
    });
    let second = log.segments().nth(1).expect("a second segment").base_offset;
    let largest = (second.get() - 1) * 1000;
    assert_eq!(ages(&log)[0], Some(largest));
}

/// A start used to skip the batches that only the offset index covered. Retention then took the
/// segment for older than it was.
#[test]
fn the_largest_timestamp_is_found_after_any_stop() {
    let config = LogConfig { index_interval_bytes: 50, ..LogConfig::default() };
    for seed in 0..100 {
        let is_clean = seed % 2 == 0;
        let loses_power = seed > 1;
        let disk = mem_disk();
        let mut log = open(&disk.any(), config);
        for time in (0..100).chain([9000]).chain(100..700) {
            append(&mut log, batch(&[time], 10)).expect("appended");
        }
        flush(&mut log);
        let end = if is_clean { log.close().expect("closed") } else { log.end_offset() };
        if loses_power {
            // The kernel writes the two indexes in any order.
            let index = disk.open(&path("00000000000000000000.index"), OpenMode::Write);
            index.expect("it was written").sync().expect("synced");
            disk.crash(seed);
        }
        let log = open_with(&disk.any(), Path::new(DIR), config, open_context(is_clean, end)).0;
        let found = log.offset_for_timestamp(TimestampMs(9000)).run().expect("searched");
        assert_eq!(found.map(|found| found.offset), Some(Offset(100)), "seed {seed}");
        assert_eq!(ages(&log), [Some(9000)], "seed {seed}");
    }
}

#[test]
fn a_segment_whose_age_cannot_be_read_has_none() {
    let (disk, log) = timed();
    let size = log.segments().next().expect("a segment").size_bytes;
    let last = size - batch(&[0], 200).size_in_bytes() as u64;
    let log = reopen(&disk, log, || {
        let magic = last + 16;
        disk.corrupt(&path("00000000000000000000.log"), magic).expect("within");
    });
    assert!(matches!(ages(&log)[..], [None, Some(_), ..]), "{:?}", ages(&log));
    assert!(!log.is_failed(), "one damaged batch is no reason to refuse others");
}

/// Writes a record per second to several segments.
fn timed() -> (MemDisk, Log) {
    let disk = mem_disk();
    let config =
        LogConfig { segment_bytes: 3000, index_interval_bytes: 100, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for second in 0..30 {
        append(&mut log, batch(&[second * 1000], 200)).expect("appended");
    }
    (disk, log)
}

/// If the index had grown since the reader determined the segment's size, the new entries used to
/// count as damage, and the whole segment was read to rebuild the index.
#[test]
fn a_reader_of_a_growing_segment_uses_its_index() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { index_interval_bytes: 50, ..LogConfig::default() });
    let more = |log: &mut Log| {
        for time in 0..600 {
            append(log, batch(&[time], 10)).expect("appended");
        }
        flush(log);
    };
    more(&mut log);
    log.evict_idle();
    log.evict_idle();
    let plan = log.read(Offset(300), all(Offset(301))).expect("within");
    more(&mut log);
    let magic_of_first = 16;
    disk.corrupt(&path("00000000000000000000.log"), magic_of_first).expect("within");
    let found = plan.load().expect("the first batch is not read").concat();
    assert_eq!(found[..8], 300_i64.to_be_bytes());
}

/// The rebuilt index ends with the largest timestamp as of the rebuild. The log used to add the
/// same entry again, and panicked.
#[test]
fn the_newest_index_grows_after_a_reader_has_rebuilt_it() {
    let disk = mem_disk();
    let mut log =
        open(&disk.any(), LogConfig { index_interval_bytes: 100, ..LogConfig::default() });
    for time in 0..1100 {
        append(&mut log, batch(&[time], 10)).expect("appended");
    }
    flush(&mut log);
    log.evict_idle();
    log.evict_idle();
    disk.remove_file(&path("00000000000000000000.index")).expect("it was written");
    assert!(!read(&log, Offset(300), all(Offset(301))).is_empty());
    for _ in 0..4 {
        append(&mut log, batch(&[0], 10)).expect("appended");
    }
    let latest = log.max_timestamp_offset().run().expect("searched").expect("a timestamp");
    assert_eq!(latest.offset, Offset(1099));
}

/// After a power cut, unsynced parts of an index may be zeros. These used to be read as an entry
/// for the first batch, so that the log could not be truncated, and the whole log dir was taken
/// offline.
#[test]
fn a_log_with_a_lost_index_can_be_truncated() {
    let disk = mem_disk();
    let config =
        LogConfig { segment_bytes: 1_500, index_interval_bytes: 700, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for _ in 0..40 {
        append(&mut log, batch(&[1, 1, 1], 100)).expect("appended");
    }
    let mut log = reopen(&disk, log, || {
        let names = disk.list(Path::new(DIR)).expect("the directory is there");
        for entry in names.iter().filter(|entry| entry.name.ends_with(".index")) {
            let file = disk.open(&path(&entry.name), OpenMode::Write).expect("the file exists");
            file.zero(0..file.size().expect("a file")).expect("zeroed");
        }
    });
    for end in (1..37).rev().map(|batch| Offset(3 * batch)) {
        assert_eq!(log.truncate_to(end, |_| Ok(())).expect("truncated"), end);
    }
}

/// On tmpfs and macOS, no data is known to be resident, and every fetch used to ignore its
/// `min_bytes`.
#[test]
fn a_read_near_the_end_knows_its_size_without_resident_data() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    for time in 0..200 {
        append(&mut log, batch(&[time], 1_000)).expect("appended");
    }
    // Returns whether the read is cut, and by how much the plan overestimates it.
    let plan = |from, limits| {
        disk.evict();
        let plan = log.read(Offset(from), limits).expect("within the log");
        assert!(plan.try_resident().is_none());
        let loaded = plan.load().expect("read").concat().len();
        (plan.has_more(), plan.bytes_len().checked_sub(loaded).expect("no underestimate"))
    };
    assert_eq!(plan(198, all(Offset(200))), (false, 0));
    assert_eq!(plan(190, all(Offset(195))), (false, 0));
    let (has_more, excess) = plan(100, all(Offset(200)));
    assert!(!has_more && excess < 10_000, "the index bounds the read: {excess}");
    assert!(plan(0, ReadLimits { max_bytes: 10_000, ..all(Offset(200)) }).0);
}
