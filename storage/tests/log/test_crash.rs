//! Cuts the power at every change to the disk, and also during the recovery.
//!
//! A script of appends, flushes, truncations and deletions runs again and again, each time with the
//! power cut one change later. A seed determines which unsynced data survives. Then the log is
//! opened, and must have:
//!
//! - everything below the last flush that returned (nothing acknowledged is lost);
//! - exactly what was appended, in order and without a hole, up to its end (nothing torn, stale or
//!   foreign is served);
//! - leader epochs and producers that agree with the records.
//!
//! The script then continues on the recovered log, writing different records at the same offsets,
//! and the power is cut again.

use std::path::Path;

use protocol::batch::{BatchOptions, RecordBatch};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};
use storage::disk::{Fault, MemDisk};
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, Recovery};

use crate::support::{
    DIR, batch_of, delete_before, in_epoch, mem_disk, open_context, open_with, read_all,
    start_keeping,
};

/// A seeded random generator.
struct SeededRng(u64);

impl SeededRng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// The appended batches, and the part of them that must survive.
#[derive(Default)]
struct Expected {
    /// The base offset of the oldest segment.
    first: i64,
    batches: Vec<Stored>,
    flushed: i64,
    epoch: i32,
    /// The target of a truncation that is in progress.
    truncating_to: Option<i64>,
    /// The new start offset, while all records are being removed.
    starting_over: Option<i64>,
    /// Every recovery point that a checkpoint may have had.
    points: Vec<i64>,
}

impl Expected {
    /// Lowers the recovery points in the checkpoints before a truncation.
    fn lower_points(&mut self, end: Offset) -> std::io::Result<()> {
        for point in self.points.iter_mut() {
            *point = end.get().min(*point);
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Stored {
    base: i64,
    next: i64,
    epoch: i32,
    body: Vec<u8>,
}

struct Run {
    disk: MemDisk,
    config: LogConfig,
    rng: SeededRng,
    expected: Expected,
    /// Makes the records differ after each restart.
    incarnation: u64,
}

type Failed = ();

impl Run {
    fn new(seed: u64) -> Self {
        let config =
            LogConfig { segment_bytes: 40_000, index_interval_bytes: 300, ..LogConfig::default() };
        Self {
            disk: mem_disk(),
            config,
            rng: SeededRng(seed),
            expected: Expected::default(),
            incarnation: 0,
        }
    }

    fn open(&self, point: i64) -> Option<(Log, Recovery)> {
        let files = OpenFiles::new(self.disk.any(), Budget { files_max: 2, maps_max: 2 });
        let mut open_context = open_context(false, Offset(point));
        open_context.log_start_offset = Offset(self.expected.first);
        Log::open(&files, Path::new(DIR), self.config, open_context).ok()
    }

    /// Runs operations until one fails because the power is off.
    fn script(&mut self, log: &mut Log, steps: usize) {
        for _ in 0..steps {
            let done = match self.rng.below(20) {
                0..=9 => self.append(log),
                10..=14 => self.flush(log),
                15 => self.truncate(log),
                16 => self.retain(log),
                17 => log.release_preallocated().map_err(drop),
                18 => {
                    log.evict_idle();
                    Ok(())
                }
                _ => self.start_over(log),
            };
            if done.is_err() {
                return;
            }
        }
    }

    fn append(&mut self, log: &mut Log) -> Result<(), Failed> {
        let batch = self.batch(log);
        let base = log.end_offset().get();
        let next = base + i64::from(batch.header().last_offset_delta) + 1;
        let body = batch.bytes()[17..].to_vec();
        let epoch = self.expected.epoch + i32::from(self.rng.below(8) == 0);
        self.expected.epoch = epoch;
        // The batch may be in the log even if the append fails.
        self.expected.batches.push(Stored { base, next, epoch, body });
        log.append_leader(vec![batch], in_epoch(epoch)).map(drop).map_err(drop)
    }

    fn batch(&mut self, log: &Log) -> RecordBatch {
        let records = 1 + self.rng.below(4);
        let len = match self.rng.below(10) {
            0 => 5000 + self.rng.below(5000),
            _ => 1 + self.rng.below(400),
        };
        let id = ProducerId(self.rng.below(3) as i64);
        let last = log.producers().get(id).map_or(Sequence::NONE, |state| state.last_sequence());
        let options = BatchOptions {
            producer_id: id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: if last == Sequence::NONE { Sequence(0) } else { last.plus(1) },
            ..BatchOptions::default()
        };
        let timestamps: Vec<_> =
            (0..records).map(|at| (self.incarnation * 1000 + at) as i64).collect();
        batch_of(&timestamps, len as usize, options)
    }

    fn flush(&mut self, log: &mut Log) -> Result<(), Failed> {
        let Some(task) = log.unflushed() else { return Ok(()) };
        let flushed = task.run().map_err(drop)?;
        log.flushed(flushed);
        self.expected.flushed = log.flushed_offset().get();
        if self.rng.below(3) == 0 {
            self.expected.points.push(self.expected.flushed);
        }
        Ok(())
    }

    fn truncate(&mut self, log: &mut Log) -> Result<(), Failed> {
        let start = log.start_offset().get();
        let end = log.end_offset().get();
        // A leader never loses acknowledged records, but a follower may have more than its leader.
        let to = start + self.rng.below((end - start + 1) as u64) as i64;
        self.expected.truncating_to = Some(to);
        let end = log.truncate_to(Offset(to), |end| self.expected.lower_points(end));
        let end = end.map_err(drop)?.get();
        self.expected.truncating_to = None;
        self.expected.batches.retain(|batch| batch.next <= end);
        self.expected.flushed = self.expected.flushed.min(end);
        self.expected.epoch += 1;
        Ok(())
    }

    fn retain(&mut self, log: &mut Log) -> Result<(), Failed> {
        let start = start_keeping(log, 60_000, self.expected.flushed);
        let retained = delete_before(log, start).map_err(drop)?;
        if let Some(removal) = retained.removal {
            removal.run().map_err(drop)?;
        }
        Ok(())
    }

    fn start_over(&mut self, log: &mut Log) -> Result<(), Failed> {
        if self.rng.below(4) > 0 {
            return Ok(());
        }
        let at = log.end_offset().get() + self.rng.below(10) as i64;
        self.expected.starting_over = Some(at);
        let lower = |end| self.expected.lower_points(end);
        log.truncate_fully_and_start_at(Offset(at), lower).map_err(drop)?;
        let epoch = self.expected.epoch + 1;
        self.expected = Expected { first: at, flushed: at, epoch, ..Expected::default() };
        Ok(())
    }

    /// Opens the log after a power cut, perhaps with further cuts during recovery, and compares it
    /// with the expected content.
    fn recover(&mut self, seed: u64, cuts: u64) -> Log {
        let point = match self.expected.points.len() as u64 {
            0 => self.expected.first,
            count => self.expected.points[self.rng.below(count) as usize],
        };
        self.disk.crash(seed);
        for cut in 0..cuts {
            self.disk.cut_power_after(self.rng.below(12));
            let log = self.open(point);
            drop(log);
            self.disk.crash(seed ^ cut);
        }
        let (log, _) = self.open(point).expect("with the power on the log opens");
        self.check(&log);
        log
    }

    fn check(&mut self, log: &Log) {
        let expected = &mut self.expected;
        if let Some(at) = expected.starting_over.take() {
            if log.start_offset() == Offset(at) && log.end_offset() == Offset(at) {
                let epoch = expected.epoch + 1;
                *expected = Expected { first: at, flushed: at, epoch, ..Expected::default() };
                return;
            }
            expected.flushed = log.end_offset().get().min(expected.flushed);
        }
        let least = expected.flushed.min(expected.truncating_to.take().map_or(i64::MAX, |to| {
            let cut = expected.batches.iter().find(|batch| batch.next > to);
            cut.map_or(to, |batch| batch.base.min(to))
        }));
        assert!(log.end_offset().get() >= least, "{least} was durable, but the log is {log:?}");
        let found = read_all(log, log.start_offset());
        let known =
            expected.batches.iter().skip_while(|batch| batch.next <= log.start_offset().get());
        for (found, known) in found.iter().zip(known) {
            assert_eq!(found.header().base_offset, Offset(known.base));
            assert_eq!(found.header().partition_leader_epoch, LeaderEpoch(known.epoch));
            assert!(found.bytes()[17..] == known.body[..], "wrong records at {}", known.base);
            assert_eq!(log.epochs().epoch_at(Offset(known.base)), Some(LeaderEpoch(known.epoch)));
        }
        let end = log.end_offset().get();
        expected.batches.retain(|batch| batch.next <= end);
        let known_end = expected.batches.last().map_or(expected.first, |last| last.next);
        assert_eq!(
            end.max(expected.first),
            known_end,
            "the log ends with a batch that was appended"
        );
        check_producers(log, &found);
        expected.flushed = end;
        expected.points.push(end);
        expected.epoch += 1;
    }
}

/// Checks that each producer's last sequence is that of its last batch.
fn check_producers(log: &Log, found: &[RecordBatch]) {
    for id in (0..3).map(ProducerId) {
        let last = found.iter().rfind(|batch| batch.header().producer_id == id);
        if let Some(last) = last {
            let known = log.producers().get(id).expect("a known producer").last_sequence();
            assert_eq!(known, last.header().last_sequence(), "of {id:?}");
        }
    }
}

/// Cuts the power after `cut` disk changes, then at random points, and checks each recovery.
/// Returns the first run's number of changes.
fn run_with_power_cuts(seed: u64, cut: Option<u64>) -> u64 {
    let mut run = Run::new(seed);
    let (mut log, _) = run.open(0).expect("a new log");
    let before = run.disk.changes();
    if let Some(cut) = cut {
        run.disk.cut_power_after(cut);
    }
    run.script(&mut log, 60);
    let changes = run.disk.changes() - before;
    drop(log);
    for incarnation in 1..4 {
        let seed = seed.wrapping_mul(31).wrapping_add(cut.unwrap_or(0) * 7 + incarnation);
        let cuts = run.rng.below(3);
        let mut log = run.recover(seed, cuts);
        run.incarnation = incarnation;
        let cut = run.rng.below(60);
        run.disk.cut_power_after(cut);
        run.script(&mut log, 30);
    }
    run.recover(seed, 0);
    changes
}

#[test]
fn a_power_cut_loses_no_flushed_records_and_leaves_no_gaps() {
    let mut visited = 0;
    for seed in 0..4 {
        let changes = run_with_power_cuts(seed, None);
        for cut in 0..changes {
            run_with_power_cuts(seed, Some(cut));
        }
        visited += changes;
    }
    assert!(visited > 300, "only {visited} changes were tested");
}

#[test]
fn pages_lost_by_a_failed_sync_are_not_served_after_a_restart() {
    let disk = mem_disk();
    let (mut log, _) = open_with(
        &disk.any(),
        Path::new(DIR),
        LogConfig::default(),
        open_context(false, Offset::ZERO),
    );
    let options = BatchOptions::default();
    crate::support::append(&mut log, batch_of(&[1], 5000, options)).expect("appended");
    crate::support::flush(&mut log);
    crate::support::append(&mut log, batch_of(&[2], 5000, options)).expect("appended");
    disk.inject(Fault::Sync, 1);
    log.unflushed().expect("unsynced").run().expect_err("the sync fails");
    drop(log);
    let (log, _) = open_with(
        &disk.any(),
        Path::new(DIR),
        LogConfig::default(),
        open_context(false, Offset(1)),
    );
    let end = log.end_offset();
    drop(log);
    disk.crash(1);
    let (log, _) = open_with(
        &disk.any(),
        Path::new(DIR),
        LogConfig::default(),
        open_context(false, Offset(1)),
    );
    assert_eq!(log.end_offset(), end, "what the restart served is still there after the power cut");
}

/// Recovery treats a file with no preallocated space left as complete, and attributes a gap after
/// it to compaction. This used to go wrong when a log was closed, reopened, and appended to until
/// it rolled, and a crash then lost the data appended to the first file.
#[test]
fn a_log_that_grows_after_a_clean_start_has_no_gaps() {
    let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
    let append = |log: &mut Log, time| {
        crate::support::append(log, batch_of(&[time], 200, BatchOptions::default()))
            .expect("appended");
    };
    for seed in 0..200 {
        let disk = mem_disk();
        let (mut log, _) =
            open_with(&disk.any(), Path::new(DIR), config, open_context(false, Offset::ZERO));
        append(&mut log, 0);
        let end = log.close().expect("closed");
        let (mut log, _) = open_with(&disk.any(), Path::new(DIR), config, open_context(true, end));
        for time in 1..9 {
            append(&mut log, time);
        }
        disk.crash(seed);
        let (log, _) = open_with(&disk.any(), Path::new(DIR), config, open_context(false, end));
        let found = read_all(&log, Offset::ZERO);
        let bases: Vec<_> = found.iter().map(|batch| batch.header().base_offset.get()).collect();
        assert_eq!(bases, (0..log.end_offset().get()).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn truncated_batches_do_not_reappear_after_a_shorter_append() {
    for seed in 0..64 {
        let disk = mem_disk();
        let (mut log, _) = open_with(
            &disk.any(),
            Path::new(DIR),
            LogConfig::default(),
            open_context(false, Offset::ZERO),
        );
        let options = BatchOptions::default();
        for time in 0..10 {
            crate::support::append(&mut log, batch_of(&[time], 3000, options)).expect("appended");
        }
        crate::support::flush(&mut log);
        log.truncate_to(Offset(2), |_| Ok(())).expect("truncated");
        drop(log);
        disk.crash(seed);
        let (mut log, _) = open_with(
            &disk.any(),
            Path::new(DIR),
            LogConfig::default(),
            open_context(false, Offset(2)),
        );
        assert_eq!(log.end_offset(), Offset(2), "a truncation is durable");
        // The new batch is as long as the one it replaces, so the next stale batch would follow it
        // without a gap.
        crate::support::append(&mut log, batch_of(&[77], 3000, options)).expect("appended");
        disk.crash(seed + 1000);
        let (log, _) = open_with(
            &disk.any(),
            Path::new(DIR),
            LogConfig::default(),
            open_context(false, Offset(2)),
        );
        assert!(log.end_offset() <= Offset(3), "{log:?}");
    }
}
