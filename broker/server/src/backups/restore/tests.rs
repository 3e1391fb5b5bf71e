//! Restores from a store in memory to a simulated disk, and opens the result as a broker would.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use bytes::Bytes;
use config::{Sources, load};
use engine::metadata::backup::{BackupKind, Coverage, LogBackup};
use engine::metadata::{PartitionRecord, Record, TopicRecord, TrashTopicRecord};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use platform::{Clock, Cursor, Object, Page, Random, StoreError, StoreErrorKind};
use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::control::{EndTransactionMarker, Outcome as Ending};
use protocol::ids::{
    LeaderEpoch, NodeId, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
    TopicName,
};
use raft::Adopted;
use storage::checkpoint::{Checkpoint, start_checksum};
use storage::dir::{
    DirectoryId, LogDir, Owner, Subdir, TrashedLog, check_siblings, lock, refuse_foreign,
};
use storage::disk::{Disk, MemDisk};
use storage::log::{Log, LogConfig, OpenContext};
use storage::remote::{
    EpochRange, EpochRangeId, IncrementalSegmentDirectory, IncrementalSegmentName,
    IncrementalSlice, RemoteLog, RemoteSegment, RemoteSegmentIndex, RemoteSegmentName,
    SliceSequence,
};

use super::*;

const ME: NodeId = NodeId(1);
const TOPIC: TopicId = TopicId(Uuid::from_u128(7));
const SLICE_SEQUENCE: SliceSequence =
    SliceSequence { series: Uuid::from_u128(3), node: NodeId(9), number: 5 };
const EPOCH: LeaderEpoch = LeaderEpoch(0);
const TIME: TimestampMs = TimestampMs(1_000);
const DIRS: [&str; 3] = ["/a", "/b", "/metadata"];

/// Less than a batch, so that batches span chunks, and logs span windows.
const TINY_CHUNKS: u64 = 30;

static CLOCK_ERROR: AtomicI64 = AtomicI64::new(0);

#[derive(Debug, Default)]
struct MemoryStore {
    objects: Mutex<BTreeMap<String, Bytes>>,
    requests: Mutex<Vec<&'static str>>,
    /// If true, every other request fails.
    is_flaky: bool,
}

impl MemoryStore {
    fn answer<T: Send + 'static>(
        &self,
        request: &'static str,
        perform: impl FnOnce(&mut BTreeMap<String, Bytes>) -> T,
    ) -> BoxFuture<'static, Result<T, StoreError>> {
        let mut requests = self.requests.lock();
        requests.push(request);
        let result = if self.is_flaky && requests.len() % 2 == 1 {
            Err(StoreError { kind: StoreErrorKind::Unavailable, message: "busy".into() })
        } else {
            Ok(perform(&mut self.objects.lock()))
        };
        ready(result).boxed()
    }
}

impl Store for MemoryStore {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        self.answer("put", |objects| drop(objects.insert(key.into(), parts.concat().into())))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        self.answer("get", |objects| {
            objects[key].slice(range.start as usize..objects[key].len().min(range.end as usize))
        })
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        _: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        self.answer("list", |objects| {
            let below = objects.iter().filter(|(key, _)| key.starts_with(prefix));
            let objects =
                below.map(|(key, bytes)| Object { key: key.clone(), bytes: bytes.len() as u64 });
            Page { objects: objects.collect(), next: None }
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        self.answer("delete", |objects| drop(objects.remove(key)))
    }
}

fn key(index: i32) -> Key {
    (TOPIC, PartitionIndex(index))
}

fn batch(offset: i64, options: BatchOptions) -> RecordBatch {
    let mut builder = BatchBuilder::new(BatchOptions { leader_epoch: EPOCH, ..options });
    builder.append(TIME, Some(b"key"), Some(b"value"), &[]);
    builder.build(Offset(offset)).expect("a batch")
}

fn plain(offsets: impl IntoIterator<Item = i64>) -> Vec<RecordBatch> {
    offsets.into_iter().map(|offset| batch(offset, BatchOptions::default())).collect()
}

fn transactional(offset: i64, producer: i64) -> RecordBatch {
    let options = BatchOptions {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(0),
        transactional: true,
        ..BatchOptions::default()
    };
    batch(offset, options)
}

fn abort(offset: i64, producer: i64) -> RecordBatch {
    let marker = EndTransactionMarker { outcome: Ending::Abort, coordinator_epoch: 0 };
    marker.batch(ProducerId(producer), ProducerEpoch(0), TIME, EPOCH, Offset(offset))
}

/// Returns the content and the offsets of some batches.
fn joined(batches: &[RecordBatch]) -> (Vec<u8>, Range<Offset>) {
    let first = batches[0].header();
    let last = batches[batches.len() - 1].header();
    let bytes = batches.iter().flat_map(|batch| batch.bytes().iter().copied());
    (bytes.collect(), first.base_offset..last.next_offset())
}

/// A backup of one topic, and a node that restores it.
struct Setup {
    store: Arc<MemoryStore>,
    backup: Backup,
    request: Request,
    overrides: Vec<&'static str>,
    chunk_bytes: u64,
}

impl Setup {
    /// Each partition has these offsets in its incremental segments.
    fn new(incremental_segments: &[Range<i64>]) -> Self {
        let name = TopicName::new("t").expect("a name");
        let mut backup = Backup::default();
        backup.records.push(TopicRecord { id: TOPIC, name }.into());
        for (index, incremental_segment) in (0..).zip(incremental_segments) {
            let old = [SLICE_SEQUENCE.node];
            backup
                .records
                .push(PartitionRecord::new(TOPIC, PartitionIndex(index), &old, &old).into());
            let empty = LogBackup::of_remote_segments(
                (key(index), EPOCH),
                None,
                Offset(incremental_segment.start),
                Coverage::Complete,
            );
            let slice_sequence = (!incremental_segment.is_empty()).then_some(SLICE_SEQUENCE);
            backup.logs.push(LogBackup {
                end: Offset(incremental_segment.end),
                slice_sequence,
                ..empty
            });
        }
        let kind = BackupKind::Consistent;
        let name = BackupName {
            backup_generation: 4,
            series: SLICE_SEQUENCE.series,
            time: TIME,
            kind,
            cluster_id: "old".into(),
        };
        let to = Destination { cluster_id: "new".into(), brokers: vec![(ME, None)] };
        Self {
            store: Arc::default(),
            backup,
            request: Request { backup: name, to, accepts_loss: false, downloads: false },
            overrides: vec!["node.id=1", "log.dirs=/a,/b", "metadata.log.dir=/metadata"],
            chunk_bytes: TINY_CHUNKS,
        }
    }

    /// Adds an incremental segment, and returns its key.
    fn add_incremental_segment(&mut self, slices: &[(i32, Vec<RecordBatch>)]) -> String {
        let mut directory = Vec::new();
        let mut content = Vec::new();
        for (index, batches) in slices {
            let (bytes, Range { start: first, end }) = joined(batches);
            directory.push(IncrementalSlice {
                partition: key(*index),
                slice_sequence: SLICE_SEQUENCE.number,
                first,
                end,
                position: content.len() as u64,
                bytes: bytes.len() as u64,
            });
            content.extend(bytes);
        }
        let directory = IncrementalSegmentDirectory(directory).encode();
        let parts = [directory.clone(), content.clone().into()];
        let name = IncrementalSegmentName::of(
            SLICE_SEQUENCE.series,
            SLICE_SEQUENCE.node,
            self.backup.incremental_segments.len() as u64,
            &parts,
        );
        self.backup.incremental_segments.push(name);
        self.store
            .objects
            .lock()
            .insert(name.key(), [&directory[..], &content[..]].concat().into());
        name.key()
    }

    /// Gives a partition its only remote segment.
    fn add_remote_segment(&mut self, index: i32, batches: &[RecordBatch], is_compacted: bool) {
        let (content, Range { start: first, end }) = joined(batches);
        let id = EpochRangeId { epoch: EPOCH, number: 1 };
        let bytes = content.len() as u64;
        let epoch_ranges = [EpochRange { id, first, end }].into();
        self.backup.logs[index as usize].remote =
            RemoteLog { start: first, epoch_ranges, is_compacted, ..RemoteLog::default() };
        let remote_segment = RemoteSegment {
            epoch_range: id,
            first,
            end,
            last_epoch: EPOCH,
            max_timestamp: TIME,
            bytes,
        };
        let name = RemoteSegmentName { partition: key(index), remote_segment };
        let index = RemoteSegmentIndex::build(&name, batches, Vec::new()).encode();
        self.store.objects.lock().insert(name.key(), [&content[..], &index[..]].concat().into());
    }

    async fn restore(&self, disk: &MemDisk) -> Result<Outcome, RestoreError> {
        self.store.objects.lock().insert(self.request.backup.key(), self.backup.encode());
        self.restore_as_stored(disk).await
    }

    async fn restore_as_stored(&self, disk: &MemDisk) -> Result<Outcome, RestoreError> {
        let overrides = self.overrides.iter().map(ToString::to_string).collect();
        let loaded = load(&Sources { overrides, ..Sources::default() });
        let platform = Platform {
            clock: Clock::simulated(TIME, &CLOCK_ERROR),
            random: Random::seeded(1),
            workers: Workers::simulated(|| Duration::ZERO),
            store: Some(Arc::clone(&self.store) as Arc<dyn Store>),
            ..Platform::system()
        };
        let restore = Restore {
            disk: &disk.any(),
            platform: &platform,
            config: loaded.config(),
            request: &self.request,
            chunk_bytes: self.chunk_bytes,
        };
        Box::pin(restore.run(&mut |_| ())).await
    }

    async fn refusal(&self, disk: &MemDisk) -> String {
        self.restore(disk).await.expect_err("it is refused").to_string()
    }
}

/// Returns a backup with remote-only records, a compacted log, an empty one, and open transactions.
fn varied() -> Setup {
    let mut setup = Setup::new(&[10..14, 30..32, 77..77]);
    setup.add_remote_segment(0, &[transactional(8, 1), transactional(9, 2)], false);
    let compacted = [plain([0, 3, 4, 9, 10, 11, 15, 20]), vec![transactional(29, 4)]].concat();
    setup.add_remote_segment(1, &compacted, true);
    let first = vec![transactional(9, 2), abort(10, 1), transactional(11, 3)];
    setup.add_incremental_segment(&[(0, first), (1, vec![abort(30, 4)])]);
    let second = [vec![transactional(11, 3)], plain(12..16)].concat();
    setup.add_incremental_segment(&[(0, second), (1, vec![transactional(31, 5)])]);
    setup
}

type Change = fn(&mut Setup);

/// The name of a log, its offsets, and the producers of its aborted transactions.
type Found = (String, Range<i64>, Vec<i64>);

fn found_in_varied() -> Vec<Found> {
    vec![
        ("t-0".into(), 10..15, vec![3]),
        ("t-1".into(), 0..33, vec![4, 5]),
        ("t-2".into(), 77..77, Vec::new()),
    ]
}

fn may_start(disk: &MemDisk) -> bool {
    DIRS.iter().all(|dir| refuse_foreign(&disk.any(), Path::new(dir)).is_ok())
}

fn adopted(disk: &MemDisk) -> Option<Adopted> {
    Adopted::read(&disk.any(), Path::new("/metadata")).expect("readable")
}

/// Opens the logs like a broker, and checks that none needs a recovery.
fn start(disk: &MemDisk) -> Vec<Found> {
    assert!(adopted(disk).is_some_and(|adopted| adopted.is_restored()));
    let cluster_id = ClusterId::new("new");
    let fresh_directory_id = DirectoryId::from_random(0);
    let owner = Owner { node_id: ME, cluster_id, fresh_directory_id };
    let [a, b, _] =
        DIRS.map(|dir| LogDir::open(&disk.any(), Path::new(dir), &owner).expect("it opens"));
    check_siblings(&[&a, &b], true, &[]).expect("both are there");
    check_siblings(&[&a], true, &[]).expect_err("one is missing");
    let mut found = [logs_in(&a), logs_in(&b)].concat();
    found.sort_by(|one, other| one.0.cmp(&other.0));
    found
}

fn logs_in(dir: &LogDir) -> Vec<Found> {
    assert!(dir.last_shutdown().is_clean());
    let [points, starts, visible, _] =
        Checkpoint::ALL.map(|checkpoint| dir.read(checkpoint).expect("readable"));
    assert_eq!(start_checksum::matches(dir.disk(), dir.path(), &starts), Some(true));
    let files = OpenFiles::new(dir.disk().clone(), FILES);
    let mut found = Vec::new();
    for subdir in dir.subdirs().expect("readable") {
        let Subdir::Partition(id) = subdir else { continue };
        let start = starts.get(&id).copied().unwrap_or_default();
        let end = points[&id];
        let opening = OpenContext {
            topic_id: Some(TOPIC),
            clean_shutdown: true,
            recovery_point: end,
            log_start_offset: start,
            now: TIME,
        };
        let opened = Log::open(&files, &dir.partition_path(&id), LogConfig::default(), opening);
        let (log, recovery) = opened.expect("it opens");
        assert_eq!((recovery.scanned_bytes, log.lost(), log.suspect_from()), (0, None, None));
        assert_eq!((log.start_offset(), log.end_offset(), visible[&id]), (start, end, end));
        assert!(log.producers().iter().all(|(_, state)| state.open_since.is_none()));
        let aborted = log.aborted_from(start).run(end).expect("readable");
        let aborted = aborted.iter().map(|aborted| aborted.producer_id.get()).collect();
        found.push((id.to_string(), start.get()..end.get(), aborted));
    }
    found
}

#[tokio::test(start_paused = true)]
async fn a_node_gets_incremental_segments_and_compacted_logs_and_aborts_open_transactions() {
    let mut setup = varied();
    let disk = MemDisk::new();
    let objects = Mutex::new(setup.store.objects.lock().clone());
    setup.store = Arc::new(MemoryStore { objects, is_flaky: true, ..MemoryStore::default() });
    setup.chunk_bytes = CHUNK_BYTES;
    let outcome = setup.restore(&disk).await.expect("it is restored");
    assert_eq!((outcome.partitions, outcome.aborted_transactions), (3, 2));
    assert_eq!(setup.store.requests.lock()[..5], ["list", "list", "put", "put", "list"]);

    setup.store.requests.lock().clear();
    assert!(setup.restore(&disk).await.expect("nothing to do").was_restored_before);
    assert!(setup.store.requests.lock().is_empty());
    disk.crash(1);
    assert_eq!(start(&disk), found_in_varied());
}

#[tokio::test(start_paused = true)]
async fn after_a_power_cut_at_any_step_a_start_is_refused_until_the_restore_is_repeated() {
    let setup = varied();
    for cut in 1.. {
        let disk = MemDisk::new();
        disk.cut_power_after(cut);
        let is_done = setup.restore(&disk).await.is_ok();
        disk.crash(cut);
        let is_complete = may_start(&disk) && adopted(&disk).is_some();
        assert!(is_complete || !is_done, "cut {cut}: the restore is not durable");
        if may_start(&disk) && !is_complete {
            let mut entries =
                DIRS.iter().flat_map(|dir| disk.list(Path::new(dir)).unwrap_or_default());
            assert!(
                entries.all(|entry| entry.name == ".lock" || entry.name.ends_with(".tmp")),
                "cut {cut}"
            );
        }
        let outcome =
            setup.restore(&disk).await.unwrap_or_else(|error| panic!("cut {cut}: {error}"));
        assert_eq!(outcome.was_restored_before, is_complete, "cut {cut}");
        assert_eq!(start(&disk), found_in_varied(), "cut {cut}");
        if is_done {
            break;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_onto_a_full_disk_can_be_repeated() {
    let setup = varied();
    let disk = MemDisk::new();
    disk.set_capacity(Some(500));
    assert!(setup.refusal(&disk).await.contains("If the disk is full"));
    disk.set_capacity(None);
    setup.restore(&disk).await.expect("the disk has space");
    assert_eq!(start(&disk), found_in_varied());
}

#[tokio::test(start_paused = true)]
async fn neighboring_slices_share_a_request() {
    let mut setup = Setup::new(&Vec::from_iter(std::iter::repeat_n(0..6, 50)));
    setup.chunk_bytes = CHUNK_BYTES;
    for offset in 0..6 {
        setup.add_incremental_segment(&Vec::from_iter(
            (0..50).map(|index| (index, plain([offset]))),
        ));
    }
    setup.restore(&MemDisk::new()).await.expect("it is restored");
    let gets = setup.store.requests.lock().iter().filter(|request| **request == "get").count();
    assert_eq!(
        gets,
        1 + 2 * 6,
        "the backup, and the directory and the batches of each incremental segment"
    );
}

#[tokio::test(start_paused = true)]
async fn a_log_ends_before_a_missing_or_damaged_batch_only_if_that_is_accepted() {
    let mut setup = Setup::new(&[0..6, 0..4]);
    let first = setup.add_incremental_segment(&[(0, plain(0..2)), (1, plain(0..4))]);
    let second = setup.add_incremental_segment(&[(0, plain(2..4))]);
    setup.add_incremental_segment(&[(0, plain(4..6))]);
    let whole = MemDisk::new();
    let disk = MemDisk::new();
    setup.restore(&whole).await.expect("nothing is missing");

    let mut damaged = setup.store.objects.lock()[&first].to_vec();
    *damaged.last_mut().expect("a batch") ^= 1;
    setup.store.objects.lock().insert(first, damaged.into());
    assert!(setup.refusal(&disk).await.contains("t-1 lacks its records from offset 3 on"));
    assert!(!may_start(&disk));
    setup.store.objects.lock().remove(&second);
    assert!(setup.refusal(&disk).await.contains(&format!("{second} is missing")));

    setup.request.accepts_loss = true;
    let outcome = setup.restore(&disk).await.expect("the loss is accepted");
    assert_eq!(outcome.notes.iter().filter(|note| note.contains("lacks its records")).count(), 2);
    let [whole, lossy] = [&whole, &disk].map(|disk| adopted(disk).expect("restored").image);
    assert!(!whole.remote().has_generations_of(lossy.remote()), "they cannot form one cluster");
    assert!(!lossy.remote().has_generations_of(whole.remote()));
    assert_eq!(start(&disk), [("t-0".into(), 0..2, Vec::new()), ("t-1".into(), 0..3, Vec::new())]);
}

#[tokio::test(start_paused = true)]
async fn a_compacted_log_skips_only_its_missing_and_damaged_objects() {
    let mut setup = Setup::new(&[4..10, 0..0]);
    let disk = MemDisk::new();
    setup.add_remote_segment(0, &plain(0..4), true);
    setup.store.objects.lock().clear();
    setup.add_incremental_segment(&[(0, plain(4..6))]);
    let second = setup.add_incremental_segment(&[(0, plain(6..8))]);
    setup.add_incremental_segment(&[(0, plain(8..10))]);
    let mut damaged = setup.store.objects.lock()[&second].to_vec();
    *damaged.last_mut().expect("a batch") ^= 1;
    setup.store.objects.lock().insert(second, damaged.into());

    setup.request.accepts_loss = true;
    let notes = setup.restore(&disk).await.expect("the loss is accepted").notes.join("\n");
    for lost in ["at the offsets 0 to 3", "at the offsets 7 to 7"] {
        assert!(notes.contains(lost), "{notes}");
    }
    assert_eq!(start(&disk)[0], ("t-0".into(), 0..10, Vec::new()));
    let image = adopted(&disk).expect("restored").image;
    assert!(
        image.remote().log(key(0)).is_none(),
        "the next backup must not need the missing remote segment"
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_is_restored_only_until_the_new_cluster_has_a_consistent_backup() {
    for (kind, is_refused) in [(BackupKind::Inconsistent, false), (BackupKind::Consistent, true)] {
        let setup = varied();
        let later = BackupName { kind, cluster_id: "new".into(), ..setup.request.backup.clone() };
        setup.store.objects.lock().insert(later.key(), Bytes::new());
        let result = setup.restore(&MemDisk::new()).await;
        assert_eq!(matches!(result, Err(RestoreError::Superseded(_))), is_refused, "{result:?}");
        assert_eq!(setup.store.requests.lock().contains(&"put"), !is_refused);
    }
}

#[tokio::test(start_paused = true)]
async fn missing_remote_only_records_are_reported_and_leave_the_incremental_segment_intact() {
    let mut setup = varied();
    let disk = MemDisk::new();
    setup
        .store
        .objects
        .lock()
        .retain(|name, _| !name.starts_with(&RemoteSegmentName::prefix(key(0))));
    assert!(setup.refusal(&disk).await.contains("the offsets 8 to 9 of t-0 are missing"));
    setup.request.accepts_loss = true;
    setup.restore(&disk).await.expect("the loss is accepted");
    assert_eq!(start(&disk), found_in_varied());
}

#[tokio::test(start_paused = true)]
async fn the_logs_of_a_deleted_topic_go_to_the_trash() {
    let mut setup = varied();
    let disk = MemDisk::new();
    setup.backup.records.push(Record::from(TrashTopicRecord { id: TOPIC, deleted_at: TIME }));
    setup.restore(&disk).await.expect("it is restored");
    disk.crash(1);
    let entries = DIRS.iter().flat_map(|dir| disk.list(Path::new(dir)).expect("readable"));
    let logs = entries.filter_map(|entry| TrashedLog::parse(&entry.name));
    let mut logs =
        Vec::from_iter(logs.map(|log| (log.start.get(), log.end.get(), log.complete_at)));
    logs.sort();
    assert_eq!(logs, [(0, 33, Some(TIME)), (10, 15, Some(TIME)), (77, 77, Some(TIME))]);
    assert!(start(&disk).is_empty());
}

#[tokio::test(start_paused = true)]
async fn wrong_arguments_and_dirs_are_refused_before_any_request() {
    let disk = MemDisk::new();
    let changes: [(Change, &str); 3] = [
        (|setup| setup.request.to.cluster_id = "old".into(), "the old cluster has it"),
        (|setup| setup.overrides.push("cluster.id=other"), "cluster.id is other"),
        (|setup| setup.request.to.brokers[0].0 = NodeId(2), "--brokers must list"),
    ];
    for (change, expected) in changes {
        let mut setup = varied();
        change(&mut setup);
        assert!(setup.refusal(&disk).await.contains(expected), "{expected}");
        assert!(setup.store.requests.lock().is_empty());
    }
    let mut setup = varied();
    let held = lock(&disk.any(), Path::new("/b")).expect("it is free");
    assert!(setup.refusal(&disk).await.contains("is in use"));
    drop(held);

    setup.restore(&disk).await.expect("it is restored");
    setup.store.requests.lock().clear();
    setup.request.backup.backup_generation += 1;
    assert!(setup.refusal(&disk).await.contains("from another backup"));
    setup.overrides = vec!["node.id=1", "log.dirs=/a,/b", "metadata.log.dir=/other"];
    assert!(setup.refusal(&disk).await.contains("/a is not empty"));
    assert!(setup.store.requests.lock().is_empty());
    assert_eq!(start(&disk), found_in_varied());
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_writes_nothing_to_the_store() {
    let mut setup = varied();
    setup.overrides.extend(["remote.store.url=file:///store", "remote.store.read.only=true"]);
    setup.restore(&MemDisk::new()).await.expect("it is restored");
    assert!(!setup.store.requests.lock().contains(&"put"));
}

#[tokio::test(start_paused = true)]
async fn a_backup_that_the_store_lacks_is_refused_before_an_empty_backup_is_written() {
    let setup = varied();
    let result = setup.restore_as_stored(&MemDisk::new()).await;
    assert!(matches!(result, Err(RestoreError::NoBackup(_))), "{result:?}");
    assert!(!setup.store.requests.lock().contains(&"put"));
}

#[tokio::test(start_paused = true)]
async fn a_forged_backup_with_the_right_checksum_is_refused() {
    let changes: [Change; 6] = [
        |setup| setup.backup.records.reverse(),
        |setup| setup.backup.records.swap(1, 2),
        |setup| setup.backup.records.extend_from_within(..1),
        |setup| {
            setup.backup.records.insert(0, TrashTopicRecord { id: TOPIC, deleted_at: TIME }.into())
        },
        |setup| setup.backup.logs.reverse(),
        |setup| setup.backup.logs[0].incremental_start = Offset(i64::MIN),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut setup = varied();
        change(&mut setup);
        let result = setup.restore(&MemDisk::new()).await;
        assert!(matches!(result, Err(RestoreError::Unreadable { .. })), "{index}: {result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_repaired_remote_segment_that_reaches_beyond_the_backup_is_downloaded_only_up_to_its_epoch_range()
 {
    let mut setup = Setup::new(std::slice::from_ref(&(10..12)));
    setup.add_remote_segment(0, &plain(4..20), false);
    let epoch_range = EpochRange { end: Offset(10), ..setup.backup.logs[0].remote.epoch_ranges[0] };
    setup.backup.logs[0].remote.epoch_ranges = [epoch_range].into();
    setup.add_incremental_segment(&[(0, vec![transactional(10, 1), transactional(11, 1)])]);
    let disk = MemDisk::new();
    let outcome = setup.restore(&disk).await.expect("the repair has the records");
    assert_eq!(
        outcome.aborted_transactions, 1,
        "the records from offset 10 on are those of the incremental segment"
    );
    let adopted = Adopted::read(&disk.any(), Path::new("/metadata"))
        .expect("it is readable")
        .expect("the metadata");
    assert_eq!(
        adopted.image.remote().log(key(0)),
        None,
        "the new cluster does not count that remote segment"
    );
}
