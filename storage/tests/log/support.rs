//! Helpers for the tests of the log: they build batches, open logs, and read everything back.

use std::path::Path;

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch, batches};
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::disk::{AnyDisk, Disk, MemDisk};
use storage::files::{Budget, OpenFiles};
use storage::log::{
    AppendError, Appended, DeletedSegments, LeaderAppend, Log, LogConfig, OpenContext, ReadLimits,
    Recovery,
};
use storage::producer::Origin;

/// The path of the tests' logs on a simulated disk.
pub(crate) const DIR: &str = "data/t-0";

/// Creates a simulated disk with a log dir.
pub(crate) fn mem_disk() -> MemDisk {
    let disk = MemDisk::new();
    disk.create_dir(Path::new("data")).expect("made");
    disk.sync_dir(Path::new("")).expect("synced");
    disk
}

pub(crate) fn open_context(clean_shutdown: bool, recovery_point: Offset) -> OpenContext {
    OpenContext {
        topic_id: None,
        clean_shutdown,
        recovery_point,
        log_start_offset: Offset::ZERO,
        now: TimestampMs(0),
    }
}

pub(crate) fn open_with(
    disk: &AnyDisk,
    dir: &Path,
    config: LogConfig,
    open_context: OpenContext,
) -> (Log, Recovery) {
    let files = OpenFiles::new(disk.clone(), Budget::default());
    Log::open(&files, dir, config, open_context).expect("the log opens")
}

/// Opens a log as after a crash, without any checkpoint.
pub(crate) fn open(disk: &AnyDisk, config: LogConfig) -> Log {
    open_with(disk, Path::new(DIR), config, open_context(false, Offset::ZERO)).0
}

/// Builds a batch with a record of `len` bytes for each timestamp.
pub(crate) fn batch(timestamps: &[i64], len: usize) -> RecordBatch {
    batch_of(timestamps, len, BatchOptions::default())
}

pub(crate) fn batch_of(timestamps: &[i64], len: usize, options: BatchOptions) -> RecordBatch {
    let mut builder = BatchBuilder::new(options);
    for timestamp in timestamps {
        let value = vec![*timestamp as u8; len];
        builder.append(TimestampMs(*timestamp), None, Some(&value), &[]);
    }
    builder.build(Offset::ZERO).expect("a batch")
}

pub(crate) fn in_epoch(epoch: i32) -> LeaderAppend {
    LeaderAppend {
        epoch: LeaderEpoch(epoch),
        now: TimestampMs(0),
        origin: Origin::Client { verified: false },
    }
}

pub(crate) fn append(log: &mut Log, batch: RecordBatch) -> Result<Appended, AppendError> {
    log.append_leader(vec![batch], in_epoch(0))
}

pub(crate) fn flush(log: &mut Log) {
    if let Some(task) = log.unflushed() {
        let flushed = task.run().expect("synced");
        log.flushed(flushed);
    }
}

pub(crate) fn all(log_end: Offset) -> ReadLimits {
    ReadLimits { max_bytes: usize::MAX, up_to: log_end, at_least_one: true }
}

/// Reads the log with both a non-blocking and a blocking read, checks that they agree, and returns
/// the bytes.
pub(crate) fn read(log: &Log, from: Offset, limits: ReadLimits) -> Bytes {
    let plan = log.read(from, limits).expect("within the log");
    let resident = plan.try_resident().map(|parts| parts.concat());
    let loaded = plan.load().expect("read").concat();
    if let Some(resident) = resident {
        assert_eq!(resident, loaded, "both ways return the same bytes");
        assert_eq!(resident.len(), plan.bytes_len(), "a plan that needs no search knows its size");
    }
    loaded.into()
}

/// Returns every batch from `from` on.
pub(crate) fn read_all(log: &Log, from: Offset) -> Vec<RecordBatch> {
    let mut found: Vec<RecordBatch> = Vec::new();
    let mut at = from;
    while at < log.end_offset() {
        let bytes = read(log, at, all(log.end_offset()));
        let more: Vec<_> = batches(bytes).map(|batch| batch.expect("whole batches")).collect();
        assert!(!more.is_empty(), "there is something to read at {at} of {log:?}");
        at = more.last().expect("not empty").header().next_offset();
        found.extend(more);
    }
    for batch in &found {
        batch.verify_crc().expect("the batch is intact");
    }
    found
}

/// Deletes the records before `start`, and their segments.
pub(crate) fn delete_before(log: &mut Log, start: i64) -> Result<DeletedSegments, AppendError> {
    log.advance_start(Offset(start)).expect("within the log");
    log.delete_before_start()
}

/// Returns the base of the first segment that is needed to keep `bytes`, and the records from
/// `kept` on.
pub(crate) fn start_keeping(log: &Log, bytes: u64, kept: i64) -> i64 {
    let mut left = log.size_bytes();
    let needless = log.segment_ages().take_while(|segment| {
        left -= segment.bytes;
        left >= bytes && segment.end.get() <= kept
    });
    needless.last().map_or(0, |segment| segment.end.get())
}

/// Returns the time of the newest record in each segment.
pub(crate) fn ages(log: &Log) -> Vec<Option<i64>> {
    log.segment_ages().map(|segment| segment.max_timestamp.map(TimestampMs::get)).collect()
}

/// Returns whether tests try all their cases, as in `tests/run extended`, or only a few.
pub(crate) fn tries_all_cases() -> bool {
    std::env::var_os("SAPWOOD_ALL_CASES").is_some()
}
