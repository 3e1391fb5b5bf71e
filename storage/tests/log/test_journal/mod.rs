//! The journal: logs that share it are written, truncated, compacted and recreated, and the power
//! fails at every step.

mod amplification;
mod copies;
mod erasure;

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{
    NodeId, Offset, PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition,
};
use storage::dir::{ClusterId, DirectoryId, LogDir, Owner, RetireReason};
use storage::disk::{Disk, DiskFile, Fault, MemDisk, OpenMode, read_file};
use storage::files::{Budget, OpenFiles};
use storage::journal::{DIR_NAME, Journal, JournalTask, Limits, LogId};
use storage::log::{Log, LogConfig, OpenContext};
use uuid::Uuid;

use crate::support::{in_epoch, mem_disk, open_context, read_all, tries_all_cases};
use crate::test_compact::compact;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const LOGS: usize = 3;
const COMPACTED: usize = 2;
const LIMITS: Limits =
    Limits { file_bytes: 16 << 10, files_max: 4, extent_bytes_max: 2000, logs_max: LOGS };

/// The state that outlives a process: the disk, and what it must hold.
struct Machine {
    disk: MemDisk,
    random: u64,
    epoch: i32,
    /// The number of times that each log was recreated, if that gives it a new topic id.
    topics: Option<[u128; LOGS]>,
    /// The timestamp of each record, which is unique, and determines its key.
    written: [BTreeMap<Offset, i64>; LOGS],
    acknowledged: [Offset; LOGS],
}

struct Process {
    dir: LogDir,
    journal: Journal<usize>,
    logs: Vec<Log>,
}

fn partition(number: usize) -> TopicPartition {
    let topic = TopicName::new("t").expect("a legal name");
    TopicPartition { topic, partition: PartitionIndex(number as i32) }
}

fn key(timestamp: i64) -> u8 {
    (timestamp % 4) as u8
}

fn records(log: &Log) -> BTreeMap<Offset, i64> {
    let batches = read_all(log, log.start_offset());
    let records = batches.iter().flat_map(|batch| batch.records().expect("whole")).flatten();
    records.map(|record| (record.offset, record.timestamp.get())).collect()
}

impl Process {
    fn tasks(&self) -> Vec<(usize, JournalTask)> {
        (0..LOGS).filter_map(|at| Some((at, self.logs[at].journal_task(&LIMITS)?))).collect()
    }

    /// Returns the number of tasks that have become durable.
    fn journal(&mut self, tasks: &[(usize, JournalTask)]) -> Result<usize> {
        let results = self.journal.append(&self.dir, tasks)?.into_iter().zip(tasks);
        Ok(results
            .filter(|(it, (at, _))| it.is_some_and(|it| self.logs[*at].journaled(it)))
            .count())
    }

    fn flush(&mut self, at: usize) -> Result {
        if let Some(task) = self.logs[at].unflushed() {
            self.logs[at].flushed(task.run()?);
        }
        Ok(())
    }

    fn checkpoint(&mut self, elapsed: Duration) -> Result {
        self.journal.grow_ahead(&self.dir)?;
        self.journal.begin_checkpoint(elapsed).iter().try_for_each(|log| self.flush(log.owner))?;
        self.journal.finish_checkpoint(&self.dir)?;
        Ok(self.journal.erase(&self.dir, elapsed)?)
    }
}

impl Machine {
    fn new(seed: u64) -> Self {
        let (written, acknowledged) = Default::default();
        Self { disk: mem_disk(), random: seed, epoch: 0, topics: None, written, acknowledged }
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 24) % limit
    }

    fn start(&mut self) -> Result<Process> {
        let cluster_id = ClusterId::new("c");
        let fresh_directory_id = DirectoryId::from_random(7);
        let owner = Owner { node_id: NodeId(1), cluster_id, fresh_directory_id };
        let dir = LogDir::open(&self.disk.for_current_process().any(), Path::new("data"), &owner)?;
        let journal = Journal::open(&dir, LIMITS, self.below(u64::MAX))?;
        let mut process = Process { dir, journal, logs: Vec::new() };
        for at in 0..LOGS {
            process.logs.push(self.open(&process, at)?);
        }
        process.journal.discard(&process.dir)?;
        Ok(process)
    }

    fn open(&mut self, process: &Process, at: usize) -> Result<Log> {
        let config =
            LogConfig { segment_bytes: 6000, compact: at == COMPACTED, ..LogConfig::default() };
        let files = OpenFiles::new(process.dir.disk().clone(), Budget::default());
        let path = process.dir.create_partition(&partition(at))?;
        let journal = (&process.journal, LogId(self.below(u64::MAX) << 24));
        let topic_id = self.topics.map(|topics| TopicId(Uuid::from_u128(topics[at] + 2)));
        let open_context = OpenContext { topic_id, ..open_context(false, Offset::ZERO) };
        Ok(Log::open_journaled(&files, &path, config, open_context, journal)?.0)
    }

    fn append(&mut self, process: &mut Process, at: usize, bytes: u64) -> Result {
        let log = &mut process.logs[at];
        let timestamp = self.below(1 << 28) as i64;
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(
            TimestampMs(timestamp),
            Some(&[key(timestamp)]),
            Some(&vec![7; bytes as usize]),
            &[],
        );
        self.written[at].insert(log.end_offset(), timestamp);
        log.append_leader(vec![batch.build(Offset::ZERO)?], in_epoch(self.epoch))?;
        Ok(())
    }

    /// Appends a record to each log, and returns the number of logs for which the journal has made
    /// it durable.
    fn append_to_all(&mut self, process: &mut Process) -> Result<usize> {
        for at in 0..LOGS {
            let bytes = 1 + self.below(500);
            self.append(process, at, bytes)?;
        }
        let journaled = process.journal(&process.tasks())?;
        self.acknowledge(process);
        Ok(journaled)
    }

    fn acknowledge(&mut self, process: &Process) {
        self.acknowledged = std::array::from_fn(|at| process.logs[at].durable_offset());
    }

    /// Performs one random operation, between the creation of the journal's tasks and their write.
    fn step(&mut self, process: &mut Process) -> Result {
        let at = self.below(LOGS as u64) as usize;
        self.append(process, at, 300)?;
        let tasks = process.tasks();
        match self.below(16) {
            0 | 1 if at != COMPACTED => {
                let end =
                    process.logs[at].end_offset().plus(-(self.below(5) as i64)).max(Offset::ZERO);
                self.acknowledged[at] = self.acknowledged[at].min(end);
                process.logs[at].truncate_to(end, |_| Ok(()))?;
                self.written[at].split_off(&end);
                self.epoch += 1;
            }
            2 => {
                self.acknowledged[at] = Offset::ZERO;
                let unique = Uuid::from_u128(self.below(u64::MAX).into());
                process.dir.retire(&partition(at), RetireReason::Delete, unique)?;
                self.written[at].clear();
                for topics in self.topics.iter_mut() {
                    topics[at] += 1;
                }
                process.logs[at] = self.open(process, at)?;
                return Ok(());
            }
            3 => {
                process.flush(COMPACTED)?;
                compact(&mut process.logs[COMPACTED])?.ok_or("the swap has failed")?;
            }
            4 => self.append(process, at, 2500)?,
            5..=7 => process.flush(at)?,
            8 => process.checkpoint(Duration::from_secs(1))?,
            9 => process.journal.erase(&process.dir, Duration::MAX)?,
            _ => drop(self.append_to_all(process)?),
        }
        process.journal(&tasks)?;
        self.acknowledge(process);
        Ok(())
    }

    fn run(&mut self, process: &mut Process, steps: usize) -> Result {
        (0..steps).try_for_each(|_| self.step(process))
    }

    /// Starts a process, and checks that its logs have all acknowledged records, and no removed
    /// ones.
    fn restart(&mut self, case: &str) -> Process {
        let process = self.start().unwrap_or_else(|error| panic!("{case}: {error}"));
        for (at, log) in process.logs.iter().enumerate() {
            assert!(log.suspect_from().is_none(), "{case}: log {at} counts as damaged");
            let found = records(log);
            let written = &mut self.written[at];
            let stale = found.iter().find(|(offset, time)| written.get(offset) != Some(time));
            assert!(stale.is_none(), "{case}: log {at} has the removed record {stale:?}");
            let is_kept = |(offset, time): (&Offset, &i64)| match at {
                COMPACTED => found.range(offset..).any(|(_, later)| key(*later) == key(*time)),
                _ => found.contains_key(offset),
            };
            assert!(
                written.range(..self.acknowledged[at]).all(is_kept),
                "{case}: log {at} has lost a record"
            );
            let last = read_all(log, log.start_offset()).pop();
            let is_known =
                last.is_none_or(|it| it.header().partition_leader_epoch == log.latest_epoch());
            assert!(is_known, "{case}: log {at} has the wrong leader epoch");
            written.split_off(&log.end_offset());
        }
        self.acknowledge(&process);
        process
    }
}

/// Returns the seeds in `SAPWOOD_SEEDS`, such as `7` or `0..100`.
fn seeds() -> std::ops::Range<u64> {
    let usual = if tries_all_cases() { "0..3" } else { "0..1" };
    let text = std::env::var("SAPWOOD_SEEDS").unwrap_or_else(|_| usual.into());
    let number = |text: &str| text.parse::<u64>().expect("a seed");
    text.split_once("..")
        .map_or_else(|| number(&text)..number(&text) + 1, |(from, to)| number(from)..number(to))
}

#[test]
fn a_journal_loses_and_resurrects_nothing_if_the_power_fails_at_any_step() {
    // An odd step keeps both kinds of failure below.
    let step = if tries_all_cases() { 1 } else { 7 };
    for seed in seeds() {
        for cut in (1..).step_by(step) {
            let mut machine = Machine::new(seed);
            let case = format!("seed {seed}: cut {cut}");
            machine.disk.cut_power_after(cut);
            if machine.start().and_then(|mut process| machine.run(&mut process, 80)).is_ok() {
                break;
            }
            assert!(!machine.disk.is_powered(), "{case}: an operation has failed by itself");
            if cut % 4 == 0 {
                machine.disk.kill()
            } else {
                machine.disk.crash(cut)
            }
            // The power fails again during the replay.
            machine.disk.cut_power_after(cut % 67);
            drop(machine.start());
            machine.disk.crash(!cut);
            let mut process = machine.restart(&case);
            machine.run(&mut process, 10).expect("no fault");
            machine.disk.crash(cut);
            machine.restart(&case);
        }
    }
}

#[test]
fn a_failed_sync_keeps_the_entries_of_its_log() {
    for nth in 1..150 {
        let mut machine = Machine::new(nth);
        let mut process = machine.restart("new");
        machine.disk.inject(Fault::Sync, nth);
        drop(machine.run(&mut process, 80));
        machine.disk.clear_faults();
        machine.disk.kill();
        machine.restart(&format!("sync {nth}"));
        machine.disk.crash(nth);
        machine.restart(&format!("sync {nth}, after a power cut"));
    }
}

#[test]
fn a_journal_write_needs_one_write_call_and_one_sync_and_allocates_no_space() {
    let mut machine = Machine::new(1);
    let mut process = machine.restart("new");
    while machine.append_to_all(&mut process).expect("no fault") > 0 {}
    assert_eq!(process.journal.size_bytes(), 64 << 10, "the journal is full");
    process.checkpoint(Duration::MAX).expect("no fault");
    machine.disk.set_capacity(Some(machine.disk.bytes()));
    (0..LOGS).try_for_each(|at| machine.append(&mut process, at, 1)).expect("the disk has space");
    let before = machine.disk.changes();
    assert_eq!(process.journal(&process.tasks()).expect("no fault"), LOGS);
    assert_eq!(machine.disk.changes() - before, 2);
}

/// Returns a machine that has lost power, with six rounds in three files of its journal.
fn crashed() -> (Machine, [PathBuf; 3]) {
    let mut machine = Machine::new(1);
    let mut process = machine.restart("new");
    for _ in 0..6 {
        assert_eq!(machine.append_to_all(&mut process).expect("no fault"), LOGS);
    }
    machine.disk.crash(1);
    (machine, ["000", "001", "002"].map(|name| Path::new("data").join(DIR_NAME).join(name)))
}

fn assert_suspect(mut machine: Machine, case: &str) {
    for crash in 0..2 {
        for (log, written) in machine.start().expect("it starts").logs.iter().zip(&machine.written)
        {
            assert!(log.suspect_from().is_some(), "{case}, crash {crash}");
            assert_eq!(records(log).last_key_value(), written.last_key_value(), "{case}");
        }
        machine.disk.crash(crash);
    }
}

#[test]
fn damage_makes_the_logs_suspect_and_spares_the_later_entries() {
    for position in 0..100 {
        let (machine, [_, file, _]) = crashed();
        machine.disk.corrupt(&file, position).expect("the file");
        assert_suspect(machine, &format!("byte {position}"));
    }
    let (machine, [_, file, _]) = crashed();
    machine.disk.remove_file(&file).expect("the file");
    assert_suspect(machine, "a missing file");
    let (machine, [older, file, _]) = crashed();
    let older = read_file(&machine.disk.any(), &older).expect("the file");
    let file = machine.disk.open(&file, OpenMode::Write).expect("the file");
    file.write_at(&[IoSlice::new(&older)], 0).expect("no fault");
    assert_suspect(machine, "a file with older blocks");
    let (mut machine, files) = crashed();
    files.iter().try_for_each(|file| machine.disk.remove_file(file)).expect("the files");
    assert!(
        machine.start().expect("it starts").logs.iter().all(|log| log.suspect_from().is_some())
    );
}

#[test]
fn a_file_that_is_removed_while_the_journal_runs_is_recreated() {
    for name in ["000", "001", "002", "003"] {
        let mut machine = Machine::new(1);
        let mut process = machine.restart("new");
        for cycle in 0..4 {
            while machine.append_to_all(&mut process).expect(name) > 0 {}
            if cycle == 0 {
                let path = Path::new("data").join(DIR_NAME).join(name);
                machine.disk.remove_file(&path).expect("the file");
            }
            process.checkpoint(Duration::MAX).expect(name);
        }
        assert_eq!(machine.append_to_all(&mut process).expect(name), LOGS);
        machine.disk.crash(1);
        machine.restart(name);
    }
}

/// Records without a timestamp are as old as their file. The replay writes to it, perhaps while the
/// clock is behind.
#[test]
fn a_replay_never_sets_the_time_of_a_segment_back() {
    for (written, expected) in [(9_000, 9_000), (-9_000, 0)] {
        let mut machine = Machine::new(1);
        machine.disk.set_time(TimestampMs(written));
        let mut process = machine.restart("new");
        machine.append_to_all(&mut process).expect("no fault");
        for at in 0..LOGS {
            process.flush(at).expect("no fault");
        }
        assert_eq!(machine.append_to_all(&mut process).expect("no fault"), LOGS);
        machine.disk.crash(1);
        machine.disk.set_time(TimestampMs(0));
        machine.restart("after the crash");
        let segment = machine.disk.info(Path::new("data/t-0/00000000000000000000.log"));
        assert_eq!(segment.expect("the segment").modified, TimestampMs(expected));
    }
}
