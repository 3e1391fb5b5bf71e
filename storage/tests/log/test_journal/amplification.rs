//! The bytes that a steady load writes to files, for each byte of its values.

use std::path::Path;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{NodeId, Offset, TimestampMs};
use storage::dir::{ClusterId, DirectoryId, LogDir, Owner};
use storage::disk::MemDisk;
use storage::files::{Budget, OpenFiles};
use storage::journal::{Journal, Limits, LogId};
use storage::log::{Log, LogConfig};

use super::{Process, Result, partition};
use crate::support::{in_epoch, mem_disk, open_context};

const LOGS: usize = 48;
const VALUE_BYTES: usize = 1000;
/// The files are small, so that this light load reuses them as quickly as a real one.
const LIMITS: Limits = Limits { file_bytes: 64 << 10, extent_bytes_max: 4096, ..Limits::DEFAULT };
const PAUSE: Duration = Duration::from_millis(100);
/// Two cycles of checkpoints.
const STEPS: usize = 400;

fn start(disk: &MemDisk) -> Result<Process> {
    let cluster_id = ClusterId::new("c");
    let fresh_directory_id = DirectoryId::from_random(7);
    let owner = Owner { node_id: NodeId(1), cluster_id, fresh_directory_id };
    let dir = LogDir::open(&disk.any(), Path::new("data"), &owner)?;
    let journal = Journal::open(&dir, LIMITS, 1)?;
    let files = OpenFiles::new(disk.any(), Budget::default());
    let mut logs = Vec::new();
    for number in 0..LOGS {
        let path = dir.create_partition(&partition(number))?;
        let context = open_context(false, Offset::ZERO);
        let id = LogId((number as u64) << 24);
        let config = LogConfig::default();
        logs.push(Log::open_journaled(&files, &path, config, context, (&journal, id))?.0);
    }
    Ok(Process { dir, journal, logs })
}

/// In each step, appends one record to each of the next `logs_per_sync` logs, makes them durable
/// together, and runs a checkpoint.
fn run(process: &mut Process, logs_per_sync: usize) -> Result {
    for step in 0..STEPS {
        let mut tasks = Vec::new();
        for turn in 0..logs_per_sync {
            let number = (step * logs_per_sync + turn) % LOGS;
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(1), None, Some(&[7; VALUE_BYTES]), &[]);
            let log = &mut process.logs[number];
            log.append_leader(vec![batch.build(Offset::ZERO)?], in_epoch(0))?;
            match log.journal_task(&LIMITS) {
                Some(task) => tasks.push((number, task)),
                None => process.flush(number)?,
            }
        }
        assert_eq!(process.journal(&tasks)?, tasks.len(), "the journal has space");
        process.checkpoint(PAUSE)?;
    }
    Ok(())
}

/// A record takes 1.07 bytes for each byte in its segment. Each step also writes a block of one or
/// five pages, and an empty one, because appends pause during the checkpoint. That makes 3.8 and
/// 2.6 bytes, to which erasure and new files must add little.
#[test]
fn a_steady_load_writes_little_besides_its_segments_and_blocks() {
    for (logs_per_sync, ratio_max) in [(3, 4.0), (16, 3.0)] {
        let disk = mem_disk();
        let mut process = start(&disk).expect("a new directory");
        // The journal grows to its size first.
        run(&mut process, logs_per_sync).expect("no fault");
        let before = disk.bytes_written();
        run(&mut process, logs_per_sync).expect("no fault");
        let sent = STEPS * logs_per_sync * VALUE_BYTES;
        let ratio = (disk.bytes_written() - before) as f64 / sent as f64;
        assert!((2.0..ratio_max).contains(&ratio), "{logs_per_sync} logs per sync: {ratio:.3}");
    }
}
