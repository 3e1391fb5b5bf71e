//! A log moves to another log dir: while it changes in every possible way, and while its disk fails
//! or loses power.

use std::io;
use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use protocol::ids::{NodeId, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};
use storage::dir::{ClusterId, DirectoryId, LogDir, Move, Owner, Subdir, recover_moves};
use storage::disk::{Disk, Fault, MemDisk, read_file};
use storage::log::{Log, LogConfig, LogCopy, RelocateError};
use uuid::Uuid;

use crate::support::{batch, flush, in_epoch, open_context, open_with, read_all};
use crate::test_model::{Pair, Step, config, step};
use crate::test_txn::written;

fn partition() -> TopicPartition {
    TopicPartition { topic: TopicName::new("t").expect("valid"), partition: PartitionIndex(0) }
}

fn log_dirs(disk: &MemDisk) -> [LogDir; 2] {
    let owner = Owner {
        node_id: NodeId(1),
        cluster_id: ClusterId::new("ours"),
        fresh_directory_id: DirectoryId::from_random(1),
    };
    ["/a", "/b"].map(|path| LogDir::open(&disk.any(), Path::new(path), &owner).expect("it opens"))
}

/// A move in progress.
struct Mover<'a> {
    from: &'a LogDir,
    to: &'a LogDir,
    dir_move: Move,
    copy: LogCopy,
}

impl<'a> Mover<'a> {
    fn begin(from: &'a LogDir, to: &'a LogDir) -> io::Result<Self> {
        let dir_move = Move::new(&partition(), Uuid::from_u128(7)).expect("the name is short");
        dir_move.begin(to)?;
        let copy = LogCopy::begin(to.disk().clone(), dir_move.path(to))?;
        Ok(Self { from, to, dir_move, copy })
    }

    fn switch(mut self, log: &mut Log) -> Result<(), RelocateError> {
        let mut original = None;
        log.relocate(&mut self.copy, &self.to.partition_path(&partition()), || {
            original = Some(self.dir_move.commit(self.from)?);
            self.dir_move.finish(self.to).map_err(RelocateError::Rename)
        })?;
        self.from.remove(&original.expect("it was committed")).map_err(RelocateError::Rename)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Each copy source is taken before the log changes and used afterwards, as happens when a copy
    /// step runs without the lock.
    #[test]
    fn a_log_that_changes_during_its_moves_behaves_like_a_vector(
        moves in prop::collection::vec(prop::collection::vec((step(), 0..9000u64), 0..30), 1..4),
        small: bool,
    ) {
        let disk = MemDisk::new();
        let [a, b] = log_dirs(&disk);
        let mut from = &a;
        let mut to = &b;
        let mut pair = Pair::new(disk.any(), &from.partition_path(&partition()), config(small));
        for steps in moves {
            let mut mover = Mover::begin(from, to).expect("it begins");
            for (step, max_bytes) in steps {
                let source = pair.log().copy_source();
                pair.run(&step);
                if matches!(step, Step::CloseAndOpen | Step::DropAndOpen) {
                    mover = Mover::begin(from, to).expect("it starts over");
                } else {
                    let copied = mover.copy.advance(&source, max_bytes).expect("it is copied");
                    prop_assert!(copied.bytes <= max_bytes);
                }
            }
            mover.switch(pair.log()).expect("it switches");
            (pair.dir, pair.model.flushed) = (to.partition_path(&partition()), pair.model.end());
            prop_assert_eq!(from.subdirs().expect("listed"), []);
            pair.run(&Step::EvictIdle);
            pair.run(&Step::FindTimestamp(40));
            (from, to) = (to, from);
        }
        pair.run(&Step::DropAndOpen);
    }
}

/// Returns a log with several segments, aborted transactions and unsynced records.
fn log_with_transactions(dir: &LogDir) -> Log {
    let config = LogConfig { segment_bytes: 300, ..LogConfig::default() };
    let path = dir.partition_path(&partition());
    let mut log = open_with(dir.disk(), &path, config, open_context(false, Offset::ZERO)).0;
    for batch in written() {
        flush(&mut log);
        log.append_follower(batch.into_bytes(), TimestampMs(0)).expect("appended");
    }
    log
}

/// Returns the batches of a log, and the content of its transaction indexes and its leader epoch
/// checkpoint.
fn content(log: &Log) -> Vec<Vec<u8>> {
    let names = log.disk().list(log.dir()).expect("listed").into_iter().map(|entry| entry.name);
    let files = names.filter(|name| name.ends_with(".txnindex") || name.ends_with("-checkpoint"));
    let files = files.map(|name| read_file(log.disk(), &log.dir().join(name)).expect("read"));
    read_all(log, Offset::ZERO).iter().map(|batch| batch.bytes().to_vec()).chain(files).collect()
}

/// Starts as a broker does: recovers the moves, removes deleted directories, and opens the log,
/// which must be in exactly one dir.
fn restart(disk: &MemDisk, recovery_point: Offset) -> Log {
    let [a, b] = log_dirs(disk);
    let mut paths = Vec::new();
    for (dir, subdirs) in [&a, &b].into_iter().zip(recover_moves(&[&a, &b]).expect("recovered")) {
        for subdir in subdirs {
            match subdir {
                Subdir::Partition(partition) => paths.push(dir.partition_path(&partition)),
                Subdir::Deleting(_) => dir.remove(&subdir).expect("removed"),
                Subdir::Future(_) | Subdir::Stray(_) | Subdir::Trash(_) => {}
            }
        }
    }
    assert_eq!(paths.len(), 1, "{paths:?}");
    open_with(&disk.any(), &paths[0], LogConfig::default(), open_context(false, recovery_point)).0
}

fn try_move(log: &mut Log, [a, b]: &[LogDir; 2]) -> Result<(), RelocateError> {
    let mut mover = Mover::begin(a, b).map_err(RelocateError::Copy)?;
    mover.copy.advance(&log.copy_source(), 700).map_err(RelocateError::Copy)?;
    mover.switch(log)
}

#[test]
fn a_power_cut_at_any_point_of_a_move_leaves_exactly_one_complete_log() {
    for (seed, changes) in (0..).flat_map(|changes| (0..4).map(move |seed| (seed, changes))) {
        let disk = MemDisk::new();
        let dirs = log_dirs(&disk);
        let mut log = log_with_transactions(&dirs[0]);
        flush(&mut log);
        let expected = content(&log);
        let end = log.end_offset();
        disk.cut_power_after(changes);
        let has_moved = try_move(&mut log, &dirs).is_ok();
        drop((log, dirs));
        disk.crash(seed);
        let log = restart(&disk, end);
        assert_eq!(content(&log), expected, "after {changes} changes");
        if has_moved {
            assert!(log.dir().starts_with("/b") && changes > 30, "{changes} changes");
            return;
        }
    }
}

/// The process exits after the error, restarts, and only then loses power. So the first restart
/// sees renames that were never synced.
#[test]
fn an_error_at_any_point_of_a_move_loses_nothing() {
    for fault in
        [Fault::Write, Fault::Read, Fault::Name, Fault::Open, Fault::SyncDir, Fault::Rename]
    {
        for nth in 1..40 {
            let disk = MemDisk::new();
            let dirs = log_dirs(&disk);
            let mut log = log_with_transactions(&dirs[0]);
            flush(&mut log);
            let expected = content(&log);
            let end = log.end_offset();
            disk.inject(fault, nth);
            let moved = try_move(&mut log, &dirs);
            disk.clear_faults();
            let has_failed = matches!(moved, Err(RelocateError::Rename(_)));
            if !has_failed {
                assert_eq!(content(&log), expected, "{fault:?} {nth}");
                assert!(!log.is_failed(), "{fault:?} {nth}: the log can still be written");
            }
            drop((log, dirs));
            disk.kill();
            drop(restart(&disk, end));
            disk.crash(nth);
            assert_eq!(content(&restart(&disk, end)), expected, "{fault:?} {nth}");
        }
    }
}

#[test]
fn a_log_stays_in_service_if_its_dir_has_no_free_space_for_the_new_name() {
    let disk = MemDisk::new();
    let [a, b] = log_dirs(&disk);
    let mut log = log_with_transactions(&a);
    flush(&mut log);
    let expected = content(&log);
    let mut mover = Mover::begin(&a, &b).expect("it begins");
    // Closes the files, so that they have to be opened again afterwards.
    for _ in 0..2 {
        log.evict_idle();
    }
    let refused = log.relocate(&mut mover.copy, &b.partition_path(&partition()), || {
        disk.inject(Fault::Name, 1);
        mover.dir_move.commit(&a).map(drop)
    });
    assert!(matches!(refused, Err(RelocateError::Copy(_))), "{refused:?}");
    for _ in 0..2 {
        log.evict_idle();
    }
    assert_eq!(content(&log), expected);
    log.append_leader(vec![batch(&[1], 10)], in_epoch(100)).expect("appended");
    mover.switch(&mut log).expect("a second attempt succeeds");
}

#[test]
fn a_move_keeps_unsynced_records_and_later_appends_go_to_the_new_dir() {
    let disk = MemDisk::new();
    let dirs = log_dirs(&disk);
    let mut log = log_with_transactions(&dirs[0]);
    assert!(!log.is_flushed());
    try_move(&mut log, &dirs).expect("it moves");
    assert!(log.is_flushed());
    log.append_leader(vec![batch(&[1], 10)], in_epoch(100)).expect("appended");
    flush(&mut log);
    let expected = content(&log);
    let end = log.end_offset();
    drop((log, dirs));
    disk.crash(1);
    assert_eq!(content(&restart(&disk, end)), expected);
}

#[test]
fn a_topic_whose_name_is_too_long_for_the_copy_cannot_move() {
    let moving = |len| {
        let topic = TopicName::new(&"t".repeat(len)).expect("valid");
        Move::new(&TopicPartition { topic, ..partition() }, Uuid::from_u128(7))
    };
    assert!(moving(213).is_some() && moving(214).is_none());
}
