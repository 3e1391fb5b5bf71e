//! A follower's log: it has the same records as its leader's, with the same offsets, gaps and
//! start.

use std::path::Path;

use bytes::Bytes;
use protocol::batch::Stamp;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::disk::MemDisk;
use storage::log::{AppendError, Log, LogConfig};

use crate::support::{
    DIR, append, batch, flush, mem_disk, open, open_context, open_with, read_all,
};

/// Builds a batch of `records` records as the leader stores it.
fn batch_at(base: i64, records: usize) -> Bytes {
    let stamp =
        Stamp { base_offset: Offset(base), leader_epoch: LeaderEpoch(3), log_append_time: None };
    batch(&vec![1; records], 100).stamped(stamp).to_batch().into_bytes()
}

fn follow(log: &mut Log, records: Bytes) -> Result<Offset, AppendError> {
    log.append_follower(records, TimestampMs(0)).map(|appended| appended.end_offset)
}

fn bases(log: &Log) -> Vec<i64> {
    let batches = read_all(log, log.start_offset());
    batches.iter().map(|batch| batch.header().base_offset.get()).collect()
}

fn open_after_a_crash(disk: &MemDisk, config: LogConfig, start: i64) -> Log {
    let mut open_context = open_context(false, Offset::ZERO);
    open_context.log_start_offset = Offset(start);
    open_with(&disk.any(), Path::new(DIR), config, open_context).0
}

/// A log can have gaps even if its topic is no longer compacted, or if the follower never knew that
/// it was compacted. Valid records used to be cut off at the first gap.
#[test]
fn gaps_left_by_compaction_are_valid_in_any_topic() {
    for segment_bytes in [1 << 20, 600] {
        let disk = mem_disk();
        let config = LogConfig { segment_bytes, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        let base_offsets = [0, 4, 5, 20, 21, 22, 90];
        for base in base_offsets {
            follow(&mut log, batch_at(base, 1)).expect("appended");
        }
        assert_eq!(log.segments().count() > 1, segment_bytes == 600);
        flush(&mut log);
        drop(log);
        disk.crash(1);
        assert_eq!(bases(&open_after_a_crash(&disk, config, 0)), base_offsets);
    }
}

/// The leader has deleted the records below its start offset, but sends the whole batch that
/// contains that offset. Followers used to reject that batch.
#[test]
fn a_new_replica_accepts_the_batch_in_which_its_leaders_log_begins() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    log.truncate_fully_and_start_at(Offset(5), |_| Ok(())).expect("an empty log");
    assert!(follow(&mut log, batch_at(0, 5)).is_err(), "it ends before the log begins");
    assert_eq!(follow(&mut log, batch_at(0, 10)).expect("appended"), Offset(10));
    assert_eq!(log.start_offset(), Offset(5));
    assert!(
        follow(&mut log, batch_at(9, 10)).is_err(),
        "only the first batch may begin before the end"
    );
    follow(&mut log, batch_at(10, 1)).expect("appended");
    flush(&mut log);
    drop(log);
    disk.crash(1);
    let log = open_after_a_crash(&disk, LogConfig::default(), 5);
    assert_eq!((log.start_offset(), bases(&log)), (Offset(5), vec![0, 10]));
    assert_eq!(log.epochs().epoch_at(Offset(5)), Some(LeaderEpoch(3)));
}

/// Found by simulation: a flush that began before the first batch's segment existed still marked
/// that segment as synced.
#[test]
fn the_first_batch_of_a_new_replica_is_synced_even_if_it_arrives_during_a_flush() {
    for seed in 0..16 {
        let disk = mem_disk();
        let config = LogConfig { segment_bytes: 1_500, ..LogConfig::default() };
        let mut log = open(&disk.any(), config);
        log.truncate_fully_and_start_at(Offset(5), |_| Ok(())).expect("an empty log");
        let early = log.unflushed().expect("the epochs have changed").run().expect("synced");
        follow(&mut log, batch_at(0, 10)).expect("appended");
        follow(&mut log, batch_at(10, 10)).expect("appended to a second segment");
        log.flushed(early);
        flush(&mut log);
        drop(log);
        disk.crash(seed);
        assert_eq!(bases(&open_after_a_crash(&disk, config, 5)), [0, 10], "seed {seed}");
    }
}

/// A replica whose records had all been deleted used to keep the last record's epoch. If its leader
/// did not know that epoch, the replica never joined the ISR again.
#[test]
fn truncation_forgets_an_epoch_without_records() {
    let mut log = open(&mem_disk().any(), LogConfig::default());
    let end = follow(&mut log, batch_at(0, 2)).expect("appended");
    log.advance_start(end).expect("all records are deleted");
    assert_eq!(log.latest_epoch(), LeaderEpoch(3));
    assert_eq!(log.truncate_to(end, |_| Ok(())).expect("nothing to remove"), end);
    assert_eq!(log.latest_epoch(), LeaderEpoch::NONE);
}

/// Offsets in an index are relative to the segment's base, and have 31 bits. This limit used to be
/// ignored for an empty segment.
#[test]
fn a_batch_far_ahead_gets_its_own_segment() {
    const FAR: i64 = 5 << 31;
    let disk = mem_disk();
    let config = LogConfig { index_interval_bytes: 0, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for base in [FAR, FAR + 1, 2 * FAR, 2 * FAR + 1] {
        follow(&mut log, batch_at(base, 1)).expect("appended");
    }
    let segments = log.segments().map(|segment| segment.base_offset.get());
    assert_eq!(segments.collect::<Vec<_>>(), [FAR, 2 * FAR]);
    assert_eq!(log.start_offset(), Offset(FAR));
    flush(&mut log);
    drop(log);
    disk.crash(1);
    let log = open_after_a_crash(&disk, config, 0);
    assert_eq!(bases(&log), [FAR, FAR + 1, 2 * FAR, 2 * FAR + 1]);
}

/// A deposed leader may truncate its log while it is sending a response, so part of the mapped data
/// may arrive as zeros.
#[test]
fn a_truncated_batch_of_the_leader_is_rejected() {
    let whole = batch_at(0, 2);
    for kept in 0..whole.len() {
        let mut bytes = whole.to_vec();
        bytes[kept..].fill(0);
        let disk = mem_disk();
        let mut log = open(&disk.any(), LogConfig::default());
        if bytes == whole {
            continue;
        }
        match follow(&mut log, bytes.into()) {
            Err(AppendError::Corrupt(_)) | Ok(Offset::ZERO) => {}
            result => panic!("with {kept} bytes: {result:?}"),
        }
        follow(&mut log, whole.clone()).expect("it is fetched again");
    }
}

/// After a truncation, the old recovery point used to cover new records at the same offsets, so
/// recovery did not check them for holes.
#[test]
fn checkpoints_are_lowered_before_a_truncation() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { segment_bytes: 1000, ..LogConfig::default() });
    for time in 0..8 {
        append(&mut log, batch(&[time, time], 200)).expect("appended");
    }
    flush(&mut log);
    let before = disk.changes();
    let refused = log.truncate_to(Offset(5), |_| Err(std::io::ErrorKind::StorageFull.into()));
    assert!(refused.is_err() && !log.is_failed(), "it can be tried again");
    assert_eq!((log.end_offset(), disk.changes()), (Offset(16), before));
    let mut lowered = None;
    let end = log.truncate_to(Offset(5), |end| {
        assert_eq!(disk.changes(), before, "nothing is truncated yet");
        lowered = Some(end);
        Ok(())
    });
    assert_eq!(
        (end.expect("truncated"), lowered),
        (Offset(4), Some(Offset(4))),
        "a batch boundary"
    );
}
