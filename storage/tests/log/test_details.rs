//! Details that the model does not cover.

use std::path::Path;

use protocol::batch::{BatchOptions, TimestampType};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::disk::{Disk, Fault, MemDisk, OpenMode, read_file};
use storage::files::{Budget, OpenFiles};
use storage::log::{
    AppendError, CloseError, Log, LogConfig, OpenContext, OpenError, ReadError, SyncError,
};

use crate::support::mem_disk;
use crate::support::{
    DIR, ages, all, append, batch, batch_of, delete_before, flush, in_epoch, open, open_context,
    open_with, read,
};

fn names(disk: &MemDisk) -> Vec<String> {
    let entries = disk.list(Path::new(DIR)).expect("listed");
    entries.into_iter().map(|entry| entry.name).collect()
}

#[test]
fn an_empty_partition_has_only_an_empty_segment_and_its_metadata_file() {
    let disk = mem_disk();
    let mut open_context = open_context(true, Offset::ZERO);
    open_context.topic_id = Some("5ZO1B4OkRGOnYYFpwvmH_w".parse().expect("a topic id"));
    let (mut log, _) = open_with(&disk.any(), Path::new(DIR), LogConfig::default(), open_context);
    assert_eq!(names(&disk), ["00000000000000000000.log", "partition.metadata"]);
    assert!(log.unflushed().is_none(), "there is nothing to sync");
    let before = disk.changes();
    log.close().expect("closed");
    assert_eq!(disk.changes(), before, "closing an idle log writes nothing");
}

#[test]
fn a_directory_of_another_topic_is_refused() {
    let disk = mem_disk();
    let mut first = open_context(false, Offset::ZERO);
    first.topic_id = Some("5ZO1B4OkRGOnYYFpwvmH_w".parse().expect("a topic id"));
    open_with(&disk.any(), Path::new(DIR), LogConfig::default(), first);
    let mut second = first;
    second.topic_id = Some("AAAAAAAAAAAAAAAAAAAAAQ".parse().expect("a topic id"));
    let files = OpenFiles::new(disk.any(), Budget::default());
    let result = Log::open(&files, Path::new(DIR), LogConfig::default(), second);
    assert!(matches!(result, Err(OpenError::TopicId { .. })));
}

#[test]
fn a_closed_log_has_the_files_that_kafka_expects() {
    let disk = mem_disk();
    let config =
        LogConfig { segment_bytes: 1000, index_interval_bytes: 100, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for time in 0..10 {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    log.close().expect("closed");
    assert_eq!(
        names(&disk),
        [
            "00000000000000000000.index",
            "00000000000000000000.log",
            "00000000000000000000.timeindex",
            "00000000000000000003.index",
            "00000000000000000003.log",
            "00000000000000000003.timeindex",
            "00000000000000000006.index",
            "00000000000000000006.log",
            "00000000000000000006.timeindex",
            "00000000000000000009.log",
            "00000000000000000009.snapshot",
            "00000000000000000009.timeindex",
            "00000000000000000010.snapshot",
            "leader-epoch-checkpoint",
        ]
    );
    let len = disk.info(&Path::new(DIR).join("00000000000000000009.log")).expect("there").len;
    assert_eq!(len, batch(&[9], 200).size_in_bytes() as u64, "nothing stays allocated");
}

#[test]
fn an_append_sets_offsets_epoch_and_log_append_time() {
    let disk = mem_disk();
    let config = LogConfig { timestamp_type: TimestampType::LogAppendTime, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    let mut leader_append = in_epoch(3);
    leader_append.now = TimestampMs(777);
    log.append_leader(vec![batch(&[1, 2], 10)], leader_append).expect("appended");
    let appended = log.append_leader(vec![batch(&[1], 10)], leader_append).expect("appended");
    assert_eq!(appended.base_offset, Offset(2));
    assert_eq!(appended.log_append_time, Some(TimestampMs(777)));
    let found = crate::support::read_all(&log, Offset::ZERO);
    assert_eq!(found[1].header().base_offset, Offset(2));
    assert_eq!(found[1].header().partition_leader_epoch, LeaderEpoch(3));
    assert_eq!(found[1].header().max_timestamp, TimestampMs(777));
}

#[test]
fn a_duplicate_batch_is_not_written_and_returns_its_first_offsets() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    let sent = |sequence| {
        let options = BatchOptions {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(0),
            base_sequence: Sequence(sequence),
            ..BatchOptions::default()
        };
        batch_of(&[1, 2], 10, options)
    };
    append(&mut log, sent(0)).expect("appended");
    append(&mut log, sent(2)).expect("appended");
    let again = append(&mut log, sent(0)).expect("known");
    assert!(again.duplicate);
    assert_eq!((again.base_offset, again.last_offset), (Offset(0), Offset(1)));
    assert_eq!(log.end_offset(), Offset(4));
    assert!(matches!(append(&mut log, sent(9)), Err(AppendError::Producer(_))));

    for clean in [false, true] {
        let recovery_point = log.end_offset();
        if clean {
            log.close().expect("closed");
        } else {
            drop(log);
        }
        log = open_with(
            &disk.any(),
            Path::new(DIR),
            LogConfig::default(),
            open_context(clean, recovery_point),
        )
        .0;
        assert!(append(&mut log, sent(2)).expect("known").duplicate, "after a restart too");
    }
    log.truncate_to(Offset(2), |_| Ok(())).expect("truncated");
    assert!(
        !append(&mut log, sent(2)).expect("appended").duplicate,
        "truncated batches are unknown"
    );
}

#[test]
fn an_append_to_a_full_disk_can_be_retried() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    flush(&mut log);
    disk.set_capacity(Some(70_000));
    let mut accepted = 1;
    let refused = loop {
        match append(&mut log, batch(&[1], 10_000)) {
            Ok(_) => accepted += 1,
            Err(error) => break error,
        }
    };
    assert!(matches!(refused, AppendError::NoSpace(_)), "{refused}");
    assert!(!log.is_failed());
    assert_eq!(log.end_offset(), Offset(accepted));
    disk.set_capacity(None);
    flush(&mut log);
    append(&mut log, batch(&[1], 10_000)).expect("there is space again");
    assert_eq!(crate::support::read_all(&log, Offset::ZERO).len() as i64, accepted + 1);
}

#[test]
fn preallocation_falls_back_to_a_small_step() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    disk.set_capacity(Some(8192));
    append(&mut log, batch(&[1], 100)).expect("a page is enough");
}

#[test]
fn a_failed_sync_is_final() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    disk.inject(Fault::Sync, 1);
    let error = log.unflushed().expect("unsynced").run().expect_err("the sync fails");
    assert!(matches!(error, SyncError::Final { .. }));
    assert!(log.is_failed());
    assert_eq!(log.flushed_offset(), Offset::ZERO);
    assert!(matches!(append(&mut log, batch(&[1], 100)), Err(AppendError::Fenced)));
    assert_eq!(crate::support::read_all(&log, Offset::ZERO).len(), 1, "it can still be read");
    assert!(matches!(log.close(), Err(CloseError::Fenced)));
}

#[test]
fn a_failed_write_fences_the_log_and_is_truncated_by_recovery() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    disk.inject(Fault::Write, 1);
    assert!(matches!(append(&mut log, batch(&[2], 100)), Err(AppendError::Failed(_))));
    assert!(matches!(append(&mut log, batch(&[3], 100)), Err(AppendError::Fenced)));
    drop(log);
    let (log, report) = open_with(
        &disk.any(),
        Path::new(DIR),
        LogConfig::default(),
        open_context(false, Offset::ZERO),
    );
    assert_eq!(log.end_offset(), Offset(1));
    assert_eq!(report.truncated.expect("half a batch was truncated").at, Offset(1));
}

#[test]
fn a_flush_without_space_for_the_epochs_can_be_retried() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    disk.set_capacity(Some(0));
    let error = log.unflushed().expect("unsynced").run().expect_err("no space for the small file");
    assert!(matches!(error, SyncError::NoSpace { .. }));
    assert_eq!(log.flushed_offset(), Offset::ZERO, "nothing may be acknowledged");
    disk.set_capacity(None);
    flush(&mut log);
    assert_eq!(log.flushed_offset(), Offset(1));
}

#[test]
fn a_flush_does_not_cover_records_appended_after_a_truncation() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    append(&mut log, batch(&[2], 100)).expect("appended");
    let task = log.unflushed().expect("unsynced");
    log.truncate_to(Offset(1), |_| Ok(())).expect("truncated");
    append(&mut log, batch(&[3], 100)).expect("appended");
    let flushed = task.run().expect("synced");
    log.flushed(flushed);
    assert_eq!(log.flushed_offset(), Offset::ZERO);
    flush(&mut log);
    assert_eq!(log.flushed_offset(), Offset(2));
}

#[test]
fn a_flush_of_a_sealed_segment_does_not_shrink_it_after_a_truncation_has_reopened_it() {
    let disk = mem_disk();
    let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for time in 0..4 {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    let task = log.unflushed().expect("unsynced");
    log.truncate_to(Offset(1), |_| Ok(())).expect("truncated into the first segment");
    append(&mut log, batch(&[9], 700)).expect("appended");
    let flushed = task.run().expect("synced");
    log.flushed(flushed);
    append(&mut log, batch(&[9], 700)).expect("appended");
    assert_eq!(crate::support::read_all(&log, Offset::ZERO).len(), 3);
}

#[test]
fn slices_that_were_read_outlive_truncation_retention_and_the_log() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { segment_bytes: 5000, ..LogConfig::default() });
    for time in 0..40 {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    let bytes = read(&log, Offset(3), all(log.end_offset()));
    log.truncate_to(Offset(2), |_| Ok(())).expect("truncated");
    log.release_preallocated().expect("trimmed");
    log.remove().expect("removed");
    assert!(!bytes.is_empty());
    assert!(names_or_nothing(&disk).is_empty());
}

fn names_or_nothing(disk: &MemDisk) -> Vec<String> {
    if disk.list(Path::new(DIR)).is_ok() { names(disk) } else { Vec::new() }
}

#[test]
fn a_nonblocking_read_does_not_return_uncached_bytes() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1], 100)).expect("appended");
    flush(&mut log);
    disk.evict();
    let plan = log.read(Offset::ZERO, all(Offset(1))).expect("within the log");
    assert!(plan.try_resident().is_none());
    disk.inject(Fault::Read, 1);
    assert!(plan.load().is_err(), "an unreadable sector fails only one read");
    assert!(!plan.load().expect("read").is_empty());
}

#[test]
fn offsets_outside_the_log_are_errors() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    append(&mut log, batch(&[1, 2, 3], 10)).expect("appended");
    log.advance_start(Offset(1)).expect("within");
    for offset in [Offset(0), Offset(4)] {
        let error = log.read(offset, all(Offset(3))).expect_err("outside");
        assert_eq!(error, ReadError::OutOfRange { offset, start: Offset(1), end: Offset(3) });
    }
    assert!(!read(&log, Offset(2), all(Offset(3))).is_empty(), "a mid-batch read returns data");
    assert!(log.advance_start(Offset(4)).is_err());
}

#[test]
fn segments_roll_and_age_by_the_time_of_their_records() {
    let disk = mem_disk();
    disk.set_time(TimestampMs(-5_000));
    let mut log = open(&disk.any(), LogConfig { segment_ms: 1000, ..LogConfig::default() });
    for time in [0, 500, 1500, 1600, 9000] {
        append(&mut log, batch(&[time], 10)).expect("appended");
    }
    let bases: Vec<_> = log.segments().map(|segment| segment.base_offset.get()).collect();
    assert_eq!((bases, ages(&log)), (vec![0, 2, 4], [500, 1600, 9000].map(Some).to_vec()));
    assert_eq!(delete_before(&mut log, 0).expect("no fault").segments, 0);
    let gone = delete_before(&mut log, 3).expect("no fault");
    assert_eq!((gone.segments, log.start_offset()), (1, Offset(3)), "3 is within the second");
    let deleted = "00000000000000000000.log.deleted".to_owned();
    assert!(names(&disk).contains(&deleted));
    gone.removal.expect("something to remove").run().expect("removed");
    assert!(!names(&disk).contains(&deleted));
    assert_eq!(delete_before(&mut log, 5).expect("no fault").segments, 2, "the newest as well");
    assert_eq!((log.size_bytes(), ages(&log)), (0, Vec::new()));
}

/// A timestamp of −1 used to count as a time before 1970: each retention pass rolled and deleted
/// the newest segment, and each record that followed a record without a timestamp caused a roll,
/// too.
#[test]
fn records_without_a_timestamp_are_as_old_as_the_last_write() {
    const WRITTEN: i64 = 1_700_000_000_000;
    let disk = mem_disk();
    disk.set_time(TimestampMs(WRITTEN));
    let config = LogConfig { segment_ms: 1000, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for time in [-1, -1, WRITTEN, -1, WRITTEN] {
        append(&mut log, batch(&[time], 10)).expect("appended");
    }
    assert_eq!(log.segments().count(), 1);
    log.truncate_to(Offset(2), |_| Ok(())).expect("truncated");
    assert_eq!(ages(&log), [Some(WRITTEN)]);
}

#[test]
fn roll_if_due_seals_an_idle_segment() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { segment_ms: 1000, ..LogConfig::default() });
    assert!(!log.roll_if_due(TimestampMs(5000)).expect("no fault"), "it is empty");
    append(&mut log, batch(&[1], 10)).expect("appended");
    assert!(!log.roll_if_due(TimestampMs(1000)).expect("no fault"));
    assert!(log.roll_if_due(TimestampMs(1001)).expect("rolled"));
    assert_eq!(log.segments().count(), 2);
}

/// Regression: a partition that stayed idle after a restart was never compacted.
#[test]
fn a_segment_keeps_its_age_when_its_log_is_opened() {
    let config = LogConfig { segment_ms: 1000, ..LogConfig::default() };
    // The timestamp of the first record, and the time at which a log that is opened at 700 rolls.
    for (first, due) in [(200, 1200), (9_000, 1700), (-1, 1700)] {
        let disk = mem_disk();
        let mut log = open(&disk.any(), config);
        append(&mut log, batch(&[first], 10)).expect("appended");
        let end = log.close().expect("closed");
        drop(log);
        let open_context = OpenContext { now: TimestampMs(700), ..open_context(true, end) };
        let (mut log, _) = open_with(&disk.any(), Path::new(DIR), config, open_context);
        assert_eq!(log.next_roll(), Some(TimestampMs(due)));
        assert!(log.roll_if_due(TimestampMs(due + 1)).expect("rolled"));
    }
}

#[test]
fn missing_and_damaged_indexes_are_rebuilt() {
    for damage in ["remove", "zero", "garbage", "cut", "long"] {
        let disk = mem_disk();
        let config =
            LogConfig { segment_bytes: 3 << 20, index_interval_bytes: 512, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        for time in 0..500 {
            append(&mut log, batch(&[time], 10_000)).expect("appended");
        }
        let end = log.close().expect("closed");
        for entry in names(&disk).into_iter().filter(|name| name.ends_with("index")) {
            let path = Path::new(DIR).join(entry);
            let len = disk.info(&path).expect("there").len;
            let bytes = |byte: u8| vec![byte; len as usize];
            match damage {
                "remove" => disk.remove_file(&path).expect("removed"),
                "zero" => overwrite(&disk, &path, &bytes(0)),
                "garbage" => overwrite(&disk, &path, &bytes(0x11)),
                "cut" => overwrite(
                    &disk,
                    &path,
                    &read_file(&disk.any(), &path).expect("read")[..len as usize / 24 * 12],
                ),
                _ => overwrite(
                    &disk,
                    &path,
                    &[read_file(&disk.any(), &path).expect("read"), bytes(0)].concat(),
                ),
            }
        }
        let (log, _) = open_with(&disk.any(), Path::new(DIR), config, open_context(true, end));
        assert_eq!(log.end_offset(), end, "{damage}");
        for offset in [0, 1, 100, 299, 300, 301, 450, 499] {
            let bytes = read(&log, Offset(offset), all(Offset(offset + 1)));
            assert_eq!(bytes[7], offset as u8, "{damage}: the batch at {offset}");
            let found = log.offset_for_timestamp(TimestampMs(offset)).run().expect("searched");
            assert_eq!(found.map(|found| found.offset), Some(Offset(offset)), "{damage}");
        }
    }
}

fn overwrite(disk: &MemDisk, path: &Path, bytes: &[u8]) {
    use storage::disk::DiskFile;
    let file = disk.open(path, OpenMode::Write).expect("opened");
    file.set_len(0).expect("truncated");
    file.write_at(&[std::io::IoSlice::new(bytes)], 0).expect("written");
}

#[test]
fn a_clean_start_reads_next_to_nothing() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    for time in 0..1000 {
        append(&mut log, batch(&[time], 10_000)).expect("appended");
    }
    let end = log.close().expect("closed");
    let (log, report) =
        open_with(&disk.any(), Path::new(DIR), LogConfig::default(), open_context(true, end));
    assert_eq!((log.end_offset(), report.scanned_bytes), (end, 0));
    let (log, report) = open_with(
        &disk.any(),
        Path::new(DIR),
        LogConfig::default(),
        open_context(false, Offset(900)),
    );
    assert_eq!(log.end_offset(), end);
    let rest = 101 * batch(&[1], 10_000).size_in_bytes() as u64;
    assert!(report.scanned_bytes <= rest + 4096, "{} bytes were scanned", report.scanned_bytes);
}
