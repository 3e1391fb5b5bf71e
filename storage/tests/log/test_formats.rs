//! The files of a log dir as the first release wrote them, which every later release must read.
//!
//! `fixtures/sapwood-0.1` is the output of [`written`], and its `content.txt` describes in words
//! what must be read from it. A release that writes different files gets its own fixture; this
//! fixture never changes. A run with `UPDATE_SCRIPTS=1` writes a fixture that does not exist yet.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::IoSlice;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use protocol::batch::{
    BatchBuilder, BatchOptions, Compression, Header, RecordBatch, TimestampType, batches,
};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs,
    TopicId, TopicName, TopicPartition,
};
use storage::checkpoint::{Checkpoint, Offsets};
use storage::compact::schedule::Policy;
use storage::compact::{CompactionLimits, ThrottleFn};
use storage::dir::{
    ClusterId, DirectoryId, LastShutdown, LogDir, Owner, Subdir, check_siblings, record_siblings,
};
use storage::disk::{AnyDisk, Disk, DiskFile, MemDisk, OpenMode, read_file};
use storage::files::{Budget, OpenFiles};
use storage::log::{LeaderAppend, Log, LogConfig, OpenContext, OpenError, ReadLimits};
use storage::producer::Origin;
use storage::segment::txn_index::TxnIndex;
use uuid::Uuid;

/// The path of the log dir on a simulated disk.
const DIR: &str = "data";
const NOW: TimestampMs = TimestampMs(1_700_000_000_000);
const VERIFIED: Origin = Origin::Client { verified: true };

type Files = BTreeMap<PathBuf, Vec<u8>>;

fn fixture() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/sapwood-0.1")
}

fn owner() -> Owner {
    Owner {
        node_id: NodeId(7),
        cluster_id: Some(ClusterId::from_random(0x5a9)),
        fresh_directory_id: DirectoryId::from_random(0xd1),
    }
}

fn partition(topic: &str) -> TopicPartition {
    TopicPartition { topic: TopicName::new(topic).expect("legal"), partition: PartitionIndex(0) }
}

/// Returns all files below a directory of a disk, by their relative paths.
fn files(disk: &AnyDisk, dir: &Path) -> Files {
    let mut files = Files::new();
    for entry in disk.list(dir).expect("listed") {
        let name = PathBuf::from(&entry.name);
        let path = dir.join(&entry.name);
        if entry.is_dir {
            files.extend(
                self::files(disk, &path)
                    .into_iter()
                    .map(|(inner, bytes)| (name.join(inner), bytes)),
            )
        } else {
            drop(files.insert(name, read_file(disk, &path).expect("read")))
        }
    }
    files.remove(Path::new(".lock"));
    files
}

/// Like [`files`], but for a real directory.
fn real_files(dir: &Path) -> Files {
    let mut files = Files::new();
    for entry in std::fs::read_dir(dir).expect("the fixture") {
        let path = entry.expect("an entry").path();
        let name = PathBuf::from(path.file_name().expect("a name"));
        if path.is_dir() {
            files.extend(
                real_files(&path).into_iter().map(|(inner, bytes)| (name.join(inner), bytes)),
            )
        } else {
            drop(files.insert(name, std::fs::read(&path).expect("read")))
        }
    }
    files
}

/// Returns a disk with the fixture as its log dir.
fn disk() -> MemDisk {
    let disk = MemDisk::new();
    for (name, bytes) in real_files(&fixture()) {
        let path = Path::new(DIR).join(name);
        disk.create_dir(path.parent().expect("a directory")).expect("made");
        let file = disk.open(&path, OpenMode::CreateNew).expect("made");
        file.write_at(&[IoSlice::new(&bytes)], 0).expect("written");
    }
    disk
}

fn options(id: i64, sequence: i32) -> BatchOptions {
    BatchOptions {
        producer_id: ProducerId(id),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
        ..BatchOptions::default()
    }
}

fn append(log: &mut Log, batch: RecordBatch, epoch: i32, origin: Origin) {
    let append = LeaderAppend { epoch: LeaderEpoch(epoch), now: NOW, origin };
    log.append_leader(vec![batch], append).expect("appended");
}

/// Writes a batch with each codec, and one with LogAppendTime.
fn write_codecs(log: &mut Log) {
    use Compression::{Gzip, Lz4, None as Plain, Snappy, Zstd};
    for (number, compression) in (0..).zip([Plain, Gzip, Snappy, Lz4, Zstd, Plain]) {
        let mut batch =
            BatchBuilder::new(BatchOptions { compression, ..options(1000, number * 3) });
        let time = |record| TimestampMs(NOW.get() + i64::from(number) * 1000 + record);
        let text = format!("{compression:?} ").repeat(20);
        batch.append(
            time(0),
            Some(b"key"),
            Some(text.as_bytes()),
            &[Header::new("codec", Some(text.clone()))],
        );
        batch.append(time(2), None, Some(b""), &[Header::new("nothing", None::<Vec<u8>>)]);
        batch.append(time(1), Some(b""), None, &[]);
        let timestamp_type =
            if number == 5 { TimestampType::LogAppendTime } else { TimestampType::CreateTime };
        log.set_config(LogConfig { timestamp_type, ..*log.config() });
        append(log, batch.build(Offset::ZERO).expect("a batch"), number / 2, VERIFIED);
    }
}

/// Writes committed, aborted and open transactions.
fn write_transactions(log: &mut Log) {
    let data = |id, sequence| {
        let mut batch =
            BatchBuilder::new(BatchOptions { transactional: true, ..options(id, sequence) });
        batch.append(NOW, None, Some(format!("{sequence} of {id}").as_bytes()), &[]);
        batch.build(Offset::ZERO).expect("a batch")
    };
    let end = |id, outcome| {
        let marker = EndTransactionMarker { outcome, coordinator_epoch: 3 };
        marker.batch(ProducerId(id), ProducerEpoch(0), NOW, LeaderEpoch::NONE, Offset::ZERO)
    };
    let markers = Origin::Markers { transaction_version: 1 };
    append(log, data(5, 0), 0, VERIFIED);
    append(log, data(6, 0), 0, VERIFIED);
    append(log, end(5, Outcome::Commit), 0, markers);
    append(log, end(6, Outcome::Abort), 0, markers);
    append(log, data(5, 1), 4, VERIFIED);
    append(log, data(7, 0), 4, VERIFIED);
    append(log, data(5, 2), 4, VERIFIED);
    append(log, end(5, Outcome::Abort), 4, markers);
}

/// Writes three keys repeatedly, and one tombstone for a fourth key.
fn write_keys(log: &mut Log) {
    for (time, key) in (0..24).zip([b"a", b"b", b"c"].into_iter().cycle()) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        let value = format!("{time}");
        let value = (time != 14).then_some(value.as_bytes());
        let key = if time == 14 { b"d" } else { key };
        batch.append(TimestampMs(NOW.get() + time), Some(key), value, &[]);
        append(log, batch.build(Offset::ZERO).expect("a batch"), 0, VERIFIED);
    }
}

/// Runs a compaction pass. Unless `to_end` is set, the pass is interrupted when the first swap
/// is committed. Returns the partition's files at that moment.
fn compact(log: &mut Log, to_end: bool) -> Files {
    let disk = log.disk().clone();
    let path = log.dir().to_owned();
    let policy = Policy { dirty_ratio_min: 0.0, lag_ms_min: 0, lag_ms_max: i64::MAX };
    let compaction_limits = CompactionLimits {
        delete_retention_ms: 1000,
        keeps_expired_from: Offset(i64::MAX),
        segment_bytes: 400,
        map_bytes_max: 1 << 16,
        decompressed_bytes_max: 1 << 20,
    };
    let compaction = log.compaction(log.end_offset());
    let dirty_range = compaction.dirty_range(Offset::ZERO, NOW, &policy).expect("no fault");
    let mut files_at_swap = Files::new();
    let ended =
        compaction.run(dirty_range, NOW, compaction_limits, ThrottleFn::unlimited(), |swap| {
            if to_end {
                // Readers may still need the old files, so these stay for a while.
                drop(log.swap_in(swap).expect("no fault").expect("no segment has changed"));
                return ControlFlow::Continue(());
            }
            swap.commit(&disk, &disk.open_dir(&path).expect("no fault")).expect("no fault");
            files_at_swap = files(&disk, &path);
            ControlFlow::Break(())
        });
    assert_eq!(ended.expect("no fault").is_some(), to_end);
    files_at_swap
}

fn config(topic: &str) -> LogConfig {
    let compact = topic.starts_with("compact");
    LogConfig { segment_bytes: 400, index_interval_bytes: 100, compact, ..LogConfig::default() }
}

/// Returns the log dir that this release writes.
fn written() -> Files {
    let disk = MemDisk::new();
    let dir = LogDir::open(&disk.any(), Path::new(DIR), &owner()).expect("formatted");
    let open_files = OpenFiles::new(disk.any(), Budget::default());
    let mut ends = Offsets::new();
    let mut starts = Offsets::new();
    let mut clean = Offsets::new();
    let mut interrupted = Files::new();
    let topics = ["codecs", "compacted", "compacting", "transactions"];
    for (topic, number) in topics.into_iter().zip(1..) {
        let id = partition(topic);
        let path = dir.create_partition(&id).expect("made");
        let mut open_context = OpenContext {
            topic_id: Some(TopicId(Uuid::from_u128(number << 64))),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: NOW,
        };
        let open = |open_context| {
            Log::open(&open_files, &path, config(topic), open_context).expect("opened").0
        };
        let mut log = open(open_context);
        match topic {
            "codecs" => write_codecs(&mut log),
            "transactions" => write_transactions(&mut log),
            _ => write_keys(&mut log),
        }
        open_context.recovery_point = log.close().expect("closed");
        open_context.clean_shutdown = true;
        log = open(open_context);
        match topic {
            "codecs" => log.advance_start(Offset(1)).expect("within the log"),
            "compacting" => interrupted = compact(&mut log, false),
            "compacted" => {
                compact(&mut log, true);
                let newest = log.segments().last().expect("there is one").base_offset;
                clean.insert(id.clone(), newest);
            }
            _ => {}
        }
        if log.start_offset() > Offset::ZERO {
            starts.insert(id.clone(), log.start_offset());
        }
        ends.insert(id, log.close().expect("closed"));
    }
    let checkpoints = [
        (Checkpoint::RecoveryPoint, &ends),
        (Checkpoint::LogStart, &starts),
        (Checkpoint::HighWatermark, &ends),
        (Checkpoint::Cleaner, &clean),
    ];
    for (checkpoint, offsets) in checkpoints {
        dir.write(checkpoint, offsets).expect("written");
    }
    record_siblings(&[&dir], Path::new(DIR), None).expect("written");
    dir.close(14).expect("marked");
    let mut files = files(&disk.any(), Path::new(DIR));
    let subdir = Path::new("compacting-0");
    files.retain(|name, _| !name.starts_with(subdir));
    files.extend(interrupted.into_iter().map(|(name, bytes)| (subdir.join(name), bytes)));
    files
}

/// Describes in words what startup finds in the log dir.
fn content(disk: &MemDisk, after_a_crash: bool) -> String {
    let dir = LogDir::open(&disk.any(), Path::new(DIR), &owner()).expect("the owner matches");
    assert_eq!(dir.last_shutdown(), LastShutdown::Clean { broker_epoch: 14 });
    check_siblings(&[&dir], true, &[]).expect("no log dir is missing");
    let identity = dir.identity();
    assert_eq!(identity.cluster_id, owner().cluster_id);
    let mut text = format!("node {} {:?}\n", identity.node_id, identity.directory_id);
    let all = Checkpoint::ALL.map(|checkpoint| dir.read(checkpoint).expect("whole"));
    for (checkpoint, offsets) in Checkpoint::ALL.iter().zip(&all) {
        writeln!(text, "{checkpoint:?} {offsets:?}").expect("writing to a string cannot fail");
    }
    let [recovery, start, ..] = &all;
    let open_files = OpenFiles::new(disk.any(), Budget::default());
    for subdir in dir.subdirs().expect("listed") {
        let Subdir::Partition(id) = subdir else { panic!("{subdir:?} is not a partition") };
        let offset = |offsets: &Offsets| offsets.get(&id).copied().unwrap_or(Offset::ZERO);
        let open_context = OpenContext {
            topic_id: None,
            clean_shutdown: !after_a_crash,
            recovery_point: if after_a_crash { Offset::ZERO } else { offset(recovery) },
            log_start_offset: offset(start),
            now: NOW,
        };
        let path = dir.partition_path(&id);
        let topic = id.topic.as_str();
        let (log, report) =
            Log::open(&open_files, &path, config(topic), open_context).expect("opened");
        assert_eq!((report.truncated, report.lost), (None, None), "{id}");
        let topic_id =
            storage::checkpoint::partition_metadata::read(&disk.any(), &path).expect("whole");
        writeln!(text, "\n{id} {}", topic_id.expect("the log has a topic id"))
            .expect("writing to a string cannot fail");
        describe(&log, &mut text).expect("writing to a string cannot fail");
    }
    text
}

fn describe(log: &Log, text: &mut String) -> std::fmt::Result {
    writeln!(text, "from {} to {}", log.start_offset(), log.end_offset())?;
    let segments: Vec<_> = log.segments().map(|segment| segment.base_offset.get()).collect();
    writeln!(text, "segments {segments:?}")?;
    writeln!(text, "epochs {:?}", log.epochs().to_text())?;
    for (id, state) in log.producers().iter() {
        let batches: Vec<_> = state.batches().iter().map(|batch| batch.last_offset.get()).collect();
        let last = state.last_sequence();
        let open = state.open_since;
        writeln!(
            text,
            "producer {id} at {last:?} with the batches to {batches:?}, open since {open:?}"
        )?;
    }
    for base in segments {
        let path = log.dir().join(format!("{base:020}.txnindex"));
        let Ok(bytes) = read_file(log.disk(), &path) else { continue };
        for aborted in TxnIndex::parse(Offset(base), &bytes).expect("whole").entries() {
            writeln!(text, "{aborted:?}")?;
        }
    }
    let mut at = log.start_offset();
    while at < log.end_offset() {
        let limits = ReadLimits { max_bytes: 1 << 20, up_to: log.end_offset(), at_least_one: true };
        let bytes = log.read(at, limits).expect("within the log").load().expect("read").concat();
        for batch in batches(bytes.into()) {
            let batch = batch.expect("whole");
            batch.verify_crc().expect("intact");
            at = batch.header().next_offset();
            describe_batch(&batch, text)?;
        }
    }
    Ok(())
}

fn describe_batch(batch: &RecordBatch, text: &mut String) -> std::fmt::Result {
    let header = batch.header();
    let codec = header.compression();
    let clock = header.timestamp_type();
    writeln!(text, "batch {} to {} {codec:?} {clock:?}", header.base_offset, header.last_offset())?;
    if let Some(marker) = EndTransactionMarker::of_batch(batch).expect("whole") {
        return writeln!(text, "  {marker:?} of {}", header.producer_id);
    }
    for record in batch.records().expect("whole") {
        let record = record.expect("whole");
        let key = record.key;
        let value = record.value;
        write!(text, "  {} {} {key:?} {value:?}", record.offset, record.timestamp)?;
        for header in record.headers {
            write!(text, " {:?}={:?}", header.key, header.value)?;
        }
        writeln!(text)?;
    }
    Ok(())
}

#[test]
fn files_of_the_first_release_are_read_after_a_clean_shutdown_and_a_crash() {
    let expected = std::fs::read_to_string(fixture().join("content.txt")).expect("the fixture");
    for after_a_crash in [false, true] {
        let found = content(&disk(), after_a_crash);
        assert!(
            found == expected,
            "after a crash: {after_a_crash}\n{found}\nshould be\n{expected}"
        );
    }
}

/// The partition `codecs-0` is excluded, because the compression libraries may compress better one
/// day.
#[test]
fn this_release_writes_the_same_files_as_the_first_one() {
    if std::env::var_os("UPDATE_SCRIPTS").is_some() && !fixture().exists() {
        write();
    }
    let compare = |mut files: Files| {
        files.retain(|name, _| !name.starts_with("codecs-0") && name != Path::new("content.txt"));
        files
    };
    let mut found = compare(written());
    let expected = compare(real_files(&fixture()));
    for added_later in [
        "compacted-0/00000000000000000024.snapshot",
        "compacted-0/segment-manifest",
        "compacting-0/00000000000000000024.snapshot",
        "compacting-0/segment-manifest",
        "transactions-0/00000000000000000000.txnsum",
        "transactions-0/00000000000000000005.txnsum",
    ] {
        assert!(found.remove(Path::new(added_later)).is_some(), "{added_later} is missing");
    }
    assert_eq!(found.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());
    for (name, bytes) in &found {
        assert!(expected.get(name) == Some(bytes), "{} differs", name.display());
    }
}

fn write() {
    let dir = fixture();
    for (name, bytes) in written() {
        let path = dir.join(name);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("made");
        std::fs::write(path, bytes).expect("written");
    }
    std::fs::write(dir.join("content.txt"), content(&disk(), false)).expect("written");
}

/// Returns the fixture with one byte of a file changed to a value that a later release may write.
fn disk_with_newer_format(file: &str, at: u64, byte: u8) -> MemDisk {
    let disk = disk();
    let file = disk.open(&Path::new(DIR).join(file), OpenMode::Write).expect("the file exists");
    file.write_at(&[IoSlice::new(&[byte])], at).expect("written");
    disk
}

#[test]
fn files_of_a_later_release_are_rejected_and_not_treated_as_damaged() {
    for checkpoint in Checkpoint::ALL {
        let disk = disk_with_newer_format(checkpoint.file_name(), 0, b'1');
        let refused =
            LogDir::open(&disk.any(), Path::new(DIR), &owner()).expect_err("later").to_string();
        assert!(
            refused.contains(checkpoint.file_name()) && refused.contains("later release"),
            "{refused}"
        );
        assert!(files(&disk.any(), Path::new(DIR)).contains_key(Path::new(".kafka_cleanshutdown")));
    }
    let open_context = OpenContext {
        topic_id: None,
        clean_shutdown: true,
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        now: NOW,
    };
    let newest = |disk: &MemDisk, suffix: &str| {
        let entries = disk.list(&Path::new(DIR).join("transactions-0")).expect("listed");
        let name = entries.into_iter().rev().find(|entry| entry.name.ends_with(suffix));
        format!("transactions-0/{}", name.expect("there is one").name)
    };
    let magic_at = 16;
    for (suffix, at, byte) in
        [("epoch-checkpoint", 0, b'1'), (".snapshot", 1, 2), (".log", magic_at, 3)]
    {
        for clean_shutdown in [true, false] {
            let disk = disk_with_newer_format(&newest(&disk(), suffix), at, byte);
            let before = files(&disk.any(), Path::new(DIR));
            let open_files = OpenFiles::new(disk.any(), Budget::default());
            let path = Path::new(DIR).join("transactions-0");
            let open_context = OpenContext { clean_shutdown, ..open_context };
            let refused = Log::open(&open_files, &path, config("transactions"), open_context)
                .expect_err("later");
            assert!(matches!(refused, OpenError::Newer { .. }), "{suffix}: {refused}");
            let logs = |files: Files| {
                files
                    .into_iter()
                    .filter(|(name, _)| name.extension().is_some_and(|end| end == "log"))
                    .collect::<Files>()
            };
            assert!(
                logs(files(&disk.any(), Path::new(DIR))) == logs(before),
                "no record is truncated"
            );
        }
    }
}
