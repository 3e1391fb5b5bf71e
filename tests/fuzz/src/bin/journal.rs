//! Replays a modified journal after a power failure. The input is a list of modifications, each with
//! three bytes: the number of a block, a position in it, and a new value.
//!
//! The checksums of the blocks are corrected, because the fuzzer would otherwise never get past
//! them. A log that opens must have only intact batches.
#![no_main]

use std::error::Error;
use std::io::IoSlice;
use std::path::Path;

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::crc32c::crc32c;
use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs};
use protocol::ids::{TopicId, TopicName, TopicPartition};
use storage::dir::{ClusterId, DirectoryId, LogDir, Owner};
use storage::disk::{Disk, DiskFile, MemDisk, OpenMode, read_file};
use storage::files::{Budget, OpenFiles};
use storage::journal::{DIR_NAME, Journal, Limits, LogId, blocks};
use storage::log::{LeaderAppend, Log, LogConfig, OpenContext, ReadLimits};
use storage::producer::Origin;
use storage::remote::verified_batches;
use uuid::Uuid;

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const LOG_DIR: &str = "data";
const LOGS: u8 = 2;
/// The number of blocks with entries. An empty block precedes them, and all fit into one file.
const BLOCKS: usize = 4;
/// The distance between blocks. With small records, all of a block's data is in its first 256 bytes.
const BLOCK_BYTES: usize = 4096;
const SALT: u64 = 1;
/// The highest position in a segment that an entry may name. Recovery reads the whole segment,
/// which would otherwise take most of the fuzzer's time.
const POSITION_MAX: u32 = 1 << 16;

/// A process that has opened the log dir.
struct Process {
    dir: LogDir,
    journal: Journal<usize>,
    logs: Vec<Log>,
}

sapwood_fuzz::target!(check);

fn check(input: &[u8]) -> Option<()> {
    let (seed, modifications) = input.split_first()?;
    let disk = MemDisk::new();
    write_logs(&disk).expect("the disk has no faults");
    disk.crash(u64::from(*seed));
    let content = modify_journal(&disk, modifications).expect("the journal exists");
    for block in blocks(&content, SALT) {
        if block.entries.iter().any(|(extent, _)| extent.position > POSITION_MAX) {
            return None;
        }
    }

    // A batch may now seem to come from a later release, which prevents the start.
    let process = start(&disk).ok()?;
    for log in &process.logs {
        let limits =
            ReadLimits { max_bytes: usize::MAX, up_to: log.end_offset(), at_least_one: true };
        let plan = log.read(log.start_offset(), limits).expect("the offset is within the log");
        let bytes = plan.load().expect("the log is readable").concat();
        verified_batches(Bytes::from(bytes)).expect("the batches are intact, and ascend");
    }
    Some(())
}

fn start(disk: &MemDisk) -> Result<Process> {
    let owner = Owner {
        node_id: NodeId(1),
        cluster_id: ClusterId::new("c"),
        fresh_directory_id: DirectoryId::from_random(7),
    };
    let dir = LogDir::open(&disk.for_current_process().any(), Path::new(LOG_DIR), &owner)?;
    let journal = Journal::open(&dir, Limits::TINY, SALT)?;
    let files = OpenFiles::new(dir.disk().clone(), Budget::default());
    let mut logs = Vec::new();
    for number in 0..LOGS {
        let topic = TopicName::new("t")?;
        let partition = TopicPartition { topic, partition: PartitionIndex(number.into()) };
        let context = OpenContext {
            topic_id: Some(TopicId(Uuid::from_u128(2))),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let path = dir.create_partition(&partition)?;
        // The ids differ in one byte, so that a modification can give an entry to another log.
        let id = LogId(u64::from(number) << 56);
        let config = LogConfig::default();
        logs.push(Log::open_journaled(&files, &path, config, context, (&journal, id))?.0);
    }
    journal.discard(&dir)?;
    Ok(Process { dir, journal, logs })
}

/// Appends records that only the journal makes durable.
fn write_logs(disk: &MemDisk) -> Result {
    disk.create_dir(Path::new(LOG_DIR))?;
    disk.sync_dir(Path::new(""))?;
    let mut process = start(disk)?;
    for _ in 0..BLOCKS {
        let mut tasks = Vec::new();
        for (index, log) in process.logs.iter_mut().enumerate() {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(0), None, Some(b"value"), &[]);
            let origin = Origin::Client { verified: false };
            let append = LeaderAppend { epoch: LeaderEpoch(0), now: TimestampMs(0), origin };
            log.append_leader(vec![batch.build(Offset::ZERO)?], append)?;
            tasks.push((index, log.journal_task(&Limits::TINY).ok_or("the append is too large")?));
        }
        let results = process.journal.append(&process.dir, &tasks)?;
        for (log, journaled) in process.logs.iter_mut().zip(results) {
            assert!(log.journaled(journaled.ok_or("the journal is full")?));
        }
    }
    Ok(())
}

/// Returns the new content of the journal's file.
fn modify_journal(disk: &MemDisk, modifications: &[u8]) -> Result<Vec<u8>> {
    let path = Path::new(LOG_DIR).join(DIR_NAME).join("000");
    let mut content = read_file(&disk.any(), &path)?.to_vec();
    for &[block, position, value] in modifications.as_chunks().0 {
        content[usize::from(block) % (BLOCKS + 1) * BLOCK_BYTES + usize::from(position)] = value;
    }
    // A block begins with its checksum, the salt and its length (storage/FORMAT.md).
    for block in content.chunks_mut(BLOCK_BYTES) {
        let length = u32::from_be_bytes(block[12..16].try_into()?);
        if let Some(covered) = block.get(4..length as usize) {
            let checksum = crc32c(covered);
            block[..4].copy_from_slice(&checksum.to_be_bytes());
        }
    }
    let file = disk.open(&path, OpenMode::Write)?;
    file.write_at(&[IoSlice::new(&content)], 0)?;
    Ok(content)
}
